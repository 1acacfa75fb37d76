package server

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// loadCounts are the counters of a member at one moment.
type loadCounts struct {
	time time.Time
	// Those of ZooKeeper clients are apart, because the word srst resets them.
	zooKeeperReads, zooKeeperWrites telemetry.Counts
	reads, writes, syncs            telemetry.Counts
	pings                           int64 // among zooKeeperReads; idle clients would look like readers
	clients                         int
}

// countLoad reads the counters of the metrics. Reads of the HTTP API do not count: most come from the console.
func (m *member) countLoad() *loadCounts {
	c := &loadCounts{time: m.Clock.Now()}
	m.metrics.AddCalls(&c.reads, &c.writes)
	c.writes.Add(&m.apiWrites)
	c.syncs.Add(m.metrics.LogSyncs)
	if m.usage.etcd != nil {
		c.clients += m.usage.etcd().Connections
	}
	if m.usage.zooKeeper != nil {
		now := m.usage.zooKeeper()
		c.zooKeeperReads.Add(now.Reads)
		c.zooKeeperWrites.Add(now.Writes)
		c.clients, c.pings = c.clients+now.Connections, now.Pings
	}
	return c
}

// sampleRates records the load since earlier counters were read. It returns the present ones.
func (m *member) sampleRates(earlier *loadCounts) *loadCounts {
	now := m.countLoad()
	s := now.since(earlier)
	s.Leader = api.ID(m.replica.Status().Leader)
	for _, p := range m.transport.Status() {
		if !p.Linked {
			s.Unlinked = append(s.Unlinked, api.ID(p.ID))
		}
	}
	for _, at := range []time.Time{m.follower.Status().At, m.etcdFollower.Status().At} {
		if !at.IsZero() {
			s.BehindMS = max(s.BehindMS, now.time.Sub(at).Milliseconds())
		}
	}
	m.timeline.Sample(s)
	m.noteSyncs(&earlier.syncs, &now.syncs)
	return now
}

// since returns the load between two readings of the counters.
func (c *loadCounts) since(earlier *loadCounts) api.RateSample {
	var reads, writes, syncs telemetry.Counts
	reads.AddSince(&earlier.reads, &c.reads)
	reads.AddSince(&earlier.zooKeeperReads, &c.zooKeeperReads)
	writes.AddSince(&earlier.writes, &c.writes)
	writes.AddSince(&earlier.zooKeeperWrites, &c.zooKeeperWrites)
	syncs.AddSince(&earlier.syncs, &c.syncs)
	elapsedMS := max(c.time.Sub(earlier.time).Milliseconds(), 1)
	perSecond := func(n int64) float64 { return float64((n*100_000+elapsedMS/2)/elapsedMS) / 100 } // with two decimals
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	return api.RateSample{
		Time: c.time.UTC().Truncate(time.Millisecond), Reads: perSecond(max(reads.Count-(c.pings-earlier.pings), 0)), Writes: perSecond(writes.Count),
		WriteP50MS: ms(writes.Quantile(0.5)), WriteP99MS: ms(writes.Quantile(0.99)), SyncMS: ms(syncs.Mean()), Clients: c.clients,
	}
}

// timedData measures the commands of the HTTP API.
type timedData struct {
	admin.Data
	clock clock.Clock
	times *telemetry.Summary
}

// Propose implements admin.Data.
func (d timedData) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	began := d.clock.Now()
	defer func() { d.times.Add(d.clock.Now().Sub(began)) }()
	return d.Data.Propose(ctx, caller, c)
}
