package follow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// leaseRenewer renews the leases of an etcd that the cluster has replaced. The etcd takes no writes, so its leases do
// not end. But those that have run out end as soon as it takes writes again, and delete their keys. An etcd does not
// renew such a lease, and the request for it never ends.
type leaseRenewer struct {
	source *etcdSource
	leases map[int64]renewedLease
}

// renewedLease is when a lease was renewed.
type renewedLease struct {
	ttl time.Duration
	at  time.Time
}

// renewsPerTTL is how often a lease is renewed within its time.
const renewsPerTTL = 3

// renew renews the leases whose turn it is, and returns how many have run out.
func (k *leaseRenewer) renew(ctx context.Context) (ranOut int, err error) {
	list, err := k.source.Leases(ctx)
	if err != nil {
		return 0, shorten(err)
	}
	var due []int64
	now, was := time.Now(), k.leases
	k.leases = make(map[int64]renewedLease, len(list.Leases))
	for _, l := range list.Leases {
		kept, known := was[l.ID]
		if !known || now.Sub(kept.at) >= kept.ttl {
			left, ttl, err := k.source.lease(ctx, l.ID)
			if err != nil {
				return 0, shorten(err)
			}
			kept = renewedLease{ttl: time.Duration(ttl) * time.Second}
			if left < 0 || left == 0 && !k.renewExpiring(ctx, l.ID) {
				ranOut++
				continue
			}
		}
		if k.leases[l.ID] = kept; now.Sub(kept.at) >= kept.ttl/renewsPerTTL {
			due = append(due, l.ID)
		}
	}
	renewed, err := k.source.renew(ctx, due)
	for _, id := range renewed {
		kept := k.leases[id]
		kept.at = now
		k.leases[id] = kept
	}
	return ranOut, err
}

// renewExpiringMax limits a request for a lease that has less than a second left, or none.
const renewExpiringMax = 200 * time.Millisecond

// renewExpiring renews a lease that may have run out. It reports whether it has not.
func (k *leaseRenewer) renewExpiring(ctx context.Context, id int64) bool {
	ctx, cancel := context.WithTimeout(ctx, renewExpiringMax)
	defer cancel()
	renewed, _ := k.source.renew(ctx, []int64{id}) // An error means that it has.
	return len(renewed) > 0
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
func (f *EtcdFollower) maintainReplaced(ctx context.Context, now *state.FollowedEtcd) error {
	if len(now.Servers) == 0 {
		f.setStatus(func(s *EtcdStatus) { *s = EtcdStatus{} })
		return nil
	}
	if f.renewer.source == nil {
		f.renewer.source, _, _ = f.connect(ctx) // It may be stopped.
	}
	if f.renewer.source != nil {
		if _, err := f.renewer.renew(ctx); err != nil {
			f.renewer.disconnect()
		}
	}
	return f.checkReplaced(ctx)
}

// leaseTTLs returns the TTL in seconds of each lease of this cluster.
func leaseTTLs(m Member) map[int64]int64 {
	all := map[int64]int64{}
	m.Read(func(v state.View) {
		for _, id := range state.GrantedLeases(v) {
			l, _ := v.Lease(id)
			all[id] = l.TTLMS / 1000
		}
	})
	return all
}

// errLeasesRanOut says that undo cannot begin.
var errLeasesRanOut = errors.New("some leases have run out at the etcd, and would delete their keys there: restart the leader of the etcd, so that they have their whole time again. Then try again")
