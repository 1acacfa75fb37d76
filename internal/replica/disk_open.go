package replica

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// The folders of a member's data directory.
const (
	walFolder      = "wal"
	snapshotFolder = "snap"
)

// bootIndex is the entry behind which a new cluster starts. The state there is empty, and the same on all members.
const bootIndex, bootTerm = 1, 1

// Disk is the durable part of a member: its log, its snapshots, and what they had at the start. The entries behind the
// newest snapshot stay in the log, because they may be more than fits into memory.
type Disk struct {
	FS      vfs.FS
	Dir     string
	Seed    uint64 // of the machine; see state.New
	Cluster uint64 // the random id
	Log     *wal.Log
	Machine *state.Machine
	Boot    consensus.Boot
	// Feature is that of DiskOptions.
	Feature uint64
	Hard    wal.HardState
	// Cut says that the last, unfinished batch of the log was cut off; nil if there was none.
	Cut *wal.Cut
	// Dropped is the damage to old segments of the log that were dropped; nil if there was none.
	Dropped *wal.CorruptError
	// Skipped is the error of the newest snapshot, if an older one was read.
	Skipped error
}

// SnapshotDir is the folder of the snapshots.
func (d *Disk) SnapshotDir() string { return path.Join(d.Dir, snapshotFolder) }

// logDir is the folder of the log. With --wal-dir, it is a link to another disk.
func (d *Disk) logDir() string { return path.Join(d.Dir, walFolder) }

// NewStore returns a store with the state of the newest snapshot.
func (d *Disk) NewStore() *apply.Store {
	store := apply.NewStore(d.Machine, d.Boot.Conf, d.Seed)
	store.Cluster = d.Cluster
	return store
}

// DiskOptions say where the durable part of a member is, and which member it is.
type DiskOptions struct {
	// SkipsDigest accepts a snapshot whose digest differs. It is for a restore, never for a member.
	SkipsDigest bool
	// MayUseOlder accepts an older snapshot if the newest is bad. It is for Replay, never for a member.
	MayUseOlder bool
	FS          vfs.FS
	Dir         string
	Identity    wal.Identity
	// Founders are the members that founded the cluster. A member that joins has none.
	Founders []state.Member
	// SegmentBytes is the size of a segment of the log; 0 is the default of wal.
	SegmentBytes int64
	// Feature is the highest feature level that this program understands; 0 has it take anything for understood.
	Feature uint64
	// Seed is for state.New.
	Seed uint64
}

// OpenDisk reads the data directory of a member. In an empty directory, a founder starts with the empty state. A member
// that joins waits for the state from the leader.
func OpenDisk(o DiskOptions) (*Disk, error) {
	d, err := openNewest(o)
	if o.MayUseOlder && IsBadSnapshot(err) {
		if d = openOlder(o); d != nil {
			d.Skipped, err = err, nil
		}
	}
	return d, err
}

func openNewest(o DiskOptions) (*Disk, error) {
	d := &Disk{FS: o.FS, Dir: o.Dir, Cluster: o.Identity.ClusterID, Seed: o.Seed, Feature: o.Feature}
	if err := vfs.MakeFolder(o.FS, o.Dir); err != nil {
		return nil, err
	}
	newest, err := d.bootstrap(o.Founders)
	if err != nil {
		return nil, err
	}
	// The snapshot is read first: opening the log changes files, and deletes damaged ones that the snapshot makes
	// needless.
	conf, err := d.readState(newest, o)
	if err != nil {
		return nil, err
	}
	log, found, err := wal.Open(o.FS, path.Join(o.Dir, walFolder), o.Identity, wal.Options{SegmentBytes: o.SegmentBytes, Covered: newest.Index})
	if err != nil {
		return nil, fmt.Errorf("open the log: %w", err)
	}
	d.Log, d.Hard, d.Cut, d.Dropped = log, found.HardState, found.Cut, found.Dropped
	if err := d.join(newest, found, conf); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return d, nil
}

