package contention

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/okapi-kv/okapi/test/harness"
)

// referee runs the places and injects the faults.
//
// It spreads the hand-overs evenly between the faults. For each fault it raises the quota of the places. A place that
// has reached its quota rests until the next fault, so that slower places get the processors.
type referee struct {
	t       *testing.T
	seed    uint64
	random  *rand.Rand // for the goroutine of the test
	servers *servers
	ours    []*agent
	foreign map[string]*agent // by family
	places  []*place
	// injected has the names of the faults so far.
	injected []string
	trap     atomic.Pointer[trap]
	// trouble is the last time at which a fault ended or a call failed.
	trouble atomic.Int64

	// ctx ends when the run is aborted. Then all calls fail.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	changed *sync.Cond
	phase   phase
	quota   int64
}

// phase says which places take turns.
type phase int

const (
	belowQuota phase = iota
	allPlaces
	noPlace
)

// now reads the clock that the referee and all agents share.
func now() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // This clock always exists.
	return time.Duration(t.Nano())
}

// newReferee starts the servers and the agents.
func newReferee(t *testing.T, seed uint64) *referee {
	jars, python := harness.RequireJars(t), harness.KazooPython(t)
	r := &referee{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 1)), servers: newServers(t, jars)}
	r.changed = sync.NewCond(&r.mu)
	r.ctx, r.cancel = context.WithCancel(t.Context())
	t.Setenv("GOGC", "400") // All processes have small heaps, and too little processor time.
	if *secure {
		security := harness.NewSecurity(t, loginUser, loginPassword)
		t.Setenv(envCA, security.CA)
		r.servers.startSecure(security)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	zooKeepers, etcds := r.servers.addresses()
	timeout := strconv.FormatInt(ttl.Milliseconds(), 10)
	start := func(name string, s side, command ...string) *agent {
		return startAgent(t, r.servers.network.AddMachine(), name, s, command)
	}
	r.foreign = map[string]*agent{
		curator: start(curator, foreign, "java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
			"-cp", filepath.Join(jars, "*"), "clients/CuratorAgent.java", zooKeepers, timeout),
		kazoo: start(kazoo, foreign, python, "clients/kazoo_agent.py", zooKeepers, timeout),
		etcd:  start(etcd, foreign, "env", "GOMAXPROCS=1", envAgent+"="+etcd, self, zooKeepers, etcds),
	}
	for _, name := range []string{"ours1", "ours2"} {
		r.ours = append(r.ours, start(name, ours, "env", envAgent+"="+name, self, zooKeepers, etcds))
	}
	r.servers.start()
	// Java takes the longest to start, and its actors have time limits.
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	first := &actor{place: &place{referee: r}, agent: r.foreign[curator]}
	first.id, first.replies = first.agent.register()
	if status, _ := first.exchange(ctx, "open", curator, "mutex", "/"); status == "late" {
		t.Fatalf("Curator does not connect within %v", patience)
	}
	first.close()
	return r
}

// calmHandOvers is the quota before the first fault. Until then no call has a time limit.
const calmHandOvers = 30

// run returns when each place has had its hand-overs and has been checked.
func (r *referee) run(faults []fault, handOvers int) {
	begin := now()
	for _, p := range r.places {
		r.running.Go(func() {
			p.work(p)
			p.finished.Store(true)
		})
	}
	r.reachQuota(calmHandOvers)
	for i, f := range faults {
		r.set(allPlaces, r.quota)
		r.awaitTurns()
		injected := now()
		f.inject(r)
		r.noteTrouble()
		r.injected = append(r.injected, f.name)
		r.t.Logf("%v to %v (%.0f s into the run): %s", injected, now(), (injected - begin).Seconds(), f.name)
		r.reachQuota(int64(handOvers * (i + 1) / len(faults)))
	}
	r.set(allPlaces, r.quota)
	r.awaitTurns()
	r.set(noPlace, r.quota)
	r.await("the places finish", r.places, func(p *place) int64 {
		if p.finished.Load() {
			return 0
		}
		return 1
	})
}

// abort fails all calls, and waits until the places have checked what they have recorded.
func (r *referee) abort() {
	r.cancel()
	r.set(noPlace, r.quota)
	r.running.Wait()
}

func (r *referee) noteTrouble() { r.trouble.Store(int64(now())) }

// foreignWaitMax is how long a foreign actor may take for a call after a fault.
const foreignWaitMax = 3 * ttl

// limitAfterTrouble returns a context that ends after foreignWaitMax, but only if there was trouble since a time.
// Without trouble a call that hangs must fail the test: replacing its actor would hide a deadlock with ours.
func (r *referee) limitAfterTrouble(ctx context.Context, since time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	var look func()
	look = func() {
		if r.trouble.Load() > int64(since) {
			cancel()
		} else if ctx.Err() == nil {
			time.AfterFunc(ttl, look)
		}
	}
	timer := time.AfterFunc(foreignWaitMax, look)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

func (r *referee) set(ph phase, quota int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase, r.quota = ph, quota
	r.changed.Broadcast()
}

func (r *referee) reachQuota(quota int64) {
	r.set(belowQuota, quota)
	r.await(fmt.Sprintf("%d hand-overs, with a share for each side", quota), r.places, func(p *place) int64 { return p.missing(quota) })
}

// awaitTurns waits until each place has had another hand-over. So each has recovered from the last fault.
func (r *referee) awaitTurns() {
	before := map[*place]int64{}
	for _, p := range r.places {
		before[p] = p.total()
	}
	r.await("one more hand-over", r.places, func(p *place) int64 { return max(0, before[p]+1-p.total()) })
}

// await waits until nothing is missing at any of the places. It fails the test if there is no progress for a long time.
func (r *referee) await(what string, places []*place, missing func(*place) int64) {
	deadline, limited := r.t.Deadline()
	for least, progress := int64(-1), now(); ; time.Sleep(10 * time.Millisecond) {
		var sum int64
		for _, p := range places {
			sum += missing(p)
		}
		switch {
		case sum == 0:
			return
		case r.t.Failed() || slices.ContainsFunc(r.places, (*place).violated):
			r.t.FailNow()
		case least < 0 || sum < least:
			least, progress = sum, now()
		case now()-progress > patience || limited && time.Until(deadline) < 5*time.Second:
			var stuck strings.Builder
			for _, p := range slices.DeleteFunc(slices.Clone(places), func(p *place) bool { return missing(p) == 0 }) {
				fmt.Fprintf(&stuck, "\n%s:%s", p.path, p.describeActors())
			}
			r.t.Fatalf("the time is up, or there was no progress for %v, towards: %s%s", patience, what, &stuck)
		}
	}
}
