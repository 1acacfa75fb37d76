package follow

import "github.com/okapi-kv/okapi/internal/core/command"

// ReadOnlyError says why a write is not forwarded.
type ReadOnlyError string

// Error implements error.
func (e ReadOnlyError) Error() string { return string(e) }

// Unwrap returns the outcome.
func (ReadOnlyError) Unwrap() error { return command.Denied }

// ErrTrial refuses writes during a read-only trial.
const ErrTrial ReadOnlyError = "okapi follows with --follow-read-only, so clients can only read here: write to the followed server itself"