// bootstrap returns the newest snapshot. If the directory has neither log nor snapshots, it writes one of the state
// before everything. That happens before there is a log, so after a crash in between it is only written again. Founders
// begin behind the entry that founded the cluster. A member that joins begins before it, in no configuration, so that
// the leader sends it everything.
func (d *Disk) bootstrap(founders []state.Member) (newest snapshot.Info, err error) {
	have, err := snapshot.List(d.FS, d.SnapshotDir())
	if err != nil {
		return newest, err
	}
	if len(have) > 0 {
		return have[len(have)-1], nil
	}
	isSegment := func(name string) bool { return path.Ext(name) == ".wal" } // A volume has lost+found too.
	if names, err := d.FS.ReadDir(path.Join(d.Dir, walFolder)); err == nil && slices.ContainsFunc(names, isSegment) {
		return newest, fmt.Errorf("%s holds a log but no snapshot: files were removed; replace this member", d.Dir)
	}
	m := state.NewCluster(0, founders) // it is only written here
	if len(founders) > 0 {
		m.Apply(&state.Entry{Index: bootIndex, Term: bootTerm}, new(state.Output), nil)
	}
	newest.Index, newest.Term = m.Index()
	newest.Name = snapshot.Name(d.SnapshotDir(), newest.Index, newest.Term)
	return newest, writeFirst(d.FS, d.Dir, m)
}

// AcceptCut makes the member go on with what is left of its log, without asking the others. It will not vote for
// another member in the term of what was cut off.
func (d *Disk) AcceptCut(member uint64) error {
	hard := d.Hard
	if d.Cut.Term > hard.Term {
		hard.Term, hard.Vote = d.Cut.Term, 0
	}
	if hard.Vote == 0 {
		hard.Vote = member
	}
	if err := d.Log.Append(hard, nil); err != nil {
		return fmt.Errorf("store the last vote: %w", err)
	}
	if err := d.Log.Sync(); err != nil {
		return fmt.Errorf("store the last vote: %w", err)
	}
	return d.Log.ClearCut()
}

// Replay applies all entries of the log and returns the machine, for tools that need the state and not the member. It
// includes entries that are not known to be committed, because they may have been acknowledged.
func (d *Disk) Replay() (*state.Machine, error) {
	_, err := d.ReplayVoters()
	return d.Machine, err
}

// ReplayVoters is Replay into d.Machine. It returns the voters at the last entry that is known to be committed: a
// start needs a majority of them.
func (d *Disk) ReplayVoters() ([]uint64, error) {
	a := apply.NewReplayer(d.Machine, d.Boot.Conf)
	replay := func(entries []*raftpb.Entry) error {
		_, err := a.Apply(&consensus.Apply{Entries: entries})
		return err
	}
	_, last := d.Log.Bounds()
	commit := max(min(d.Hard.Commit, last), d.Boot.SnapshotIndex)
	if err := consensus.EachEntries(d.Log, d.Boot.SnapshotIndex, commit, replay); err != nil {
		return nil, err
	}
	committed := d.Machine.View().Members()
	voters := committed.Voters()
	return voters, consensus.EachEntries(d.Log, commit, last, replay)
}

// Restore makes a new member begin with a machine from elsewhere in place of the empty state. All founders have to
// begin with the same one. If entries were applied to it, the log goes on behind them.
func Restore(fs vfs.FS, dir string, m *state.Machine) error {
	if index, _ := m.Index(); index == 0 {
		m.Apply(&state.Entry{Index: bootIndex, Term: bootTerm}, new(state.Output), nil)
	}
	return writeFirst(fs, dir, m)
}

// writeFirst writes the first snapshot of a data directory, with the members of the machine as raft's configuration.
func writeFirst(fs vfs.FS, dir string, m *state.Machine) error {
	members := m.View().Members()
	conf := &raftpb.ConfState{Voters: members.Voters(), Learners: members.Learners()}
	w, err := snapshot.Create(fs, path.Join(dir, snapshotFolder), apply.SnapshotMeta(m.View(), conf))
	if err != nil {
		return err
	}
	if err := m.Export(m.View(), w); err != nil {
		w.Abort()
		return fmt.Errorf("write the first snapshot: %w", err)
	}
	if err := w.Commit(); err != nil {
		w.Abort()
		return err
	}
	return nil
}

