package replica

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// The newest snapshot of a leader is damaged on its disk, or gone. A member that needs one is sent another one: the
// leader has the state in memory.
func TestUnreadableSnapshotIsReplaced(t *testing.T) {
	defer goleak.VerifyNone(t)
	for name, spoil := range map[string]func(fs *vfs.Mem, newest string) error{
		"a frame is damaged":    func(fs *vfs.Mem, newest string) error { return fs.FlipBit(newest, 8*200) },
		"the header is damaged": func(fs *vfs.Mem, newest string) error { return fs.FlipBit(newest, 8*20) },
		"the file is gone":      func(fs *vfs.Mem, newest string) error { return fs.Remove(newest) },
	} {
		t.Run(name, func(t *testing.T) {
			c, stop := newCluster(t, 1)
			defer stop()
			<-c.member(1).Serving()
			c.change(1, state.OK, add(2, command.Learner))
			for i := range 20 {
				c.put(1, fmt.Sprint("k", i), 4000)
			}
			waittest.Until(c.t, "a snapshot after the change", func() bool {
				c.member(1).snapshots.beginAfter(math.MaxUint64)
				return newestSnapshot(t, c.disks[1]) > snapshot.Name("data/snap", 10, 0)
			})
			c.stop(1)
			c.start(1) // its log begins behind the snapshot now
			<-c.member(1).Serving()
			if err := spoil(c.disks[1], newestSnapshot(t, c.disks[1])); err != nil {
				t.Fatal(err)
			}
			c.disks[2] = vfs.NewMem(2)
			c.start(2)
			c.wantKeys(2, 20)
		})
	}
}

// A snapshot that a member needs, and for which there is no room, is not tried again with each of its heartbeats: each
// try fills the disk.
func TestSnapshotWithoutRoomWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 1)
		defer stop()
		<-c.member(1).Serving()
		a := c.member(1).snapshots
		tries := 0
		c.disks[1].SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.HasPrefix(op.Name, a.r.opts.Disk.SnapshotDir()) {
				tries++
				return vfs.ErrNoSpace
			}
			return nil
		}})
		for range 50 {
			a.beginAfter(math.MaxUint64)
			synctest.Wait()
			time.Sleep(100 * time.Millisecond)
		}
		if tries != 1 {
			t.Errorf("%d tries within five seconds, want 1", tries)
		}
	})
}

// A snapshot that replaces a deleted file does not wait for the pause after an earlier one. It gets a second try at
// once, and only one.
func TestReplacingSnapshotIsTriedTwice(t *testing.T) {
	for _, folder := range []string{"wal", "snap"} {
		synctest.Test(t, func(t *testing.T) {
			c, stop := newCluster(t, 1)
			defer stop()
			m, tries := c.member(1), 0
			<-m.Serving()
			c.disks[1].SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
				if op.Kind == vfs.OpCreate && strings.HasPrefix(op.Name, m.opts.Disk.SnapshotDir()) {
					tries++
					return vfs.ErrNoSpace
				}
				return nil
			}})
			synctest.Wait()
			m.snapshots.beginAfter(math.MaxUint64)
			synctest.Wait()
			for _, name := range c.disks[1].Files() {
				if strings.HasSuffix(name, "."+folder) && c.disks[1].Remove(name) != nil {
					t.Fatalf("%s stays", name)
				}
			}
			for range 5 {
				m.CheckFiles()
				time.Sleep(time.Second)
			}
			if synctest.Wait(); tries != 3 {
				t.Errorf("without its %s files: %d tries, want one before and two after", folder, tries)
			}
			c.disks[1].SetFaults(vfs.Faults{})
		})
	}
}

// A snapshot that is wanted is not written again while the Member has yet to hear that it is there.
func TestWantedSnapshotIsWrittenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 1)
		defer stop()
		<-c.member(1).Serving()
		m, written := c.member(1), 0
		c.disks[1].SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.HasPrefix(op.Name, m.opts.Disk.SnapshotDir()) {
				written++
			}
			return nil
		}})
		want := func() {
			synctest.Wait()
			m.carryOut(&consensus.Effects{TakeSnapshot: true})
			synctest.Wait()
		}
		want()
		heard := m.snapshots.taken.Swap(1 << 60)
		want()
		if written != 1 {
			t.Errorf("%d snapshots, want 1", written)
		}
		m.snapshots.taken.Store(heard)
		if want(); written != 2 {
			t.Errorf("%d snapshots when another one is wanted later, want 2", written)
		}
	})
}

