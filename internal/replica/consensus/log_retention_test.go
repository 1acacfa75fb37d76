package consensus

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// laggard founds a cluster of which member 3 is away and comes back when only a snapshot helps it. The stream of that
// is under way.
func laggard(t *testing.T, sizes Limits) (c *stepped, leader *steppedMember) {
	t.Helper()
	sizes.TailBytes, sizes.KeptEntries, sizes.CaughtUpEntries = 4<<10, 10, 2
	c = newStepped(t, sizes)
	c.start(1)
	c.start(2)
	leader = c.leader()
	c.put(leader, 50)
	c.snapshot(leader.id)
	c.start(3)
	c.until("a snapshot on its way", func() bool { return len(c.streams) > 0 })
	return c, leader
}

// write has the leader write so much, and take so many snapshots, that the log behind the first goes if nobody holds
// it.
func (c *stepped) write(leader *steppedMember) {
	c.t.Helper()
	for range 3 {
		c.put(leader, 50)
		c.snapshot(leader.id)
	}
}

// A member that is sent a snapshot finds the log behind it, however much was written and however many snapshots were
// taken until it is installed. Then the log goes.
func TestSnapshotIsFollowedByItsLog(t *testing.T) {
	c, leader := laggard(t, Limits{})
	held := c.streams[0].Index
	c.write(leader)
	if first, _ := leader.disk.Log.Bounds(); first > held+1 {
		t.Errorf("the log begins at entry %d, while a snapshot of entry %d is sent", first, held)
	}
	c.deliver(true)
	c.until("a member that has caught up", func() bool { return c.members[3].applied == leader.applied })
	if c.sent != 1 {
		t.Errorf("%d snapshots were sent, want 1", c.sent)
	}
	c.ticks(1)
	if first, _ := leader.disk.Log.Bounds(); first <= held+50 || len(leader.retentions) > 0 {
		t.Errorf("the log begins at entry %d, though nobody needs it from there on", first)
	}
	wantIndex, want := leader.store.Digest()
	if index, got := c.members[3].store.Digest(); index != wantIndex || got != want {
		t.Errorf("digest %x at entry %d, want %x at %d", got, index, want, wantIndex)
	}
}

// The log behind a snapshot is not held for ever, nor whatever it takes.
func TestRetentionsEnd(t *testing.T) {
	for name, end := range map[string]func(c *stepped, leader *steppedMember){
		"the disk is low":     func(c *stepped, leader *steppedMember) { c.step(leader.id, DiskSpace{Low: true}) },
		"too much is written": func(c *stepped, leader *steppedMember) { c.put(leader, 200) },
		"the receiver has gone": func(c *stepped, _ *steppedMember) {
			c.stop(3)
			c.ticks(5 * 10)
		},
		"the receiver is removed": func(c *stepped, leader *steppedMember) {
			c.propose(leader, &command.ChangeMembers{Changes: []command.MemberChange{removal(3)}})
		},
		"the stream fails": func(c *stepped, _ *steppedMember) { c.deliver(false) },
		"another member leads": func(c *stepped, leader *steppedMember) {
			c.step(leader.id, Transfer{To: 3 - leader.id})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, leader := laggard(t, Limits{HeldBytes: 1 << 20, HeldTimeouts: 4})
			held := c.streams[0].Index
			c.write(leader)
			c.ticks(30) // while nothing is amiss
			if first, _ := leader.disk.Log.Bounds(); first > held+1 {
				t.Fatalf("the log begins at entry %d already, while a snapshot of entry %d is sent", first, held)
			}
			end(c, leader)
			c.ticks(1)
			if first, _ := leader.disk.Log.Bounds(); first <= held+50 {
				t.Errorf("the log still begins at entry %d", first)
			}
		})
	}
}

// A disk that becomes low gets the room at once that the log before the newest snapshot takes. Another snapshot may not
// come: a full cluster writes little.
func TestLowDiskLetsTheLogGo(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		c := newStepped(t, Limits{KeptEntries: 1000})
		c.start(1)
		c.start(2)
		m := c.leader()
		c.put(m, 200)
		c.snapshot(m.id)
		if restarted {
			c.stop(m.id)
			m = c.start(m.id)
		}
		if first, _ := m.disk.Log.Bounds(); first > 100 {
			t.Fatalf("the log begins at entry %d while there is room, want that it keeps 1000 entries", first)
		}
		c.step(m.id, DiskSpace{Low: true})
		if first, last := m.disk.Log.Bounds(); last-first > 100 {
			t.Errorf("the log of a low disk has entries %d to %d, all of them in a snapshot; the member was restarted: %v", first, last, restarted)
		}
	}
}

// A snapshot that was received stays until it is installed, though later ones come, and the member finishes one of its
// own. Older ones go then.
func TestReceivedSnapshotIsKept(t *testing.T) {
	c, leader := laggard(t, Limits{})
	c.write(leader)
	to, s := c.members[3], c.streams[0]
	c.must(above.StoreSnapshot(to.disk.FS, to.disk.SnapshotDir(), to.applied, s.Message, s.body))
	later, err := snapshot.List(leader.disk.FS, leader.disk.SnapshotDir())
	c.must(err)
	for _, l := range later {
		file, err := snapshot.Open(leader.disk.FS, l.Name)
		c.must(err)
		c.must(snapshot.Receive(to.disk.FS, to.disk.SnapshotDir(), l.Index, l.Term, file.Bytes()))
	}
	lags := state.New(1)
	lags.Apply(&state.Entry{Index: 2, Term: 1}, new(state.Output), nil)
	_, err = above.WriteSnapshot(to.disk.FS, to.disk.SnapshotDir(), above.NewStore(lags, to.disk.Boot.Conf))
	c.must(err)
	c.step(3, SnapshotReceived{From: s.from, Message: s.Message})
	left, err := snapshot.List(to.disk.FS, to.disk.SnapshotDir())
	if c.must(err); to.applied < s.Index || len(left) != 2+len(later) || left[1].Index != s.Index {
		t.Errorf("entry %d is applied after a snapshot of entry %d; on the disk are %v", to.applied, s.Index, left)
	}
}

