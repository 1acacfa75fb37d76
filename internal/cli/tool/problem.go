package tool

import (
	"errors"

	"github.com/okapi-kv/okapi/internal/cli/client"
)

// codeOf returns the code if an error is a problem from a member, and otherwise "".
func codeOf(err error) string {
	var p client.Problem
	if errors.As(err, &p) {
		return p.Code
	}
	return ""
}

// isMissing reports whether the error says that an item does not exist.
func isMissing(err error) bool {
	code := codeOf(err)
	return code == "no-node" || code == "key-not-found"
}
