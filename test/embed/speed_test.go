package embed_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/embed"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// The promises, for an idle machine.
const (
	startMax   = 50 * time.Millisecond
	hundredMax = 10 * time.Second
)

// TestHundredMembers runs 100 tests one after the other. Each starts a member, uses both protocols and the HTTP API,
// and closes it.
func TestHundredMembers(t *testing.T) {
	var starts []time.Duration
	began := time.Now()
	for i := range 100 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			began := time.Now()
			m := embed.Start(t)
			starts = append(starts, time.Since(began))
			c := etcdClient(t, m.EtcdAddr())
			connect(t, m.ZooKeeperAddr()).create("/a", 0) // It would fail with the data of an earlier test.
			grant(t, c, "b", 60)
			wantKeys(t, c, map[string]bool{"/zk/a": true, "b": true})
			resp, err := http.Get(m.URL() + "/okapi/v1/status")
			must(t, err)
			if resp.Body.Close(); resp.StatusCode != http.StatusOK {
				t.Errorf("status: got %s", resp.Status)
			}
		})
	}
	took, first := time.Since(began), starts[0]
	slices.Sort(starts)
	slowest := starts[len(starts)-1]
	t.Logf("%d tests: %.2f s; start of a member: first %v, median %v, slowest %v", len(starts), took.Seconds(),
		first.Round(time.Millisecond), starts[len(starts)/2].Round(time.Millisecond), slowest.Round(time.Millisecond))
	if effort.Timed() && (took >= hundredMax || slowest >= startMax) {
		t.Errorf("want less than %v together, and less than %v for each start", hundredMax, startMax)
	}
}

func BenchmarkStart(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		m, err := embed.New()
		must(b, err)
		b.StopTimer()
		must(b, m.Close())
		b.StartTimer()
	}
}
