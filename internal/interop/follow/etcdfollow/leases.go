package etcdfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/parallel"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// leaseRenewer renews the leases of an etcd that the cluster has replaced. The etcd takes no writes, so its leases do
// not end. But those that have run out end as soon as it takes writes again, and delete their keys. An etcd does not
// renew such a lease, and the request for it never ends.
type leaseRenewer struct {
	source *etcdSource
	// leader is the last leader that source has named.
	leader uint64
	leases map[int64]renewedLease
}

// renewedLease is when a lease was renewed.
type renewedLease struct {
	ttl time.Duration
	at  time.Time
}

func (l renewedLease) end() time.Time { return l.at.Add(l.ttl) }

// renewsPerTTL is how often a lease is renewed within its time.
const renewsPerTTL = 3

// renew renews the leases whose turn it is, and returns how many have run out.
func (k *leaseRenewer) renew(ctx context.Context) (ranOut int, err error) {
	list, err := k.source.Leases(ctx)
	if err != nil {
		return 0, shorten(err)
	}
	var doubtful []int64
	was := k.leases
	k.leases = make(map[int64]renewedLease, len(list.Leases))
	for _, l := range list.Leases {
		if kept, known := was[l.ID]; known && time.Since(kept.at) < kept.ttl {
			k.leases[l.ID] = kept
		} else {
			doubtful = append(doubtful, l.ID)
		}
	}
	for some := range slices.Chunk(doubtful, renewBatch) { // Short leases cannot wait for all of these.
		if err := k.renewDue(ctx); err != nil {
			return 0, err
		}
		n, err := k.renewApart(ctx, some)
		if ranOut += n; err != nil {
			return 0, err
		}
	}
	return ranOut, k.renewDue(ctx)
}

// renewPassMax is how long renewDue sends batches before it looks for short leases again.
const renewPassMax = 200 * time.Millisecond

// renewDue renews those known leases whose turn it is. It ends after as many renewals as there are leases.
func (k *leaseRenewer) renewDue(ctx context.Context) error {
	due, chosen := k.due(), time.Now()
	for left := len(k.leases); len(due) > 0 && left > 0; {
		now := time.Now()
		renewed, err := k.source.renew(ctx, due[:min(len(due), renewBatch)])
		if err != nil {
			return err
		}
		for _, id := range renewed {
			k.leases[id] = renewedLease{k.leases[id].ttl, now}
		}
		due, left = due[len(renewed):], left-len(renewed)
		if len(due) > 0 && time.Since(chosen) > renewPassMax {
			due, chosen = k.due(), time.Now()
		}
	}
	return nil
}

// due returns the known leases whose turn it is, in the order of their ends.
func (k *leaseRenewer) due() (ids []int64) {
	now := time.Now()
	for id, l := range k.leases { // in any order: they are sorted below
		if now.Sub(l.at) >= l.ttl/renewsPerTTL {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b int64) int { return cmp.Or(k.leases[a].end().Compare(k.leases[b].end()), cmp.Compare(a, b)) })
	return ids
}

// renewsAtOnce limits the parallel requests of renewApart.
const renewsAtOnce = 64

// renewApart renews each lease on a stream of its own, so that one that has run out delays no other.
func (k *leaseRenewer) renewApart(ctx context.Context, ids []int64) (ranOut int, _ error) {
	results, errs := make([]renewedLease, len(ids)), make([]error, min(len(ids), renewsAtOnce))
	parallel.Run(len(errs), func(worker int) {
		for i := worker; i < len(ids) && errs[worker] == nil; i += len(errs) {
			results[i], errs[worker] = k.source.renewOne(ctx, ids[i])
		}
	})
	for i, l := range results {
		if l == (renewedLease{}) {
			ranOut++
		} else {
			k.leases[ids[i]] = l
		}
	}
	return ranOut, cmp.Or(errs...)
}

// renewExpiringMax limits a request for a lease that has less than a second left, or none.
const renewExpiringMax = 200 * time.Millisecond

// renewOne renews a lease. It returns the zero value if that has run out.
func (s *etcdSource) renewOne(ctx context.Context, id int64) (renewedLease, error) {
	asked := time.Now()
	left, ttl, err := s.lease(ctx, id)
	if err != nil {
		return renewedLease{}, shorten(err)
	}
	var renewed []int64
	if left > 0 {
		renewed, err = s.renew(ctx, []int64{id})
	} else if left == 0 {
		soon, cancel := context.WithTimeout(ctx, renewExpiringMax)
		defer cancel()
		renewed, _ = s.renew(soon, []int64{id}) // An error means that it has run out.
	}
	if len(renewed) == 0 {
		return renewedLease{}, err
	}
	return renewedLease{time.Duration(ttl) * time.Second, asked}, nil
}

