// Package wal is one member's log on disk: raft entries, term, vote, commit index and the positions of snapshots, in
// segment files.
//
// Append and Mark collect records in memory. Sync writes everything collected as one batch, with one fdatasync.
// Acknowledge entries and votes only after Sync has returned. After an error the log is unusable: stop the member and
// do not retry, because a second sync can succeed without storing the data.
//
// # Idea
//
// A batch starts on a new 4 KiB block. It has the whole hard state twice, and a checksum in each 512-byte sector. It
// goes into space that was filled with zeros and synced before. So after a crash each sector can be judged alone: it
// has what this log wrote there, or it was never written (zeros), or it is damaged.
//
// # Invariants
//
//   - A batch is written only after the one before it has been synced. So any trace of a later batch proves that
//     everything before it was durable, and a defect there is damage.
//   - A crash can tear only the last batch, and each of its sectors is then whole or zero. Open cuts this batch off.
//     The cut stays recorded on disk until ClearCut, because a sector that the disk lost looks the same: the entries
//     may have been acknowledged.
//   - A synced block is not written again, with one exception: Open repeats the last batch byte for byte. After a
//     failed sync the system may show that batch although the disk does not have it.
//   - Before a batch is written, the file durably reaches at least one block beyond it. A shorter file was truncated.
//   - The next segment file exists before the current segment is sealed, and the seal is written before the first batch
//     of the next segment. So a missing file is noticed.
//   - After a failed write of a batch, or a failed sync, nothing more is written. The content of the file is then
//     unknown, and only Open can find it out.
//
// # Why not simpler
//
// With one checksum for each record, a torn end and damage in the middle look the same: the log seems to end there.
// Cutting it there would drop acknowledged entries. Checksums for each sector, in space that was zeroed before, tell
// the two apart.
//
// The layout is in docs/internals/data-files.md.
package wal

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const (
	// bufferBytesKept is the size up to which a buffer stays allocated between two syncs.
	bufferBytesKept = 4 << 20
)

// Identity says which member the log belongs to. Open refuses the log of another member.
type Identity struct {
	ClusterID, MemberID uint64
}

// HardState is raft's state that a member must keep across restarts.
type HardState struct {
	// Term is the newest term that the member has seen. Vote is the member that it voted for in that term, 0 for none.
	// Commit is an index up to which the log is known to be committed; the real commit index may be higher.
	Term, Vote, Commit uint64
}

// Mark is the position of a snapshot. The snapshot covers all entries up to the one with this index and term.
type Mark struct {
	Index, Term uint64
}

// Options are the settings of a Log. The zero value is good for production.
type Options struct {
	// SegmentBytes is the size at which a new segment begins; 0 means 64 MiB. A larger batch makes its segment longer.
	SegmentBytes int64
	// PrepareBytes is how many bytes of a segment are filled with zeros in one step; 0 means 256 KiB.
	PrepareBytes int64
	// Covered is the last entry of a snapshot that the caller has read completely. Open drops a damaged segment if this
	// snapshot has all of its entries.
	Covered uint64
}

// withDefaults replaces zero sizes by their defaults and rounds all sizes.
func (o Options) withDefaults() Options {
	if o.SegmentBytes == 0 {
		o.SegmentBytes = DefaultSegmentBytes
	}
	if o.PrepareBytes == 0 {
		o.PrepareBytes = prepareBytesDefault
	}
	o.SegmentBytes = max(segmentBytesMin, roundUp(o.SegmentBytes))
	o.PrepareBytes = max(2*blockBytes, roundUp(o.PrepareBytes))
	return o
}

// roundUp returns n rounded up to whole blocks.
func roundUp(n int64) int64 { return (n + blockBytes - 1) / blockBytes * blockBytes }

// Log is an open log. Append, Mark, Sync, Release, RollIfOld, DropBad, NoteEnd, ClearCut and Close must be
// called from one goroutine, the writer. Entries, Check, Term, Bounds and Old can be called from any goroutine.
type Log struct {
	// Written counts the bytes of all batches written since the log was opened. Any goroutine can read it.
	Written atomic.Uint64
	// Member may be nil. Set it before the writer runs.
	Member Member

	fs   vfs.FS
	dir  string
	id   Identity
	opts Options
	lock io.Closer

	// err is the first error of a write or sync. All later calls return it.
	err error
	// group is what the next Sync will write. durable is the hard state that the last Sync wrote.
	group   group
	durable HardState
	end     position
	// cut says that a cut is recorded on disk. NoteEnd stores this.
	cut bool
	// header and frame hold the encoded batch, zeros is what segments are filled with. All three are reused.
	header [batchHeaderBytes]byte
	frame  []byte
	zeros  []byte
	mu     sync.Mutex
	// segments has the files, oldest first; batches go to the last one. index says which entries are in them. mu guards
	// both. Only the writer changes them, so it reads them without mu.
	segments []*segment
	index    logIndex
	// lostUpTo is the number of the newest lost segment, or 0. hadLost says that there ever was one. mu guards both.
	lostUpTo uint64
	hadLost  bool
	// damagedUpTo is the number of the newest segment that was given to NoteDamage, or 0. mu guards it.
	damagedUpTo uint64
}

// position is the end of the log in its last segment.
type position struct {
	// offset is where the next batch goes, and sequence is its number. crc is the checksum of the batch before it.
	offset   int64
	sequence uint64
	crc      uint32
	// preparedBytes is the length of the part that is filled with data or zeros. durableBytes is how much of it has
	// been synced. While Open reads the log, preparedBytes is the size of the file.
	preparedBytes, durableBytes int64
}

// tail returns the segment to which batches are written.
func (l *Log) tail() *segment { return l.segments[len(l.segments)-1] }

// poison makes the log unusable: it keeps the first error for all later calls.
func (l *Log) poison(err error) error {
	if l.err == nil {
		l.err = err
	}
	return l.err
}

// Close closes the files and releases the lock. Records that were appended since the last Sync are dropped. The log
// cannot be used afterwards.
func (l *Log) Close() error {
	if errors.Is(l.err, ErrClosed) {
		return nil
	}
	l.err = ErrClosed
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for _, s := range l.segments {
		errs = append(errs, s.releaseLocked())
	}
	l.segments, l.index = nil, logIndex{last: l.index.last}
	errs = append(errs, l.lock.Close())
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("close log: %w", err)
	}
	return nil
}
