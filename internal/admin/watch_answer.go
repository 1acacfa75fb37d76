package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// EventsType is the content type of Server-Sent Events.
const EventsType = "text/event-stream"

// heartbeatInterval is how long an answer with events is silent at most. Proxies close connections that are idle.
const heartbeatInterval = 15 * time.Second

// watchAnswer is the answer to a watch: lines of JSON, or Server-Sent Events if the request accepts those.
type watchAnswer struct {
	events bool

	mu        sync.Mutex // against the heartbeat
	out       *lines
	heartbeat *time.Timer // nil before the first flush, and after close
}

// newWatchAnswer makes the answer to a request. Call close before the handler returns.
func newWatchAnswer(w http.ResponseWriter, r *http.Request) *watchAnswer {
	a := &watchAnswer{out: newLines(w), events: acceptsEvents(r)}
	if a.events {
		a.out.contentType = EventsType
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("X-Accel-Buffering", "no") // Otherwise nginx collects events.
	}
	return a
}

func acceptsEvents(r *http.Request) bool {
	return strings.Contains(strings.Join(r.Header.Values("Accept"), ","), EventsType)
}

// newerOf returns the number of the change after which a watch begins, as text. The header comes first: a browser that
// connects again sends it with the parameters of its first request.
func newerOf(r *http.Request) string {
	return cmp.Or(r.Header.Get("Last-Event-ID"), r.URL.Query().Get("newer"))
}

// prepare is like lines.prepare.
func (a *watchAnswer) prepare(ctx context.Context, bytes int) bool {
	a.mu.Lock()
	err := budget.Prepare(ctx, bytes)
	a.mu.Unlock()
	if err != nil {
		a.fail(http.StatusServiceUnavailable, unread(err))
	}
	return err == nil
}

// send sends a change. It returns false if the client does not read it.
func (a *watchAnswer) send(c *api.Change) bool {
	return a.sendValue(c.Number, c) // A ZooKeeper has no numbers.
}

// sendValue sends a value. Its event has an id, unless that is 0. It returns false if the client does not read it.
func (a *watchAnswer) sendValue(id uint64, value any) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !a.events:
		return a.out.send(value)
	case id == 0:
		return a.sendEventLocked("", value)
	}
	return a.sendEventLocked(fmt.Sprintf("id: %d\n", id), value)
}

// flush sends the header and what is buffered.
func (a *watchAnswer) flush() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.out.begin()
	a.out.flush()
	if a.events && a.heartbeat == nil {
		a.heartbeat = time.AfterFunc(heartbeatInterval, a.beat)
	}
}

// fail ends the answer with a problem. If it has not begun, the problem is the whole answer.
func (a *watchAnswer) fail(status int, p Problem) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.events && a.out.begun {
		a.sendEventLocked("event: error\n", p)
		return
	}
	a.out.fail(status, p)
}

// close ends the heartbeat.
func (a *watchAnswer) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heartbeat != nil {
		a.heartbeat.Stop()
		a.heartbeat = nil
	}
}

// beat sends a comment, which clients ignore.
func (a *watchAnswer) beat() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heartbeat != nil && a.writeLocked(":\n\n") {
		a.out.flush()
		a.heartbeat.Reset(heartbeatInterval)
	}
}

// sendEventLocked sends an event with some fields and a value. JSON has no line break, except at its end.
func (a *watchAnswer) sendEventLocked(fields string, value any) bool {
	if a.heartbeat != nil {
		a.heartbeat.Reset(heartbeatInterval)
	}
	a.out.begin()
	return a.writeLocked(fields+"data: ") && a.out.send(value) && a.writeLocked("\n")
}

func (a *watchAnswer) writeLocked(text string) bool {
	if a.out.err == nil {
		_, a.out.err = io.WriteString(a.out, text)
	}
	return a.out.err == nil
}
