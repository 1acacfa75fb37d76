package follow

import (
	"log/slog"
	"time"
)

// ForwardLog says why a member cannot connect to the source. Its clients learn only that there is no leader, and the
// status has only the leader's problems. One goroutine uses it.
type ForwardLog struct{ loggedAt time.Time }

// Warn logs an error, at most once in a HopelessInterval.
func (l *ForwardLog) Warn(log *slog.Logger, err error) {
	if time.Since(l.loggedAt) >= HopelessInterval {
		l.loggedAt = time.Now()
		log.Warn("this member cannot forward requests to the followed source: check its --follow flags and the network", "reason", err)
	}
}
