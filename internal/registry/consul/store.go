package consul

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
)

// forever is the lease of what only a request ends. With a lease, --max-leases limits their number.
const forever = 30 * 365 * 24 * time.Hour

// itself returns the caller for the keys of checks, for which clients need no permission.
func itself() command.Caller { return command.Caller{Protocol: command.Internal} }

var errInvalidSession = registry.Refuse(http.StatusInternalServerError, "invalid session: it has ended, so create another") // Patroni matches this.

// requireWritable also keeps this server's keys and leases out of a followed etcd, and out of its copy. A rollback may
// fail, so clients go on until its last step. A late write of itself() would change the copy, so that ends earlier.
func (s *Server) requireWritable(caller command.Caller) (err error) {
	s.Member.Data.Read(func(v state.View) {
		if followed := v.FollowedEtcd(); followed.IsCopy() || v.Awaited.Keys || followed.IsGivingBack() && caller.Protocol == command.Internal {
			err = registry.Refuse(http.StatusConflict, "Consul clients cannot write while okapi follows an etcd: run okapi follow finish etcd first")
		}
	})
	return cmp.Or(s.RequireQuorum(), err)
}

// propose carries out a command. isDone is false if the compares of a txn have failed.
func (s *Server) propose(ctx context.Context, caller command.Caller, c command.Command) (revision int64, isDone bool, _ error) {
	if err := s.requireWritable(caller); err != nil {
		return 0, false, err
	}
	return outcomeOf(s.Registry.Propose(ctx, caller, c))
}

func outcomeOf(result state.Result, err error) (revision int64, isDone bool, _ error) {
	err = cmp.Or(err, errorOf(result.Code))
	txn, isTxn := result.Body.(*state.TxnResult)
	return result.Revision, err == nil && (!isTxn || txn.Succeeded), err
}

func errorOf(code state.Code) error {
	switch code {
	case state.OK:
		return nil
	case state.PermissionDenied, state.NoAuth, state.AuthOld, state.UserEmpty:
		return registry.Refuse(http.StatusForbidden, "Permission denied: KV needs a prefix permission below %s, and sessions and locks one on %s",
			kvPrefix, sessionPrefix)
	case state.LeaseNotFound:
		return errInvalidSession
	case state.NoSpace:
		return registry.Refuse(http.StatusInsufficientStorage, "the plain keys are full: see okapi status")
	}
	return fmt.Errorf("the cluster has refused the request: %v", code)
}

// create writes a key with a lease of its own, unless it has a lease. It reports whether it has written.
func (s *Server) create(ctx context.Context, caller command.Caller, put *command.Put, ttl time.Duration) (isDone bool, err error) {
	ctx = context.WithoutCancel(ctx) // A client that goes away must not leave a lease.
	s.Member.Data.Read(func(v state.View) { err = errorOf(v.Authorize(&caller, put)) })
	if err := cmp.Or(err, s.requireWritable(caller)); err != nil {
		return false, err
	}
	put.Lease = rand.Int64() | 1
	grant, noLease := &command.LeaseGrant{ID: put.Lease, TTL: s.Registry.LeaseSeconds(ttl)}, command.Compare{Key: put.Key, Target: command.CompareLease}
	txn := &command.Txn{Compares: []command.Compare{noLease}, Success: []command.Command{put}}
	_, isDone, err = outcomeOf(s.Registry.ProposeLeased(ctx, caller, grant, txn))
	if !isDone && (admin.MayHaveTakenEffect(err) || s.hasLease(put.Lease)) {
		_ = s.revoke(ctx, caller, put.Lease) // After an error, it stays for its whole TTL.
	}
	return isDone, err
}

func (s *Server) hasLease(id int64) (has bool) {
	s.Member.Data.Read(func(v state.View) { _, has = v.Lease(id) })
	return has
}

// renew reports whether a lease was still there.
func (s *Server) renew(ctx context.Context, caller command.Caller, lease int64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, admin.StaleAfter(s.Member.ElectionTimeout))
	defer cancel()
	switch kept, err := s.Member.Leases.KeepAlive(ctx, caller, []int64{lease}); {
	case errors.Is(err, command.Denied):
		return false, errorOf(state.PermissionDenied)
	case err != nil:
		return false, registry.ErrNoQuorum
	default:
		return kept[0], nil
	}
}

// revoke ends a lease, if it is still there.
func (s *Server) revoke(ctx context.Context, caller command.Caller, lease int64) error {
	if _, _, err := s.propose(ctx, caller, &command.LeaseRevoke{ID: lease}); !errors.Is(err, errInvalidSession) {
		return err
	}
	return nil
}

// ownKey reads a key with all permissions. Its Name is empty if it is missing.
func (s *Server) ownKey(key string) (it state.Item) {
	s.Member.Data.Read(func(v state.View) { it, _ = state.Browse(v, new(itself())).Item(key, false) })
	return it
}

// isFull reports whether new keys or leases are refused.
func (s *Server) isFull() (is bool) {
	s.Member.Data.Read(func(v state.View) { is = v.HasAlarm(command.AlarmNoSpace) })
	return is || s.IsDiskFull() || s.options.LacksLeases()
}
