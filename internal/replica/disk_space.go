package replica

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/clock"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/vfs"
)

// diskMonitor watches the free space on this member's disk. It tells the Node when the disk becomes low, and when it
// has space again.
type diskMonitor struct {
	r    *Replica
	free atomic.Int64 // when last checked, in bytes; -1 if it is not known
	low  bool         // belongs to run
	// isArchiving says that the log is being copied into a part, which cannot give way yet.
	isArchiving atomic.Bool
	// tightAt is the snapshot for which keepFrom holds; 0 if there is enough space. Both belong to run.
	tightAt, keepFrom uint64
	// dropping is what is left of dropChecks, and shortFor counts the checks with too little space. settledAt is the
	// snapshot that replaceFiles saw last, and isPurged says that it has removed older ones. All belong to run.
	dropping, shortFor int
	settledAt          uint64
	isPurged           bool
	// backedUp is an entry that the backups have; 0 if this member has made none.
	backedUp atomic.Uint64
}

func newDiskMonitor(r *Replica) *diskMonitor {
	m := &diskMonitor{r: r}
	m.free.Store(-1)
	return m
}

// checkInterval is the time between two checks. No disk can write a whole reserve in that time. A check takes a
// microsecond.
const checkInterval = 100 * time.Millisecond

// run checks until ctx is cancelled, or until the system says that it does not report free space.
func (m *diskMonitor) run(ctx context.Context) error {
	ticks := time.NewTimer(checkInterval)
	defer ticks.Stop()
	for {
		if err := m.check(); errors.Is(err, errors.ErrUnsupported) {
			m.r.opts.Logger.Warn("this system does not report free disk space: okapi notices a full disk only when a write fails")
			<-ctx.Done()
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
			ticks.Reset(clock.Aligned(time.Now(), checkInterval))
		}
	}
}

// check checks once. If that fails, the last state stays.
func (m *diskMonitor) check() error {
	dir, reserve := m.r.opts.Disk.Dir, m.r.opts.DiskReserve
	wasArchiving := m.isArchiving.Load()
	free, err := vfs.Free(m.r.opts.Disk.FS, dir)
	if err != nil {
		return err
	}
	m.dropping = max(m.dropping-1, 0)
	m.limitKeptLog(free-reserve < reserve/2)
	low := IsDiskLow(m.low, free, reserve)
	switch m.shortFor++; {
	case !low:
		m.shortFor = 0
	case free >= reserve/2 && (wasArchiving || !m.low && m.dropCoveredLog()):
		low = m.low
	case m.shrinkArchive():
		return nil // The next check sees the space.
	case m.low && m.shortFor%patienceChecks == 0:
		m.replaceFiles()
		low = m.shortFor == patienceChecks || free < leastSpace(reserve) // There may never be more.
	}
	m.free.Store(free)
	if low == m.low {
		return nil
	}
	m.low = low
	m.r.inbox.put(consensus.DiskSpace{Low: low, KeepFrom: m.keepFrom})
	if low {
		m.r.opts.Logger.Warn("the disk of this member is almost full: free some space; if too few members have space, okapi refuses writes that need space",
			"folder", dir, "free_bytes", free, "reserve_bytes", reserve)
	} else {
		m.r.opts.Logger.Info("the disk of this member has enough space again", "folder", dir, "free_bytes", free, "reserve_bytes", reserve)
	}
	return nil
}

// IsDiskLow tells whether a disk with free bytes of space is low. low is the present state. A low disk stays low until
// there is a quarter more than the reserve. So a snapshot that is being written, for example, does not change the state
// again and again.
func IsDiskLow(low bool, free, reserve int64) bool { return free < neededSpace(low, reserve) }

func neededSpace(low bool, reserve int64) int64 {
	if low {
		reserve += reserve / 4
	}
	return reserve
}

// fullChanged logs that the cluster became full, or has space again. The loop calls it.
func (m *diskMonitor) fullChanged(s *consensus.Status) {
	if !s.DiskFull {
		m.r.opts.Logger.Info("the cluster has enough disk space again and accepts all writes", "leader", m.r.Names.Of(s.Leader))
		return
	}
	where := "the log of the leader names them"
	if len(s.LowDisks) > 0 {
		where = m.r.Names.list(s.LowDisks)
	}
	m.r.opts.Logger.Warn("the disks of some members are full: puts, creates, sets and lease grants are refused until they have space again",
		"members", where, "free_bytes_here", m.free.Load(), "reserve_bytes", m.r.opts.DiskReserve)
}
