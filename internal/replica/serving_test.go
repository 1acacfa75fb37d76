package replica

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A member that does not serve yet says what it waits for.
func TestNotServingReason(t *testing.T) {
	for _, c := range []struct {
		status consensus.Status
		want   string
	}{
		{consensus.Status{Cut: true}, "log was cut off"},
		{consensus.Status{}, "no leader"},
		{consensus.Status{Leader: 2}, "catching up"},
		{consensus.Status{Leader: 1, Compared: consensus.Comparison{Verdict: consensus.Outvoted}}, "waits for a correct copy"},
	} {
		if got := NotServingReason(c.status); !strings.Contains(got, c.want) {
			t.Errorf("it says %q, want %q", got, c.want)
		}
	}
}

// TestWaitForServingIsLogged: a member that does not serve for long says why, and says it again only if the reason
// changes.
func TestWaitForServingIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, members: map[uint64]*running{}}
		r := c.open(1)
		for waits, want := range map[time.Duration]int{notServingInterval - time.Second: 0, 3 * notServingInterval: 1} {
			var logged strings.Builder
			r.opts.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
			ctx, stop := context.WithCancel(t.Context())
			go func() { _ = r.runServing(ctx) }()
			time.Sleep(waits)
			stop()
			synctest.Wait()
			if n := strings.Count(logged.String(), `"not serving yet" reason="there is no leader`); n != want || strings.Count(logged.String(), "leader=none") != want {
				t.Errorf("within %v it is said %d times, want %d: %s", waits, n, want, &logged)
			}
		}
		if err := r.opts.Disk.Log.Close(); err != nil {
			t.Error(err)
		}
	})
}
