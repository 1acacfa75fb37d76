//go:build linux

package registries

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var (
	benchInstances = flag.Int("instances", 10_000, "how many instances BenchmarkRegistries registers, 10 in each service")
	benchRounds    = flag.Int("rounds", 3, "the most rounds of BenchmarkRegistries")
	benchBudget    = flag.Duration("budget", 7*time.Minute, "BenchmarkRegistries begins no round that would end after this time")
)

const (
	instancesEach = 10
	benchClients  = 64
	benchChanges  = 15
)

// The figures of a server.
const (
	figureCount    = "instances registered in time"
	figureRate     = "registrations a second"
	figureLateRate = "  in the last fifth"
	figureCPU      = "server CPU a registration, ms"
	figureChange   = "until a change is seen, ms"
	figureMemory   = "resident memory, MiB"
)

// samples has the values of each figure.
type samples map[string][]float64

func (s samples) add(figure string, values ...float64) { s[figure] = append(s[figure], values...) }

func (s samples) median(figure string) float64 {
	sorted := slices.Sorted(slices.Values(s[figure]))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func (s samples) describe(figure string) string {
	return fmt.Sprintf("%9.2f (%.5g to %.5g)", s.median(figure), slices.Min(s[figure]), slices.Max(s[figure]))
}

// BenchmarkRegistries sends the same requests to one okapi member, and to one real Consul or Eureka. Each measurement
// has a new server, and only one runs at a time. Changes are timed only in the first round: Eureka's take a minute.
// Run it with -benchtime 1x.
func BenchmarkRegistries(b *testing.B) {
	all := workloads()
	deadline := time.Now().Add(*benchBudget)
	var roundTime time.Duration
	rounds := 0
	for ; rounds < *benchRounds && (rounds == 0 || time.Until(deadline) > roundTime); rounds++ {
		roundTime = 0
		for _, w := range all {
			roundTime += w.measure(b, startOkapi, w.okapi) + w.measure(b, w.startPeer, w.peer)
		}
	}
	fmt.Printf("\n%d clients; medians and ranges of %d rounds, or of %d changes\n", benchClients, rounds, benchChanges)
	for _, w := range all {
		w.report(b)
	}
}

// measure adds a round to the samples. It returns how long another round would take.
func (w *workload) measure(b *testing.B, start startServer, s samples) time.Duration {
	began := time.Now()
	_, members := harness.NewNetwork(b, tools, 1, "--log-level", "info")
	m := members.Members[0]
	p, server := start(b, m), newEndpoint(b, m, w.address(m))
	cpuBefore, _ := usage(b, p)
	ends := w.fill(b, server)
	cpu, _ := usage(b, p)
	n := len(ends)
	// Reading proves that all have arrived, and fills the caches that a server with clients has.
	if got := w.count(b, server, (n-1)/instancesEach+1); got != n {
		b.Fatalf("%s: %d instances are listed, want %d", w.name, got, n)
	}
	_, resident := usage(b, p)
	s.add(figureCount, float64(n))
	s.add(figureRate, float64(n)/ends[n-1].Seconds())
	s.add(figureLateRate, float64(n/5)/(ends[n-1]-ends[n-1-n/5]).Seconds())
	s.add(figureCPU, (cpu-cpuBefore).Seconds()*1000/float64(n))
	s.add(figureMemory, float64(resident)/(1<<20))
	took := time.Since(began)
	if s[figureChange] == nil {
		s.add(figureChange, w.timeChanges(b, server, n/instancesEach)...)
	}
	must(b, p.Kill())
	return took
}

// fill registers instances until all are there or the time is up. It returns when each has ended, in order.
func (w *workload) fill(b *testing.B, server endpoint) []time.Duration {
	var clients sync.WaitGroup
	var taken atomic.Int64
	began, ends, errs := time.Now(), make([]time.Duration, *benchInstances), make([]error, benchClients)
	for c := range benchClients {
		clients.Go(func() {
			for errs[c] == nil && time.Since(began) < w.timeMax {
				i := int(taken.Add(1)) - 1
				if i >= len(ends) {
					return
				}
				_, errs[c] = server.sendOK(b.Context(), w.register(i/instancesEach, i))
				ends[i] = time.Since(began)
			}
		})
	}
	clients.Wait()
	must(b, errors.Join(errs...))
	return slices.Sorted(slices.Values(ends[:min(int(taken.Load()), len(ends))]))
}

// timeChanges begins changes at even intervals, and returns their times in ms.
func (w *workload) timeChanges(b *testing.B, server endpoint, services int) []float64 {
	var changes sync.WaitGroup
	ms, errs := make([]float64, benchChanges), make([]error, benchChanges)
	pace := time.NewTicker(w.changeSpan / benchChanges)
	defer pace.Stop()
	for i := range benchChanges {
		<-pace.C
		changes.Go(func() { ms[i], errs[i] = w.timeChange(b.Context(), server, i%services, *benchInstances+i) })
	}
	changes.Wait()
	must(b, errors.Join(errs...))
	return ms
}

// timeChange returns the ms from sending a registration until a client has it, which was already waiting or polling.
func (w *workload) timeChange(ctx context.Context, server endpoint, service, number int) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, waittest.Deadline)
	defer cancel()
	last, readErr := server.sendOK(ctx, message{"GET", fmt.Sprint(w.listPath, service), asJSON, ""})
	var reading sync.WaitGroup
	var seen time.Time
	reading.Go(func() {
		for readErr == nil && !strings.Contains(string(last.body), `"`+benchHost(number)+`"`) {
			path := fmt.Sprint(w.listPath, service)
			if index := last.header.Get("X-Consul-Index"); index != "" {
				path += "?index=" + index
			} else {
				<-time.After(pollInterval)
			}
			last, readErr = server.sendOK(ctx, message{"GET", path, asJSON, ""})
		}
		seen = time.Now()
	})
	<-time.After(pollInterval * 3 / 2) // A blocking query has arrived, and a poller is between two polls.
	began := time.Now()
	_, err := server.sendOK(ctx, w.register(service, number))
	reading.Wait()
	return seen.Sub(began).Seconds() * 1000, errors.Join(err, readErr)
}

