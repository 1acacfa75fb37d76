package registry

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// These errors are temporary.
var (
	ErrNoQuorum       = errors.New("this member has no contact with a quorum, or lags behind: try again, or use another member")
	ErrTooManyClients = errors.New("there are too many client connections: see --max-client-connections, and the limit of open files")
)

// Refuse returns an error with an HTTP status, which admin.StatusOf finds.
func Refuse(status int, text string, args ...any) error {
	return admin.Refuse(status, "", fmt.Sprintf(text, args...))
}

// Invalid returns the error for a malformed request.
func Invalid(text string, args ...any) error { return Refuse(http.StatusBadRequest, text, args...) }

// Unsupported returns the error for a part of a protocol that okapi leaves out.
func Unsupported(protocol, what string) error {
	return Refuse(http.StatusNotImplemented, "%.100s is not supported: see docs/%s.md", what, protocol)
}

// ListError returns the error for the code of a read of the catalog.
func ListError(code state.Code) error {
	switch code {
	case state.OK:
		return nil
	case state.Incomplete:
		return admin.ErrIncomplete
	}
	return Refuse(http.StatusForbidden, "the login is not valid any more: log in again")
}
