package servertest

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// Log is a log that can be read while it is written.
type Log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// String returns what was written.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Wait waits for a line that has a text.
func (l *Log) Wait(t testing.TB, text string) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprintf("the log has %q", text), func() string {
		if log := l.String(); !strings.Contains(log, text) {
			return "it has\n" + log
		}
		return ""
	})
}

// Has reports whether the log has a text.
func (l *Log) Has(text string) bool { return strings.Contains(l.String(), text) }
