package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// cluster runs three Replicas in this process over a link that loses nothing.
type cluster struct {
	t *testing.T
	// founders is how many members founded it: those with the lowest ids.
	founders uint64
	disks    map[uint64]*vfs.Mem
	mu       sync.Mutex
	members  map[uint64]*running
	snaps    int          // streamed
	touches  atomic.Int64 // frames that report touches
	starts   atomic.Uint64
	streams  sync.WaitGroup
	reserve  int64 // of the disk of each member
	quota    int64 // of the keys; 0: none
	// The victim is sent other bytes than the rest where "spoil-me" stands; if it leads, the rest is.
	victim        atomic.Uint64
	victimLeads   bool
	compare       time.Duration // between two comparisons of states
	archiveAge    time.Duration // of the members that start from now on
	givenUp       atomic.Bool   // a member whose state is wrong does not get another one
	bounds        state.Bounds
	changeDisk    func(*DiskOptions)                       // may be nil
	changeOptions func(*Options)                           // may be nil
	arrives       func(from, to uint64, frame []byte) bool // whether a frame is delivered; if nil, all are
}

type running struct {
	*Replica
	stop  context.CancelFunc
	ended chan error
}

// touchFrame and raftFrame are the first bytes of frames that report touches, and of those with a message of raft.
const (
	raftFrame  = 1
	touchFrame = 4
)

// wire is the Transport of one member.
type wire struct {
	c    *cluster
	from uint64
}

func (c *cluster) member(id uint64) *running {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[id]
}

// SetPeers implements Transport. Who loses its link by it asks for another one at once, and is judged by the status.
func (w wire) SetPeers(peers map[uint64][]string) {
	me := w.c.member(w.from)
	if me == nil {
		return
	}
	members := me.Status().Members
	for id := range peers {
		if _, known := members.ByID(id); !known && !members.WasRemoved(id) {
			w.c.t.Errorf("member %d links with member %d, and its status does not know that one yet", w.from, id)
		}
	}
}

// Send implements Transport.
func (w wire) Send(to uint64, frame []byte) {
	if w.c.arrives != nil && !w.c.arrives(w.from, to, frame) {
		return
	}
	if frame[0] == touchFrame {
		w.c.touches.Add(1)
	}
	if m := w.c.member(to); m != nil {
		if s := m.Status(); s.Members.WasRemoved(w.from) && !slices.Contains(s.ConfMembers, w.from) {
			if me := w.c.member(w.from); me != nil && s.ReleasesRemoved {
				me.Refused(transport.ErrRemoved)
			}
			return
		}
		frame = bytes.Clone(frame)
		if victim := w.c.victim.Load(); victim != 0 && (to == victim) != w.c.victimLeads {
			frame = bytes.ReplaceAll(frame, []byte("spoil-me"), []byte("spoiled!"))
		}
		m.Receive(w.from, frame)
	} else if me := w.c.member(w.from); me != nil {
		me.Unreachable(to)
	}
}

// SendBulk implements Transport.
func (w wire) SendBulk(to uint64, frame []byte) { w.Send(to, frame) }

// SendSnapshot implements Transport.
func (w wire) SendSnapshot(to uint64, header []byte, body io.ReadCloser) {
	w.c.streams.Go(func() {
		defer body.Close()
		m, me := w.c.member(to), w.c.member(w.from)
		ok := m != nil && m.ReceiveSnapshot(w.from, header, body) == nil
		if ok {
			w.c.mu.Lock()
			w.c.snaps++
			w.c.mu.Unlock()
		}
		if me != nil {
			me.SnapshotSent(to, ok)
		}
	})
}

func (c *cluster) start(id uint64) {
	c.t.Helper()
	c.run(id, c.open(id))
}

