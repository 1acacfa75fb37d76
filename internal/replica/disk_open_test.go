package replica

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

var testIdentity = wal.Identity{ClusterID: 9, MemberID: 1}

// founders are members 1 to n.
func founders(n uint64) (list []state.Member) {
	for id := uint64(1); id <= n; id++ {
		list = append(list, state.Member{ID: id, Name: fmt.Sprintf("n%d", id), PeerURLs: []string{fmt.Sprintf("http://p%d:1", id)}})
	}
	return list
}

// newState returns the state of a new cluster of three, and what changes it.
func newState(t *testing.T) (store *apply.Store, do func(command.Command) state.Result) {
	t.Helper()
	disk, err := openTestDisk(vfs.NewMem(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = disk.Log.Close() })
	store = apply.NewStore(disk.Machine, disk.Boot.Conf, disk.Seed)
	applier, index := apply.NewApplier(1, 0, store, apply.NewWaiters(0)), uint64(bootIndex)
	do = func(cmd command.Command) state.Result {
		t.Helper()
		index++
		batch := command.Batch{Proposals: []command.Proposal{{Command: cmd}}}
		e := &raftpb.Entry{Index: new(index), Term: new(uint64(bootTerm)), Data: command.AppendBatch(nil, &batch)}
		if _, err := applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}}); err != nil {
			t.Fatal(err)
		}
		return applier.Results()[0]
	}
	do(&command.Bootstrap{})
	return store, do
}

func openTestDisk(fs vfs.FS) (*Disk, error) {
	return OpenDisk(DiskOptions{FS: fs, Dir: "data", Identity: testIdentity, Founders: founders(3), SegmentBytes: 64 << 10})
}

// behindSnapshot reads the log behind the newest snapshot.
func behindSnapshot(t *testing.T, d *Disk) []*raftpb.Entry {
	t.Helper()
	_, last := d.Log.Bounds()
	entries, err := d.Log.Entries(d.Boot.SnapshotIndex+1, last+1, math.MaxUint64)
	if err != nil {
		t.Fatal(err)
	}
	return entries
}

// bootWorld opens a fresh disk, appends entries 2 to 9 of term 2, and closes it.
func bootWorld(t *testing.T) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem(1)
	d, err := openTestDisk(m)
	if err != nil {
		t.Fatal(err)
	}
	if d.Boot.SnapshotIndex != bootIndex || d.Boot.SnapshotTerm != bootTerm || len(behindSnapshot(t, d)) != 0 || d.Boot.Bootstrapped || d.Boot.Cut {
		t.Errorf("fresh: %+v", d.Boot)
	}
	if diff := cmp.Diff([]uint64{1, 2, 3}, d.Boot.Conf.GetVoters()); diff != "" {
		t.Errorf("fresh: voters\n%s", diff)
	}
	var entries []*raftpb.Entry
	for i := uint64(2); i < 10; i++ {
		entries = append(entries, makeEntry(i, 2, 0))
	}
	if err := errors.Join(d.Log.Append(wal.HardState{Term: 2, Vote: 3, Commit: 7}, entries), d.Log.Sync(), d.Log.Close()); err != nil {
		t.Fatal(err)
	}
	return m
}

// addSnapshot writes a snapshot as of an entry, without a word to the log.
func addSnapshot(t *testing.T, m *vfs.Mem, index, term uint64) {
	t.Helper()
	machine := state.New(1)
	machine.Apply(&state.Entry{Index: index, Term: term}, new(state.Output), nil)
	store := apply.NewStore(machine, &raftpb.ConfState{Voters: []uint64{1, 2}}, 1)
	if _, err := apply.WriteSnapshot(m, "data/snap", store); err != nil {
		t.Fatal(err)
	}
}

