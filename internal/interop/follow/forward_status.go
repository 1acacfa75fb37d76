package follow

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// ForwardStatus has the outcome of a member's last attempt to connect to the source. Its clients learn only that there
// is no leader. It is safe for concurrent use.
type ForwardStatus struct {
	last     atomic.Pointer[error]
	warnings telemetry.LineLimit
}

// Note records the outcome of an attempt, and logs a failure.
func (s *ForwardStatus) Note(log *slog.Logger, err error) {
	s.last.Store(&err)
	if err != nil && s.warnings.Happened(time.Now()) > 0 {
		log.Warn("this member cannot forward requests to the followed source: check its --follow flags and the network", "reason", err)
	}
}

// HasConnected reports whether there was an attempt, and the last one has succeeded.
func (s *ForwardStatus) HasConnected() bool {
	last := s.last.Load()
	return last != nil && *last == nil
}

// Problem returns why the last attempt has failed, or "".
func (s *ForwardStatus) Problem() string {
	if last := s.last.Load(); last != nil && *last != nil {
		return (*last).Error()
	}
	return ""
}
