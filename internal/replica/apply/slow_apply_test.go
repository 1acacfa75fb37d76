package apply

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// steppingClock moves on by its step each time that it is looked at.
type steppingClock struct {
	clock.Real
	now  time.Time
	step time.Duration
}

// Now implements clock.Clock.
func (c *steppingClock) Now() time.Time {
	c.now = c.now.Add(c.step)
	return c.now
}

// An entry that takes long to apply is counted, and logged with its largest command.
func TestSlowApplyIsLogged(t *testing.T) {
	var log strings.Builder
	c := &steppingClock{now: time.Unix(1_700_000_000, 0)}
	m := telemetry.NewMetrics(telemetry.Labels{})
	p := newApplyTimer(c, m, slog.New(slog.NewTextHandler(&log, nil)), time.Second)
	b := &command.Batch{Proposals: []command.Proposal{
		{Command: &command.Create{Path: "/small"}},
		{Command: &command.Txn{Success: []command.Command{&command.Put{Key: "large", Value: make([]byte, 1000)}}}},
	}}
	for _, step := range []struct {
		took time.Duration
		want string
	}{
		{time.Second, ""},
		{2 * time.Second, "took=2s index=7 bytes=3 commands=2 largest=txn key=large slow=1"},
	} {
		c.step = step.took
		log.Reset()
		index := uint64(7)
		p.end(p.begin(), &raftpb.Entry{Index: &index, Data: []byte("abc")}, b, false)
		if got := log.String(); (got == "") != (step.want == "") || !strings.Contains(got, step.want) {
			t.Errorf("%v: the log has %q, want %q", step.took, got, step.want)
		}
	}
}

// observed has what a metric was told.
type observed []float64

func (o *observed) Observe(v float64) { *o = append(*o, v) }

// TestCompactionIsTimed: etcd's metrics have the time of an entry in seconds, and that of a compaction in milliseconds.
func TestCompactionIsTimed(t *testing.T) {
	m := telemetry.NewMetrics(telemetry.Labels{})
	var entries, compactions observed
	m.Apply, m.Compaction = &entries, &compactions
	f := newFeeder(t)
	f.applier.Measure(&steppingClock{now: time.Unix(1000, 0), step: 1500 * time.Millisecond}, m, slog.New(slog.DiscardHandler), time.Second)
	for _, cmd := range []command.Command{&command.Put{Key: "k"}, &command.Compact{Revision: 2}, &command.Put{Key: "k"}} {
		f.apply(command.Caller{}, cmd)
	}
	if !slices.Equal(entries, observed{1.5, 1.5, 1.5}) || !slices.Equal(compactions, observed{1500}) {
		t.Errorf("entries took %v, and compactions %v", entries, compactions)
	}
	values := metricValues(t, m)
	if at, slow := values["etcd_debugging_mvcc_db_compaction_last"], values["etcd_server_slow_apply_total"]; at != 1006 || slow != 3 {
		t.Errorf("the last compaction was at %v s, want 1006; %v entries were slow, want 3", at, slow)
	}
}
