package admin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// readableNames returns the result of state.Browser.Readable as names.
func readableNames(b state.Browser, s state.Scope) (names []api.Name) {
	for _, text := range b.Readable(s) {
		if s.Node && text != "/" {
			text = strings.TrimSuffix(text, "/")
		}
		names = append(names, api.NameOf(text, s.Node))
	}
	return slices.Compact(names)
}

// allReadable is readableNames for all keys and all znodes.
func allReadable(b state.Browser) []api.Name {
	return slices.Concat(readableNames(b, state.Scope{}), readableNames(b, state.Scope{Node: true, Below: "/"}))
}

func joinNames(names []api.Name) string {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = name.String()
	}
	return strings.Join(texts, ", ")
}

// onlyPart returns the last line of a list of which the caller may read only a part.
func onlyPart(format string, args ...any) *problemError {
	return &problemError{http.StatusForbidden, Problem{Error: fmt.Sprintf(format, args...), Code: api.CodePermissionDenied}}
}
