package etcdfollow

import "time"

// behindMax is how long the backlog of a rollback may grow.
const behindMax = 30 * time.Second

// backlog tracks how many revisions an etcd lacks during a rollback. It tells a burst of writes, which may take long to
// replay, from clients that outpace the etcd.
type backlog struct {
	// least is the smallest size so far, at leastAt. peak is the largest one since.
	least, peak int64
	leastAt     time.Time
}

// note takes the present size. It returns false at a peak that comes more than behindMax after the smallest size.
func (b *backlog) note(size int64, now time.Time) (mayCatchUp bool) {
	if b.leastAt.IsZero() || size < b.least {
		*b = backlog{least: size, peak: size, leastAt: now}
	}
	b.peak = max(b.peak, size)
	return size < b.peak || now.Sub(b.leastAt) <= behindMax
}
