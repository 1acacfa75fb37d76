package replica

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// However late a tick is taken, the next one is a whole tick away: time to live is counted in ticks, and must not pass
// faster than time.
func TestTicksAreWhole(t *testing.T) {
	for _, late := range []time.Duration{0, 30 * time.Millisecond, 150 * time.Millisecond, 10*time.Second + 90*time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			r := &Replica{opts: Options{Clock: clock.Real{}}, inbox: newMailbox[consensus.Input](), proposals: newMailbox[consensus.EncodedCommand](), touched: touches{ids: map[int64]struct{}{}}}
			p := newTickTimer(clock.Real{}, 100)
			defer p.timer.Stop()
			awaitTick := func() time.Time {
				for {
					inputs, ok := r.await(t.Context(), p, nil)
					if !ok {
						t.Fatal("the wait for a tick was broken off")
					}
					if _, ok := inputs[len(inputs)-1].(consensus.Tick); ok {
						return time.Now()
					}
				}
			}
			time.Sleep(p.length + late)
			taken := awaitTick()
			r.inbox.put(consensus.Touched{IDs: []int64{1}})
			if length := awaitTick().Sub(taken); length != p.length {
				t.Errorf("a tick that was taken %v late is followed by the next after %v, want %v", late, length, p.length)
			}
		})
	}
}

// What the applier has yet to apply comes to it before a snapshot that is newer, however fast the disk has stored that.
func TestSnapshotIsInstalledBehindOlderEntries(t *testing.T) {
	r := &Replica{Leases: new(Leases), appends: newMailbox[writerJob](), applies: newMailbox[applierJob]()}
	r.appends.mu.Lock() // carryOut cannot hand the snapshot to the writer yet
	var loop sync.WaitGroup
	loop.Go(func() {
		r.carryOut(&consensus.Effects{Append: []*consensus.Append{{Snapshot: new(raftpb.Snapshot)}}, Apply: []*consensus.Apply{{}}})
	})
	select {
	case <-r.applies.signal:
	case <-time.After(waittest.Deadline):
		t.Error("the writer gets the snapshot before the applier has the entries")
	}
	r.appends.mu.Unlock()
	loop.Wait()
}

// TestStopwatch: it measures from the first begin on, and nothing while it does not run.
func TestStopwatch(t *testing.T) {
	var s stopwatch
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	if took := s.end(at(5)); took != 0 {
		t.Errorf("it has run for %v before its begin", took)
	}
	s.begin(at(10))
	s.begin(at(12))
	if took, again := s.end(at(15)), s.end(at(20)); took != 5*time.Second || again != 0 {
		t.Errorf("it has run for %v, and then for %v; want 5s and 0s", took, again)
	}
}

// TestLateHeartbeats: a tick that a leader takes too late is counted, because its heartbeats are late too. Without
// other members there are none.
func TestLateHeartbeats(t *testing.T) {
	for _, c := range []struct {
		leads   bool
		members uint64
		late    time.Duration
		want    float64
	}{
		{true, 2, 101 * time.Millisecond, 1}, {true, 2, 100 * time.Millisecond, 0}, {false, 2, time.Second, 0}, {true, 1, time.Second, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := telemetry.NewMetrics(telemetry.Labels{})
			r := &Replica{opts: Options{Clock: clock.Real{}, Metrics: m}, inbox: newMailbox[consensus.Input](), proposals: newMailbox[consensus.EncodedCommand](), touched: touches{ids: map[int64]struct{}{}}}
			r.status.Store(&consensus.Status{Leads: c.leads, Members: state.NewMembership(founders(c.members))})
			p := newTickTimer(clock.Real{}, 100)
			defer p.timer.Stop()
			r.await(t.Context(), p, nil)
			time.Sleep(p.length + c.late)
			r.await(t.Context(), p, nil)
			if n := metric(t, &running{Replica: r}, "etcd_server_heartbeat_send_failures_total"); n != c.want {
				t.Errorf("a tick %v late, leader: %v, %d members: %v heartbeats are late, want %v", c.late, c.leads, c.members, n, c.want)
			}
		})
	}
}

// sentFrames notes what a member sends.
type sentFrames struct {
	Transport
	frames []string
}

func (s *sentFrames) Send(to uint64, frame []byte) {
	s.frames = append(s.frames, fmt.Sprintf("%s to %d", frame, to))
}

func (s *sentFrames) SendBulk(to uint64, frame []byte) {
	s.frames = append(s.frames, fmt.Sprintf("%s to %d in order", frame, to))
}

// TestEffectsAreCarriedOut: frames go out as the node wants them, and each caller learns what became of its command.
func TestEffectsAreCarriedOut(t *testing.T) {
	sent, outcomes := new(sentFrames), make([]error, 3)
	r := &Replica{waiters: apply.NewWaiters(0), transport: sent}
	for i := range outcomes {
		r.waiters.Add(func(_ state.Result, err error) { outcomes[i] = err })
	}
	r.carryOut(&consensus.Effects{
		Send:    []consensus.Outgoing{{To: 2, Data: []byte("a")}, {To: 3, Data: []byte("b"), Bulk: true}},
		Unknown: []uint64{1}, Refused: []uint64{2}, NotDone: []uint64{2, 3},
	})
	if want := []string{"a to 2", "b to 3 in order"}; !slices.Equal(sent.frames, want) {
		t.Errorf("sent is %q, want %q", sent.frames, want)
	}
	if want := []error{command.Unknown, command.DiskFull, command.NotDone}; !slices.Equal(outcomes, want) {
		t.Errorf("the callers are told %v, want %v", outcomes, want)
	}
}
