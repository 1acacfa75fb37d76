package consensus

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// tailBytes are the newest entries of the log that stay in memory, for members that lag a little.
const tailBytes = 8 << 20

// LogReader reads synced entries back from the log on disk.
type LogReader interface {
	// Entries returns entries [lo, hi), at least one, at most maxBytes; raft.ErrCompacted if the first was dropped.
	Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error)
	// Term returns the term of an entry, from memory; raft.ErrCompacted if it was dropped.
	Term(index uint64) (uint64, error)
	// Bounds returns the indexes of the oldest and the newest entry.
	Bounds() (first, last uint64)
}

// pageEntries limits the entries that are read back at once, because the log looks up the place of each.
const pageEntries = 4096

// ReadLog reads entries [lo, hi) back: at least one, and no more than maxBytes and pageEntries allow.
func ReadLog(log LogReader, lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	entries, err := log.Entries(lo, min(hi, lo+pageEntries), maxBytes)
	if err != nil && !errors.Is(err, raft.ErrCompacted) {
		return nil, fmt.Errorf("read entries %d to %d of the log: %w", lo, hi-1, err)
	}
	return entries, err // raft compares ErrCompacted itself
}

// pageBytes is how much of the log EachEntries has in memory at once.
const pageBytes = 4 << 20

// EachEntries calls fn with the entries behind an index up to last, in order and part by part.
func EachEntries(log LogReader, behind, last uint64, fn func([]*raftpb.Entry) error) error {
	for behind < last {
		entries, err := ReadLog(log, behind+1, last+1, pageBytes)
		if err == nil {
			err = fn(entries)
		}
		if err != nil {
			return err
		}
		behind += uint64(len(entries))
	}
	return nil
}

// storage is raft's view of the log. The newest entries are in memory, up to a number of bytes. Older ones are read
// back from disk, for a follower that lags.
//
// Entries arrive when they are durable, just before raft hears of that. Raft itself keeps the newer ones.
type storage struct {
	hard raftpb.HardState
	conf *raftpb.ConfState // at the snapshot
	snap Position          // everything up to here is in a snapshot
	// first is the index of the oldest entry that can still be read, from memory or disk. prevTerm is the term of the
	// entry before it.
	first, prevTerm uint64
	// tail has the entries from tailFirst on, without gaps. tailFirst is never below first.
	tail      []*raftpb.Entry
	tailFirst uint64
	tailBytes uint64
	tailLimit uint64 // bytes
	idleMS    int64  // since the last append
	disk      LogReader
	appended  uint64 // about how many bytes have been appended on disk
	// confIndex is the index of the last applied configuration change. An older snapshot is offered to no member,
	// because a member that was added since is not in it. spoiled says that the newest snapshot cannot be read any
	// more; it is not offered either. wanted says that raft asked for a snapshot and got none.
	confIndex uint64
	spoiled   bool
	wanted    bool
	// unread is the last entry that could not be read back for another member; 0 if there is none. That member needs a
	// snapshot with this entry. failed says why this member cannot read an entry that it needs itself. unapplied tells
	// whether an entry has yet to be applied here. logger gets a message about the damage.
	unread    uint64
	failed    error
	unapplied func(index uint64) bool
	logger    raft.Logger
	// outlines, if not nil, makes outlines of entries for raft; see election_outlines.go.
	outlines func(lo, hi uint64) []*raftpb.Entry
}

// Position is the last entry of a log or a snapshot.
type Position struct{ Index, Term uint64 }

// newStorage makes the storage of a member that starts from a snapshot and the log behind it. Nothing of that log is in
// memory yet.
func newStorage(mark Position, conf *raftpb.ConfState, disk LogReader, tailLimit uint64) *storage {
	_, last := disk.Bounds()
	return &storage{
		snap: mark, conf: conf, first: mark.Index + 1, prevTerm: mark.Term,
		tailFirst: last + 1, tailLimit: tailLimit, disk: disk,
	}
}

// append takes durable entries. They replace the log from the first of them on.
func (s *storage) append(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	s.appended += writeBytesMin
	s.idleMS = 0
	from := entries[0].GetIndex()
	switch {
	case from <= s.tailFirst:
		// The whole tail is replaced. What is before it stays readable on disk.
		s.tail, s.tailFirst, s.tailBytes = nil, from, 0
	case from <= s.last():
		// A new array: raft and the applier may still hold slices of the old one.
		keep := from - s.tailFirst
		for _, e := range s.tail[keep:] {
			s.tailBytes -= EntryBytes(e)
		}
		s.tail = append([]*raftpb.Entry(nil), s.tail[:keep]...)
	}
	for _, e := range entries {
		s.tail = append(s.tail, e)
		s.tailBytes += EntryBytes(e)
		s.appended += EntryBytes(e)
	}
	s.trim()
}

// trim drops the oldest entries of the tail from memory while it is over its limit. The newest one stays.
func (s *storage) trim() {
	n := 0
	for s.tailBytes > s.tailLimit && n < len(s.tail)-1 {
		s.tailBytes -= EntryBytes(s.tail[n])
		n++
	}
	if n > 0 {
		// No copy: that would cost the whole tail at each append. Now and then, append moves the tail to a new array.
		// Until then, some dropped entries stay in memory.
		s.tail = s.tail[n:]
		s.tailFirst += uint64(n)
	}
}

// tailIdleMS is how long the tail stays in memory when nothing is appended. With little data, the tail is a third of
// the heap. If another member needs these entries later, they are read from the disk.
const tailIdleMS = 3000

