// Package waittest is how tests wait for a state that another goroutine or process brings about.
//
// It polls, so it works on the real clock and inside a bubble of testing/synctest. The deadline only ends a test that
// would hang. It is far above what a busy machine needs, and is no limit on speed: see effort.AtMost for that.
package waittest

import (
	"testing"
	"time"
)

const (
	// Deadline is how long a test waits for a state. Use it also where a test waits for a channel or an answer.
	Deadline = 2 * time.Minute
	// The pause between two attempts doubles from pauseMin to pauseMax.
	pauseMin, pauseMax = time.Millisecond, 25 * time.Millisecond
)

// Eventually repeats attempt until it returns "". Any other result describes the state that it found. After Deadline
// the test fails with what it waited for, and with the last state.
func Eventually(t testing.TB, what string, attempt func() (problem string)) {
	t.Helper()
	deadline := time.Now().Add(Deadline)
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		problem := attempt()
		if problem == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: still not after %v: %s", what, Deadline, problem)
		}
		time.Sleep(pause)
	}
}

// Until is Eventually for a condition that has no state to report.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Eventually(t, what, func() string {
		if holds() {
			return ""
		}
		return "the condition is false"
	})
}
