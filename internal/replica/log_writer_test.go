package replica

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// observed has what a metric was told.
type observed []float64

func (o *observed) Observe(v float64) { *o = append(*o, v) }

// TestAppendsWakeTheWriter: an append that nobody waits for is left for the writer, which finds it with the next one.
func TestAppendsWakeTheWriter(t *testing.T) {
	now := time.Unix(1000, 0)
	r := &Replica{appends: newMailbox[writerJob](), opts: Options{Clock: clock.NewManual(now)}}
	ended, entry := &consensus.Append{Ended: true}, &consensus.Append{Entries: []*raftpb.Entry{{}}}
	for _, c := range []struct {
		appends []*consensus.Append
		wakes   int
	}{{nil, 0}, {[]*consensus.Append{ended}, 0}, {[]*consensus.Append{entry, ended}, 1}} {
		if r.handAppends(c.appends); len(r.appends.signal) != c.wakes {
			t.Errorf("%d appends wake the writer %d times, want %d", len(c.appends), len(r.appends.signal), c.wakes)
		}
	}
	if got, want := r.appends.take(nil), []writerJob{{Append: ended}, {entry, now}, {Append: ended}}; !slices.Equal(got, want) {
		t.Errorf("the writer gets %+v, want %+v", got, want)
	}
	if held := r.writerJobs[:cap(r.writerJobs)]; held[0].Append != nil {
		t.Error("an append that the writer has is held")
	}
}

// TestTimesOfASync: metrics have the times of assembling a batch, of writing it, and of each append with entries from
// its arrival on.
func TestTimesOfASync(t *testing.T) {
	m := telemetry.NewMetrics(telemetry.Labels{})
	var write, sync, durable observed
	m.LogWrite, m.LogSync, m.Durable = &write, &sync, &durable
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	r := &Replica{opts: Options{Clock: clock.NewManual(at(1010)), Metrics: m}}
	entries := &consensus.Append{Entries: []*raftpb.Entry{{}}}
	r.noteSync([]writerJob{{entries, at(1001)}, {Append: new(consensus.Append)}, {entries, at(1002)}}, at(1003), at(1007))
	if !slices.Equal(write, observed{4}) || !slices.Equal(sync, observed{3}) || !slices.Equal(durable, observed{9, 8}) {
		t.Errorf("assembled in %v s, written in %v s, durable after %v s; want 4, 3, and 9 and 8", write, sync, durable)
	}
}
