package tool

import (
	"os"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// The codes of the colours for a terminal.
const (
	bold   = "1"
	red    = "31"
	green  = "32"
	yellow = "33"
	grey   = "90"
)

// paint colours a text, unless the output is not a terminal or NO_COLOR (no-color.org) is set.
func (s *session) paint(colour, text string) string {
	if os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" {
		return text
	}
	return terminal.Code(s.out, "\x1b["+colour+"m") + text + terminal.Code(s.out, "\x1b[0m")
}
