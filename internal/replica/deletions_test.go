package replica

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// largeKeys is how many keys make a deletion large in these tests.
const largeKeys = 20

// deleting is a cluster of three that deletes many keys.
type deleting struct {
	*cluster
	mu sync.Mutex
	// asked counts the requests to prepare. prepared has the members that had a preparation when they answered.
	asked    int
	prepared []uint64
	// unasked is a member whose requests are dropped. A member of an older release ignores them too.
	unasked uint64
	// onAsk is called with each request.
	onAsk func()
}

func newDeleting(t *testing.T) (d *deleting, stop func()) {
	d = &deleting{onAsk: func() {}}
	d.cluster = &cluster{
		t: t, founders: 3, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{},
		bounds: state.Bounds{LargeKeys: largeKeys}, arrives: d.onFrame,
	}
	stop = d.found()
	<-d.member(1).Serving()
	return d, stop
}

// onFrame records requests and answers, and returns whether a frame arrives.
func (d *deleting) onFrame(from, to uint64, frame []byte) bool {
	p, ok := consensus.DecodePrepare(frame)
	if !ok {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !p.Done {
		d.asked++
		d.onAsk()
	} else if d.hasPrepared(from) {
		d.prepared = append(d.prepared, from)
	}
	return to != d.unasked
}

func (d *deleting) hasPrepared(id uint64) (has bool) {
	if m := d.member(id); m != nil {
		m.Store().Read(func(v state.View) { has = v.HasPrepared() })
	}
	return has
}

// do proposes a command until it is done.
func (d *deleting) do(id uint64, caller command.Caller, c command.Command) state.Result {
	d.t.Helper()
	for {
		res, err := d.member(id).Propose(d.t.Context(), caller, c)
		if err == nil {
			return res
		}
		if err != command.NotDone {
			d.t.Fatalf("%T through %d: %v", c, id, err)
		}
	}
}

var etcdClient = command.Caller{Protocol: command.Etcd}

// fill gives all running members n keys with lease 7.
func (d *deleting) fill(n int, ttl int64) {
	d.t.Helper()
	txn := &command.Txn{}
	for i := range n {
		txn.Success = append(txn.Success, &command.Put{Key: fmt.Sprint("k", i), Lease: 7})
	}
	d.do(1, etcdClient, &command.LeaseGrant{ID: 7, TTL: ttl})
	d.do(1, etcdClient, txn)
	for id := range uint64(3) {
		d.catchUp(id + 1)
	}
}

// expire lets the time of lease 7 run out.
func (d *deleting) expire() {
	waittest.Until(d.t, "the end of the lease", func() (ended bool) {
		m := d.member(d.leader())
		m.inbox.put(consensus.ShortenLeases{IDs: []int64{7}, Ticks: 1 << 30})
		m.Store().Read(func(v state.View) { ended = len(v.Leases()) == 0 })
		return ended
	})
}

// wantDeleted waits until the keys are gone, and all members have the same state.
func (d *deleting) wantDeleted() {
	d.t.Helper()
	waittest.Until(d.t, "equal states without keys", func() bool {
		var states [][2]uint64
		left := false
		for id := range uint64(3) {
			s := d.member(id + 1).Store()
			s.Read(func(v state.View) {
				var r state.RangeResult
				v.Range(&command.Caller{}, &command.Range{Key: "k", End: "l", CountOnly: true}, &r)
				left = left || r.Count > 0
			})
			index, digest := s.Digest()
			states = append(states, [2]uint64{index, digest})
		}
		return !left && len(slices.Compact(states)) == 1
	})
}

func (d *deleting) counts() (asked, prepared int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.asked, len(d.prepared)
}

// All members prepare a large deletion, and the command uses their preparations.
func TestLargeDeletionIsPrepared(t *testing.T) {
	all := &command.DeleteRange{Key: "k", End: "l"}
	for name, c := range map[string]command.Command{
		"range": all, "txn": &command.Txn{Success: []command.Command{all}}, "revoke": &command.LeaseRevoke{ID: 7}, "expiry": nil,
	} {
		t.Run(name, func(t *testing.T) {
			defer goleak.VerifyNone(t)
			d, stop := newDeleting(t)
			defer stop()
			// On a busy machine, a member may be too late.
			waittest.Until(d.t, "two members that have prepared in time", func() bool {
				askedBefore, before := d.counts()
				d.fill(largeKeys, 1000)
				if c == nil {
					d.expire()
				} else if res := d.do(2, etcdClient, c); res.Code != state.OK {
					t.Fatal(res.Code)
				}
				d.wantDeleted()
				asked, prepared := d.counts()
				if asked == askedBefore {
					t.Fatal("no member was asked")
				}
				return prepared == before+2 && !d.hasPrepared(1) && !d.hasPrepared(2) && !d.hasPrepared(3)
			})
		})
	}
}

// A member that does not answer does not stop the command, and reaches the same state.
func TestLargeDeletionWithoutAnswer(t *testing.T) {
	defer goleak.VerifyNone(t)
	d, stop := newDeleting(t)
	defer stop()
	d.fill(largeKeys, 1000)
	d.unasked = 3
	res := d.do(2, etcdClient, &command.DeleteRange{Key: "k", End: "l"})
	if got := res.Body.(*state.DeleteRangeResult).Deleted; got != largeKeys {
		t.Errorf("%d keys are deleted, want %d", got, largeKeys)
	}
	d.wantDeleted()
}

// No member prepares a small deletion, or one that the caller may not make.
func TestDeletionThatIsNotPrepared(t *testing.T) {
	defer goleak.VerifyNone(t)
	d, stop := newDeleting(t)
	defer stop()
	d.fill(largeKeys, 1000)
	d.do(2, etcdClient, &command.DeleteRange{Key: "a", End: "k"})
	for _, c := range []command.Command{
		&command.ChangeUser{Name: "root", PasswordHash: "r"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
		&command.SetAuth{Enabled: true},
	} {
		if res := d.do(2, command.Caller{}, c); res.Code != state.OK {
			t.Fatalf("%T: %v", c, res.Code)
		}
	}
	for _, c := range []command.Command{&command.DeleteRange{Key: "k", End: "l"}, &command.LeaseRevoke{ID: 7}} {
		if res := d.do(2, etcdClient, c); res.Code != state.UserEmpty {
			t.Errorf("%T without a user: %v", c, res.Code)
		}
	}
	if asked, _ := d.counts(); asked > 0 || d.hasPrepared(2) {
		t.Errorf("%d members were asked; the member itself has prepared: %v", asked, d.hasPrepared(2))
	}
}

// A member that stops while it holds commands answers their callers. The commands give their budget back.
func TestStopWhileDeletionIsHeld(t *testing.T) {
	defer goleak.VerifyNone(t)
	d, stop := newDeleting(t)
	defer stop()
	d.fill(largeKeys, 1000)
	m := d.member(2)
	d.onAsk = func() {
		m.stop()
		<-m.stopped
	}
	if _, err := m.Propose(context.Background(), etcdClient, &command.LeaseRevoke{ID: 7}); err != command.Stopped {
		t.Errorf("outcome: %v, want %v", err, command.Stopped)
	}
	if !m.budget.TryAcquire(m.opts.BudgetBytes) {
		t.Error("the command has kept its part of the budget")
	}
}

// A held deletion whose caller cancels is not proposed. It would remove what the caller has written since.
func TestCancelledDeletionIsNotProposed(t *testing.T) {
	defer goleak.VerifyNone(t)
	d, stop := newDeleting(t)
	defer stop()
	d.fill(largeKeys, 1000)
	m, all := d.member(2), &command.DeleteRange{Key: "k", End: "l"}
	if err := m.TrySubmit(etcdClient, all, nil, func(state.Result, error) {}); err != command.Overloaded {
		t.Fatalf("a large deletion that cannot wait returns %v, want %v", err, command.Overloaded)
	}
	ctx, cancel := context.WithCancel(t.Context())
	d.onAsk = cancel
	if _, err := m.Propose(ctx, etcdClient, all); err != command.TimedOut {
		t.Errorf("the deletion returns %v, want %v", err, command.TimedOut)
	}
	d.do(2, etcdClient, &command.Put{Key: "k-new"})
	if left := countKeys(m, all); left != largeKeys+1 {
		t.Errorf("%d keys are there after the put, want %d", left, largeKeys+1)
	}
	if !m.budget.TryAcquire(m.opts.BudgetBytes) {
		t.Error("the command has kept its part of the budget")
	}
}

// A deletion whose preparation takes too long is proposed before its caller's deadline.
func TestDeletionIsProposedBeforeItsDeadline(t *testing.T) {
	defer goleak.VerifyNone(t)
	d, stop := newDeleting(t)
	defer stop()
	d.fill(largeKeys, 1000)
	m, all := d.member(2), &command.DeleteRange{Key: "k", End: "l"}
	answered := make(chan struct{})
	defer close(answered)
	d.onAsk = func() { <-answered }
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	if _, err := m.Propose(nearDeadline{ctx, time.Now().Add(deadlineMargin + 10*time.Millisecond)}, etcdClient, all); err != nil {
		t.Fatal(err)
	}
	if left := countKeys(m, all); left != 0 {
		t.Errorf("%d keys are left, want none", left)
	}
}

// nearDeadline is a context that reports a deadline, but does not end then. So a busy machine cannot fail a test.
type nearDeadline struct {
	context.Context
	at time.Time
}

func (c nearDeadline) Deadline() (time.Time, bool) { return c.at, true }

// countKeys returns how many keys of a range a member has.
func countKeys(m *running, of *command.DeleteRange) int64 {
	var found state.RangeResult
	m.Store().Read(func(v state.View) { v.Range(&command.Caller{}, &command.Range{Key: of.Key, End: of.End}, &found) })
	return found.Count
}
