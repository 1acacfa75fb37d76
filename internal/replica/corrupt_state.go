package replica

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// ErrCorrupt ends a member whose state does not match its own digest. Start it again on the same directory.
var ErrCorrupt = errors.New("the data in memory do not match their digest: check the memory of this machine")

// corruption ends a member when a snapshot or backup has found its state corrupt. No such snapshot is ever stored, so
// the newest one and the log give the right state. That needs no other member.
type corruption struct {
	r       *Replica
	isFound atomic.Bool
	found   chan struct{} // buffered: run is to decide again
}

func newCorruption(r *Replica) *corruption { return &corruption{r: r, found: make(chan struct{}, 1)} }

// IsCorrupt reports whether this member's state does not match its own digest. It then writes no snapshot or backup.
func (r *Replica) IsCorrupt() bool { return r.corruption.isFound.Load() }

// note is apply.Store.OnCorrupt.
func (c *corruption) note() {
	c.isFound.Store(true)
	wait.Signal(c.found)
}

// run returns ErrCorrupt when the member should start again. Until then the member goes on serving: a bug can have the
// same effect on all members.
func (c *corruption) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.found:
		}
		reason := c.obstacle(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if reason == "" {
			return ErrCorrupt
		}
		c.r.opts.Logger.Error("the data in memory are corrupt, and this member does not reload them: export them, then check its memory", "reason", reason)
	}
}

// obstacle returns why the member must not start again, or "".
func (c *corruption) obstacle(ctx context.Context) string {
	r := c.r
	if reason := r.opts.GivenUp(); reason != "" {
		return reason
	}
	if r.HasLastCopy() || r.CheckFiles() || !r.eraser.checkLog(ctx) || c.verifySnapshot() != nil {
		return "its data directory is damaged too"
	}
	return ""
}

// verifySnapshot reads the newest snapshot.
func (c *corruption) verifySnapshot() error {
	disk, saved := c.r.opts.Disk, c.r.store.Saved()
	file, err := snapshot.Open(disk.FS, snapshot.Name(disk.SnapshotDir(), saved.Index, saved.Term))
	if err != nil {
		return err
	}
	return errors.Join(file.Verify(), file.Close())
}
