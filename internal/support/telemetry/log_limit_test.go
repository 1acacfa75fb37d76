package telemetry

import (
	"testing"
	"time"
)

func TestSeldom(t *testing.T) {
	var s LineLimit
	start := time.Unix(1_700_000_000, 0)
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 1}, {0, 0}, {59 * time.Second, 0}, {time.Minute, 3}, {61 * time.Second, 0}, {time.Hour, 2}, {3 * time.Hour, 1}} {
		if got := s.Happened(start.Add(c.after)); got != c.want {
			t.Errorf("after %v: the log is told of %d, want %d", c.after, got, c.want)
		}
	}
}