// A snapshot for which there was no room is tried again, though nothing is written meanwhile: full disks take nothing
// that grows, and the log that fills them goes only with a snapshot.
func TestFailedSnapshotIsTriedAgainAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 1)
		defer stop()
		<-c.member(1).Serving()
		var tries atomic.Int32
		dir := c.member(1).opts.Disk.SnapshotDir()
		c.disks[1].SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.HasPrefix(op.Name, dir) {
				if tries.Add(1) == 1 {
					return vfs.ErrNoSpace
				}
			}
			return nil
		}})
		c.put(1, "k", 40_000)
		time.Sleep(2 * retryMS * time.Millisecond)
		if n := tries.Load(); n != 2 {
			t.Errorf("%d tries within twenty seconds, want 2: one that finds no room, and one ten seconds later", n)
		}
	})
}

// newestSnapshot is the name of the newest finished snapshot of a member that runs.
func newestSnapshot(t *testing.T, fs *vfs.Mem) string {
	t.Helper()
	names, err := fs.ReadDir("data/snap")
	if err != nil {
		t.Fatal(err)
	}
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".snap") })
	return "data/snap/" + slices.Max(names)
}

// A member that is told to stop does not first write a snapshot to its end, which takes minutes if there is much state.
func TestStopDoesNotWaitForASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 1)
		defer stop()
		<-c.member(1).Serving()
		for i := range 20 {
			c.put(1, fmt.Sprint("k", i), 900<<10)
		}
		m, writes := c.member(1), atomic.Int64{}
		c.disks[1].SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.HasPrefix(op.Name, "data/snap") {
				writes.Add(1)
				m.stop()
			}
			return nil
		}})
		waittest.Until(c.t, "a snapshot", func() bool {
			m.snapshots.beginAfter(math.MaxUint64)
			return writes.Load() > 0
		})
		c.stop(1)
		if n := writes.Load(); n > 2 {
			t.Errorf("%d writes to a snapshot while the member stops", n)
		}
	})
}

// A member takes a snapshot when it rests, of less log than while there is work to do.
func TestSnapshotAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := newCluster(t, 1)
		defer stop()
		m := c.member(c.leader())
		newest := func() string { // snapshot.List would remove one that is being written
			names, err := c.disks[1].ReadDir(m.opts.Disk.SnapshotDir())
			if err != nil {
				t.Fatal(err)
			}
			names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".snap") })
			return slices.Max(names)
		}
		before, enough := newest(), int(m.snapshots.enough())
		for i := range 5 {
			c.put(1, fmt.Sprint("k", i), enough/4)
		}
		waittest.Until(c.t, "a snapshot", func() bool { return newest() > before })
	})
}

// TestMembersTakeTurnsWithSnapshots: each member takes its snapshot after a different amount of log, and the leader
// last. Much state wants more log.
func TestMembersTakeTurnsWithSnapshots(t *testing.T) {
	store, do := newState(t)
	r := &Replica{store: store, opts: Options{SnapshotBytes: 6000, Disk: new(Disk)}}
	a := &snapshotter{r: r}
	want := func(id uint64, leads bool, bytes uint64) {
		t.Helper()
		r.status.Store(&consensus.Status{ID: id, Leads: leads, Members: store.Members()})
		r.diskSpace = newDiskMonitor(r)
		if got := a.enough(); got != bytes {
			t.Errorf("member %d, leader: %v: %d bytes are enough, want %d", id, leads, got, bytes)
		}
	}
	for id, bytes := range map[uint64]uint64{1: 6000, 2: 7000, 3: 8000, 9: 8000} {
		want(id, false, bytes)
	}
	want(1, true, 9000)
	do(&command.Put{Key: "k", Value: make([]byte, 100_000)})
	var live int64
	store.Read(func(v state.View) { live = v.Sizes().PlainLive + v.Sizes().TreeLive })
	want(1, false, uint64(live/2))
}

// TestSnapshotIsDue: a snapshot is due after enough log, or when one has failed a while ago. While the disk is low, a
// quarter of its reserve is enough.
func TestSnapshotIsDue(t *testing.T) {
	c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}, reserve: 4000}
	r := c.open(1)
	defer r.opts.Disk.Log.Close()
	now := clock.NewManual(r.started)
	r.opts.Clock, r.opts.SnapshotBytes = now, 1000
	now.Advance(time.Second)
	enough := r.snapshots.enough()
	for _, step := range []struct {
		what           string
		logged         uint64
		retryAt        int64
		low            bool
		written        uint64
		idle, whenBusy bool
	}{
		{what: "little log", logged: enough - 1},
		{what: "enough log", logged: enough, idle: true},
		{what: "twice as much", logged: 2 * enough, idle: true, whenBusy: true},
		{what: "one has failed just now", retryAt: 1001},
		{what: "one has failed a while ago", retryAt: 1000, idle: true, whenBusy: true},
		{what: "a low disk and little log", low: true, written: 999},
		{what: "a low disk and enough log", low: true, written: 1000, idle: true, whenBusy: true},
		{what: "as much log, and the disk has space", written: 1000},
	} {
		r.applier.Logged = step.logged
		r.snapshots.retryAt.Store(step.retryAt)
		r.snapshots.written.Store(0)
		r.opts.Disk.Log.Written.Store(step.written)
		status := r.Status()
		status.DiskLow = step.low
		r.status.Store(&status)
		if idle, busy := r.snapshots.due(whenIdle), r.snapshots.due(whenBusy); idle != step.idle || busy != step.whenBusy {
			t.Errorf("%s: a snapshot is due: %v when idle, %v when busy; want %v and %v", step.what, idle, busy, step.idle, step.whenBusy)
		}
	}
}

