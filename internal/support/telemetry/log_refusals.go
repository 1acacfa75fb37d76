package telemetry

import (
	"log/slog"
	"sync"
	"time"
)

// Cause is the reason why a client was refused, as a label in the metrics.
type Cause string

// The causes.
const (
	TooManyClients  Cause = "too-many-clients"
	TLSFailed       Cause = "tls-failed"        // both use TLS, but the handshake failed
	ClearText       Cause = "clear-text"        // at a port that accepts only TLS
	UnexpectedTLS   Cause = "tls-at-clear-port" // at a port that accepts only clear text
	NotWhitelisted  Cause = "not-whitelisted"
	NotIdentified   Cause = "not-identified"
	Malformed       Cause = "malformed" // the bytes do not belong to the protocol
	TooLarge        Cause = "too-large"
	TooManySessions Cause = "too-many-sessions"
)

// Refusals counts and logs the clients that one protocol server refuses. For each cause, the log has one line a minute,
// with the number of clients since the last line. It is safe for concurrent use.
type Refusals struct {
	log   *slog.Logger
	text  string
	now   func() time.Time
	count func(Cause)

	mu     sync.Mutex
	causes map[Cause]*LineLimit
}

// NewRefusals returns the Refusals of a protocol server. text is the message of its lines in the log. now returns the
// time. count is called for each refused client, and may be nil.
func NewRefusals(log *slog.Logger, text string, now func() time.Time, count func(Cause)) *Refusals {
	if count == nil {
		count = func(Cause) {}
	}
	return &Refusals{log: log, text: text, now: now, count: count, causes: make(map[Cause]*LineLimit)}
}

// Happened reports a refused client. remote is its address. reason is a detail for the operator.
func (r *Refusals) Happened(remote string, cause Cause, reason any) {
	r.count(cause)
	if refused := r.of(cause).Happened(r.now()); refused > 0 {
		r.log.Warn(r.text, "cause", string(cause), "reason", reason, "remote", remote, "refused", refused)
	}
}

func (r *Refusals) of(cause Cause) *LineLimit {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.causes[cause]
	if s == nil {
		s = new(LineLimit)
		r.causes[cause] = s
	}
	return s
}
