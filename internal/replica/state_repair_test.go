package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// spoil writes a value that some members get other than the rest, and returns it as a member has it afterwards.
func (c *cluster) spoil(through uint64) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
	defer cancel()
	if _, err := c.member(through).Propose(ctx, command.Caller{}, &command.Put{Key: "k", Value: []byte("spoil-me")}); err != nil {
		c.t.Fatal(err)
	}
}

// valueAt is what a member holds under the key k.
func (c *cluster) valueAt(id uint64) string {
	var r state.RangeResult
	c.member(id).Store().Read(func(v state.View) { v.Range(&command.Caller{}, &command.Range{Key: "k"}, &r) })
	if len(r.KVs) != 1 {
		return ""
	}
	return string(r.KVs[0].Value)
}

// TestOutvoted has one member apply something else than the others. It notices, answers nobody any more, gets the state
// of another one, and goes on with it after a start. So does a leader, which hands leadership on.
func TestOutvoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, leads := range []bool{false, true} {
			c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, compare: 50 * time.Millisecond, victimLeads: leads}
			stop := c.found()
			for id := uint64(1); id <= 3; id++ {
				<-c.member(id).Serving()
			}
			leader, right := c.leader(), "spoil-me"
			victim := leader%3 + 1
			if leads {
				victim, right = leader, "spoiled!"
			}
			c.victim.Store(victim)
			c.spoil(leader)
			m := c.member(victim)
			<-m.Outvoted
			if err := m.ReadIndex(context.Background()); !errors.Is(err, command.Stopped) {
				t.Errorf("a member whose state is wrong answers a read: %v", err)
			}
			if _, err := m.Propose(context.Background(), command.Caller{}, &command.Put{Key: "l"}); !errors.Is(err, command.Stopped) {
				t.Errorf("a member whose state is wrong takes a command: %v", err)
			}
			if err := <-m.ended; !errors.Is(err, ErrReload) {
				t.Fatalf("a member whose state is wrong ends with %v", err)
			}
			if files, err := c.disks[victim].ReadDir("data/snap"); err != nil || len(files) != 1 {
				t.Errorf("snapshots of a wrong state are kept: %v, %v", files, err)
			}
			c.start(victim)
			<-c.member(victim).Serving()
			if got := c.valueAt(victim); got != right {
				t.Errorf("the member that was mended has %q, the others %q", got, right)
			}
			c.put(victim, "k2", 10)
			sameDigest(c, []uint64{1, 2, 3})
			stop()
		}
	})
}

// TestDivided: of two members that differ none is right, so the alarm is raised for both, and nobody stops.
func TestDivided(t *testing.T) {
	defer goleak.VerifyNone(t)
	c := &cluster{t: t, founders: 2, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, compare: 50 * time.Millisecond}
	defer c.found()()
	leader := c.leader()
	c.victim.Store(3 - leader)
	c.spoil(leader)
	want := []state.Alarm{{Member: 1, Type: command.AlarmCorrupt}, {Member: 2, Type: command.AlarmCorrupt}}
	for _, id := range []uint64{1, 2} {
		waittest.Until(c.t, "the alarm", func() (on bool) {
			c.member(id).Store().Read(func(v state.View) { on = slices.Equal(v.Alarms(), want) })
			return on
		})
	}
}

// TestGivenUp: a member that was mended too often stays a voter, serves no clients, and sends no member its state.
// After a restart, it finds out before it serves, and is repaired.
func TestGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, compare: 50 * time.Millisecond}
		c.givenUp.Store(true)
		defer c.found()()
		leader := c.leader()
		victim, other := leader%3+1, (leader+1)%3+1
		c.victim.Store(victim)
		c.spoil(leader)
		m := c.member(victim)
		<-m.Outvoted
		if _, err := m.snapshots.open(nil); !errors.Is(err, errWrong) {
			t.Errorf("a snapshot of a wrong state is sent: %v", err)
		}
		if err := c.member(leader).ReceiveSnapshot(victim, []byte{12, 9, 9}, nil); !errors.Is(err, errUnasked) {
			t.Errorf("a member whose state is right takes another one: %v", err)
		}
		c.stop(other)
		c.put(leader, "k3", 10) // by a majority that the victim belongs to
		c.start(other)
		c.stop(victim)
		c.givenUp.Store(false)
		c.start(victim)
		m = c.member(victim)
		if err := <-m.ended; !errors.Is(err, ErrReload) {
			t.Errorf("a member that starts with a wrong state ends with %v", err)
		}
		select {
		case <-m.Serving():
			t.Error("a member serves with a wrong state after its start")
		default:
		}
		c.start(victim)
		<-c.member(victim).Serving()
	})
}

// TestGivenUpForATime: a member that was mended often before it started is mended again when that is long past.
func TestGivenUpForATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, compare: 50 * time.Millisecond}
		c.givenUp.Store(true)
		defer c.found()()
		leader := c.leader()
		victim := leader%3 + 1
		c.givenUp.Store(false)
		c.victim.Store(victim)
		c.spoil(leader)
		if err := <-c.member(victim).ended; !errors.Is(err, ErrReload) {
			t.Errorf("a member whose state is wrong ends with %v", err)
		}
		c.start(victim)
	})
}

// TestJudgedMemberServesAtOnce: a member waits for the first comparison before it serves, but not for longer than an
// election timeout. If its state is wrong, it does not serve.
func TestJudgedMemberServesAtOnce(t *testing.T) {
	for _, c := range []struct {
		verdict consensus.CompareResult
		serves  bool
		after   time.Duration
	}{{consensus.Alike, true, 0}, {consensus.Divided, true, 0}, {consensus.Undecided, true, time.Second}, {consensus.Outvoted, false, 0}} {
		synctest.Test(t, func(t *testing.T) {
			r := &Replica{
				applyWait: newApplyWait(0), waiters: apply.NewWaiters(0), stopped: make(chan struct{}),
				opts: Options{Clock: clock.Real{}, Logger: slog.New(slog.DiscardHandler), Metrics: telemetry.NewMetrics(telemetry.Labels{}), TickMS: 100, ElectionTicks: 10},
			}
			guard, began := newStateGuard(r), time.Now()
			guard.compared(new(consensus.Comparison), &consensus.Comparison{Verdict: c.verdict})
			if serves := guard.await(t.Context()); serves != c.serves || time.Since(began) != c.after {
				t.Errorf("%v: it serves: %v, after %v; want %v after %v", c.verdict, serves, time.Since(began), c.serves, c.after)
			}
		})
	}
}
