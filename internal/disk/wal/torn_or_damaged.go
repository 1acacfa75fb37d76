package wal

import (
	"errors"
	"fmt"
	"io"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// scanBytes is how many bytes of a file are read at once to check its sectors.
const scanBytes = 128 << 10

// torn is what a crash left of the last batch.
type torn struct {
	segment *segment
	// offset and end are the bounds of the sectors that are not zero.
	offset, end int64
	// header is the header of the batch, or nil if neither copy of it was written.
	header *batchHeader
}

// tailScan is what the sectors after the last whole batch of a segment show.
type tailScan struct {
	// bad is the first sector that is neither zero nor valid. hole is the first sector that is zero. Each is -1 if
	// there is none.
	bad, hole int64
	// end is the end of the last sector that is not zero, or 0 if all are zero.
	end int64
	// header is a valid header of the expected batch. other is true if there is a header of another batch, from later
	// or from another history of this log.
	header *batchHeader
	other  bool
}

// flaw returns the first sector of the expected batch that was not written. If all were written, it returns the
// beginning of the batch: the sectors are whole but do not belong here.
func (tail *tailScan) flaw(from int64) int64 {
	end := from + sectorBytes
	if tail.header != nil {
		end = from + frameBytes(batchHeaderBytes, int(tail.header.payloadBytes))
	}
	if tail.hole >= from && tail.hole < end {
		return tail.hole
	}
	return from
}

// checkTail checks what follows the last whole batch in segment i, which has no seal: nothing, a batch that a crash
// tore, or damage.
func (r *recovery) checkTail(i int) error {
	s, from, size := r.segments[i], r.end.offset, r.end.preparedBytes
	if size < from+blockBytes {
		return s.corrupt(size, "the file was truncated")
	}
	tail, err := scanTail(s, from, size, r.end.sequence)
	if err != nil {
		return err
	}
	if tail.bad >= 0 {
		return s.corrupt(tail.bad, "a sector does not match its checksum")
	}
	if tail.other {
		return s.corrupt(tail.flaw(from), fmt.Sprintf("batch %d is damaged or missing, and another one exists", r.end.sequence))
	}
	if err := r.checkLater(i, tail); err != nil {
		return err
	}
	if tail.end == 0 {
		return nil
	}
	if err := r.checkTorn(s, tail); err != nil {
		return err
	}
	r.torn = &torn{segment: s, offset: from, end: tail.end, header: tail.header}
	return nil
}

// checkLater checks the segments after the end of the log. There may be one empty segment, if a crash came after it was
// made and before the current one was sealed.
func (r *recovery) checkLater(i int, tail tailScan) error {
	s := r.segments[i]
	for _, later := range r.segments[i+1:] {
		size, err := later.file.Size()
		if err != nil {
			return fmt.Errorf("read log segment: %w", err)
		}
		ahead, err := scanTail(later, blockBytes, size, later.header.firstSequence)
		if err != nil {
			return err
		}
		if ahead.bad >= 0 && ahead.header == nil && !ahead.other {
			return later.corrupt(ahead.bad, "a sector does not match its checksum") // there is no batch header
		}
		if ahead.end != 0 || len(r.segments) > i+2 || later.header.firstSequence > r.end.sequence+1 {
			found := "damaged, and segment %d was written after it"
			if tail.end == 0 {
				found = "missing, and segment %d was written after it, as if older files were copied over newer ones: " +
					"to use a copy, move the present data directory away first"
			}
			return s.corrupt(tail.flaw(r.end.offset), fmt.Sprintf("batch %d is "+found, r.end.sequence, later.header.number))
		}
		r.leftovers = append(r.leftovers, later.path)
	}
	return nil
}

// checkTorn returns an error if a crash cannot have left the batch like this.
func (r *recovery) checkTorn(s *segment, tail tailScan) error {
	from := r.end.offset
	if tail.header == nil {
		return nil // neither header was written
	}
	end := from + frameBytes(batchHeaderBytes, int(tail.header.payloadBytes))
	switch {
	case end+blockBytes > r.end.preparedBytes:
		return s.corrupt(r.end.preparedBytes, "the file was truncated")
	case tail.end > end:
		return s.corrupt(end, "there is data behind the last batch")
	case tail.hole < 0 || tail.hole >= end:
		// The batch is complete, but nextBatch refused it: its checksum or that of the batch before it is wrong.
		return s.corrupt(from, fmt.Sprintf("batch %d does not follow the one before", r.end.sequence))
	}
	return nil
}

// scanTail checks every sector from offset to the end of the file. sequence is the number of the batch that is expected
// there.
func scanTail(s *segment, offset, size int64, sequence uint64) (tailScan, error) {
	tail := tailScan{bad: -1, hole: -1}
	buffer := make([]byte, max(0, min(scanBytes, size-offset)))
	for at := offset; at < size; at += scanBytes {
		part := buffer[:min(scanBytes, size-at)]
		if err := readFull(s.file, part, at); err != nil {
			return tail, s.unreadable(at, err)
		}
		for i := 0; i < len(part); i += sectorBytes {
			sector := part[i:min(i+sectorBytes, len(part))]
			tail.add(s, sector, at+int64(i), expectedBatch{first: offset, sequence: sequence})
		}
	}
	return tail, nil
}

// expectedBatch is the expected batch: its offset and its number.
type expectedBatch struct {
	first    int64
	sequence uint64
}

// add adds the findings about one sector.
func (tail *tailScan) add(s *segment, sector []byte, at int64, want expectedBatch) {
	if isZero(sector) {
		if tail.hole < 0 {
			tail.hole = at
		}
		return
	}
	tail.end = at + sectorBytes
	var kind sectorKind
	ok := len(sector) == sectorBytes
	if ok {
		kind, ok = s.seeder.judge(sector, at/sectorBytes)
	}
	if !ok {
		if tail.bad < 0 {
			tail.bad = at
		}
		return
	}
	if kind == kindBody {
		return
	}
	header, ok := decodeBatchHeader(sector)
	if !ok || header.sequence != want.sequence || kind == kindHead && at != want.first {
		tail.other = true
		return
	}
	tail.header = &header
}

// readFull reads all of p.
func readFull(f vfs.File, p []byte, offset int64) error {
	n, err := f.ReadAt(p, offset)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return err
}
