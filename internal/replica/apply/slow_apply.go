package apply

import (
	"log/slog"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// applyTimer measures how long entries take to apply. In the simulator it is nil.
type applyTimer struct {
	clock   clock.Clock
	metrics *telemetry.Metrics
	log     *slog.Logger
	most    time.Duration // an entry that takes longer gets a log line
	lines   telemetry.LineLimit
}

// Measure makes the applier measure how long entries take. An entry that takes longer than slow gets a log line.
func (a *Applier) Measure(c clock.Clock, m *telemetry.Metrics, log *slog.Logger, slow time.Duration) {
	a.timer = newApplyTimer(c, m, log, slow)
}

func newApplyTimer(c clock.Clock, m *telemetry.Metrics, log *slog.Logger, slow time.Duration) *applyTimer {
	return &applyTimer{clock: c, metrics: m, log: log, most: slow, lines: telemetry.LineLimit{Period: telemetry.SlowPeriod}}
}

// begin returns when an entry begins.
func (p *applyTimer) begin() (began time.Time) {
	if p != nil {
		began = p.clock.Now()
	}
	return began
}

// end notes the end of an entry with the commands of a batch. compacts says that one of them was a compaction.
func (p *applyTimer) end(began time.Time, e *raftpb.Entry, b *command.Batch, compacts bool) {
	if p == nil {
		return
	}
	now := p.clock.Now()
	took := now.Sub(began)
	p.metrics.Apply.Observe(took.Seconds())
	if compacts {
		p.metrics.Compaction.Observe(float64(took.Milliseconds()))
		p.metrics.CompactedAt.Set(float64(now.Unix()))
	}
	if took <= p.most || len(b.Proposals) == 0 {
		return
	}
	p.metrics.SlowApplies.Inc()
	slow := p.lines.Happened(now)
	if slow == 0 {
		return
	}
	largest, size := b.Proposals[0].Command, 0
	for i := range b.Proposals {
		if n := command.Size(&b.Proposals[i]); n > size {
			largest, size = b.Proposals[i].Command, n
		}
	}
	p.log.Warn("apply request took too long", // etcd's words
		"took", took.String(), "index", e.GetIndex(), "bytes", len(e.GetData()), "commands", len(b.Proposals),
		"largest", largest.Kind().String(), "key", command.Subject(largest), "slow", slow)
}
