package etcdfollow

import "time"

// behindMax is how long the backlog of a rollback may grow or stand still.
const behindMax = 30 * time.Second

// backlog tracks how many revisions an etcd lacks during a rollback. It tells a burst of writes, which may take long to
// replay, from clients that outpace the etcd.
type backlog struct {
	// least is the smallest size so far, peak the largest one since, and low the smallest one since that peak.
	least, peak, low int64
	leastAt, lowAt   time.Time
}

// note takes the present size. Once behindMax has passed without a new least size, the backlog must keep shrinking.
func (b *backlog) note(size int64, now time.Time) (mayCatchUp bool) {
	switch {
	case b.leastAt.IsZero() || size < b.least:
		*b = backlog{least: size, peak: size, low: size, leastAt: now, lowAt: now}
	case size >= b.peak:
		b.peak, b.low, b.lowAt = size, size, now
		return now.Sub(b.leastAt) <= behindMax
	case size < b.low:
		b.low, b.lowAt = size, now
	}
	return now.Sub(b.lowAt) <= behindMax
}
