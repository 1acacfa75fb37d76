package tool

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestLockIsTaken: with --no-wait, a command does not run while another client holds the lock. The exit status says so.
func TestLockIsTaken(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	var c client.Client
	openClient(t, &c, endpoint)
	start := time.Now()
	holder := c.Queue(api.LockRequest{Name: api.Name{Path: "/lock"}, TTLMS: time.Minute.Milliseconds(), Label: "ann"}, func() time.Duration { return time.Since(start) })
	if _, err := holder.Next(t.Context()); err != nil || !holder.Position.Place.Holds {
		t.Fatalf("the first one does not get the lock: %v", err)
	}
	out, err := okapi(t, endpoint, "lock", "--no-wait", "--timeout="+waittest.Deadline.String(), "/lock", "--", "echo", "it runs")
	var exit exitError
	if !errors.As(err, &exit) || exit.status != statusTaken || !strings.Contains(err.Error(), "ann holds the lock") || out != "" {
		t.Errorf("while it is held: %v, %q, want status %d and who holds it", err, out, statusTaken)
	}
	if err := holder.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	if out, err := okapi(t, endpoint, "lock", "--no-wait", "/lock", "--", "echo", "it runs"); err != nil || out != "it runs\n" {
		t.Errorf("once it is free: %v, %q", err, out)
	}
}