// TestOpenDisk opens what a member may find at a start.
func TestOpenDisk(t *testing.T) {
	bare := func(*testing.T, *vfs.Mem) {}
	for name, c := range map[string]struct {
		prepare  func(*testing.T, *vfs.Mem)
		snapshot uint64
		hard     wal.HardState
		entries  []string
		voters   int
		refused  string
	}{
		"restart": {prepare: bare, snapshot: 1, hard: wal.HardState{Term: 2, Vote: 3, Commit: 7}, voters: 3,
			entries: []string{"2/2:0", "3/2:0", "4/2:0", "5/2:0", "6/2:0", "7/2:0", "8/2:0", "9/2:0"}},
		"snapshot without mark": {prepare: func(t *testing.T, m *vfs.Mem) { addSnapshot(t, m, 6, 2) },
			snapshot: 6, hard: wal.HardState{Term: 2, Vote: 3, Commit: 7}, entries: []string{"7/2:0", "8/2:0", "9/2:0"}, voters: 2},
		"snapshot of all": {prepare: func(t *testing.T, m *vfs.Mem) { addSnapshot(t, m, 9, 2) },
			snapshot: 9, hard: wal.HardState{Term: 2, Vote: 3, Commit: 9}, voters: 2},
		"snapshot of another history": {prepare: func(t *testing.T, m *vfs.Mem) { addSnapshot(t, m, 6, 4) },
			snapshot: 6, hard: wal.HardState{Term: 4, Commit: 7}, voters: 2},
		"snapshot far ahead": {prepare: func(t *testing.T, m *vfs.Mem) { addSnapshot(t, m, 100, 5) },
			snapshot: 100, hard: wal.HardState{Term: 5, Commit: 100}, voters: 2},
		"no snapshot": {prepare: func(t *testing.T, m *vfs.Mem) { erase(t, m, "data/snap") }, refused: "a log but no snapshot"},
		"older snapshot than marked": {prepare: func(t *testing.T, m *vfs.Mem) {
			addSnapshot(t, m, 6, 2)
			if d, err := openTestDisk(m); err != nil || d.Log.Close() != nil {
				t.Fatal(err)
			}
			name, err := snapshot.Find(m, "data/snap", 6, 2)
			if err != nil || m.Remove(name) != nil || m.SyncDir("data/snap") != nil {
				t.Fatal(err)
			}
		}, refused: "lacks the snapshot of entry 6"},
		"damaged snapshot": {prepare: func(t *testing.T, m *vfs.Mem) {
			addSnapshot(t, m, 6, 2)
			name, err := snapshot.Find(m, "data/snap", 6, 2)
			if err != nil || m.FlipBit(name, 900) != nil {
				t.Fatal(err)
			}
		}, refused: "0000000000000006-0000000000000002.snap is damaged at offset"},
	} {
		t.Run(name, func(t *testing.T) {
			m := bootWorld(t)
			c.prepare(t, m)
			for range 2 { // the second time finds what the first made of it
				m = m.Clone(vfs.Survival{Percent: 0})
				d, err := openTestDisk(m)
				if c.refused != "" {
					if err == nil || !strings.Contains(err.Error(), c.refused) {
						t.Fatalf("OpenDisk = %v, want %q", err, c.refused)
					}
					continue
				}
				if err != nil {
					t.Fatal(err)
				}
				b := d.Boot
				hard := wal.HardState{Term: b.Hard.GetTerm(), Vote: b.Hard.GetVote(), Commit: b.Hard.GetCommit()}
				if index, _ := d.Machine.Index(); b.SnapshotIndex != c.snapshot || index != c.snapshot || hard != c.hard || len(b.Conf.GetVoters()) != c.voters {
					t.Errorf("snapshot %d, machine %d, %+v, %v", b.SnapshotIndex, index, hard, b.Conf)
				}
				if diff := cmp.Diff(c.entries, show(behindSnapshot(t, d))); diff != "" {
					t.Error(diff)
				}
				if err := d.Log.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// severalSegments returns a member whose newest snapshot has all but the last of 60 entries, and the segments of its
// log.
func severalSegments(t *testing.T) (m *vfs.Mem, segments []string) {
	t.Helper()
	m = bootWorld(t)
	d, err := openTestDisk(m)
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(10); i <= 60; i++ {
		entries := []*raftpb.Entry{makeEntry(i, 2, 4000)}
		if err := errors.Join(d.Log.Append(wal.HardState{Term: 2, Vote: 3, Commit: i}, entries), d.Log.Sync()); err != nil {
			t.Fatal(err)
		}
	}
	addSnapshot(t, m, 59, 2)
	if err := errors.Join(d.Log.Mark(wal.Mark{Index: 59, Term: 2}), d.Log.Sync(), d.Log.Close()); err != nil {
		t.Fatal(err)
	}
	for _, name := range m.Files() {
		if strings.HasSuffix(name, ".wal") {
			segments = append(segments, name)
		}
	}
	return m, segments
}

// TestDamageBelowTheSnapshot: a damaged segment is dropped for a snapshot that can be read, and for no other one.
func TestDamageBelowTheSnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		spoil   func(m *vfs.Mem, snapshot string) error
		refused string
	}{
		"whole snapshot":   {spoil: func(*vfs.Mem, string) error { return nil }},
		"damaged snapshot": {func(m *vfs.Mem, name string) error { return m.FlipBit(name, 900) }, ".snap is damaged"},
		"no such snapshot": {func(m *vfs.Mem, name string) error { return m.Erase(name) }, ".wal is damaged"},
	} {
		t.Run(name, func(t *testing.T) {
			m, segments := severalSegments(t)
			newest, err := snapshot.Find(m, "data/snap", 59, 2)
			if err := errors.Join(err, m.FlipBit(segments[1], 5000*8), c.spoil(m, newest)); err != nil {
				t.Fatal(err)
			}
			before := contents(t, m)
			d, err := openTestDisk(m)
			if c.refused == "" {
				if err != nil || d.Dropped == nil || d.Hard != (wal.HardState{Term: 2, Vote: 3, Commit: 60}) {
					t.Fatalf("OpenDisk = %+v, %v", d, err)
				}
				if diff := cmp.Diff([]string{"60/2:4000"}, show(behindSnapshot(t, d))); diff != "" {
					t.Error(diff)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.refused) {
				t.Errorf("OpenDisk = %v, want %q", err, c.refused)
			}
			if diff := cmp.Diff(before, contents(t, m)); diff != "" {
				t.Errorf("a start that was refused changed files: %s", diff)
			}
		})
	}
}

// contents has a checksum of each file.
func contents(t *testing.T, m *vfs.Mem) map[string]uint32 {
	t.Helper()
	all := make(map[string]uint32)
	for _, name := range m.Files() {
		raw, err := m.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = crc32.ChecksumIEEE(raw)
	}
	return all
}

// TestCopyIsDurable starts a member from a copy of its directory of which the disk has nothing yet. What it then
// acknowledges outlasts a power cut.
func TestCopyIsDurable(t *testing.T) {
	from, _ := severalSegments(t)
	to := vfs.NewMem(1)
	if err := errors.Join(to.MkdirAll("data/wal"), to.MkdirAll("data/snap"), to.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	for _, name := range from.Files() {
		raw, err := from.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		f, err := to.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(raw, 0); err != nil || f.Close() != nil {
			t.Fatal(err)
		}
	}
	d, err := openTestDisk(to)
	if err != nil {
		t.Fatal(err)
	}
	entries := []*raftpb.Entry{makeEntry(61, 2, 10)}
	if err := errors.Join(d.Log.Append(d.Hard, entries), d.Log.Sync()); err != nil {
		t.Fatal(err)
	}
	d, err = openTestDisk(to.Crash(vfs.Survival{}))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"60/2:4000", "61/2:10"}, show(behindSnapshot(t, d))); diff != "" || d.Dropped != nil {
		t.Errorf("dropped %v, entries: %s", d.Dropped, diff)
	}
}

func erase(t *testing.T, m *vfs.Mem, dir string) {
	t.Helper()
	names, err := m.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		if err := m.Remove(dir + "/" + n); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.SyncDir(dir); err != nil {
		t.Fatal(err)
	}
}

// TestFirstStartCrashes stops the disk at each operation of the first start: the next one founds the same member.
func TestFirstStartCrashes(t *testing.T) {
	crashes := 0
	for stop := 1; ; stop++ {
		m := vfs.NewMem(1)
		m.SetFaults(vfs.Faults{StopAt: stop})
		d, err := openTestDisk(m)
		if err == nil {
			_ = d.Log.Close()
			break
		}
		for seed := range uint64(5) {
			crashes++
			after, err := openTestDisk(m.Clone(vfs.Survival{Percent: []int{0, 100, 50, 50, 80}[seed], Seed: seed + 1}))
			if err != nil {
				t.Fatalf("stop %d, seed %d: %v", stop, seed, err)
			}
			if after.Boot.SnapshotIndex != bootIndex || len(behindSnapshot(t, after)) > 0 {
				t.Fatalf("stop %d, seed %d: %+v", stop, seed, after.Boot)
			}
			_ = after.Log.Close()
		}
	}
	t.Logf("replica: %d crashes of the first start, each followed by a first start", crashes)
}

// TestConfiguringEntries: a start knows the entries behind the snapshot that change raft's configuration, but not those
// that were overwritten.
func TestConfiguringEntries(t *testing.T) {
	m := bootWorld(t)
	d, err := openTestDisk(m)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range [][]*raftpb.Entry{
		{promotionOf(t, 4, 10, 2), makeEntry(11, 2, 0), promotionOf(t, 5, 12, 2), promotionOf(t, 6, 13, 2), promotionOf(t, 8, 14, 2)},
		{makeEntry(12, 3, 0), promotionOf(t, 7, 13, 3)},
	} {
		if err := errors.Join(d.Log.Append(wal.HardState{Term: 3, Commit: 7}, part), d.Log.Sync()); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Log.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		snapshot, term uint64 // written before the start
		want           []consensus.ConfEntry
	}{{0, 0, []consensus.ConfEntry{{Index: 10, Votes: []uint64{4}}, {Index: 13, Votes: []uint64{7}}}}, {10, 2, []consensus.ConfEntry{{Index: 13, Votes: []uint64{7}}}}, {13, 3, nil}} {
		if c.snapshot > 0 {
			addSnapshot(t, m, c.snapshot, c.term)
		}
		d, err := openTestDisk(m)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(c.want, d.Boot.ConfEntries); diff != "" {
			t.Errorf("behind the snapshot of entry %d:\n%s", c.snapshot, diff)
		}
		if err := d.Log.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// An operator ends the wait for members that are lost for good: the member goes by what is left of its log, and does
// not vote in the term of what is not.
func TestAcceptCut(t *testing.T) {
	var disk *Disk
	var fs *vfs.Mem
	// Until a crash has torn the last write.
	for seed := uint64(1); disk == nil || disk.Cut == nil || !disk.Cut.Known; seed++ {
		if seed > 200 {
			t.Fatal("no crash tears a write")
		}
		fs = bootWorld(t)
		d, err := openTestDisk(fs)
		if err != nil {
			t.Fatal(err)
		}
		fs.SetFaults(vfs.Faults{LieAboutSync: true})
		if err := errors.Join(d.Log.Append(wal.HardState{Term: 5, Vote: 3, Commit: 7}, []*raftpb.Entry{makeEntry(10, 5, 4000)}), d.Log.Sync()); err != nil {
			t.Fatal(err)
		}
		fs = fs.Crash(vfs.Survival{Percent: 50, Seed: seed})
		if disk, err = openTestDisk(fs); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(disk.AcceptCut(1), disk.Log.Close()); err != nil {
		t.Fatal(err)
	}
	again, err := openTestDisk(fs)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Log.Close()
	if again.Boot.Cut || again.Hard.Term != 5 || again.Hard.Vote != 1 {
		t.Errorf("it starts with a cut: %v, in term %d with a vote for %d; want none, 5 and 1, itself", again.Boot.Cut, again.Hard.Term, again.Hard.Vote)
	}
}

// TestVoteAfterAnAcceptedCut: an earlier vote stays if it is in the term of what was cut off or a later one. Otherwise
// the member votes for itself, so that it votes for no other one there.
func TestVoteAfterAnAcceptedCut(t *testing.T) {
	for _, c := range []struct {
		cut        uint64 // the term of what was cut off
		vote       uint64 // in term 2
		term, want uint64
	}{{1, 3, 2, 3}, {2, 3, 2, 3}, {3, 3, 3, 1}, {2, 0, 2, 1}} {
		fs := bootWorld(t)
		d, err := openTestDisk(fs)
		if err != nil {
			t.Fatal(err)
		}
		d.Hard.Vote, d.Cut = c.vote, &wal.Cut{Known: true, Term: c.cut}
		if err := errors.Join(d.AcceptCut(1), d.Log.Close()); err != nil {
			t.Fatal(err)
		}
		again, err := openTestDisk(fs)
		if err != nil {
			t.Fatal(err)
		}
		if again.Hard.Term != c.term || again.Hard.Vote != c.want {
			t.Errorf("a cut in term %d after a vote for %d in term 2 leaves a vote for %d in term %d, want %d in %d", c.cut, c.vote, again.Hard.Vote, again.Hard.Term, c.want, c.term)
		}
		_ = again.Log.Close()
	}
}

// TestRestoredStateIsTheBegin: a member begins with a restored state, behind its last entry or behind the first one. If
// its disk has no space for that, nothing of it stays.
func TestRestoredStateIsTheBegin(t *testing.T) {
	for _, index := range []uint64{0, 7} {
		m := state.NewCluster(1, founders(2))
		if index > 0 {
			m.Apply(&state.Entry{Index: index, Term: 3}, new(state.Output), nil)
		}
		full, fs := vfs.NewMem(1), vfs.NewMem(1)
		if err := errors.Join(full.MkdirAll("data"), fs.MkdirAll("data")); err != nil {
			t.Fatal(err)
		}
		full.SetFaults(vfs.Faults{LimitBytes: 100})
		if err := Restore(full, "data", m); !vfs.IsNoSpace(err) || len(full.Files()) > 0 {
			t.Errorf("on a full disk, a restore ends with %v and leaves %q", err, full.Files())
		}
		if err := Restore(fs, "data", m); err != nil {
			t.Fatal(err)
		}
		members, err := ReadMembers(fs, "data")
		if err != nil || len(members.Members) != 2 {
			t.Errorf("the restored members are %+v, %v", members, err)
		}
		d, err := OpenDisk(DiskOptions{FS: fs, Dir: "data", Identity: testIdentity})
		if err != nil {
			t.Fatal(err)
		}
		if want := max(index, bootIndex); d.Boot.SnapshotIndex != want || d.Machine.Digest() != m.Digest() || len(d.Boot.Conf.GetVoters()) != 2 {
			t.Errorf("the member begins behind entry %d with voters %d, want entry %d and two voters", d.Boot.SnapshotIndex, d.Boot.Conf.GetVoters(), want)
		}
		_ = d.Log.Close()
	}
	if _, err := ReadMembers(vfs.NewMem(1), "data"); err == nil {
		t.Error("there are members without a snapshot")
	}
}

// TestTooOldToStart: a program that understands less than the cluster uses does not start from its state; one that
// understands it does.
func TestTooOldToStart(t *testing.T) {
	store, do := newState(t)
	do(&command.SetLevel{Level: command.LevelUsers})
	for feature, want := range map[uint64]error{1: apply.ErrTooOld, 2: nil} {
		fs := bootWorld(t)
		dir := path.Join("data", snapshotFolder)
		done, err := apply.WriteSnapshot(fs, dir, store)
		if err != nil {
			t.Fatal(err)
		}
		all, err := snapshot.List(fs, dir)
		if err != nil || all[len(all)-1].Index != done.Index {
			t.Fatalf("snapshots %v, %v", all, err)
		}
		o := DiskOptions{FS: fs, Dir: "data", Identity: testIdentity, Founders: founders(3), SegmentBytes: 64 << 10, Feature: feature}
		if _, err := OpenDisk(o); !errors.Is(err, want) {
			t.Errorf("program of level %d: a start from level 2: %v, want %v", feature, err, want)
		}
	}
}

func makeEntry(index, term uint64, size int) *raftpb.Entry {
	return &raftpb.Entry{Index: new(index), Term: new(term), Data: make([]byte, size)}
}

// show renders entries in short.
func show(entries []*raftpb.Entry) (out []string) {
	for _, e := range entries {
		out = append(out, fmt.Sprintf("%d/%d:%d", e.GetIndex(), e.GetTerm(), len(e.GetData())))
	}
	return out
}

// promotionOf makes an entry that gives a member a vote.
func promotionOf(t *testing.T, id, index, term uint64) *raftpb.Entry {
	t.Helper()
	data, err := proto.Marshal(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &id}}})
	if err != nil {
		t.Fatal(err)
	}
	return &raftpb.Entry{Index: &index, Term: &term, Type: new(raftpb.EntryConfChangeV2), Data: data}
}