// tick lets time pass. If the log is idle and applied to its end, it drops the tail except for the newest entry.
func (s *storage) tick(passedMS int64, applied uint64) {
	if s.idleMS += passedMS; s.idleMS < tailIdleMS || len(s.tail) < 2 || applied < s.last() {
		return
	}
	newest := s.tail[len(s.tail)-1]
	s.tail, s.tailFirst, s.tailBytes = []*raftpb.Entry{newest}, newest.GetIndex(), EntryBytes(newest)
}

// EntryBytes is about what an entry takes in the log.
func EntryBytes(e *raftpb.Entry) uint64 {
	return uint64(len(e.GetData())) + 64
}

// writeBytesMin is how much disk space the smallest write takes in the log.
const writeBytesMin = 4 << 10

// install makes a received snapshot the start of the log. Nothing else of the log stays.
func (s *storage) install(mark Position, conf *raftpb.ConfState) {
	s.snap, s.conf, s.spoiled = mark, conf, false
	s.first, s.prevTerm, s.tailFirst = mark.Index+1, mark.Term, mark.Index+1
	s.tail, s.tailBytes = nil, 0
}

// snapshotTaken notes a snapshot of this member's own state. It returns false if there is one that is as new.
func (s *storage) snapshotTaken(mark Position, conf *raftpb.ConfState) bool {
	if mark.Index < s.snap.Index || mark.Index == s.snap.Index && !s.spoiled {
		return false
	}
	s.snap, s.conf, s.spoiled = mark, conf, false
	return true
}

// snapshotUnreadable notes that a snapshot cannot be read any more. If it is the newest one, another one must be taken
// at once.
func (s *storage) snapshotUnreadable(index uint64) {
	if index == s.snap.Index {
		s.spoiled, s.wanted = true, true
	}
}

// release forgets the entries before first, and returns whether there were any. first is at most one above the
// snapshot.
func (s *storage) release(first uint64) bool {
	if first <= s.first {
		return false
	}
	prev, err := s.Term(first - 1)
	invariant.Assert(err == nil, "the log keeps an entry until it is released", first-1, err)
	s.first, s.prevTerm = first, prev
	if s.first > s.unread {
		s.unread = 0
	}
	if s.first > s.tailFirst {
		drop := min(s.first-s.tailFirst, uint64(len(s.tail)))
		for _, e := range s.tail[:drop] {
			s.tailBytes -= EntryBytes(e)
		}
		s.tail = append([]*raftpb.Entry(nil), s.tail[drop:]...)
		s.tailFirst += drop
	}
	return true
}

// InitialState implements raft.Storage.
func (s *storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return &s.hard, s.conf, nil
}

// Entries implements raft.Storage.
func (s *storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if lo < s.first {
		return nil, raft.ErrCompacted
	}
	if hi > s.last()+1 {
		return nil, raft.ErrUnavailable
	}
	if s.outlines != nil {
		return s.outlines(lo, hi), nil
	}
	if lo < s.tailFirst {
		entries, err := ReadLog(s.disk, lo, min(hi, s.tailFirst), maxSize)
		if err != nil && err != raft.ErrCompacted {
			err = s.unreadable(lo, err)
		}
		return entries, err
	}
	return limitBytes(s.tail[lo-s.tailFirst:hi-s.tailFirst], maxSize), nil
}

// inMemory returns an entry, or nil if it is only on disk or not yet durable.
func (s *storage) inMemory(index uint64) *raftpb.Entry {
	if index < s.tailFirst || index > s.last() {
		return nil
	}
	return s.tail[index-s.tailFirst]
}

// limitBytes returns the first entries, as many as fit into maxSize bytes, but at least one.
func limitBytes(entries []*raftpb.Entry, maxSize uint64) []*raftpb.Entry {
	var size uint64
	for i, e := range entries {
		size += EntryBytes(e)
		if size > maxSize && i > 0 {
			return entries[:i:i]
		}
	}
	return entries[:len(entries):len(entries)]
}

// Term implements raft.Storage.
func (s *storage) Term(i uint64) (uint64, error) {
	switch {
	case i == s.snap.Index:
		return s.snap.Term, nil
	case i+1 == s.first:
		return s.prevTerm, nil
	case i < s.first:
		return 0, raft.ErrCompacted
	case i > s.last():
		return 0, raft.ErrUnavailable
	case i >= s.tailFirst:
		return s.tail[i-s.tailFirst].GetTerm(), nil
	}
	return s.disk.Term(i)
}

func (s *storage) last() uint64 {
	return s.tailFirst + uint64(len(s.tail)) - 1
}

// LastIndex implements raft.Storage.
func (s *storage) LastIndex() (uint64, error) { return s.last(), nil }

// FirstIndex implements raft.Storage.
func (s *storage) FirstIndex() (uint64, error) { return s.first, nil }

// errNoSnapshot cannot happen, because every member starts from a snapshot.
var errNoSnapshot = errors.New("no snapshot")

// Snapshot implements raft.Storage. The result has no data; the sender streams the file.
func (s *storage) Snapshot() (*raftpb.Snapshot, error) {
	if s.snap.Index == 0 {
		return nil, errNoSnapshot
	}
	if s.snap.Index < max(s.confIndex, s.unread) || s.spoiled {
		s.wanted = true
		return nil, raft.ErrSnapshotTemporarilyUnavailable // raft compares it itself, and asks again
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(s.snap.Index), Term: new(s.snap.Term), ConfState: s.conf,
	}}, nil
}
