package replica

import (
	"context"
	"errors"
	"sort"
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
	dropping          int // what is left of dropChecks; belongs to run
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
	if free < neededSpace(m.low, reserve) && m.shrinkArchive() {
		return nil // The next check sees the space.
	}
	m.free.Store(free)
	low := IsDiskLow(m.low, free, reserve)
	if low == m.low || low && free >= reserve/2 && (wasArchiving || m.dropKeptLog()) {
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

// tightKeptBytes is how much log stays below a snapshot on a tight disk, for the backups and for members that lag.
const tightKeptBytes = 16 << 20

// limitKeptLog lets log that a snapshot covers go before the history does.
func (m *diskMonitor) limitKeptLog(isTight bool) {
	var saved uint64
	if isTight {
		saved = m.r.store.Saved().Index
	}
	if saved == m.tightAt {
		return
	}
	log := m.r.opts.Disk.Log
	first, _ := log.Bounds()
	var keepFrom uint64
	if drop := sort.Search(int(saved-min(first, saved)), func(i int) bool {
		return log.BytesAfter(first+uint64(i)) <= log.BytesAfter(saved)+tightKeptBytes
	}); drop > 0 {
		keepFrom = first + uint64(drop)
	}
	if m.tightAt = saved; keepFrom != m.keepFrom {
		m.keepFrom = keepFrom
		m.r.inbox.put(consensus.DiskSpace{Low: m.low, KeepFrom: keepFrom})
	}
}

// dropChecks is for how many checks the deletion of log may delay a low disk.
const dropChecks = 10

// dropKeptLog gives up all log that the snapshot covers, before writes are refused. It reports whether to wait for it.
func (m *diskMonitor) dropKeptLog() bool {
	if first, _ := m.r.opts.Disk.Log.Bounds(); first < m.tightAt && m.keepFrom <= m.tightAt {
		m.keepFrom, m.dropping = m.tightAt+1, dropChecks
		m.r.inbox.put(consensus.DiskSpace{KeepFrom: m.keepFrom})
	}
	return m.dropping > 0
}

// shrinkArchive removes history if its own disk is low, and reports whether it has. The log may be on another one.
func (m *diskMonitor) shrinkArchive() bool {
	reserve := m.r.opts.DiskReserve
	free, err := vfs.Free(m.r.opts.Disk.FS, m.r.opts.Disk.SnapshotDir())
	missing := neededSpace(m.low, reserve) - free
	return err == nil && missing > 0 && m.r.shrinkArchive(missing, free < reserve/4)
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