// usage returns the CPU time and the resident bytes of a process. See proc_pid_stat(5).
func usage(b *testing.B, p *harness.Process) (cpu time.Duration, resident int) {
	const tick = 10 * time.Millisecond
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	must(b, err)
	var userTicks, systemTicks, pages int
	f := strings.Fields(string(stat))
	_, err = fmt.Sscan(f[13]+" "+f[14]+" "+f[23], &userTicks, &systemTicks, &pages)
	must(b, err)
	return time.Duration(userTicks+systemTicks) * tick, pages * os.Getpagesize()
}

// report prints a table. Under dev/show, a missed target fails the benchmark.
func (w *workload) report(b *testing.B) {
	fmt.Printf("\n%-30s %-34s %-34s %s\n", w.name, "    okapi", "    the real server", "ratio")
	isComplete := w.okapi.median(figureCount) == w.peer.median(figureCount)
	for _, figure := range []string{figureCount, figureRate, figureLateRate, figureCPU, figureChange, figureMemory} {
		ratio, target, isMet := w.okapi.median(figure)/w.peer.median(figure), "", true
		switch {
		case figure == figureMemory && !isComplete:
			target = "not comparable: the counts differ"
		case figure == figureRate:
			target, isMet = "want at least 3", ratio >= 3
		case figure == figureChange || figure == figureMemory:
			target, isMet = "want at most 0.5", ratio <= 0.5
		}
		fmt.Printf("%-30s %-34s %-34s %-8.3g %s%s\n", figure, w.okapi.describe(figure), w.peer.describe(figure), ratio, target, choose(isMet, "", ": MISSED"))
		if !isMet && effort.Timed() {
			b.Fail()
		}
	}
	fmt.Println(w.note)
}
