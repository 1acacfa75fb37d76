package server

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/zk"
)

// TestRates: a member samples the requests of both protocols, and keeps the samples of an hour.
func TestRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ids []uint64
		cfg := load(t, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4")
		m := assembled(t, cfg, func(members []uint64) []command.Command { ids = members; return nil })
		var reads, writes telemetry.Summary
		m.usage.etcd = func() etcd.Usage { return etcd.Usage{Connections: 5} }
		m.usage.zooKeeper = func() zk.Usage {
			return zk.Usage{Connections: 6, Reads: &reads, Writes: &writes, Pings: reads.Count() / 3}
		}
		reads.Add(0) // before the first step
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = m.runSampling(ctx) }()
		step := func() {
			m.Clock.(*clock.Manual).Advance(timeline.SampleInterval)
			synctest.Wait()
		}
		synctest.Wait()
		for _, method := range []string{"Range", "Range", "Put", "Txn", "MemberList"} {
			m.metrics.Call("etcdserverpb.KV", method, "unary", nil).Took(2*time.Millisecond, method != "Txn")
		}
		reads.Add(0)
		reads.Add(0) // a ping
		writes.Add(0)
		m.metrics.LogSync.Observe(0.25)
		o := m.adminOptions()
		_, _ = timedData{openedBackup{}, m.Clock, o.Data.(timedData).times}.Propose(ctx, command.Caller{}, nil)
		step()
		step()
		idle := api.RateSample{Time: time.Unix(1_700_000_020, 0).UTC(), Clients: 11, Unlinked: []api.ID{api.ID(ids[1])}}
		busy := idle
		busy.Time, busy.Reads, busy.Writes, busy.WriteP50MS, busy.WriteP99MS, busy.SyncMS = idle.Time.Add(-timeline.SampleInterval), 0.3, 0.4, 1, 2.98, 250
		if diff := cmp.Diff(api.Rates{StepMS: 10_000, Samples: []api.RateSample{busy, idle}}, m.timeline.OwnRates()); diff != "" {
			t.Errorf("(-want +got)\n%s", diff)
		}
		o.Open = true
		w := httptest.NewRecorder()
		if admin.New(o).ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/okapi/v1/rates", nil)); !strings.Contains(w.Body.String(), `"sync_ms":250`) {
			t.Errorf("the API answers %s", w.Body)
		}
		for range 360 - 1 {
			step()
		}
		if all := m.timeline.OwnRates().Samples; len(all) != 360 || !all[0].Time.Equal(idle.Time) {
			t.Errorf("after an hour: %d samples from %v on", len(all), all[0].Time)
		}
	})
}

func BenchmarkSampleRates(b *testing.B) {
	m := assembled(b, load(b, "data-dir=/data", "listen-peer-urls=http://127.0.0.1:3"), nil)
	var reads, writes telemetry.Summary
	m.usage.zooKeeper = func() zk.Usage { return zk.Usage{Reads: &reads, Writes: &writes} }
	for _, method := range []string{"Range", "Put", "Txn", "DeleteRange", "LeaseGrant"} {
		m.metrics.Call("etcdserverpb.KV", method, "unary", nil).Took(0, true)
	}
	b.ReportAllocs()
	for counts := m.countLoad(); b.Loop(); {
		counts = m.sampleRates(counts)
	}
}
