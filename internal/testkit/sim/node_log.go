package sim

import (
	"maps"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// watchedLog is a member's log, with its own record of what would survive a crash. So the checkers need not trust the
// member about what is durable.
type watchedLog struct {
	*wal.Log
	bug     Bug
	durable map[uint64]uint64 // terms by index, since the last sync
	last    uint64            // the highest index in durable
	pending [][]*raftpb.Entry // written since that sync
	floor   uint64            // a durable snapshot has everything up to this index
	mark    uint64
	hard    wal.HardState // what the member wanted to store
	// readBack counts the reads of entries from disk. replayedBytes is the size of the log behind the snapshot when the
	// process started.
	readBack      int
	replayedBytes uint64
	// synced is called after each sync, with what is durable since.
	synced func(hs wal.HardState, entries []*raftpb.Entry)
}

func newWatchedLog(bug Bug, synced func(wal.HardState, []*raftpb.Entry)) *watchedLog {
	return &watchedLog{bug: bug, durable: map[uint64]uint64{}, synced: synced}
}

// recovered starts the record again, with what the disk has.
func (l *watchedLog) recovered(d *replica.Disk) {
	l.floor, l.mark = d.Boot.SnapshotIndex, d.Boot.SnapshotIndex
	clear(l.durable)
	l.pending, l.last = nil, 0
	l.hard = d.Hard
	_, last := d.Log.Bounds()
	entries, err := d.Log.Entries(l.floor+1, last+1, math.MaxUint64)
	invariant.Assert(err == nil, "a log that was just opened can be read", err)
	l.settle(entries)
	l.replayedBytes = 0
	for _, e := range entries {
		l.replayedBytes += uint64(len(e.GetData()))
	}
}

// settle adds entries to the durable record. They replace all entries from their first index on.
func (l *watchedLog) settle(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	for i := entries[0].GetIndex(); i <= l.last; i++ {
		delete(l.durable, i)
	}
	for _, e := range entries {
		l.last = e.GetIndex()
		l.durable[l.last] = e.GetTerm()
	}
}

// Append implements replica.Log.
func (l *watchedLog) Append(hs wal.HardState, entries []*raftpb.Entry) error {
	l.hard = hs
	if l.bug == VoteNotStored {
		hs.Vote = 0
	}
	l.pending = append(l.pending, entries)
	return l.Log.Append(hs, entries)
}

// Entries implements replica.Log.
func (l *watchedLog) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	l.readBack++
	return l.Log.Entries(lo, hi, maxBytes)
}

// Mark implements replica.Log.
func (l *watchedLog) Mark(m wal.Mark) error {
	l.mark = max(l.mark, m.Index)
	return l.Log.Mark(m)
}

// Sync implements replica.Log.
func (l *watchedLog) Sync() error {
	if err := l.Log.Sync(); err != nil {
		return err
	}
	for _, entries := range l.pending {
		l.settle(entries)
		l.synced(l.hard, entries)
	}
	l.pending, l.floor = l.pending[:0], l.mark
	return nil
}

// holds returns whether the entry with this index and term would survive a crash now.
func (l *watchedLog) holds(index, term uint64) bool {
	t, ok := l.durable[index]
	return index <= l.floor || ok && t == term
}

// willHold returns whether the log will have an entry once all pending and queued appends are stored. A leader may be
// elected with such an entry: a crash that loses the entry also ends its leadership.
func (l *watchedLog) willHold(index, term uint64, queued []*consensus.Append) bool {
	under := slices.Clone(l.pending)
	for _, a := range queued {
		if a.Snapshot.GetMetadata().GetIndex() >= index {
			return true
		}
		under = append(under, a.Entries)
	}
	for _, entries := range slices.Backward(under) {
		if len(entries) == 0 || entries[0].GetIndex() > index {
			continue // the last append that begins at or before the index decides: it replaces what was behind it
		}
		at := index - entries[0].GetIndex()
		return at < uint64(len(entries)) && entries[at].GetTerm() == term
	}
	return index <= l.mark || l.holds(index, term)
}

// The kinds of the snapshot records with sessions and leases, and with plain keys.
const leaseRecord, plainRecord = 2, 3

// dropSessions rewrites a snapshot without its sessions and leases. It is the planted bug SnapshotWithoutSession.
func dropSessions(fs vfs.FS, dir string, index, term uint64) {
	name, err := snapshot.Find(fs, dir, index, term)
	if err != nil {
		return
	}
	r, err := snapshot.Open(fs, name)
	if err != nil {
		return
	}
	type record struct {
		kind uint8
		data []byte
	}
	var kept []record
	for {
		kind, data, err := r.Next()
		if err != nil {
			break
		}
		if kind == leaseRecord {
			continue
		}
		kept = append(kept, record{kind, slices.Clone(data)})
	}
	meta := r.Meta()
	_ = r.Close()
	w, err := snapshot.Create(fs, dir, meta)
	if err != nil {
		return
	}
	for _, k := range kept {
		_ = w.Record(k.kind, k.data)
	}
	_ = w.Commit()
}

func sortedKeys[V any](m map[uint64]V) []uint64 { return slices.Sorted(maps.Keys(m)) }
