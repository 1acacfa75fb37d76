package archive

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// searchedLog fails a test if it is searched again and again.
type searchedLog struct {
	fakeLog

	t        *testing.T
	searches int
}

func (l *searchedLog) Bounds() (first, last uint64) {
	if l.searches++; l.searches > 10 {
		l.t.Fatal("the archive opens the same state again and again")
	}
	return l.fakeLog.Bounds()
}

// TestMomentAfterTheLog: a moment that the log does not reach gives the newest state. That is so for a time from before
// the clock was set back, and for an entry that is applied but not on the disk yet.
func TestMomentAfterTheLog(t *testing.T) {
	m, machine := newMember(), state.New(1)
	machine.Apply(&state.Entry{Index: 1, Term: 1}, new(state.Output), nil)
	store := apply.NewStore(machine, &raftpb.ConfState{Voters: []uint64{1}}, 1)
	if err := vfs.MakeFolder(m.disk, m.opts.SnapshotDir); err != nil {
		t.Fatal(err)
	}
	if _, err := apply.WriteSnapshot(m.disk, m.opts.SnapshotDir, store); err != nil {
		t.Fatal(err)
	}
	m.opts.Log = &searchedLog{t: t}
	a, err := Open(m.opts, store.Saved())
	if err != nil {
		t.Fatal(err)
	}
	v, err := a.At(t.Context(), momentAt(5), 1)
	if index, _ := v.Index(); err != nil || index != 1 {
		t.Errorf("got the state of entry %d, %v; want that of entry 1", index, err)
	}
}
