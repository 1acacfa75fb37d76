package follow

import (
	"fmt"
	"time"
)

// snapshotPauseMax is the longest time between two attempts that cost the source a snapshot.
const snapshotPauseMax = 5 * time.Minute

// snapshotPause protects a source from an okapi that cannot store its snapshots.
type snapshotPause struct {
	length time.Duration
	// isDue says that the last snapshot is not stored.
	isDue bool
}

// next returns what to add to the time until the next connection. That doubles with each lost snapshot.
func (p *snapshotPause) next() time.Duration {
	if !p.isDue {
		return 0
	}
	p.length, p.isDue = min(2*p.length+retryInterval, snapshotPauseMax), false
	return p.length
}

// FreeBytes returns how much a member may write before it reaches its disk reserve. nil is for no limit.
type FreeBytes func() int64

// require returns an error unless there is more room than this.
func (free FreeBytes) require(bytes int64) error {
	if free != nil && free() <= bytes {
		return fmt.Errorf("okapi needs at least %d MiB of disk space above its --disk-reserve: free some space", bytes>>20+1)
	}
	return nil
}
