package replica

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A commit index that moved alone needs no sync at once; it is on the disk when the log has been idle.
func TestIdleStoresTheCommitIndex(t *testing.T) {
	for _, idle := range []bool{false, true} {
		if commit := commitAfterCrash(t, idle); (commit == 1) != idle {
			t.Errorf("a crash leaves the commit index %d; the log was idle before: %v", commit, idle)
		}
	}
}

// commitAfterCrash writes an entry, and then that it is committed, and returns which commit index a crash leaves.
func commitAfterCrash(t *testing.T, idle bool) uint64 {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fs, id := vfs.NewMem(1), wal.Identity{ClusterID: 9, MemberID: 1}
	log, _, err := wal.Open(fs, "wal", id, wal.Options{})
	must(err)
	p := NewPersister(log, wal.HardState{})
	for commit := range uint64(2) {
		a := &consensus.Append{Hard: &raftpb.HardState{Term: new(uint64(3)), Vote: new(uint64(1)), Commit: &commit}}
		if commit == 0 {
			a.Entries, a.Sync = []*raftpb.Entry{{Index: new(uint64(1)), Term: new(uint64(3)), Data: []byte("x")}}, true
		}
		sync, err := p.Write(a)
		if must(err); sync != a.Sync {
			t.Fatalf("a write with commit index %d wants a sync: %v", commit, sync)
		}
		if sync {
			must(p.Sync())
		}
	}
	if idle {
		must(p.Idle())
	}
	log, found, err := wal.Open(fs.Crash(vfs.Survival{}), "wal", id, wal.Options{})
	must(err)
	must(log.Close())
	return found.HardState.Commit
}

// orderOfLog notes what a log is asked for.
type orderOfLog struct {
	Log
	asked []string
	files int // that it can still drop
}

func (l *orderOfLog) Append(wal.HardState, []*raftpb.Entry) error { return l.note("append") }
func (l *orderOfLog) Sync() error                                 { return l.note("sync") }
func (l *orderOfLog) ClearCut() error                             { return l.note("clear the cut") }
func (l *orderOfLog) Mark(m wal.Mark) error                       { return l.note(fmt.Sprint("mark ", m.Index)) }
func (l *orderOfLog) Release(index uint64) (deleted bool, err error) {
	l.files--
	return l.files >= 0, l.note(fmt.Sprint("drop ", index))
}

func (l *orderOfLog) note(what string) error {
	l.asked = append(l.asked, what)
	return nil
}

// Old log goes file by file, and what is written meanwhile waits for one of them at the most: a disk may take a tenth
// of a second for each, and a snapshot of much state makes hundreds superfluous at once.
func TestOldLogGoesInParts(t *testing.T) {
	fs, removed := vfs.NewMem(1), 0
	log, _, err := wal.Open(fs, "wal", wal.Identity{ClusterID: 9, MemberID: 1}, wal.Options{SegmentBytes: 32 << 10})
	if err != nil {
		t.Fatal(err)
	}
	p, term := NewPersister(log, wal.HardState{}), uint64(1)
	write := func(a *consensus.Append) {
		t.Helper()
		a.Sync = true
		if _, err := p.Write(a); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(p.Sync(), p.Release()); err != nil {
			t.Fatal(err)
		}
	}
	entry := func(index uint64) *consensus.Append {
		return &consensus.Append{Entries: []*raftpb.Entry{{Index: &index, Term: &term, Data: make([]byte, 8<<10)}}}
	}
	for i := range uint64(50) {
		write(entry(i + 1))
	}
	fs.SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
		if op.Kind == vfs.OpRemove {
			removed++
		}
		return nil
	}})
	write(&consensus.Append{Taken: &consensus.Position{Index: 50, Term: term}, Release: 50})
	write(entry(51))
	if removed != 2 {
		t.Errorf("%d files are removed with two writes, want 2", removed)
	}
	for range 50 {
		if err := p.Idle(); err != nil {
			t.Fatal(err)
		}
	}
	if first, _ := log.Bounds(); first < 49 || removed < 10 {
		t.Errorf("an idle log begins at entry %d, and %d files were removed", first, removed)
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
}

// A member with a cut log stores a vote with which it votes in no term of before. Only when that is durable may the cut
// be forgotten, also if more is written in the same batch.
func TestCutIsForgottenWhenTheVoteIsDurable(t *testing.T) {
	log := new(orderOfLog)
	p := NewPersister(log, wal.HardState{})
	vote := &raftpb.HardState{Term: new(uint64(9)), Vote: new(uint64(1)), Commit: new(uint64(1))}
	if sync, err := p.Write(&consensus.Append{Hard: vote, Sync: true, ClearCut: true}, &consensus.Append{Hard: vote, Sync: true}, &consensus.Append{Hard: vote}); err != nil || !sync {
		t.Fatalf("the vote need not be synced: %v", err)
	}
	if err := p.Sync(); err != nil {
		t.Fatal(err)
	}
	if n := len(log.asked); n < 3 || !slices.Equal(log.asked[n-2:], []string{"sync", "clear the cut"}) || slices.Contains(log.asked[:n-1], "clear the cut") {
		t.Errorf("the log is asked to %v; want the vote synced before the cut is cleared", log.asked)
	}
}

// TestLogIsAskedOnce: the log does each thing once. When it is idle and has done all, it is asked for nothing.
func TestLogIsAskedOnce(t *testing.T) {
	log := &orderOfLog{files: 1}
	p := NewPersister(log, wal.HardState{})
	write := func(appends ...*consensus.Append) func() error {
		return func() error {
			_, err := p.Write(appends...)
			return err
		}
	}
	for _, step := range []struct {
		what string
		do   func() error
		want []string
	}{
		{"nothing yet", p.Idle, nil},
		{"a snapshot and a vote", write(&consensus.Append{Taken: &consensus.Position{Index: 7}, Release: 5, Sync: true}, &consensus.Append{Sync: true, Release: 3, ClearCut: true}), []string{"mark 7", "append", "append"}},
		{"their sync", p.Sync, []string{"sync", "clear the cut"}},
		{"the next sync", p.Sync, []string{"sync"}},
		{"a part of the old log", p.Release, []string{"drop 5"}},
		{"the last part", p.Release, []string{"drop 5"}},
		{"no part more", p.Release, nil},
		{"a commit index", write(&consensus.Append{Hard: new(raftpb.HardState)}), nil},
		{"an idle log", p.Idle, []string{"append", "sync"}},
		{"it stays idle", p.Idle, nil},
		{"a received snapshot", write(&consensus.Append{Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(9))}}, Sync: true}), []string{"mark 9", "append"}},
	} {
		log.asked = nil
		if err := step.do(); err != nil || !slices.Equal(log.asked, step.want) {
			t.Errorf("%s: the log is asked to %q, want %q (%v)", step.what, log.asked, step.want, err)
		}
	}
}