// An etcd ends the leases that have run out twice a second. prepareFence waits for that expiryChecks times.
const expiryChecks, expiryInterval = 20, 100 * time.Millisecond

// prepareFence renews all leases, and waits until the etcd has ended the others. Behind the fence it could not, and a
// rollback would be refused. A failure is no reason to stop the cutover.
func (k *leaseRenewer) prepareFence(ctx context.Context) {
	for range expiryChecks {
		if ranOut, err := k.renew(ctx); err != nil || ranOut == 0 || !wait.Sleep(ctx, expiryInterval) {
			return
		}
	}
}

func (k *leaseRenewer) disconnect() {
	if k.source != nil {
		k.source.close()
	}
	*k = leaseRenewer{}
}

// renewBatch is how many leases one request renews.
const renewBatch = 500

// renew renews leases, and returns those for which an answer came.
func (s *etcdSource) renew(ctx context.Context, ids []int64) (renewed []int64, err error) {
	for some := range slices.Chunk(ids, renewBatch) {
		if _, err := s.keepAlive(ctx, some); err != nil {
			return renewed, fmt.Errorf("renew the leases of the etcd: %w", shorten(err))
		}
		renewed = append(renewed, some...)
	}
	return renewed, nil
}

// maintainReplaced renews the leases of an etcd that the cluster has replaced, so that undo can give the keys back. It
// returns an error if clients can write there.
func (f *Follower) maintainReplaced(ctx context.Context, now *state.FollowedEtcd) error {
	if len(now.Servers) == 0 {
		f.setStatus(func(s *Status) { *s = Status{} })
		return f.o.Records.Update(ctx, noteOwnLeases)
	}
	f.connectRenewer(ctx)
	if f.renewer.source != nil && !f.hasGoneOn(ctx, f.renewer.source) {
		if known := f.renewedAtCutover.Swap(nil); known != nil && f.renewer.leases == nil {
			f.renewer.leases = *known
		}
		if _, err := f.renewer.renew(ctx); err != nil {
			f.renewer.disconnect()
		}
	}
	return f.checkReplaced(ctx)
}

// hasGoneOn reports whether a replaced etcd has writes of its own. Then no undo is possible, and its leases must end:
// it may be in production again.
func (f *Follower) hasGoneOn(ctx context.Context, source *etcdSource) bool {
	status, _ := source.status(ctx) // The renewal fails too.
	now := f.o.followed()
	return !now.IsCopy() && !now.IsGivingBack() && status.GetHeader().GetRevision() > now.Revision
}

// noteOwnLeases sets Record.HadLeases, for a cluster that is told to follow an etcd and cannot begin.
func noteOwnLeases(v state.View, r *follow.Record) error {
	r.HadLeases = r.HadLeases || v.Count().Leases > 0
	return nil
}

// connectRenewer connects the renewer to the leader of the etcd, and again when that changes.
func (f *Follower) connectRenewer(ctx context.Context) {
	k := &f.renewer
	if k.source != nil {
		leader, own := k.source.leader(ctx)
		if leader == 0 || leader == own || leader == k.leader { // The leader may not be among the named servers.
			k.leader = cmp.Or(leader, k.leader)
			return
		}
		k.source.close()
		k.leader = leader
	}
	k.source, _, _ = f.connectLeader(ctx) // It may be stopped.
}

// passLeases tells maintainReplaced when the leases were renewed.
func (f *Follower) passLeases(from *leaseRenewer) {
	known := maps.Clone(from.leases)
	f.renewedAtCutover.Store(&known)
}

// leaseTTLs returns the TTL in seconds of each lease of this cluster.
func leaseTTLs(m follow.Member) map[int64]int64 {
	all := map[int64]int64{}
	m.Read(func(v state.View) {
		for _, id := range v.GrantedLeases() {
			l, _ := v.Lease(id)
			all[id] = l.TTLMS / 1000
		}
	})
	return all
}

// errLeasesRanOut says that undo cannot begin.
var errLeasesRanOut = errors.New("some leases have run out at the etcd, and would delete their keys there: " +
	"run etcdctl move-leader or restart the leader of the etcd, so that they have their whole time again. Then try again")
