package tool

import (
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/health"
)

// Findings have sizes, time spans and lists too. All other output writes them in the same way.

func size(bytes int64) string      { return health.Size(bytes) }
func span(d time.Duration) string  { return health.Span(d) }
func listed(words []string) string { return health.Listed(words) }

// moment formats a time in the local time zone. It is empty if the time is not known.
func moment(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateTime)
}

// count formats a number of things, such as "1 znode" or "3 znodes".
func count(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}