// open makes a member from its disk.
func (c *cluster) open(id uint64) *Replica {
	c.t.Helper()
	var begin []state.Member // nobody, for who joins
	if id <= c.founders {
		begin = founders(c.founders)
	}
	diskOptions := DiskOptions{
		FS: c.disks[id], Dir: "data", Identity: wal.Identity{ClusterID: 9, MemberID: id}, Founders: begin, SegmentBytes: 64 << 10,
	}
	if c.changeDisk != nil {
		c.changeDisk(&diskOptions)
	}
	disk, err := OpenDisk(diskOptions)
	if err != nil {
		c.t.Fatal(err)
	}
	disk.Machine.SetBounds(c.bounds)
	options := Options{
		ID: id, Incarnation: c.starts.Add(1), Disk: disk, Clock: clock.Real{}, Logger: slog.New(slog.DiscardHandler),
		TickMS: 10, ElectionTicks: 10, ReapInterval: 20 * time.Millisecond, SnapshotBytes: 16 << 10, DiskReserve: c.reserve, BudgetBytes: 1 << 20, MaxCommandBytes: 1 << 20,
		Bootstrap:       command.Bootstrap{Settings: command.Settings{ExtendedTypes: true, QuotaBytes: c.quota}},
		CompareInterval: c.compare, GivenUp: c.reason, ArchiveAge: c.archiveAge, ArchiveBytes: 1 << 30,
	}
	if c.changeOptions != nil {
		c.changeOptions(&options)
	}
	r, err := New(options)
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

// reason says why a member whose state is wrong does not get another one.
func (c *cluster) reason() string {
	if c.givenUp.Load() {
		return "too often"
	}
	return ""
}

func (c *cluster) run(id uint64, r *Replica) {
	ctx, cancel := context.WithCancel(context.Background())
	m := &running{Replica: r, stop: cancel, ended: make(chan error, 1)}
	c.mu.Lock()
	c.members[id] = m
	c.mu.Unlock()
	go func() { m.ended <- r.Run(ctx, wire{c, id}) }()
}

func (c *cluster) stop(id uint64) {
	c.t.Helper()
	m := c.member(id)
	c.mu.Lock()
	delete(c.members, id)
	c.mu.Unlock()
	m.stop()
	if err := <-m.ended; err != nil {
		c.t.Errorf("member %d ended: %v", id, err)
	}
	if err := m.Submit(command.Caller{}, &command.Put{Key: "k"}, func(state.Result, error) {}); err != command.Stopped {
		c.t.Errorf("Submit after the end = %v", err)
	}
}

// put writes through one member until it is done; a change of leaders may make that take several tries.
func (c *cluster) put(id uint64, key string, size int) {
	c.t.Helper()
	if _, err := c.propose(id, command.Caller{}, &command.Put{Key: key, Value: make([]byte, size)}); err != nil {
		c.t.Fatalf("put %s through %d: %v", key, id, err)
	}
}

// propose proposes a command through a member until the answer is about the command and not about a change of leaders.
// The command may be applied twice. The pauses between the attempts let a simulated clock advance.
func (c *cluster) propose(id uint64, caller command.Caller, cmd command.Command) (r state.Result, err error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
	defer cancel()
	waittest.Until(c.t, "a leader takes the command", func() bool {
		r, err = c.member(id).Propose(ctx, caller, cmd)
		return !errors.Is(err, command.NotDone) && !errors.Is(err, command.Unknown)
	})
	return r, err
}

// catchUp waits until a member has all that was acknowledged before.
func (c *cluster) catchUp(id uint64) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
	defer cancel()
	if err := c.member(id).ReadIndex(ctx); err != nil {
		c.t.Fatalf("read index at %d: %v", id, err)
	}
}

// wantKeys reads through a member, after a read index.
func (c *cluster) wantKeys(id uint64, want int) {
	c.t.Helper()
	c.catchUp(id)
	c.member(id).Store().Read(func(v state.View) {
		var r state.RangeResult
		code := v.Range(&command.Caller{}, &command.Range{Key: "k", End: "l"}, &r)
		if code != state.OK || len(r.KVs) != want {
			c.t.Errorf("member %d: %v, %d keys, want %d", id, code, len(r.KVs), want)
		}
	})
}

// leader waits for one of the running members to lead.
func (c *cluster) leader() (id uint64) {
	c.t.Helper()
	waittest.Until(c.t, "a leader", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, m := range c.members {
			if s := m.Status(); s.Leads && s.Serving {
				id = s.ID
				return true
			}
		}
		return false
	})
	return id
}

