package wal

import (
	"context"
	"path"
	"slices"
)

// checkChunkBytes is how much Check reads at once.
const checkChunkBytes = 1 << 20

// NoteDamage makes the segment of a read error old, so that the owner replaces it like a lost one. Any goroutine can
// call it.
func (l *Log) NoteDamage(damage *CorruptError) {
	number, _ := parseSegmentName(path.Base(damage.File)) // Reads fail only in segments.
	l.mu.Lock()
	defer l.mu.Unlock()
	l.damagedUpTo = max(l.damagedUpTo, number)
}

// Check reads all that the log has synced, also the headers and the batches without entries. The error is a
// *CorruptError for the newest damaged segment, or that of ctx. Any goroutine can call it.
func (l *Log) Check(ctx context.Context) error {
	l.mu.Lock()
	var all []extent
	for _, s := range l.segments {
		s.readers++
		all = append(all, extent{segment: s, batchBytes: max(blockBytes, s.syncedBytes)})
	}
	l.mu.Unlock()
	defer l.releaseExtents(all)
	buffer := make([]byte, checkChunkBytes)
	for _, x := range slices.Backward(all) {
		for offset := int64(0); offset < x.batchBytes; offset += checkChunkBytes {
			if err := ctx.Err(); err != nil {
				return err
			}
			if damage := x.segment.checkSectors(offset, buffer[:min(checkChunkBytes, x.batchBytes-offset)]); damage != nil {
				return damage
			}
		}
	}
	return nil
}

// checkSectors fills raw from an offset, and checks the checksums of its sectors.
func (s *segment) checkSectors(offset int64, raw []byte) *CorruptError {
	if err := readFull(s.file, raw, offset); err != nil {
		return s.unreadable(offset, err)
	}
	for sector := range slices.Chunk(raw, sectorBytes) {
		seeder := s.seeder
		if offset < blockBytes {
			seeder = headerSeeder
		}
		if _, ok := seeder.judge(sector, offset/sectorBytes); !ok {
			return s.corrupt(offset, "a sector does not match its checksum")
		}
		offset += sectorBytes
	}
	return nil
}
