package replica

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// lastCopy keeps a member running while it cannot write its log, and a start from its directory would fail. Its memory
// may be the last copy of the data. To the cluster, it is a member whose disk hangs. It implements wal.Member, and
// belongs to the writer.
type lastCopy struct {
	r *Replica
	// ended is done when the member stops.
	ended context.Context
	// loggedAt is when a wait was last logged.
	loggedAt time.Time
	// triesAtStop counts the calls of AwaitSpace since the stop.
	triesAtStop int
}

// waitLogInterval is the time between two log lines about a wait for space.
const waitLogInterval = time.Minute

// runWriter is Replica.runWriter, but a failure ends the member only when its directory is complete.
func (c *lastCopy) runWriter(ctx context.Context) error {
	c.ended, c.r.opts.Disk.Log.Member = ctx, c
	err := c.r.runWriter(ctx)
	if err != nil && ctx.Err() == nil && c.LacksFiles() {
		c.r.opts.Logger.Error("this member cannot write its log and could not start again, so it only serves reads: do not stop it before you have saved its data (okapi snapshot save)",
			"error", err, "procedure", version.Docs+"operating/disks.md")
		for wait.Sleep(ctx, checkInterval) && c.LacksFiles() {
		}
	}
	return withAdvice(c.r.opts.Disk.Dir, err)
}

// LacksFiles implements wal.Member.
func (c *lastCopy) LacksFiles() bool { return c.r.CheckFiles() }

// AwaitSpace implements wal.Member. A stop allows one more try, because the disk may just have got space.
func (c *lastCopy) AwaitSpace() bool {
	if c.ended.Err() != nil {
		c.triesAtStop++
		return c.triesAtStop == 1
	}
	if now := c.r.opts.Clock.Now(); now.Sub(c.loggedAt) >= waitLogInterval {
		c.loggedAt = now
		c.r.opts.Logger.Error("the disk is full and this member could not start again, so its writes wait: free some space; do not stop it meanwhile",
			"folder", c.r.opts.Disk.Dir)
	}
	wait.Sleep(c.ended, checkInterval)
	return true
}
