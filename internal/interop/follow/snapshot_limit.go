package follow

import (
	"fmt"
	"time"
)

// SnapshotPauseMax is the longest time between two attempts that cost the source a snapshot.
const SnapshotPauseMax = 5 * time.Minute

// SnapshotPause protects a source from an okapi that cannot store or read its snapshots.
type SnapshotPause struct {
	length time.Duration
	until  time.Time
}

// Extend notes a lost snapshot. Each one doubles the pause, up to a limit.
func (p *SnapshotPause) Extend(limit time.Duration) {
	p.length = min(2*p.length+RetryInterval, limit)
	p.until = time.Now().Add(p.length)
}

// Left returns the time until the next snapshot may be asked for.
func (p *SnapshotPause) Left() time.Duration { return max(0, time.Until(p.until)) }

// FreeBytes returns how much a member may write before it reaches its disk reserve. nil is for no limit.
type FreeBytes func() int64

// Require returns an error unless there is more room than this.
func (free FreeBytes) Require(bytes int64) error {
	if free != nil && free() <= bytes {
		return fmt.Errorf("okapi needs at least %d MiB of disk space above its --disk-reserve: free some space", bytes>>20+1)
	}
	return nil
}
