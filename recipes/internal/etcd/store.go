// Package etcd implements store.Store with etcd's client.
package etcd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Store is a client of etcd.
type Store struct {
	config store.Config
	// ctx ends at the end of Close.
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	client  *clientv3.Client
	contact *store.Contact[*link]

	mu     sync.Mutex
	leases map[*lease]bool
	// server is the index of the current server, and switched says since when.
	server   int
	switched time.Time
}

// New returns a store, which connects in the background.
func New(config store.Config) (_ *Store, err error) {
	s := &Store{config: config, contact: store.NewContact[*link](config), leases: map[*lease]bool{}, server: rand.N(len(config.Servers))}
	s.ctx, s.stop = context.WithCancel(context.Background())
	if s.client, err = s.newClient(); err != nil {
		s.stop()
		return nil, err
	}
	s.run(s.keepConnected)
	return s, nil
}

// run calls f in a goroutine that Close waits for.
func (s *Store) run(f func()) { s.running.Go(f) }

// Get implements store.Store.
func (s *Store) Get(ctx context.Context, key string) (entry store.Entry, _ store.Waiter, _ error) {
	got, err := s.get(ctx, key)
	if err != nil {
		return entry, nil, err
	}
	if len(got.Kvs) > 0 {
		entry = entryOf(got.Kvs[0], path.Base(key))
	}
	return entry, s.waiter(key, got.Header.Revision), nil
}

// List implements store.Store.
func (s *Store) List(ctx context.Context, folder string) ([]store.Entry, store.Waiter, error) {
	prefix := folder + "/"
	got, err := s.get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, nil, err
	}
	entries := make([]store.Entry, 0, len(got.Kvs))
	for _, kv := range got.Kvs {
		if name := string(kv.Key[len(prefix):]); name != "" {
			entries = append(entries, store.Entry{Name: name, Created: kv.CreateRevision})
		}
	}
	return entries, s.waiter(prefix, got.Header.Revision, clientv3.WithPrefix()), nil
}

func (s *Store) get(ctx context.Context, key string, options ...clientv3.OpOption) (got *clientv3.GetResponse, err error) {
	err = s.repeat(ctx, func(ctx context.Context, _ *link) (err error) {
		got, err = s.client.Get(ctx, key, options...)
		return err
	})
	return got, err
}

func entryOf(kv *mvccpb.KeyValue, name string) store.Entry {
	return store.Entry{Name: name, Value: kv.Value, Created: kv.CreateRevision, Revision: kv.ModRevision, Ephemeral: kv.Lease != 0}
}

// Commit implements store.Store.
func (s *Store) Commit(ctx context.Context, ops ...store.Op) error {
	_, err := s.commit(ctx, ops, clientv3.NoLease)
	return err
}

// commit does the operations as one transaction, and returns its revision. New keys get the lease.
func (s *Store) commit(ctx context.Context, ops []store.Op, lease clientv3.LeaseID) (int64, error) {
	conditions, writes := translate(ops, lease)
	began, backoff := time.Now(), store.Backoff{Max: s.config.TTL / 4}
	for {
		// Without a connection, the call would wait and then fail as if it had been sent.
		l, err := s.contact.Await(ctx)
		if err != nil {
			return 0, err
		}
		attempt, cancel := context.WithTimeout(l.callContext(ctx), s.config.TTL/2)
		done, err := s.client.Txn(attempt).If(conditions...).Then(writes...).Commit()
		cancel()
		if err != nil && !isRefusal(err) {
			s.noteFailure(l, began, err)
		}
		switch {
		case err == nil && done.Succeeded:
			return done.Header.Revision, nil
		case err == nil:
			return 0, store.ErrConflict
		case errors.Is(err, rpctypes.ErrLeaseNotFound):
			return 0, store.ErrExpired
		case errors.Is(err, rpctypes.ErrNoLeader), errors.Is(err, rpctypes.ErrTooManyRequests), isTokenError(err):
			if backoff.Wait(ctx) != nil {
				return 0, fmt.Errorf("%w: %v", ctx.Err(), err)
			}
		case isRefusal(err):
			return 0, markPermission(err)
		case ctx.Err() != nil:
			return 0, fmt.Errorf("%w: %w", store.ErrUnknownOutcome, ctx.Err())
		default:
			return 0, fmt.Errorf("%w: %v", store.ErrUnknownOutcome, err)
		}
	}
}

// translate returns the parts of a transaction. A missing key has the revision 0, as the zero Entry has.
func translate(ops []store.Op, lease clientv3.LeaseID) (conditions []clientv3.Cmp, writes []clientv3.Op) {
	for _, op := range ops {
		conditions = append(conditions, clientv3.Compare(clientv3.ModRevision(op.Path), "=", op.Was.Revision))
		switch op.Kind {
		case store.Create:
			writes = append(writes, clientv3.OpPut(op.Path, string(op.Value), clientv3.WithLease(lease)))
		case store.Update:
			writes = append(writes, clientv3.OpPut(op.Path, string(op.Value), clientv3.WithIgnoreLease()))
		case store.Delete:
			writes = append(writes, clientv3.OpDelete(op.Path))
		case store.Check:
		}
	}
	return conditions, writes
}

// Close implements store.Store.
func (s *Store) Close(ctx context.Context) error {
	err := s.runRevokes(ctx)
	s.stop()
	s.running.Wait()
	_ = s.client.Close() // It returns the error of the context that has just ended.
	return err
}
