package apply

import (
	"fmt"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// While history is read none is dropped, whatever is compacted meanwhile; afterwards it is.
func TestReadHistoryHoldsHistory(t *testing.T) {
	conf := &raftpb.ConfState{Voters: []uint64{1}}
	s := NewStore(state.New(1), conf, 1)
	index := uint64(0)
	apply := func(cmd command.Command) {
		index++
		s.apply(&state.Entry{Index: index, Term: 1, Batch: command.Batch{Proposals: []command.Proposal{{Command: cmd}}}}, conf, new(state.Output))
	}
	apply(&command.Bootstrap{})
	for i := range 600 {
		apply(&command.Put{Key: fmt.Sprint(i % 3), Value: fmt.Append(nil, i)})
	}
	hashOf := func(v state.View) uint32 {
		h, code := v.HashKV(0)
		if code != state.OK {
			t.Fatal(code)
		}
		return h.Hash
	}
	want := uint32(0)
	s.Read(func(v state.View) { want = hashOf(v) })
	read := func(how func(func(state.View)), between func()) (got uint32) {
		how(func(v state.View) {
			step := v.Yield
			first := true
			v.Yield = func() {
				if first {
					first = false
					done := make(chan struct{})
					go func() {
						defer close(done)
						between()
					}()
					for running := true; running; { // let the others have the lock
						step()
						select {
						case <-done:
							running = false
						default:
						}
					}
				}
				step()
			}
			got = hashOf(v)
		})
		return got
	}
	compact := func() {
		apply(&command.Compact{Revision: 590})
		s.reclaim(1 << 20)
	}
	if got := read(s.ReadHistory, compact); got != want {
		t.Errorf("hash %d, want %d: history went while it was read", got, want)
	}
	if s.reclaim(10); s.oldestPin(77) != 77 {
		t.Error("a reader that has gone still holds history")
	}
	if s.reclaim(1 << 20) {
		t.Error("there is still something to free")
	}
}

// However many commands an entry has, the history that a compaction gives up does not pile up.
func TestReclaimKeepsUp(t *testing.T) {
	f := newFeeder(t)
	for range 10 {
		var puts []command.Command
		for range 500 {
			puts = append(puts, &command.Put{Key: "k"})
		}
		f.apply(command.Caller{}, puts...)
		f.apply(command.Caller{}, &command.Compact{Revision: f.applier.store.published().Revision()})
		f.applier.Reclaim(2)
		if f.applier.store.machine.Reclaim(0, f.applier.store.head.Seq()) {
			t.Fatal("there is more to free than was written last")
		}
	}
}