// TestCluster proposes at each member, kills the leader, brings it back by a snapshot, and restarts everybody.
func TestCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := []uint64{1, 2, 3}
		c, stop := newCluster(t, 3)
		defer stop()
		keys := 0
		put := func(id uint64, size int) {
			t.Helper()
			keys++
			c.put(id, fmt.Sprintf("k%04d", keys), size)
		}
		for _, id := range ids {
			<-c.member(id).Serving()
			put(id, 10)
		}
		for _, id := range ids {
			c.wantKeys(id, keys)
		}

		old := c.leader()
		c.stop(old)
		rest := slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool { return id == old })
		last := c.member(rest[0]).Status().Last
		submitMany(t, c.member(rest[0]), 3000)
		for i := range 40 {
			put(rest[i%2], 2000)
		}
		// After a restart they read nothing from before their snapshots, so that only one brings the old leader back.
		for _, id := range rest {
			waittest.Until(c.t, "a snapshot", func() bool {
				all, err := c.disks[id].ReadDir("data/snap")
				return err == nil && slices.ContainsFunc(all, func(n string) bool { return strings.HasSuffix(n, ".snap") && n > fmt.Sprintf("%016x", last+1) })
			})
			c.stop(id)
		}
		c.streams.Wait()
		for _, id := range rest {
			c.start(id)
		}
		c.start(old)
		for _, id := range ids {
			c.wantKeys(id, keys)
		}
		put(old, 10)
		sameDigest(c, ids)

		for _, id := range ids {
			c.stop(id)
		}
		c.streams.Wait()
		for _, id := range ids {
			c.disks[id] = c.disks[id].Clone(vfs.Survival{Percent: 0})
			c.start(id)
		}
		for _, id := range ids {
			c.wantKeys(id, keys)
		}
		sameDigest(c, ids)
		c.mu.Lock()
		defer c.mu.Unlock()
		t.Logf("replica: %d keys, %d snapshots streamed", keys, c.snaps)
		if c.snaps == 0 {
			t.Error("nobody needed a snapshot: the test does not test")
		}
	})
}

// submitMany carries out small commands, many at once.
func submitMany(t *testing.T, m *running, n int) {
	t.Helper()
	var wg sync.WaitGroup
	wg.Add(n)
	for range n {
		err := m.Submit(command.Caller{}, &command.Put{Key: "other", Value: []byte("x")}, func(state.Result, error) { wg.Done() })
		if err != nil {
			t.Fatal(err)
		}
	}
	wg.Wait()
}

// sameDigest waits until all members have applied the same and compares what they made of it.
func sameDigest(c *cluster, ids []uint64) {
	c.t.Helper()
	waittest.Until(c.t, "equal digests at equal indexes", func() bool {
		index, digest := c.member(ids[0]).Store().Digest()
		for _, id := range ids[1:] {
			i, d := c.member(id).Store().Digest()
			if i != index {
				return false
			}
			if d != digest {
				c.t.Fatalf("digests %x and %x at entry %d", digest, d, index)
			}
		}
		return true
	})
}

// TestReaper: an empty container and a TTL node whose time is over go by themselves, others stay.
func TestReaper(t *testing.T) {
	defer goleak.VerifyNone(t)
	c, stop := newCluster(t, 3)
	defer stop()
	m := c.member(c.leader())
	acl := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	do := func(cmd command.Command) {
		t.Helper()
		ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
		defer cancel()
		if r, err := m.Propose(ctx, command.Caller{Protocol: command.ZooKeeper}, cmd); err != nil || r.Code != state.OK {
			t.Fatalf("%T: %v, %v", cmd, r.Code, err)
		}
	}
	create := func(path string, flags int32, ttl int64) {
		t.Helper()
		do(&command.Create{Path: path, Flags: flags, TTL: ttl, ACL: acl})
	}
	create("/used", command.FlagContainer, command.NoTTL)
	create("/unused", command.FlagContainer, command.NoTTL)
	create("/full", command.FlagContainer, command.NoTTL)
	create("/full/x", command.FlagPersistent, command.NoTTL)
	create("/short", command.FlagTTL, 1)
	create("/long", command.FlagTTL, 3_600_000)
	create("/used/x", command.FlagPersistent, command.NoTTL)
	do(&command.Delete{Path: "/used/x", Version: -1})
	waittest.Until(c.t, "two nodes to vanish", func() bool {
		var names []string
		m.Store().Read(func(v state.View) {
			names, _, _ = v.Children(&command.Caller{Protocol: command.Internal}, "/")
		})
		return slices.Equal(names, []string{"full", "long", "unused", "zookeeper"})
	})
}
