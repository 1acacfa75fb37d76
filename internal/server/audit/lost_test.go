package audit

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestLostOnce: the number of missing changes is reported once, and not at all if none is missing.
func TestLostOnce(t *testing.T) {
	var log strings.Builder
	l := New(io.Discard, false, time.Now, slog.New(slog.NewTextHandler(&log, nil)))
	put := func() {
		l.WrapDone(command.Caller{Protocol: command.Etcd}, &command.Put{Key: "a"}, func(state.Result, error) {})(state.Result{}, nil)
	}
	put()
	if l.flush(); log.Len() > 0 {
		t.Errorf("nothing is missing, and the log says %s", log.String())
	}
	l.waiting.Write(make([]byte, waitingMax+1))
	put()
	for range 3 {
		l.flush()
	}
	if n := strings.Count(log.String(), "lacks changes"); n != 1 || !strings.Contains(log.String(), "changes=1") {
		t.Errorf("one change is missing, and the log says %d times: %s", n, log.String())
	}
}
