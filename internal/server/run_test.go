package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/boottest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestNextStart: a member starts again for each of the restarts, also if another part has failed too.
func TestNextStart(t *testing.T) {
	var past earlierRuns
	for _, c := range []struct {
		ended error
		want  string
	}{{boot.ErrRefused, "joins again"}, {boot.ErrSeemsUnused, ""}, {fmt.Errorf("a part: %w", replica.ErrReload), "the data of another member"}} {
		next, again := nextStart(errors.Join(errors.New("failed"), c.ended))
		if !again || !strings.Contains(next, c.want) || c.want == "" && next != "" {
			t.Errorf("after %v: it starts again: %v, %q", c.ended, again, next)
		}
		past.add(c.ended)
		if past.ends.SeemsUnused != (c.ended == boot.ErrSeemsUnused) {
			t.Errorf("after %v: %+v", c.ended, past)
		}
	}
	if past.times != 3 || len(past.reloads) != 1 {
		t.Errorf("after three starts, one with new data: %+v", past)
	}
	if _, again := nextStart(replica.ErrRemoved); again {
		t.Error("a member that was removed while it served starts again")
	}
}

// TestWrongMemberServesOnlyProbes: when the data of a member turn out to be wrong, its clients are sent away. Its
// metrics can still be read, and say that it does not serve.
func TestWrongMemberServesOnlyProbes(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	m := buildFrom(t, boottest.Start(t, load(t, "data-dir="+t.TempDir(), "listen-client-urls=http://"+address, "listen-zookeeper=", "listen-peer-urls=http://127.0.0.1:3"), clock.Real{}))
	wrong := make(chan struct{})
	m.replica.Outvoted = wrong
	if m.outvoted() {
		t.Error("its data are wrong from the beginning")
	}
	close(wrong)
	stopped := false
	if err := m.runStateGuard(t.Context(), func() { stopped = true }); err != nil || !stopped || !m.outvoted() {
		t.Errorf("%v: clients are sent away: %v", err, stopped)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	m.Config.ListenPeerURLs = []string{"http://" + m.Ports.Peer.Addr().String()} // Other members still use it.
	go func() { ended <- m.serveProbes(ctx, t.Context()) }()
	waittest.Eventually(t, "the port is open", func() string {
		conn, err := dial(t, address)
		if err != nil {
			return err.Error()
		}
		conn.Close()
		return ""
	})
	if text := scrape(t, address); !strings.Contains(text, "\nokapi_serves_clients 0\n") {
		t.Errorf("its metrics are %.300s", text)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// Within an hour, a member takes over the state of others at most three times.
func TestTooManyReloads(t *testing.T) {
	now := time.Now()
	ago := func(minutes ...time.Duration) (r reloads) {
		for _, m := range minutes {
			r = append(r, now.Add(-m*time.Minute))
		}
		return r
	}
	for _, c := range []struct {
		past reloads
		many bool
	}{{nil, false}, {ago(2, 1), false}, {ago(59, 2, 1), true}, {ago(61, 2, 1), false}, {ago(300, 59, 2, 1), true}, {ago(59, 2, 1, 0), true}} {
		if reason := c.past.tooMany(now); (reason != "") != c.many {
			t.Errorf("after %d reloads: %q, want a reason %v", len(c.past), reason, c.many)
		}
	}
}
