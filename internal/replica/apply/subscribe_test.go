package apply

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// feeder applies entries that it makes itself.
type feeder struct {
	t       *testing.T
	applier *Applier
	index   uint64
}

func newFeeder(t *testing.T) *feeder {
	f := &feeder{t: t, applier: NewApplier(1, 0, NewStore(state.New(1), &raftpb.ConfState{Voters: []uint64{1}}, 1), NewWaiters(0))}
	f.apply(command.Caller{}, &command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", TreeHistory: 600_000}})
	return f
}

// apply makes one entry of the commands, whose proposals have the numbers from 1 on.
func (f *feeder) apply(c command.Caller, commands ...command.Command) {
	f.t.Helper()
	f.index++
	batch := command.Batch{Time: 1000}
	for i, cmd := range commands {
		batch.Proposals = append(batch.Proposals, command.Proposal{ID: command.ID{Member: 1, Number: uint64(i + 1)}, Caller: c, Command: cmd})
	}
	e := &raftpb.Entry{Index: proto.Uint64(f.index), Term: proto.Uint64(1), Data: command.AppendBatch(nil, &batch)}
	if _, err := f.applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}}); err != nil {
		f.t.Fatal(err)
	}
}

// TestSubscribe: a subscriber is told of each command when its view can be read, before its result is known and after
// those of the commands before it, until it cancels.
func TestSubscribe(t *testing.T) {
	f := newFeeder(t)
	store := f.applier.store
	var told []string
	note := func(name string) func(state.Publication) {
		return func(p state.Publication) {
			store.Read(func(v state.View) {
				if v.Seq() < p.Seq || p.EntryEnd && (v.Seq() != p.Seq || v.Revision() != p.Revision || v.Zxid() != p.Zxid) {
					t.Errorf("published %+v, the view stands at %d, revision %d, zxid %d", p, v.Seq(), v.Revision(), v.Zxid())
				}
			})
			text := fmt.Sprintf("%s: revision %d", name, p.Revision)
			for _, e := range p.Events {
				text += " event " + e.Path
			}
			for _, l := range p.Leases {
				text += fmt.Sprint(" lease ", l.ID)
			}
			if p.EntryEnd {
				text += ", the end"
			}
			if p.Installed {
				text += " of a snapshot"
			}
			told = append(told, text)
		}
	}
	now, cancelA := store.Subscribe(note("a"))
	_, cancelB := store.Subscribe(note("b"))
	if now.Revision != 1 || now.Seq == 0 {
		t.Errorf("begins at %+v", now)
	}
	for i := range 2 {
		f.applier.waiters.Add(func(state.Result, error) { told = append(told, fmt.Sprint("result ", i+1)) })
	}
	f.apply(command.Caller{Protocol: command.Etcd}, &command.Put{Key: "k"}, &command.Put{Key: "/zk/n"}, &command.LeaseGrant{ID: 7, TTL: 9})
	cancelA()
	f.apply(command.Caller{}, &command.Put{Key: "k"})

	fs := vfs.NewMem(1)
	if err := fs.MkdirAll("snap"); err != nil {
		t.Fatal(err)
	}
	done, err := WriteSnapshot(fs, "snap", store)
	if err != nil {
		t.Fatal(err)
	}
	md := &raftpb.SnapshotMetadata{Index: proto.Uint64(done.Index), Term: proto.Uint64(done.Term), ConfState: done.Conf}
	if _, err := f.applier.Install(fs, "snap", &consensus.Append{Snapshot: &raftpb.Snapshot{Metadata: md}}); err != nil {
		t.Fatal(err)
	}
	cancelB()
	f.apply(command.Caller{}, &command.Put{Key: "k"})
	now, cancel := store.Subscribe(func(state.Publication) {})
	cancel()
	if v := store.published(); now.Revision != 5 || now.Seq != v.Seq() || now.Zxid != v.Zxid() || now.EntryEnd {
		t.Errorf("a later subscriber begins at %+v, want revision 5", now)
	}
	want := []string{
		"a: revision 2", "b: revision 2", "result 1",
		"a: revision 3 event /n", "b: revision 3 event /n", "result 2",
		"a: revision 3", "b: revision 3",
		"a: revision 3 lease 7, the end", "b: revision 3 lease 7, the end",
		"b: revision 4", "b: revision 4, the end", "b: revision 4, the end of a snapshot",
	}
	if diff := cmp.Diff(want, told); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestPin: what lies after a pin can be followed, below the floor too, and is freed once the pin has moved on or is
// gone.
func TestPin(t *testing.T) {
	f := newFeeder(t)
	store := f.applier.store
	pin := store.Pin()
	from := pin.seq
	for range 4 {
		f.apply(command.Caller{}, &command.Put{Key: "k"}) // revisions 2 to 5
	}
	f.apply(command.Caller{}, &command.Compact{Revision: 5})
	store.HashCompacted()
	want := func(when string, after uint64, revisions ...int64) {
		t.Helper()
		store.reclaim(100)
		var got []int64
		store.Read(func(v state.View) {
			v.Log(false).EachAfter(after, func(c *state.Change, _ uint64) bool {
				got = append(got, c.Revision)
				return true
			})
		})
		if diff := cmp.Diff(revisions, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", when, diff)
		}
	}
	want("pinned", from, 2, 3, 4, 5)
	pin.Move(from + 2)
	pin.Move(from + 1) // not back
	want("moved on", from, 4, 5)
	pin.Release()
	want("released", from, 5)
	if n := len(store.pins); n != 0 {
		t.Errorf("%d pins are left", n)
	}
}

// TestInstall: a received snapshot brings its users. The outcome of a command that was sent to a leader is then
// unknown, because the snapshot may contain it.
func TestInstall(t *testing.T) {
	disk, leader, follower := vfs.NewMem(1), newFeeder(t), newFeeder(t)
	leader.apply(command.Caller{}, &command.ChangeUser{Action: command.AddUser, Name: "ann", NoPassword: true}, &command.LeaseGrant{ID: 7, TTL: 9})
	follower.applier.conf = &raftpb.ConfState{Voters: []uint64{1, 2}}
	if _, err := WriteSnapshot(disk, "snap", leader.applier.store); err != nil {
		t.Fatal(err)
	}
	var told error
	waiters := follower.applier.waiters
	waiters.Sent(1, []uint64{waiters.Add(func(_ state.Result, err error) { told = err })})
	ended := false
	change := openMemberChange{number: waiters.Add(func(r state.Result, err error) { ended = r.Code == state.OK && err == nil })}
	follower.applier.openChange = change
	job := &consensus.Append{Snapshot: snapshotAt(leader.index, 1)}
	in, err := follower.applier.Install(disk, "snap", job)
	if err != nil {
		t.Fatal(err)
	}
	_, digest := leader.applier.store.Digest()
	if in.Append != job || !in.Bootstrapped || in.Digest != digest || len(in.Leases) != 1 || in.Leases[0].ID != 7 || in.Leases[0].TTLMS != 9000 {
		t.Errorf("the node is told %+v, want a cluster with settings, lease 7 and digest %x", in, digest)
	}
	if a := follower.applier; a.Logged != 0 || len(a.Conf().GetVoters()) != 1 || a.store.Saved().Zxid != leader.applier.store.published().Zxid() {
		t.Errorf("%d bytes of log count as new, the configuration is %v, and zxid %d is saved", a.Logged, a.Conf(), a.store.Saved().Zxid)
	}
	if !ended {
		t.Error("a change of members is not answered, though the snapshot has its end")
	}
	if told != command.Unknown {
		t.Errorf("who waits is told %v, want %v", told, command.Unknown)
	}
	if follower.applier.store.Users().User("ann") == nil {
		t.Error("the user of the snapshot is not known")
	}
}

func snapshotAt(index, term uint64) *raftpb.Snapshot {
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(index), Term: new(term), ConfState: &raftpb.ConfState{Voters: []uint64{1}},
	}}
}

// TestFollow: whoever follows the store is woken once for each entry, however many commands it has.
func TestFollow(t *testing.T) {
	f, woken := newFeeder(t), 0
	cancel := f.applier.store.Follow(func() { woken++ })
	for range 2 {
		f.apply(command.Caller{}, &command.Put{Key: "k"}, &command.Put{Key: "k"})
	}
	cancel()
	f.apply(command.Caller{}, &command.Put{Key: "k"})
	if woken != 2 {
		t.Errorf("woken %d times by two entries, want 2", woken)
	}
}