// TestHashAfterACompaction: only a compaction has the hash of what it leaves computed.
func TestHashAfterACompaction(t *testing.T) {
	c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}}
	r := c.open(1)
	defer r.opts.Disk.Log.Close()
	for i, cmd := range []command.Command{&command.Bootstrap{}, &command.Put{Key: "k"}, &command.Compact{Revision: 2}} {
		index := uint64(bootIndex + 1 + i)
		data := command.AppendBatch(nil, &command.Batch{Proposals: []command.Proposal{{Command: cmd}}})
		if err := r.applyJob(&consensus.Apply{Entries: []*raftpb.Entry{{Index: &index, Term: new(uint64(bootTerm)), Data: data}}}); err != nil {
			t.Fatal(err)
		}
		if due := len(r.snapshots.compact) > 0; due != (cmd.Kind() == command.KindCompact) {
			t.Errorf("%v: a hash is due: %v", cmd.Kind(), due)
		}
		if r.applyWait.applied != index || len(r.inbox.take(nil)) != 1 {
			t.Errorf("%v: readers may go on up to entry %d, want %d; the node has to learn of it too", cmd.Kind(), r.applyWait.applied, index)
		}
	}
}

// TestInstalledSnapshotCountsAsOlder: after the installation of a snapshot, a member may take another one of any entry.
// Readers may go on up to the entry of the snapshot.
func TestInstalledSnapshotCountsAsOlder(t *testing.T) {
	c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{1: vfs.NewMem(1)}}
	r := c.open(1)
	defer r.opts.Disk.Log.Close()
	addSnapshot(t, c.disks[1], 6, 2)
	r.snapshots.taken.Store(9)
	job := &consensus.Append{Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(6)), Term: new(uint64(2))}}}
	if _, err := r.snapshots.install(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	if taken := r.snapshots.taken.Load(); taken != 0 || r.applyWait.applied != 6 {
		t.Errorf("the newest snapshot of its own is that of entry %d, want none; readers may go on up to entry %d, want 6", taken, r.applyWait.applied)
	}
}

// TestSnapshotByAge: a member that is alone has each change in a snapshot after an hour, even if it restarts or stays
// busy meanwhile. Without changes it writes none. Nor do members of a cluster, or one with too little space.
func TestSnapshotByAge(t *testing.T) {
	for _, with := range []struct {
		members uint64
		space   int64
		want    bool
	}{{1, 1 << 30, true}, {2, 1 << 30, false}, {1, 100, false}} {
		members, want := with.members, with.want
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{t: t, founders: members, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}}
			c.changeOptions = func(o *Options) {
				o.TickMS, o.ReapInterval, o.SnapshotBytes, o.ArchiveBytes = 500, time.Minute, 1<<30, with.space
			}
			defer c.found()()
			time.Sleep(time.Minute)
			if _, err := c.propose(1, command.Caller{}, &command.SetLevel{Level: command.LevelEdits}); err != nil {
				t.Fatal(err)
			}
			c.put(1, "k", 1)
			first := c.member(1).Point()
			time.Sleep(57 * time.Minute)
			c.stop(1)
			c.start(1)
			time.Sleep(time.Minute)
			if saved := c.member(1).Saved(); saved.Index >= first.Index {
				t.Errorf("%d members: a snapshot of entry %d within an hour", members, saved.Index)
			}
			for range 6 * 60 {
				c.put(1, "k", 1)
				time.Sleep(time.Second / 2)
			}
			if has := c.member(1).Saved().Index >= first.Index; has != want {
				t.Errorf("%d members: a snapshot has the first write: %v, want %v", members, has, want)
			}
			time.Sleep(61 * time.Minute)
			saved := c.member(1).Saved()
			time.Sleep(61 * time.Minute)
			if now := c.member(1).Saved(); now != saved || (now.Change == c.member(1).Point().Change) != want {
				t.Errorf("%d members: after two idle hours, the snapshot is at %+v, and was at %+v", members, now, saved)
			}
		})
	}
}
