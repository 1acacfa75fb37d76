package load

import (
	"context"
	"errors"
	"testing"
	"time"
)

// TestWhatCounts: WarmUp is not measured, and the load ends at its last request or at its end.
func TestWhatCounts(t *testing.T) {
	r := &run{Load: &Load{Requests: 3}, counts: time.Second, ends: 3 * time.Second}
	one := tally{times: make([]Histogram, 2)}
	for _, c := range []struct {
		now time.Duration
		err error
	}{{time.Second - 1, nil}, {time.Second, nil}, {2 * time.Second, nil}, {time.Second + 1, nil}, {time.Second - 1, errEmpty}, {time.Second, errEmpty}} {
		one.note(r, 1, time.Second/2, c.now, c.err)
	}
	if h := one.times[1]; h.Count() != 3 || h.Longest() != 1500*time.Millisecond || one.times[0].Count() != 0 || one.last != 2*time.Second || one.errs[errEmpty.Error()] != 2 {
		t.Errorf("%d answers count, the longest took %v, the last came at %v, and the errors are %v", h.Count(), h.Longest(), one.last, one.errs)
	}
	var drawn []int64
	for _, now := range []time.Duration{3 * time.Second, 0, 3*time.Second - 1, 0, 0, 0} {
		if n, more := r.draw(now); more {
			drawn = append(drawn, n)
		}
	}
	if len(drawn) != 3 || drawn[0] != 0 || drawn[2] != 2 || r.next.Load() != 3 {
		t.Errorf("the requests %v are made, and %d are counted, want 0 to 2", drawn, r.next.Load())
	}
	r.Requests = 0
	if n, more := r.draw(0); n != 3 || !more {
		t.Errorf("without a limit: request %d, %v", n, more)
	}
}

// TestOverdue: an answer may take as long as answerTimeout.
func TestOverdue(t *testing.T) {
	c := client{callers: []caller{{due: 0}, {due: time.Second, waits: true}}, now: time.Second + answerTimeout}
	if err := c.overdue(); err != nil {
		t.Error(err)
	}
	if c.now++; c.overdue() == nil {
		t.Error("an answer takes too long, and there is no error")
	}
}

// TestRunIsWrapped: Wrap gets the load, and Progress is called during it. Without a time limit, Elapsed ends with the
// last answer.
func TestRunIsWrapped(t *testing.T) {
	wrapped, calls, progress := 0, 0, make(chan int64, 100)
	l := Load{Callers: 1, Requests: 2, Make: func(n int64, r *Request) { r.Part = int(n) }, Parts: 2, Progress: func(n int64, _ time.Duration) { progress <- n }}
	l.Wrap = func(measured func()) {
		wrapped = calls
		measured()
	}
	l.call = func(_ context.Context, _ int, r *Request) error {
		calls++
		if r.Part == 0 {
			return errors.New("first")
		}
		<-progress // It is called while this request is pending.
		return nil
	}
	r, err := l.Run(t.Context())
	if err != nil || wrapped != 0 || calls != 2 || r.Made != 2 || r.Errors["first"] != 1 || r.Times[0].Count() != 0 || r.Times[1].Count() != 1 || r.Elapsed < progressEvery {
		t.Errorf("%+v, %v: wrapped before call %d of %d", r, err, wrapped, calls)
	}
}
