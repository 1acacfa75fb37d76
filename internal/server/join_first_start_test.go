package server

import (
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestFirstStartFails starts two new members, of which one finds its port in use. That one must not take part in the
// founding: the other would count on its data directory, and never begin with a new one.
func TestFirstStartFails(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		one, two := seek(t, "n1", "127.0.0.1"), seek(t, "n2", "127.0.0.1")
		founders := "initial-cluster=n1=http://" + one.peer + ",n2=http://" + two.peer
		busy := listenAt(t, two.client)
		one.start(t, founders)
		two.start(t, founders)
		if err := await(t, two.ended); err == nil || !strings.Contains(err.Error(), "cannot be opened") {
			t.Fatalf("with its port in use, it ends with %v", err)
		}
		if err := busy.Close(); err != nil {
			t.Fatal(err)
		}
		two.start(t, founders, "data-dir="+t.TempDir())
		for _, s := range []*seeker{one, two} {
			select {
			case <-s.ready:
			case <-time.After(waittest.Deadline):
				t.Fatalf("a member does not serve although the port is free: %s", s.log)
			}
		}
	})
}

// Members with different tokens never agree. The log must not advise starting members that run.
func TestDifferentTokensAreNamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := seek(t, "n1", "127.0.0.1"), seek(t, "n2", "127.0.0.1")
		list := "initial-cluster=n1=http://" + a.peer + ",n2=http://" + b.peer
		a.start(t, list, "initial-cluster-token=blue")
		defer a.stop() //nolint:errcheck // Its start is canceled.
		b.start(t, list, "initial-cluster-token=green")
		defer b.stop() //nolint:errcheck // Its start is canceled.
		a.log.Wait(t, `--initial-cluster-token" members=n2`)
	})
}
