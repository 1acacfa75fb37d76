package apply

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestTooOld: a program that understands less than the cluster uses neither applies what follows nor takes a snapshot
// of it; one that understands it does.
func TestTooOld(t *testing.T) {
	for feature, want := range map[uint64]error{1: ErrTooOld, 2: nil} {
		f := newFeeder(t)
		f.applier.feature = feature
		batch := command.Batch{Proposals: []command.Proposal{{Command: &command.SetLevel{Level: command.LevelUsers}}}}
		e := &raftpb.Entry{Index: proto.Uint64(f.index + 1), Term: proto.Uint64(1), Data: command.AppendBatch(nil, &batch)}
		if _, err := f.applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}}); !errors.Is(err, want) {
			t.Errorf("program of level %d: a cluster that rises to 2: %v, want %v", feature, err, want)
		}
		fs := vfs.NewMem(1)
		done, err := WriteSnapshot(fs, "snap", f.applier.store)
		if err != nil {
			t.Fatal(err)
		}
		md := &raftpb.SnapshotMetadata{Index: &done.Index, Term: &done.Term, ConfState: done.Conf}
		if _, err := f.applier.Install(fs, "snap", &consensus.Append{Snapshot: &raftpb.Snapshot{Metadata: md}}); !errors.Is(err, want) {
			t.Errorf("program of level %d: a snapshot of level 2: %v, want %v", feature, err, want)
		}
	}
}

// A member goes on, and tells, when a command breaks a rule of the program; also with the state that a snapshot has
// brought.
func TestDefectEndsNoMember(t *testing.T) {
	machine, told := state.New(1), 0
	machine.UndoDefects(func(state.Defect) { told++ })
	conf := &raftpb.ConfState{Voters: []uint64{1}}
	store := NewStore(machine, conf, 1)
	store.install(state.New(2), conf)
	var out state.Output
	for i, cmd := range []command.Command{&command.Bootstrap{}, (*command.Put)(nil), &command.Put{Key: "k"}} {
		store.apply(&state.Entry{Index: uint64(i + 1), Term: 1, Batch: command.Batch{Proposals: []command.Proposal{{Command: cmd}}}}, conf, &out)
		if want := []state.Code{state.OK, state.Defective, state.OK}[i]; out.Results[0].Code != want {
			t.Errorf("command %d: %v, want %v", i, out.Results[0].Code, want)
		}
	}
	if told != 1 {
		t.Errorf("%d defects are told of, want 1", told)
	}
}

// TestApplied: the node learns the members, the digest, and the changes of sessions and leases from each entry. An
// entry of raft's own changes nothing, and the commands before it are not held.
func TestApplied(t *testing.T) {
	machine := state.NewCluster(1, []state.Member{{ID: 1, PeerURLs: []string{"http://a:1"}}, {ID: 2, PeerURLs: []string{"http://b:1"}}})
	a := NewApplier(1, 0, NewStore(machine, &raftpb.ConfState{Voters: []uint64{1, 2}}, 1), NewWaiters(0))
	for i, c := range []struct {
		commands              []command.Command
		bootstrapped, members bool
		leases                []int64
		revision              int64
	}{
		{commands: []command.Command{&command.Bootstrap{}}, bootstrapped: true, members: true, revision: 1},
		{commands: []command.Command{&command.Put{Key: "k"}, &command.LeaseGrant{ID: 7, TTL: 9}, &command.LeaseGrant{ID: 8, TTL: 9}}, leases: []int64{7, 8}, revision: 2},
		{revision: 2},
		{commands: []command.Command{&command.LeaseRevoke{ID: 7}}, leases: []int64{7}, revision: 2},
	} {
		e := &raftpb.Entry{Index: new(uint64(i + 1)), Term: new(uint64(1))}
		if len(c.commands) > 0 {
			var batch command.Batch
			for _, cmd := range c.commands {
				batch.Proposals = append(batch.Proposals, command.Proposal{Command: cmd})
			}
			e.Data = command.AppendBatch(nil, &batch)
		}
		done, err := a.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}})
		if err != nil {
			t.Fatal(err)
		}
		var leases []int64
		for _, l := range done.Leases {
			leases = append(leases, l.ID)
		}
		_, digest := a.store.Digest()
		if !slices.Equal(done.Digests, []uint64{digest}) || !slices.Equal(leases, c.leases) || done.MembersChanged != c.members || len(done.Members.Members) != 2 || c.bootstrapped && !done.Bootstrapped {
			t.Errorf("entry %d: the node is told %+v, want digest %d, changed leases %d, changed members: %v", i+1, done, digest, c.leases, c.members)
		}
		if revision := a.store.published().Revision(); revision != c.revision {
			t.Errorf("entry %d: revision %d, want %d", i+1, revision, c.revision)
		}
		if all := a.batch.Proposals; len(all) == 0 && all[:1][0].Command != nil {
			t.Error("a command of an earlier entry is held")
		}
	}
}
