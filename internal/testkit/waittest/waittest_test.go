package waittest

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// recorder is a test that keeps the message of its failure.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// TestEventually checks that a late state is awaited, and that a state that never comes fails with the last one seen.
func TestEventually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		Until(t, "a late state", func() bool { return time.Since(start) > Deadline-time.Second })
		if waited := time.Since(start); waited <= Deadline-time.Second {
			t.Errorf("Until returned after %v, before the state was there", waited)
		}

		r, ended := &recorder{TB: t}, make(chan struct{})
		start = time.Now()
		go func() {
			defer close(ended)
			Eventually(r, "a leader", func() string { return fmt.Sprint("minute ", int(time.Since(start).Minutes())) })
		}()
		<-ended
		if want := "a leader: still not after 2m0s: minute 2"; r.failure != want {
			t.Errorf("the failure is %q, want %q", r.failure, want)
		}
	})
}
