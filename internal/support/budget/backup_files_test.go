package budget

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// TestFilesAreBounded: only a few clients have a file at a time. The next one waits, and gets an error after a while.
// Releasing a place twice has no effect.
func TestFilesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, releases := New(Options{}).Files, []func(){}
		for range filesMax {
			release, err := f.Take(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			releases = append(releases, release)
		}
		start := time.Now()
		if _, err := f.Take(t.Context()); err == nil || time.Since(start) != filesWait {
			t.Errorf("one more file after %v: %v", time.Since(start), err)
		}
		gone, leave := context.WithCancel(t.Context())
		leave()
		if _, err := f.Take(gone); err != gone.Err() {
			t.Errorf("a client that has gone: %v", err)
		}
		releases[0]()
		releases[0]()
		if _, err := f.Take(t.Context()); err != nil {
			t.Errorf("a place was given back: %v", err)
		}
		if _, err := f.Take(t.Context()); err == nil {
			t.Error("one place was given back twice")
		}
	})
}