// A snapshot may hold entries of which raft has yet to hear that they are applied. Raft reads them when it stands for
// election, so they stay.
func TestUnappliedLogIsKept(t *testing.T) {
	c := newStepped(t, Limits{KeptEntries: 1})
	c.start(1)
	c.start(2)
	leader := c.leader()
	other := c.members[3-leader.id]
	other.busy = true
	c.put(leader, 20)
	var news []Applied
	for _, job := range other.behind {
		applied, err := other.applier.Apply(job)
		c.must(err)
		news = append(news, applied)
	}
	other.behind = nil
	c.step(other.id, DiskSpace{Low: true})
	c.snapshot(other.id)
	c.start(3)
	c.stop(leader.id)
	c.ticks(50)
	for _, applied := range news {
		c.step(other.id, applied)
	}
	other.busy = false
	c.apply(other)
	c.until("a new leader", func() bool {
		c.deliver(true) // to member 3, which has never been there
		return other.leads() && other.mayRead()
	})
}

// A member that crashes when it has received a snapshot, and before it is installed, begins with it and finds the log
// behind it.
func TestCrashBeforeInstallation(t *testing.T) {
	c, leader := laggard(t, Limits{})
	to, s := c.members[3], c.streams[0]
	c.streams = nil
	c.must(above.StoreSnapshot(to.disk.FS, to.disk.SnapshotDir(), to.applied, s.Message, s.body))
	c.stop(3)
	c.disks[3] = c.disks[3].Crash(vfs.Survival{})
	c.step(leader.id, SnapshotSent{To: 3, OK: true})
	c.write(leader)
	c.start(3)
	c.until("a member that has caught up", func() bool { return c.members[3].applied == leader.applied })
	if c.sent != 1 {
		t.Errorf("%d snapshots were sent, want 1", c.sent)
	}
}

// A member that lags finishes a snapshot of its own while it installs one that it was sent. The log that its own would
// let go has gone already.
func TestOwnSnapshotEndsDuringInstallation(t *testing.T) {
	c := newStepped(t, Limits{TailBytes: 4 << 10, KeptEntries: 10, CaughtUpEntries: 2})
	for id := range uint64(3) {
		c.start(id + 1)
	}
	leader := c.leader()
	c.put(leader, 50)
	lags := c.members[1+leader.id%3]
	own, err := above.WriteSnapshot(lags.disk.FS, lags.disk.SnapshotDir(), lags.store)
	c.must(err)
	c.loses = func(from uint64, out Outgoing) bool { return from == lags.id || out.To == lags.id }
	c.write(leader)
	c.loses = nil
	c.until("a snapshot on its way", func() bool { return len(c.streams) > 0 })
	lags.loads = true
	c.deliver(true)
	if len(lags.loading) == 0 {
		t.Fatal("no snapshot is being installed")
	}
	c.step(lags.id, own)
	c.ticks(30)
	if s := lags.Status(); !s.DiskHangs || !s.Installs {
		t.Errorf("after 30 ticks clients are sent away: %v, for the snapshot: %v; want both", s.DiskHangs, s.Installs)
	}
	lags.loads = false
	c.install(lags)
	c.until("a member that has caught up", func() bool { return lags.applied == leader.applied })
}

// A member that installs a snapshot votes: a large one takes minutes, and the others may have nobody else to elect a
// leader with.
func TestVoteDuringInstallation(t *testing.T) {
	c, leader := laggard(t, Limits{})
	lags, other := c.members[3], c.members[3-leader.id]
	lags.loads = true
	c.deliver(true)
	c.put(leader, 5)
	c.stop(leader.id)
	c.until("another leader", func() bool { return other.leads() })
	c.ticks(10)
	if len(lags.loading) != 1 || lags.applied > 1 {
		t.Fatalf("%d snapshots are being installed, want 1", len(lags.loading))
	}
	lags.loads = false
	c.install(lags)
	c.until("a member that has caught up", func() bool { return other.mayRead() && lags.applied == other.applied })
	wantIndex, want := other.store.Digest()
	if index, got := lags.store.Digest(); index != wantIndex || got != want {
		t.Errorf("digest %x at entry %d, want %x at %d", got, index, want, wantIndex)
	}
}

// TestSnapshotAnswersAllRequestsBeforeIt: raft asks for a snapshot once for each new member. One snapshot is enough for
// all of them.
func TestSnapshotAnswersAllRequestsBeforeIt(t *testing.T) {
	m := follower(t)
	m.store.confIndex = m.store.snap.Index + 1
	var fx Effects
	for range 2 {
		if _, err := m.store.Snapshot(); err == nil {
			t.Fatal("a snapshot from before the change of members is offered")
		}
		if m.Step(Time{}, Tick{}, &fx); !fx.TakeSnapshot {
			t.Fatal("no snapshot is wanted")
		}
	}
	if m.Step(Time{}, SnapshotTaken{Index: m.store.confIndex, Term: m.store.snap.Term, Conf: m.store.conf}, &fx); fx.TakeSnapshot {
		t.Error("a second snapshot is wanted")
	}
}
