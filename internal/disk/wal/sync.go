package wal

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Sync makes everything appended so far durable, with one batch and one sync of the file. It does nothing if nothing
// has changed. After an error the log is unusable: stop the member. The next Open finds out what is on the disk.
func (l *Log) Sync() error {
	if l.err != nil || !l.group.changed {
		return l.err
	}
	if err := l.flush(); err != nil {
		return l.poison(fmt.Errorf("write log: %w", err))
	}
	return nil
}

// flush writes the group as a batch. If the current segment is full, it begins a new one.
func (l *Log) flush() error {
	g := &l.group
	need := frameBytes(batchHeaderBytes, len(g.payload))
	// After this batch there must still be space for the seal and the margin after it.
	if l.end.offset > blockBytes && l.end.offset+need+2*blockBytes > l.opts.SegmentBytes {
		if err := l.roll(need); err != nil && !l.mayStay(err) {
			return err
		}
	}
	place := extent{segment: l.tail(), batchOffset: l.end.offset, batchBytes: need}
	h := batchHeader{hardState: g.hardState}
	if g.lastEntry != 0 {
		h.firstIndex, h.lastIndex, h.lastTerm = g.firstEntry, g.lastEntry, g.lastTerm
	}
	if err := l.writeBatch(h, g.payload); err != nil {
		return err
	}
	l.durable = g.hardState
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail().syncedBytes = l.end.offset
	for _, c := range g.changes {
		if err := l.index.apply(c, place); err != nil {
			return err
		}
	}
	g.reset()
	return nil
}

// writeBatch gives a batch its number, writes it at the end of the log and syncs the file.
func (l *Log) writeBatch(h batchHeader, payload []byte) error {
	h.sequence, h.previousCRC, h.payloadBytes = l.end.sequence, l.end.crc, uint32(len(payload))
	raw := l.encodeBatch(&h, payload)
	s, end := l.tail(), l.end.offset+int64(len(raw))
	if err := l.prepare(end + blockBytes); err != nil {
		return err
	}
	if _, err := s.file.WriteAt(raw, l.end.offset); err != nil {
		scrub(s.file, raw, l.end.offset)
		return err
	}
	if err := l.prepareAhead(end, int64(len(raw))); err != nil {
		return err
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	l.Written.Add(uint64(len(raw)))
	l.end.durableBytes = l.end.preparedBytes
	l.end.offset, l.end.sequence, l.end.crc = end, h.sequence+1, h.crc
	return nil
}

// encodeBatch encodes a batch for its position. The result is valid until the next call.
func (l *Log) encodeBatch(h *batchHeader, payload []byte) []byte {
	h.encode(l.header[:], payload)
	n := int(frameBytes(batchHeaderBytes, len(payload)))
	if cap(l.frame) < n || cap(l.frame) > bufferBytesKept {
		l.frame = make([]byte, n)
	}
	l.frame = l.frame[:n]
	frame{seeder: l.tail().seeder, offset: l.end.offset}.encode(l.frame, l.header[:], payload)
	return l.frame
}

// prepare makes sure that the file durably reaches size. A batch may go only where zeros are durable, and a file that
// ends early counts as truncated. Except before the largest batches, prepareAhead has already done this.
func (l *Log) prepare(size int64) error {
	if l.end.durableBytes >= size {
		return nil
	}
	if err := l.fillTo(size + l.opts.PrepareBytes); err != nil {
		return err
	}
	if err := l.tail().file.Sync(); err != nil {
		return err
	}
	l.end.durableBytes = l.end.preparedBytes
	return nil
}

// prepareAhead writes zeros for the next batches. The sync of the current batch makes them durable.
func (l *Log) prepareAhead(end, batchBytes int64) error {
	want := min(end+max(l.opts.PrepareBytes/2, 2*batchBytes), l.opts.SegmentBytes)
	if l.end.preparedBytes >= want {
		return nil
	}
	step := max(l.opts.PrepareBytes, 4*batchBytes)
	size := roundUp(min(l.end.preparedBytes+step, l.opts.SegmentBytes))
	if batchBytes >= allocateBytesMin && l.allocateTo(size) {
		return nil
	}
	return l.fillTo(size)
}

// allocateBytesMin is the batch size from which space is allocated and not filled. Zeros double the bytes that the disk
// writes. They save each sync an update of the file's metadata, which matters only for small batches.
const allocateBytesMin = 64 << 10

// allocateTo extends the file to size without writing to it, and reports whether it did. Space that the file had
// before Open is always filled: after a failed sync, its zeros may not be on the disk.
func (l *Log) allocateTo(size int64) bool {
	file := l.tail().file
	if end, err := file.Size(); err != nil || end != l.end.preparedBytes || !vfs.Allocate(file, end, size-end) {
		return false
	}
	l.end.preparedBytes = size
	return true
}

// fillTo writes zeros up to size.
func (l *Log) fillTo(size int64) error {
	if l.zeros == nil {
		l.zeros = make([]byte, min(l.opts.PrepareBytes, prepareBytesDefault))
	}
	for size = roundUp(size); l.end.preparedBytes < size; {
		n := min(size-l.end.preparedBytes, int64(len(l.zeros)))
		if _, err := l.tail().file.WriteAt(l.zeros[:n], l.end.preparedBytes); err == nil {
			l.end.preparedBytes += n
		} else if !l.mayRepeat(err) {
			return err
		}
	}
	return nil
}

// scrub overwrites what a failed write may have left with zeros. A failed write can stop in the middle of a sector,
// which a crash cannot, and Open would report that sector as damage. This is not a second attempt to write the batch.
// The log is unusable anyway, so an error here changes nothing.
func scrub(f vfs.File, raw []byte, offset int64) {
	clear(raw)
	_, _ = f.WriteAt(raw, offset)
}

// roll makes the next segment, with space for a batch of need bytes, and then seals the current one. Because of this
// order, a seal without a next segment means that a file is missing.
func (l *Log) roll(need int64) error {
	seal := sealAt(l.end, l.durable)
	header := l.nextHeader()
	header.firstSequence, header.previousCRC = seal.sequence+1, seal.crc
	prepared := max(min(l.opts.PrepareBytes, l.opts.SegmentBytes), roundUp(need+3*blockBytes))
	next, err := createSegment(l.fs, l.dir, header, prepared)
	if err != nil {
		return createError{err}
	}
	seal.sequence, seal.previousCRC = 0, 0 // writeBatch sets both again, to the same values
	if err := l.writeBatch(seal, nil); err != nil {
		_ = next.file.Close()
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail().syncedBytes = l.end.offset
	l.segments = append(l.segments, next)
	l.end.offset = blockBytes
	l.end.preparedBytes, l.end.durableBytes = prepared, prepared
	return nil
}

// sealAt returns the seal for a segment that ends here. The header of the next segment repeats its crc.
func sealAt(end position, durable HardState) batchHeader {
	seal := batchHeader{flags: flagSeal, sequence: end.sequence, previousCRC: end.crc, hardState: durable}
	seal.encode(make([]byte, batchHeaderBytes), nil)
	return seal
}

// createError is an error of roll that has left the current segment as it was.
type createError struct{ error }

// Unwrap returns the error of the file system.
func (e createError) Unwrap() error { return e.error }

// nextHeader returns the header for the next segment, with the current state of the log.
func (l *Log) nextHeader() segmentHeader {
	return segmentHeader{
		version:   formatVersion,
		identity:  l.id,
		number:    l.tail().header.number + 1,
		hardState: l.durable,
		mark:      l.index.mark,
		lastIndex: l.index.last,
		lastTerm:  l.index.lastTerm,
	}
}
