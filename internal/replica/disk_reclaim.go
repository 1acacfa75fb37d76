package replica

import (
	"math"
	"path"
	"sort"

	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/snapshot"
	"github.com/okapi-kv/okapi/internal/vfs"
)

// A disk that falls below its reserve gives up, in this order: log that a snapshot covers and the backups have, the
// history, and writes. While it is low, a new snapshot replaces the rest of the log and the older snapshots.

const (
	// dropChecks is for how many checks the monitor waits until log is deleted.
	dropChecks = 10
	// patienceChecks is for how many it waits for the backups, and between two attempts to replace files.
	patienceChecks = 100
	// gainBytesMin is the least space for which files are replaced.
	gainBytesMin = 4 << 20
)

// dropCoveredLog gives up the log below the snapshot. It reports whether to wait for that space.
func (m *diskMonitor) dropCoveredLog() bool {
	if first, _ := m.r.opts.Disk.Log.Bounds(); first < m.tightAt && m.keepFrom <= m.tightAt {
		if sent := m.backedUp.Load(); sent > 0 && sent < m.tightAt && m.r.Status().Leads {
			return m.shortFor < patienceChecks
		}
		m.keepFrom, m.dropping = m.tightAt+1, dropChecks
		m.r.inbox.put(consensus.DiskSpace{KeepFrom: m.keepFrom})
	}
	return m.dropping > 0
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

// shrinkArchive removes history if its own disk is low, and reports whether it has. The log may be on another one.
func (m *diskMonitor) shrinkArchive() bool {
	reserve := m.r.opts.DiskReserve
	free, err := vfs.Free(m.r.opts.Disk.FS, m.r.opts.Disk.SnapshotDir())
	missing := reserve - free
	if m.low && m.logDisk().missing <= 0 {
		missing = leastSpace(reserve) - free
	}
	return err == nil && missing > 0 && m.r.shrinkArchive(missing, free < reserve/4)
}

// logDisk describes a disk that has only the log. It is zero if the log is beside the snapshots.
type logDisk struct {
	isApart bool
	// missing is how far it is below leastSpace.
	missing int64
}

// Two devices whose free space differs by less than samePoolBytes count as one disk, like the datasets of a ZFS pool.
const samePoolBytes = 64 << 10

func (m *diskMonitor) logDisk() logDisk {
	disk := m.r.opts.Disk
	dir := path.Join(disk.Dir, walFolder)
	free, err := vfs.Free(disk.FS, dir)
	beside, besideErr := vfs.Free(disk.FS, disk.SnapshotDir())
	if err != nil || besideErr != nil || !vfs.AreApart(dir, disk.SnapshotDir()) || max(free-beside, beside-free) < samePoolBytes {
		return logDisk{}
	}
	return logDisk{isApart: true, missing: leastSpace(m.r.opts.DiskReserve) - free}
}

// leastSpace is what ends a low state that has lasted for a while.
func leastSpace(reserve int64) int64 { return reserve + reserve/16 }

// replaceFiles asks the eraser for a snapshot, if that fits and ends the low state. A cluster that refuses writes would
// never get enough log for one.
func (m *diskMonitor) replaceFiles() {
	r, disk := m.r, m.r.opts.Disk
	if !r.snapshots.writing.TryLock() {
		return
	}
	defer r.snapshots.writing.Unlock()
	free, err := vfs.Free(disk.FS, disk.SnapshotDir())
	missing, log, logBytes := leastSpace(r.opts.DiskReserve)-free, m.logDisk(), int64(disk.Log.BytesAfter(0))
	if err != nil || max(missing, log.missing) <= 0 || log.missing > logBytes { // It ends by itself, or not at all.
		return
	}
	saved := r.store.Saved().Index
	replaced, older := m.snapshotBytes(saved)
	if older += r.archive.PartBytes(); saved != m.settledAt {
		m.settledAt, m.isPurged = saved, false
	} else if missing > 0 { // The Node knows that snapshot by now, and offers no older one.
		if older >= missing && m.isPurged {
			r.shrinkArchive(math.MaxInt64, true) // It needs those that are left.
		}
		m.isPurged = snapshot.PurgeExcept(disk.FS, disk.SnapshotDir(), saved, 1, r.archive.Needs) == nil
	}
	if !log.isApart {
		replaced += logBytes
	}
	limit := min(free-r.opts.DiskReserve/2, replaced+older-missing)
	if log.missing <= 0 || logBytes < gainBytesMin {
		limit = min(limit, replaced-gainBytesMin)
	}
	if limit > 0 && apply.SnapshotFits(r.store, limit) {
		r.eraser.surplus.CompareAndSwap(0, r.store.Applied())
	}
}

// snapshotBytes returns the sizes of a snapshot and of the older ones. Unreadable ones count as no gain.
func (m *diskMonitor) snapshotBytes(index uint64) (own, older int64) {
	disk := m.r.opts.Disk
	all, _ := snapshot.List(disk.FS, disk.SnapshotDir())
	for _, one := range all {
		file, err := snapshot.Open(disk.FS, one.Name)
		if err != nil {
			continue
		}
		if one.Index == index {
			own = file.Size()
		} else if one.Index < index {
			older += file.Size()
		}
		_ = file.Close() // It was only read.
	}
	return own, older
}
