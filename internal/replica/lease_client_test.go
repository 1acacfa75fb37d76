package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// startThree starts three members and returns them when all serve, and how to stop them.
func startThree(t *testing.T) (c *cluster, stop func()) {
	t.Helper()
	c, stop = newCluster(t, 3)
	for id := range uint64(3) {
		<-c.member(id + 1).Serving()
	}
	return c, stop
}

// grant makes a lease through a member; a change of leaders may make that take several tries.
func (c *cluster) grant(member uint64, id, ttl int64) {
	c.t.Helper()
	r, err := c.propose(member, etcdClient, &command.LeaseGrant{ID: id, TTL: ttl})
	if err != nil || r.Code != state.OK && r.Code != state.LeaseExists {
		c.t.Fatalf("grant %d: %v, %v", id, r.Code, err)
	}
}

// others returns the members that do not lead.
func (c *cluster) others(leader uint64) (ids []uint64) {
	for id := range uint64(3) {
		if id+1 != leader {
			ids = append(ids, id+1)
		}
	}
	return ids
}

// TestLeases asks through every member, right after a grant through it, and after the leader has gone.
func TestLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := startThree(t)
		defer stop()
		ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
		defer cancel()
		for id := range int64(3) {
			m := c.member(uint64(id + 1))
			for n := range int64(50) {
				lease := 1000*(id+1) + n
				c.grant(uint64(id+1), lease, 3600)
				kept, err := m.Leases.KeepAlive(ctx, []int64{lease, -lease, lease})
				if err != nil || len(kept) != 3 || !kept[0] || kept[1] || !kept[2] {
					t.Fatalf("member %d: keep-alive of %d: %v, %v", id+1, lease, kept, err)
				}
				ms, known, err := m.Leases.Remaining(ctx, lease)
				if err != nil || !known || ms < 3590_000 || ms > 3601_000 {
					t.Fatalf("member %d: %d has %d ms left, %v, %v", id+1, lease, ms, known, err)
				}
				if _, known, err := m.Leases.Remaining(ctx, -lease); known || err != nil {
					t.Fatalf("member %d: no lease: %v, %v", id+1, known, err)
				}
			}
			own := 1000 * (id + 1)
			if left, err := m.Leases.TimesLeft(ctx, []int64{-own, own}); err != nil || len(left) != 2 || left[0] != -1 || left[1] < 3000_000 || left[1] > 3601_000 {
				t.Errorf("member %d: %d ms are left to no lease and to one of an hour, %v", id+1, left, err)
			}
			if kept, err := m.Leases.KeepAlive(ctx, nil); len(kept) > 0 || err != nil {
				t.Errorf("nothing is kept alive: %v, %v", kept, err)
			}
		}
		for id := range uint64(3) {
			l := c.member(id + 1).Leases
			l.mu.Lock()
			if len(l.open) > 0 {
				t.Errorf("member %d: %d questions are kept, and all are answered", id+1, len(l.open))
			}
			l.mu.Unlock()
		}
		leader := c.leader()
		c.stop(leader)
		for _, id := range c.others(leader) {
			kept, err := c.member(id).Leases.KeepAlive(ctx, []int64{1000, 2000, 4711})
			if err != nil || !kept[0] || !kept[1] || kept[2] {
				t.Errorf("member %d after the leader has gone: %v, %v", id, kept, err)
			}
		}
	})
}

// TestLeasesWithoutLeader: who gives up learns why.
func TestLeasesWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := startThree(t)
		defer stop()
		c.grant(1, 7, 3600)
		leader := c.leader()
		rest := c.others(leader)
		c.stop(leader)
		c.stop(rest[0])
		alone := c.member(rest[1])
		waittest.Until(c.t, "no leader", func() bool { return alone.Status().Leader == 0 })
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if kept, err := alone.Leases.KeepAlive(ctx, []int64{7}); err != command.NoLeader {
			t.Errorf("without leader: %v, %v", kept, err)
		}
		pending := make(chan error, 1)
		go func() {
			_, err := alone.Leases.KeepAlive(context.Background(), []int64{7})
			pending <- err
		}()
		waittest.Until(c.t, "the question", func() bool {
			alone.Leases.mu.Lock()
			defer alone.Leases.mu.Unlock()
			return len(alone.Leases.open) == 1
		})
		c.stop(rest[1])
		if err := <-pending; err != command.Stopped || len(alone.Leases.open) > 0 {
			t.Errorf("whose member stops gets %v; %d questions are kept", err, len(alone.Leases.open))
		}
	})
}

// TestGivenUpQuestionIsTakenBack: without a leader nothing answers, and what nobody waits for would gather for ever in
// the member.
func TestGivenUpQuestionIsTakenBack(t *testing.T) {
	inbox := newMailbox[consensus.Input]()
	l := &Leases{inbox: inbox, status: func() consensus.Status { return consensus.Status{} }, open: make(map[uint64]*openQuery)}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, _, err := l.Remaining(ctx, 7); err != command.NoLeader {
		t.Errorf("who gives up gets %v", err)
	}
	want := []consensus.Input{consensus.LeaseQuery{Number: 1, IDs: []int64{7}}, consensus.CancelLeaseQuery{Number: 1}}
	if diff := cmp.Diff(want, inbox.take(nil)); diff != "" || len(l.open) > 0 {
		t.Errorf("%d questions are open; the member is told (-want +got):\n%s", len(l.open), diff)
	}
}

// TestKeepAlivesShareReports: very many keep-alives at once take few frames.
func TestKeepAlivesShareReports(t *testing.T) {
	defer goleak.VerifyNone(t)
	c, stop := startThree(t)
	defer stop()
	follower := c.others(c.leader())[0]
	c.grant(follower, 7, 3600)
	m := c.member(follower)
	const callers, each = 200, 25
	before := c.touches.Load()
	var wg sync.WaitGroup
	var failed atomic.Int64
	for range callers {
		wg.Go(func() {
			for range each {
				if kept, err := m.Leases.KeepAlive(context.Background(), []int64{7}); err != nil || !kept[0] {
					failed.Add(1)
				}
			}
		})
	}
	wg.Wait()
	frames := c.touches.Load() - before
	if failed.Load() > 0 || frames > callers*each/2 {
		t.Errorf("%d keep-alives took %d frames, %d failed", callers*each, frames, failed.Load())
	}
	t.Logf("%d keep-alives took %d frames", callers*each, frames)
}
