package load

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/parallel"
)

// Load describes requests to servers, and how they are made.
type Load struct {
	// Targets are the servers. The connections are distributed over them.
	Targets []Target
	// Callers is how many requests can be pending at a time: a caller makes one request after another. The callers
	// share the Connections.
	Connections, Callers int
	// Rate is how many requests are due in a second, whether earlier ones have been answered or not. If it is 0, a
	// caller makes its next request as soon as it has an answer.
	Rate float64
	// WarmUp is a time at the beginning that is not measured.
	WarmUp time.Duration
	// Time is how long requests are made after WarmUp. If it is 0, the load ends after Requests.
	Time time.Duration
	// Requests is the number of requests to make. 0 means no limit.
	Requests int64
	// Make sets r to the request with number n. Several goroutines call it. Each of them reuses its Request, so Make
	// can write into its slices.
	Make func(n int64, r *Request)
	// Parts is how many kinds of requests have separate results, by Request.Part. 0 means one.
	Parts int
	// Wrap is called, if it is not nil, when all connections are open. It must call measured, which runs the load.
	Wrap func(measured func())
	// Progress is called regularly during the load, if it is not nil.
	Progress func(answered int64, since time.Duration)

	// call makes a request, if it is not nil. It replaces the connections of this package.
	call func(ctx context.Context, caller int, r *Request) error
}

// Result is the result of a load.
type Result struct {
	// Times has the response times of successful requests, by their Part. They begin when a request was due.
	Times []Histogram
	// Elapsed is the duration of the measured part of the load.
	Elapsed time.Duration
	// Errors counts the failed requests by error text.
	Errors map[string]int64
	// Made is the number of all requests, including those during WarmUp.
	Made int64
}

// All returns the response times of all parts together.
func (r *Result) All() *Histogram {
	sum := new(Histogram)
	for i := range r.Times {
		sum.Merge(&r.Times[i])
	}
	return sum
}

// Rate returns the number of requests in a second, if there were n.
func (r *Result) Rate(n int64) float64 { return float64(n) / max(r.Elapsed.Seconds(), 1e-9) }

// Failed returns the number of failed requests, and the most frequent error.
func (r *Result) Failed() (n int64, most string) {
	for _, why := range slices.Sorted(maps.Keys(r.Errors)) {
		n += r.Errors[why]
		if r.Errors[why] > r.Errors[most] {
			most = why
		}
	}
	return n, most
}

const (
	// answerTimeout is how long an answer may take, and how long a server may be unreachable.
	answerTimeout = 30 * time.Second
	// idleInterval is how long a connection waits for data before it checks for late answers.
	idleInterval = 5 * time.Second
	// progressEvery is the time between two calls of Progress.
	progressEvery = 200 * time.Millisecond
	// tallies is the number of tallies. Connections with the same tally have to wait for each other.
	tallies = 16
	// causes is how many different errors are counted separately.
	causes = 10
)

// run is a running load.
type run struct {
	*Load
	tallies [tallies]tally
	next    atomic.Int64
	// began is when the load began. counts and ends are the beginning and the end of the measured part, since then.
	began        time.Time
	counts, ends time.Duration
	// over says that no more requests will be due.
	over atomic.Bool
}

// Run makes the requests. It returns an error if a connection cannot be opened or if ctx ends. Failed requests are in
// the Result.
func (l *Load) Run(ctx context.Context) (*Result, error) {
	r := &run{Load: l, counts: l.WarmUp, ends: l.WarmUp + l.Time}
	if l.Time == 0 {
		r.ends = 1 << 62
	}
	for i := range r.tallies {
		r.tallies[i].times = make([]Histogram, max(1, l.Parts))
	}
	work := r.runCallers
	if l.call == nil {
		clients, err := r.runOpen(ctx)
		defer func() {
			for _, c := range clients {
				c.disconnect()
			}
		}()
		if err != nil {
			return nil, err
		}
		work = func(ctx context.Context) { r.runClients(ctx, clients) }
	}
	l.measure(func() {
		done := make(chan struct{})
		r.began = time.Now()
		parallel.Run(2, func(i int) {
			if i == 0 {
				work(ctx)
				close(done)
				return
			}
			r.reportProgress(done)
		})
	})
	sum := r.result()
	if l.Time > 0 && l.Requests == 0 && ctx.Err() == nil {
		sum.Elapsed = max(sum.Elapsed, l.Time) // there may have been no answers at the end
	}
	return sum, ctx.Err()
}

// measure runs part, through Wrap if that is set.
func (l *Load) measure(part func()) {
	if l.Wrap == nil {
		part()
		return
	}
	l.Wrap(part)
}

// reportProgress calls Progress regularly until done is closed.
func (r *run) reportProgress(done <-chan struct{}) {
	if r.Progress == nil {
		return
	}
	ticks := time.NewTicker(progressEvery)
	defer ticks.Stop()
	for {
		select {
		case <-done:
			return
		case <-ticks.C:
			r.Progress(r.result().All().Count(), time.Since(r.began))
		}
	}
}

func (r *run) result() *Result {
	sum := &Result{Times: make([]Histogram, max(1, r.Parts)), Errors: map[string]int64{}, Made: r.next.Load()}
	for i := range r.tallies {
		t := &r.tallies[i]
		t.mu.Lock()
		for part := range t.times {
			sum.Times[part].Merge(&t.times[part])
		}
		for why, n := range t.errs {
			sum.Errors[why] += n
		}
		sum.Elapsed = max(sum.Elapsed, t.last-r.counts)
		t.mu.Unlock()
	}
	return sum
}

// draw returns the number of the next request. more is false if there are no more requests to make.
func (r *run) draw(now time.Duration) (n int64, more bool) {
	if now >= r.ends {
		return 0, false
	}
	n = r.next.Add(1) - 1
	if r.Requests > 0 && n >= r.Requests {
		r.next.Add(-1)
		return 0, false
	}
	return n, true
}

// tally counts the results of several connections.
type tally struct {
	mu    sync.Mutex
	times []Histogram
	errs  map[string]int64
	last  time.Duration // time of the last answer
}

// note counts a request that was due at the given time and has just ended.
func (t *tally) note(r *run, part int, due, now time.Duration, err error) {
	switch {
	case err != nil:
		t.fail(err)
	case now >= r.counts: // now, not due: a slow server answers at the end what was due at the beginning
		t.times[part].Add(now - due)
		t.last = max(t.last, now)
	}
}

// fail counts a failed request.
func (t *tally) fail(err error) {
	if t.errs == nil {
		t.errs = map[string]int64{}
	}
	why := err.Error()
	if t.errs[why] == 0 && len(t.errs) >= causes {
		why = "other errors"
	}
	t.errs[why]++
}

// errMissed says that no caller was free for a request from the time when it was due until the end.
var errMissed = errors.New("not made in time: the servers answer fewer requests a second than are due, or there are too few callers")

// miss counts requests that were due and were not made.
func (t *tally) miss(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for range n {
		t.fail(errMissed)
	}
}
