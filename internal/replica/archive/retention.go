package archive

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// chainEntries limits the time of a replay, also if the log packs very well.
const chainEntries = 2_000_000

// appendPart adds the newest part. It fails if the part has neither a snapshot nor a chain to continue.
func (a *Archive) appendPart(p part) error {
	last := len(a.parts) - 1
	continues := last >= 0 && a.parts[last].To.Index == p.From.Index
	base, err := a.opts.FS.Stat(a.snapshotName(p.From))
	if err != nil && !continues {
		return err
	}
	if err == nil {
		p.hasBase, p.baseBytes = true, base.Size()
	}
	a.parts = append(a.parts, p)
	return nil
}

// spareBase returns a part whose base can go without the loss of a moment, because that joins two chains; nil if there
// is none among the first n parts. It takes the shortest pair. A chain grows until its log is as large as a snapshot,
// or as long as the history.
func (a *Archive) spareBase(n int) (best *part) {
	shortest := uint64(chainEntries)
	for i := 1; i < n; i++ {
		p := &a.parts[i]
		if !p.hasBase || a.parts[i-1].To.Index != p.From.Index {
			continue
		}
		first, _ := a.chainOf(i - 1)
		_, end := a.chainOf(i)
		from, to := &a.parts[first], a.parts[end-1].To
		isShort := bytesOf(a.parts[first:i])-from.baseBytes < p.baseBytes && p.From.TimeMS-from.From.TimeMS < a.opts.Age.Milliseconds()
		if entries := to.Index - from.From.Index; isShort && entries < shortest {
			best, shortest = p, entries
		}
	}
	return best
}

// joinChains gives up the base that spareBase finds, and reports whether there was one.
func (a *Archive) joinChains(n int) bool {
	p := a.spareBase(n)
	if p != nil {
		p.hasBase, p.baseBytes = false, 0
	}
	return p != nil
}

// dropBase gives up the damaged base of a part, and reports whether it had one. The part then continues the chain
// before it. If there is none, its own chain is lost.
func (a *Archive) dropBase(name string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.IndexFunc(a.parts, func(p part) bool { return p.name == name && p.hasBase })
	if i < 0 {
		return false
	}
	p := &a.parts[i]
	a.opts.Logger.Warn("a snapshot of the history is damaged, and is not used any more: check the disk", "file", a.snapshotName(p.From))
	if i > 0 && a.parts[i-1].To.Index == p.From.Index {
		p.hasBase, p.baseBytes = false, 0
	} else {
		a.removeParts(a.chainOf(i))
	}
	return true
}

// chainOf returns the bounds of the chain that has the part i.
func (a *Archive) chainOf(i int) (first, end int) {
	for first = i; !a.parts[first].hasBase; {
		first--
	}
	for end = i + 1; end < len(a.parts) && !a.parts[end].hasBase; {
		end++
	}
	return first, end
}

// removeOld removes the chains that are too old, and more while all take too much space.
func (a *Archive) removeOld(nowMS int64) {
	for len(a.parts) > 0 {
		_, end := a.chainOf(0)
		if slices.ContainsFunc(a.parts[:end], func(p part) bool { return p.To.TimeMS >= nowMS-a.opts.Age.Milliseconds() }) {
			break
		}
		a.removeParts(0, end)
	}
	for most := a.bytesMax(); a.size() > most; {
		if !a.joinChains(len(a.parts) - 1) { // The newest base takes no space: see size.
			a.removeOldest(most)
		}
	}
}

// Usage is the space that an archive takes, in bytes. The bases are in the folder of the snapshots.
type Usage struct {
	Index, Parts, Bases int64
	// SpareBase is the base that the next JoinChains gives up.
	SpareBase int64
}

// Usage returns the space that the archive takes.
func (a *Archive) Usage() Usage {
	a.mu.Lock()
	defer a.mu.Unlock()
	u := Usage{Index: a.indexBytes()}
	for i := range a.parts {
		u.Parts, u.Bases = u.Parts+a.parts[i].bytes, u.Bases+a.parts[i].baseBytes
	}
	if p := a.spareBase(len(a.parts)); p != nil {
		u.SpareBase = p.baseBytes
	}
	return u
}

// ShrinkIndex removes that many bytes of the index, or all of it. No moment is lost.
func (a *Archive) ShrinkIndex(bytes int64) { a.shrinkIndexTo(a.indexBytes() - bytes) }

// JoinChains gives up one base, if that loses no moment. The caller removes the snapshot.
func (a *Archive) JoinChains() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.joinChains(len(a.parts))
}

// RemoveOldest removes one chain or its end, as a step to free that many bytes. The caller removes the snapshot.
func (a *Archive) RemoveOldest(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.parts) > 0 {
		a.removeOldest(bytesOf(a.parts) - bytes)
	}
}

// removeOldest is one step to an archive of at most that size. Parts with edits go last, as long as they take no more
// than half of the space. So a flood of writes does not end the undo of okapi's commands.
func (a *Archive) removeOldest(most int64) {
	first, end := a.oldestWithoutEdits()
	if first == end || bytesOf(a.parts[:first]) > most/2 {
		first, end = a.chainOf(0)
	}
	a.removeParts(first, end)
}

// oldestWithoutEdits returns the oldest parts that no edit needs: a chain, or its end. There may be none.
func (a *Archive) oldestWithoutEdits() (first, end int) {
	for first == end && end < len(a.parts) {
		first, end = a.chainOf(end)
		for i := first; i < end; i++ {
			if a.parts[i].HasEdits {
				first = i + 1
			}
		}
	}
	return first, end
}

// removeParts removes parts up to the end of a chain. The newest goes first, so a crash leaves none without its base.
func (a *Archive) removeParts(first, end int) {
	for _, p := range slices.Backward(a.parts[first:end]) {
		a.remove(p.name)
	}
	a.parts = slices.Delete(a.parts, first, end)
}

// DiskPart is the part of the disk that the archive may take, as a divisor. If the system does not report free space,
// it may take unknownDiskBytes.
const (
	DiskPart         = 10
	unknownDiskBytes = 1 << 30
)

// bytesMax returns how large the archive may be.
func (a *Archive) bytesMax() int64 {
	if a.opts.Bytes > 0 {
		return a.opts.Bytes
	}
	free, err := vfs.Free(a.opts.FS, a.dir)
	if err != nil {
		return unknownDiskBytes
	}
	return free/DiskPart + (a.size()+a.indexBytes())/DiskPart // The sum could overflow: a disk in memory reports the largest int64.
}

// size returns the size of all parts and bases, without the base of the newest part: the member keeps two snapshots
// anyway.
func (a *Archive) size() int64 {
	bytes := bytesOf(a.parts)
	if n := len(a.parts); n > 0 && a.parts[n-1].To.Index >= a.last.Index {
		bytes -= a.parts[n-1].baseBytes
	}
	return bytes
}

func bytesOf(parts []part) (bytes int64) {
	for i := range parts {
		bytes += parts[i].bytes + parts[i].baseBytes
	}
	return bytes
}