// readState loads the machine from a snapshot, and returns its configuration.
func (d *Disk) readState(from snapshot.Info, o DiskOptions) (*raftpb.ConfState, error) {
	if err := snapshot.CheckCluster(d.FS, from.Name, d.Cluster, 0); err != nil {
		return nil, err
	}
	m, conf, err := apply.ReadSnapshot(d.FS, from.Name, d.Seed)
	if o.SkipsDigest {
		m, err = state.SkipDigest(m, err)
	}
	if err != nil {
		return nil, err
	}
	d.Machine = m
	return conf, apply.CheckFeature(d.Feature, m.View())
}

// join combines the newest snapshot, from which the machine was loaded, with the log. The log knows which snapshot was
// its newest, and has the entries behind it.
func (d *Disk) join(newest snapshot.Info, found *wal.Recovered, conf *raftpb.ConfState) error {
	mark := found.Mark
	if mark.Index > newest.Index {
		missing := snapshot.Name(d.SnapshotDir(), mark.Index, mark.Term)
		return fmt.Errorf("%s %w of entry %d that the log builds on: %s is missing; replace this member", d.Dir, errLacksSnapshot, mark.Index, missing)
	}
	if _, last := d.Log.Bounds(); newest.Index > mark.Index && last > 0 { // Only a cluster's first snapshot has the id 0.
		if err := snapshot.CheckCluster(d.FS, newest.Name, d.Cluster); err != nil {
			return err
		}
	}
	if newest.Index > mark.Index {
		// A crash came between a snapshot and its mark in the log. If it came from a leader whose log differs, ours is
		// obsolete, and the mark empties it.
		if err := markSnapshot(d.Log, newest); err != nil {
			return err
		}
	}
	entries, err := readConfEntries(d.Log, newest.Index, found.ConfChanges)
	if err != nil {
		return err
	}
	view := d.Machine.View()
	_, bootstrapped := view.Settings()
	d.Boot = consensus.Boot{
		SnapshotIndex: newest.Index, SnapshotTerm: newest.Term, Conf: conf, ConfEntries: entries,
		Hard: &raftpb.HardState{
			Term: new(max(d.Hard.Term, newest.Term)), Vote: new(d.Hard.Vote), Commit: new(max(d.Hard.Commit, newest.Index)),
		},
		Bootstrapped: bootstrapped, Cut: d.Cut != nil,
	}
	if d.Hard.Term < newest.Term {
		d.Boot.Hard.Vote = new(uint64(0)) // the vote was of an older term
	}
	d.Boot.Leases, d.Boot.Membership, d.Boot.Digest = apply.LeasesOf(view), view.Members(), d.Machine.Digest()
	return nil
}

// readConfEntries reads the entries at the given indexes, as far as the log has them behind the index behind. It
// returns those that change raft's configuration: other entries may have replaced some of them.
func readConfEntries(log *wal.Log, behind uint64, indexes []uint64) (out []consensus.ConfEntry, err error) {
	_, last := log.Bounds()
	for _, index := range indexes {
		if index <= behind || index > last {
			continue
		}
		entries, err := consensus.ReadLog(log, index, index+1, math.MaxUint64)
		if err != nil {
			return nil, err
		}
		out = consensus.AppendConfEntries(out, entries)
	}
	return out, nil
}

func markSnapshot(log *wal.Log, s snapshot.Info) error {
	if err := log.Mark(wal.Mark{Index: s.Index, Term: s.Term}); err != nil {
		return fmt.Errorf("mark snapshot in the log: %w", err)
	}
	if err := log.Sync(); err != nil {
		return fmt.Errorf("mark snapshot in the log: %w", err)
	}
	return nil
}

// ReadMembers reads the members of the cluster from the newest snapshot of a data directory.
func ReadMembers(fs vfs.FS, dir string) (state.Membership, error) {
	have, err := snapshot.List(fs, dir+"/"+snapshotFolder)
	if err != nil {
		return state.Membership{}, err
	}
	if len(have) == 0 {
		return state.Membership{}, fmt.Errorf("%s has no snapshot", dir)
	}
	r, err := snapshot.Open(fs, have[len(have)-1].Name)
	if err != nil {
		return state.Membership{}, err
	}
	defer r.Close()
	return state.LoadMembers(r)
}
