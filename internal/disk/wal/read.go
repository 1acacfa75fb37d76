package wal

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Entries returns the entries from lo to hi-1. It stops earlier if they exceed maxBytes, but returns at least one. The
// caller owns the result; entries of one batch share memory.
//
// Only synced entries can be read. The error is raft.ErrCompacted below the oldest entry, raft.ErrUnavailable above the
// newest, and *CorruptError if the disk has damaged an entry. Any goroutine can call it, also during a write.
func (l *Log) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	extents, err := l.acquire(lo, hi)
	if err != nil {
		return nil, err
	}
	defer l.releaseExtents(extents)
	r := reader{next: lo, end: hi, maxBytes: maxBytes}
	for _, x := range extents {
		if err := r.read(x); err != nil {
			return nil, err
		}
		if r.full {
			break
		}
	}
	return r.entries, nil
}

// scanEntries is how many entries Scan looks up at once.
const scanEntries = 4096

// Scan calls fn with the entries from lo to hi-1, some at a time. They are valid only during the call, because Scan
// uses their memory again. That makes it much cheaper than Entries for a long range. Errors are those of Entries and
// fn.
func (l *Log) Scan(lo, hi uint64, fn func([]*raftpb.Entry) error) error {
	r := reader{next: lo, maxBytes: math.MaxUint64, reuses: true}
	for r.next < hi {
		r.end = min(hi, r.next+scanEntries)
		extents, err := l.acquire(r.next, r.end)
		for i := 0; i < len(extents) && err == nil; i++ {
			r.entries = r.entries[:0]
			if err = r.read(extents[i]); err == nil {
				err = fn(r.entries)
			}
		}
		l.releaseExtents(extents)
		if err != nil {
			return err
		}
	}
	return nil
}

// acquire returns the extents that have the entries from lo to hi-1, and keeps their files open.
func (l *Log) acquire(lo, hi uint64) ([]extent, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := &l.index
	switch {
	case lo >= hi:
		return nil, nil
	case hi > x.last+1:
		return nil, raft.ErrUnavailable
	case lo < x.first():
		return nil, raft.ErrCompacted
	}
	// The extents are copied, because a later Append may shorten them.
	extents := append([]extent(nil), x.extents[x.find(lo):x.find(hi-1)+1]...)
	for i := range extents {
		extents[i].segment.readers++
	}
	return extents, nil
}

// releaseExtents ends the use of extents. It closes files that have been released in the meantime.
func (l *Log) releaseExtents(extents []extent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range extents {
		s := extents[i].segment
		s.readers--
		if s.readers == 0 && s.released {
			_ = s.file.Close() // the file was only read, and is deleted or no longer used
		}
	}
}

// slotsPerAllocation limits how many entries are allocated at once. Otherwise too much would be allocated before
// maxBytes is reached, and one entry in use would keep too many others in memory.
const slotsPerAllocation = 64

// reader collects consecutive entries from extents.
type reader struct {
	next, end           uint64
	sizeBytes, maxBytes uint64
	entries             []*raftpb.Entry
	full                bool
	// segment, batchOffset and payload are the batch that was read last. It can have several runs.
	segment     *segment
	batchOffset int64
	payload     []byte
	// frame is the memory of that batch. With reuses, the next batch overwrites it.
	frame  []byte
	reuses bool
}

// read adds the entries of one extent.
func (r *reader) read(x extent) error {
	if r.segment != x.segment || r.batchOffset != x.batchOffset {
		if !r.reuses {
			r.frame = nil
		}
		r.frame = slices.Grow(r.frame[:0], int(x.batchBytes))[:x.batchBytes]
		_, payload, err := x.segment.readBatch(x.batchOffset, r.frame)
		if err != nil {
			return r.withEntry(err)
		}
		r.segment, r.batchOffset, r.payload = x.segment, x.batchOffset, payload
	}
	at := int(x.payloadOffset) + recordHeaderBytes
	last := min(x.last, r.end-1)
	var slots []slot
	for index := x.first; index <= last; index++ {
		kind, data, n := parseEntry(r.payload[at:])
		if n == 0 {
			return r.withEntry(x.segment.corrupt(x.batchOffset, fmt.Sprintf("entry %d is malformed", index)))
		}
		at += n
		if index < r.next {
			continue
		}
		r.sizeBytes += entrySizeBytes(data)
		if r.sizeBytes > r.maxBytes && len(r.entries) > 0 {
			r.full = true
			return nil
		}
		if len(slots) == 0 {
			slots = make([]slot, min(last+1-index, slotsPerAllocation))
		}
		r.entries = append(r.entries, slots[0].fill(index, x.term, kind, data))
		slots = slots[1:]
		r.next++
	}
	return nil
}

// withEntry sets the Entry of a *CorruptError, and returns err.
func (r *reader) withEntry(err error) error {
	if damage, is := errors.AsType[*CorruptError](err); is {
		damage.Entry = r.next
	}
	return err
}

// fill sets the entry and returns it.
func (s *slot) fill(index, term uint64, kind raftpb.EntryType, data []byte) *raftpb.Entry {
	s.index, s.term, s.kind = index, term, kind
	s.entry.Index, s.entry.Term, s.entry.Type = &s.index, &s.term, &s.kind
	if len(data) > 0 {
		s.entry.Data = data
	}
	return &s.entry
}

// Term returns the term of a synced entry or of the mark. The error is raft.ErrCompacted below the oldest entry and
// raft.ErrUnavailable above the newest. Any goroutine can call it.
func (l *Log) Term(index uint64) (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term, ok := l.index.term(index); ok {
		return term, nil
	}
	if index > l.index.last {
		return 0, raft.ErrUnavailable
	}
	return 0, raft.ErrCompacted
}

// Bounds returns the indexes of the oldest and the newest entry that Entries can read. In an empty log, first is
// last+1. Any goroutine can call it.
func (l *Log) Bounds() (first, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.first(), l.index.last
}
