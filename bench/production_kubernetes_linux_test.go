package bench

import (
	"math"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/bench/stock"
)

// The time from the beginning of a write to its event at a watcher.
var (
	eventMedian = kind{"watch delivery, p50, ms", false}
	eventP99    = kind{"watch delivery, p99, ms", false}
)

// kubernetesRows returns the rows about three API servers with 2,000 pods and 2,000 leases. The fixed rate is half of
// what the slower contestant reaches in round 0.
func kubernetesRows() []row {
	fixed := math.Inf(1)
	return []row{
		{"highest rate", func(t *testing.T, who *contestant, round int) sample { return who.kubernetes(t, round, 0) }},
		{"fixed rate", func(t *testing.T, who *contestant, round int) sample {
			if round == 0 {
				fixed = min(fixed, who.kubernetes(t, round, 0).figures[0].value/2)
				return sample{}
			}
			s := who.kubernetes(t, round, fixed)
			if got := s.figures[0].value; got < 0.9*fixed {
				t.Errorf("%s has not sustained the fixed rate in round %d: %.0f of %.0f a second", who.name, round, got, fixed)
			}
			return s
		}},
	}
}

// kubernetes measures at this many writes a second; 0 means the highest rate. The first figure is the rate reached.
func (who *contestant) kubernetes(t *testing.T, round int, rate float64) sample {
	defer who.dropHistory(t)
	job := stock.Job{Workload: stock.Kubernetes, Prefix: "/registry", Connections: 3, Callers: 200, Keys: 2000, Rate: rate, Time: *productionTime, Fill: round == 0}
	r, o := who.prepare(t, job, who.members...).measure(who.members, func() { time.Sleep(job.Time) })
	s := o.sample(o.each(), saturated)
	s.addLatencies(r.Operations, median, p99)
	s.addLatencies(r.Events, eventMedian, eventP99)
	return s
}
