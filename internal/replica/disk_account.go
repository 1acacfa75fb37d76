package replica

import (
	"math"
	"slices"
)

// spaceAccount has the free space of a member's disks, and what each step would add to it. It decides the next step.
//
// # Idea
//
// A disk that is short of space gives up what costs least: files that lose no moment, then history, and only then
// writes. The account is measured again before each step. So nothing is remembered of a plan, and a wrong estimate
// costs one step.
//
// # Invariants
//
//   - A step frees space on a disk that lacks some.
//   - History goes only if that ends the shortage on all disks, or if the log is about to run out of space.
//   - A snapshot replaces files only if that ends the shortage with a margin.
//
// TestSpaceUnderEvents checks them on running members.
type spaceAccount struct {
	// disks are those of the data directory and of the log.
	disks []diskSpace
	// reserve is Options.DiskReserve. target is the free space that ends the shortage.
	reserve, target int64
	// floor is the free space down to which writes go on while steps take time.
	floor int64
	// These are the gains of the steps. replaced is the newest snapshot with the log after it.
	oldSnapshots, index, spareBase, coveredLog, history, replaced folderBytes
	// canWrite says that a new snapshot is possible. snapshotBytes is its size; 0 until it is measured.
	canWrite      bool
	snapshotBytes int64
	// isBusy says that the figures are about to change: a snapshot is under way, or the member replays its log.
	isBusy bool
	// isBackupBehind says that the backups will soon have the covered log.
	isBackupBehind bool
	// isSettling says that files have just changed. The file system may not show their space yet.
	isSettling bool
}

// folderBytes are bytes in the folders of a member.
type folderBytes struct{ log, snapshots, archive int64 }

// diskSpace is the free space of a disk, and the folders on it.
type diskSpace struct {
	free                             int64
	hasLog, hasSnapshots, hasArchive bool
}

// spaceStep is what a member does about a shortage.
type spaceStep int

const (
	noStep spaceStep = iota
	awaitSpace
	measureSnapshot
	dropOldSnapshots
	dropIndex
	dropSpareBase
	dropCoveredLog
	replaceFiles
	dropHistory
)

// endsShortage reports whether a step is taken only if it leads to enough space.
func (s spaceStep) endsShortage() bool { return s == replaceFiles || s == dropHistory }

// next returns the next step.
func (a *spaceAccount) next() spaceStep {
	mayWait, replace, makeRoom := a.free() >= a.floor, replaceFiles, dropHistory
	awaitsBackups := a.isBackupBehind && a.free() >= a.floor+a.reserve/8 // The other steps need the rest.
	if a.snapshotBytes == 0 {
		replace, makeRoom = measureSnapshot, measureSnapshot
	}
	switch {
	case a.helps(a.oldSnapshots):
		return dropOldSnapshots
	case a.helps(a.coveredLog) && !awaitsBackups:
		return dropCoveredLog
	case mayWait && a.isBusy, awaitsBackups:
		return awaitSpace
	case a.helps(a.spareBase):
		return dropSpareBase
	case a.helps(a.index):
		return dropIndex
	case a.canReplace(a.reserve/2, folderBytes{log: a.replaced.log}): // The history keeps the old snapshot.
		return replace
	case mayWait && a.isSettling:
		return awaitSpace
	case a.missing(a.history) <= 0 && a.helps(a.history), a.helpsBelow(a.reserve/4, a.history):
		return dropHistory
	case a.canReplace(a.reserve/4, a.replaced, a.history):
		return replace
	case a.helps(a.history) && a.without(a.history).canReplace(a.reserve/4, a.replaced): // The snapshot needs its room.
		return makeRoom
	}
	return noStep
}

// without returns the account with the free space after a gain.
func (a *spaceAccount) without(gain folderBytes) *spaceAccount {
	later := *a
	later.disks = slices.Clone(a.disks)
	for i, d := range a.disks {
		later.disks[i].free = d.after(gain)
	}
	return &later
}

// free returns the free space of the fullest disk.
func (a *spaceAccount) free() int64 { return a.target - a.missing() }

// missing returns how far the fullest disk is below the target after some gains.
func (a *spaceAccount) missing(gains ...folderBytes) int64 {
	bytes := int64(math.MinInt64)
	for _, d := range a.disks {
		bytes = max(bytes, a.target-d.after(gains...))
	}
	return bytes
}

// helps reports whether a gain is on a disk that lacks space.
func (a *spaceAccount) helps(gain folderBytes) bool { return a.helpsBelow(a.target, gain) }

func (a *spaceAccount) helpsBelow(free int64, gain folderBytes) bool {
	return slices.ContainsFunc(a.disks, func(d diskSpace) bool { return d.free < free && d.after(gain) > d.free })
}

// canReplace reports whether a new snapshot leaves floor bytes free, and the gains then bring all disks to leastSpace.
func (a *spaceAccount) canReplace(floor int64, gains ...folderBytes) bool {
	limit := int64(math.MaxInt64)
	for _, d := range a.disks {
		surplus := d.after(gains...) - leastSpace(a.reserve)
		if surplus < 0 {
			return false
		}
		if d.hasSnapshots {
			limit = min(surplus, d.free-floor)
		}
	}
	return !a.isBusy && a.canWrite && a.snapshotBytes < limit
}

// after returns the free space of a disk after some gains.
func (d diskSpace) after(gains ...folderBytes) int64 {
	for _, gain := range gains {
		if d.hasLog {
			d.free += gain.log
		}
		if d.hasSnapshots {
			d.free += gain.snapshots
		}
		if d.hasArchive {
			d.free += gain.archive
		}
	}
	return d.free
}

// leastSpace is the reserve with a margin, so that the next write does not begin another shortage.
func leastSpace(reserve int64) int64 { return reserve + reserve/16 }
