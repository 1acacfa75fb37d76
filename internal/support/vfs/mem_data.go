package vfs

import "math/rand/v2"

// SectorBytes is the unit in which a disk writes. After a power cut, a sector has its old or its new content, never a
// mixture.
const SectorBytes = 512

// content is the data of one file, with what is needed to simulate a power cut: the size at the last sync, and the old
// content of each sector that was written since.
type content struct {
	data       []byte
	syncedSize int64
	dirty      []dirtySector
	// isDirty has one bit for each sector. It tells touch that the old content of a sector is already saved.
	isDirty []uint64
}

// dirtySector is one sector that was written since the last sync.
type dirtySector struct {
	sector int64
	// before is the content at the last sync; nil means zeros or beyond the end.
	before []byte
	// lost is true if a sync failed after this write. Later syncs do not make such a sector durable.
	lost bool
}

// touch saves the old content of the sectors in [offset, offset+n) before they are written.
func (c *content) touch(offset, n int64) {
	if n <= 0 {
		return
	}
	last := (offset + n - 1) / SectorBytes
	for len(c.isDirty) <= int(last/64) {
		c.isDirty = append(c.isDirty, 0)
	}
	for s := offset / SectorBytes; s <= last; s++ {
		if c.isDirty[s/64]&(1<<(s%64)) != 0 {
			c.refresh(s)
			continue
		}
		c.isDirty[s/64] |= 1 << (s % 64)
		d := dirtySector{sector: s}
		start := s * SectorBytes
		if start < c.syncedSize && start < int64(len(c.data)) {
			d.before = make([]byte, SectorBytes)
			copy(d.before, c.data[start:])
		}
		c.dirty = append(c.dirty, d)
	}
}

// refresh handles a new write to a sector that a failed sync dropped: the next sync makes the sector durable again.
func (c *content) refresh(sector int64) {
	for i := range c.dirty {
		if !c.dirty[i].lost {
			return // the lost ones come first, see syncFailed
		}
		if c.dirty[i].sector == sector {
			d := c.dirty[i]
			d.lost = false
			copy(c.dirty[i:], c.dirty[i+1:])
			c.dirty[len(c.dirty)-1] = d
			return
		}
	}
}

// writeAt stores p. The file grows if necessary.
func (c *content) writeAt(p []byte, offset int64) {
	c.touch(offset, int64(len(p)))
	if end := offset + int64(len(p)); end > int64(len(c.data)) {
		c.resize(end)
	}
	copy(c.data[offset:], p)
}

// truncate sets the size.
func (c *content) truncate(size int64) {
	if old := int64(len(c.data)); size < old {
		c.touch(size, old-size)
	}
	c.resize(size)
}

// resize changes the length. New bytes are zero.
func (c *content) resize(size int64) {
	old := int64(len(c.data))
	if size <= old {
		clear(c.data[size:])
		c.data = c.data[:size]
		return
	}
	if size <= int64(cap(c.data)) {
		c.data = c.data[:size]
		return
	}
	// The capacity doubles, because logs fill their files in steps.
	grown := make([]byte, size, max(size, min(2*old, old+(16<<20))))
	copy(grown, c.data)
	c.data = grown
}

// sync makes all sectors durable, except those that a failed sync dropped. If the dropped ones include the end of a
// file that grew, the durable size ends after the last sector that was written since.
func (c *content) sync() {
	kept, size, end := c.dirty[:0], int64(len(c.data)), int64(0)
	for _, d := range c.dirty {
		if d.lost {
			kept = append(kept, d)
			continue
		}
		c.isDirty[d.sector/64] &^= 1 << (d.sector % 64)
		end = max(end, min(size, (d.sector+1)*SectorBytes))
	}
	c.dirty = kept
	if len(kept) > 0 && size > c.syncedSize {
		size = max(end, c.syncedSize)
	}
	c.syncedSize = size
}

// syncFailed marks all dirty sectors as lost.
func (c *content) syncFailed() {
	for i := range c.dirty {
		c.dirty[i].lost = true
	}
}

// afterCrash returns the content that a power cut leaves. All of it is durable.
func (c *content) afterCrash(luck *luck) *content {
	size := c.crashSize(luck)
	out := make([]byte, size)
	copy(out, c.data)
	for _, d := range c.dirty {
		survives := luck.draw()
		start := d.sector * SectorBytes
		// A surviving sector keeps its new content. But if it lies behind the current end of the file, the truncation
		// was lost and the old content is back.
		if survives && start < int64(len(c.data)) || start >= size {
			continue
		}
		sector := out[start:min(start+SectorBytes, size)]
		clear(sector)
		copy(sector, d.before)
	}
	return &content{data: out, syncedSize: size}
}

// crashSize draws the size after a power cut: the old or the new size, or any sector boundary between them if the file
// grew.
func (c *content) crashSize(luck *luck) int64 {
	size := int64(len(c.data))
	if size == c.syncedSize || luck.draw() {
		return size
	}
	sectors := (size - c.syncedSize) / SectorBytes
	if sectors > 0 && luck.draw() {
		boundary := (c.syncedSize/SectorBytes + luck.rng.Int64N(sectors) + 1) * SectorBytes
		return min(boundary, size)
	}
	return c.syncedSize
}

// luck decides for each unsynced change whether it survives.
type luck struct {
	rng     *rand.Rand
	percent int
}

// draw returns whether the next change survives.
func (l *luck) draw() bool { return l.rng.IntN(100) < l.percent }
