package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// A client that gives up a read takes it back: without a leader, reads that nobody waits for would gather for ever.
func TestReadIsTakenBack(t *testing.T) {
	r := &Replica{applyWait: newApplyWait(0), inbox: newMailbox[consensus.Input](), opts: Options{Metrics: telemetry.NewMetrics(telemetry.Labels{})}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.ReadIndex(ctx); !errors.Is(err, command.TimedOut) {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]consensus.Input{consensus.Read{ID: 1}, consensus.CancelRead{ID: 1}}, r.inbox.take(nil)); diff != "" {
		t.Errorf("the node is told (-want +got):\n%s", diff)
	}
}

// Two runs of a member number their commands apart.
func TestRunsShareNoCommands(t *testing.T) {
	disk, err := openTestDisk(vfs.NewMem(1))
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Log.Close()
	for run := range uint64(2) {
		r, err := New(Options{
			ID: 1, Incarnation: run + 1, Disk: disk, Clock: clock.Real{}, Logger: slog.New(slog.DiscardHandler), TickMS: 100, ElectionTicks: 10,
		})
		if err != nil {
			t.Fatal(err)
		}
		if got, want := r.waiters.Add(nil), consensus.FirstCommand(run+1)+1; got != want {
			t.Errorf("run %d begins with command %d, want %d", run+1, got, want)
		}
	}
}

// The leadership goes to the member that is named, and metrics tell of it.
func TestTransferLeadershipToAMember(t *testing.T) {
	defer goleak.VerifyNone(t)
	c, stop := newCluster(t, 3)
	defer stop()
	for range 3 {
		from := c.leader()
		to := from%3 + 1
		c.member(from).TransferLeadership(to)
		waittest.Until(c.t, "the transfer", func() bool {
			for id := uint64(1); id <= 3; id++ {
				if c.member(id).Status().Leader != to {
					return false
				}
			}
			return true
		})
		c.put(to, "k", 10)
	}
	for id := uint64(1); id <= 3; id++ {
		m := c.member(id)
		c.wantKeys(id, 1)
		if n := metric(t, m, "etcd_server_leader_changes_seen_total"); n < 3 {
			t.Errorf("member %d saw %v changes of leader, want 3 at least", id, n)
		}
		if n := metric(t, m, "etcd_mvcc_put_total"); n != 3 {
			t.Errorf("member %d applied %v puts, want 3", id, n)
		}
		if n := metric(t, m, "etcd_disk_wal_fsync_duration_seconds"); n < 3 {
			t.Errorf("member %d synced its log %v times, want 3 at least", id, n)
		}
		if m.opts.Disk.Log.Written.Load() == 0 {
			t.Errorf("member %d wrote nothing", id)
		}
	}
}

// A command that cannot be carried out is counted, once.
func TestFailuresAreCounted(t *testing.T) {
	defer goleak.VerifyNone(t)
	c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, members: map[uint64]*running{}}
	c.start(1) // alone of three: nobody leads
	defer c.stop(1)
	m := c.member(1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := m.Propose(ctx, command.Caller{}, &command.Put{Key: "k"}); err == nil {
		t.Error("a put succeeded without a leader")
	}
	if err := m.ReadIndex(ctx); err == nil {
		t.Error("a read index was found without a leader")
	}
	for _, name := range []string{"etcd_server_proposals_failed_total", "etcd_server_read_indexes_failed_total", "etcd_server_slow_read_indexes_total"} {
		if n := metric(t, m, name); n != 1 {
			t.Errorf("%s is %v, want 1", name, n)
		}
	}
}

// metric is the value of a metric without labels; of a histogram, how much it has taken.
func metric(t *testing.T, m *running, name string) float64 {
	t.Helper()
	families, err := m.opts.Metrics.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			one := f.GetMetric()[0]
			return one.GetCounter().GetValue() + one.GetGauge().GetValue() + float64(one.GetHistogram().GetSampleCount())
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// What a command takes of the byte budget comes back when its outcome is known: many of them may pass, though few fit
// at a time.
func TestBudgetIsGivenBack(t *testing.T) {
	defer goleak.VerifyNone(t)
	c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, members: map[uint64]*running{}}
	c.start(1)
	defer c.stop(1)
	m := c.member(1)
	<-m.Serving()
	put := &command.Put{Key: "k", Value: make([]byte, 300<<10)} // three of them fill it
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	for i := range 10 {
		if _, err := m.Propose(ctx, command.Caller{Protocol: command.Etcd}, put); err != nil {
			t.Fatalf("put %d: %v", i, err)
		}
	}
}

// TestNewsForTheNode: what the transport notices goes to the node.
func TestNewsForTheNode(t *testing.T) {
	r := &Replica{inbox: newMailbox[consensus.Input](), opts: Options{Metrics: telemetry.NewMetrics(telemetry.Labels{})}}
	r.TransferLeadership(2)
	r.Receive(3, []byte("frame"))
	r.Unreachable(4)
	r.PeerExited(5)
	r.SnapshotSent(6, true)
	want := []consensus.Input{
		consensus.Transfer{To: 2}, consensus.Frame{From: 3, Data: []byte("frame")}, consensus.Unreachable{To: 4}, consensus.PeerExited{ID: 5}, consensus.SnapshotSent{To: 6, OK: true},
	}
	if diff := cmp.Diff(want, r.inbox.take(nil)); diff != "" {
		t.Errorf("the node is told (-want +got):\n%s", diff)
	}
}

// TestRefusalsHaveAdvice: a member that others refuse stops with the reason and with what its operator can do. The
// first refusal counts.
func TestRefusalsHaveAdvice(t *testing.T) {
	other := errors.New("another reason")
	for reason, want := range map[error]error{
		transport.ErrRemoved: ErrRemoved, transport.ErrOldDirectory: ErrDirectoryRefused, transport.ErrFeature: apply.ErrTooOld, transport.ErrCopied: ErrCopied, other: other,
	} {
		r := &Replica{expelled: make(chan error, 1)}
		r.Refused(fmt.Errorf("member 2: %w", reason))
		r.Refused(errors.New("a later one"))
		if err := <-r.expelled; !errors.Is(err, want) || !errors.Is(err, reason) {
			t.Errorf("refused because of %v, it stops with %v, want %v", reason, err, want)
		}
	}
}
