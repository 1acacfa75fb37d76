package services

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

// BenchmarkCatalog measures a list of 10 instances, and a change that 10 streams wait for. 1,000 other services have
// the other instances and streams.
func BenchmarkCatalog(b *testing.B) {
	const services, streamsEach = 1000, 10
	c := harness.NewCluster(b, tools, 1)
	c.Start()
	m := c.Members[0]
	request := func(b *testing.B, method, path string) {
		if _, problem := call(b, m, method, path); problem != "" {
			b.Error(problem)
		}
	}
	register := func(from, to int, service func(i int) string) {
		var all sync.WaitGroup
		for first := range 64 {
			all.Go(func() {
				for i := from + first; i < to && !b.Failed(); i += 64 {
					request(b, "PUT", fmt.Sprintf("%s/instances/%d?ttl=1h&port=80", service(i), i))
				}
			})
		}
		all.Wait()
	}
	register(0, 10, func(int) string { return "probe" })
	for _, others := range [][2]int{{0, 1000}, {1000, 70_000}} {
		register(others[0], others[1], func(i int) string { return fmt.Sprint("s", i%services) })
		request(b, "GET", "probe")
		b.Run(fmt.Sprint("100 lists beside ", others[1]), func(b *testing.B) {
			measure(b, m, func() {
				for range 100 {
					request(b, "GET", "probe")
				}
			})
		})
	}
	var streams []*stream
	for i := range services * streamsEach {
		watch(b, m, fmt.Sprint("s", i%services)).await(b, 70, false)
	}
	for i := range streamsEach {
		streams = append(streams, watch(b, m, "probe"))
		streams[i].await(b, 10, false)
	}
	weight := 0
	b.Run("change", func(b *testing.B) {
		measure(b, m, func() {
			weight++
			request(b, "PUT", fmt.Sprint("probe/instances/0?weight=", 1+weight%2))
			for _, s := range streams {
				s.await(b, 10, false)
			}
		})
	})
}

// measure reports the median and longest time of an operation, and the member's CPU time for each.
func measure(b *testing.B, m *harness.Member, operation func()) {
	cpuSeconds := func() (seconds float64) {
		metrics, err := harness.Metrics(m)
		must(b, err)
		_, value, _ := strings.Cut(metrics, "\nprocess_cpu_seconds_total ")
		_, err = fmt.Sscan(value, &seconds)
		must(b, err)
		return seconds
	}
	before, ms := cpuSeconds(), []float64{}
	for b.Loop() {
		began := time.Now()
		operation()
		ms = append(ms, time.Since(began).Seconds()*1000)
	}
	slices.Sort(ms)
	b.ReportMetric((cpuSeconds()-before)*1000/float64(len(ms)), "server-cpu-ms/op")
	b.ReportMetric(ms[len(ms)/2], "median-ms")
	b.ReportMetric(ms[len(ms)-1], "max-ms")
}
