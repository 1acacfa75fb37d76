package sim

import (
	"fmt"
	"iter"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// following lets the cluster follow a ZooKeeper, an etcd, or both, take over from them, and give the data back. Then it
// follows the source again. It proves that the copy is always one of the states that the source has had, and that
// clients cannot write it. And each write that was acknowledged is at the side that is the master: the source or the
// cluster.
//
// The sources are simulated, and so are the connections to them. The writers of package follow need goroutines, files
// and timers, so they cannot run here. A connection proposes the same commands by the same rules. Each member that
// believes that it leads has one, so there can be two at once.
//
// A following has its own random source, as watchers have.
type following struct {
	world   *World
	rng     *rand.Rand
	sources []*followed
	written int64 // the number of writes that clients have tried
}

// source is a server that the cluster follows.
type source interface {
	// commit changes something.
	commit()
	// run proposes the changes that a copy lacks, until the connection ends. If the source has stopped, it takes over.
	// If the cluster has taken over, it can give the data back.
	run(c *connection)
	// phaseOf returns the phase of the copy at a member, and whether the copy has begun there.
	phaseOf(v state.View) (phase command.FollowPhase, begun bool)
	// compare returns what is wrong with a complete copy.
	compare(v state.View) (problem string)
	// writes returns a write by a client of the cluster. Each has another id.
	writes(id int64) clientWrite
}

// clientWrite is a write that stays: nobody deletes what it makes.
type clientWrite struct {
	caller  command.Caller
	command command.Command
	// refusal is the code that refuses it while the cluster follows the source.
	refusal state.Code
	// atSource and here report whether the source and a member have it.
	atSource func() bool
	here     func(v state.View) bool
}

// followed is a source with the connections to it.
type followed struct {
	source
	// begun says that a member has a copy. index is that of the newest entry that a member has applied, and phase the
	// phase after it.
	begun bool
	index uint64
	phase command.FollowPhase
	// stopped says that the source commits nothing more. ending says that a takeover was proposed.
	stopped, ending bool
	acknowledged    []clientWrite
	connections     map[uint64]*connection // by member
}

// ownedHere reports whether a phase is one in which the data belong to the cluster.
func ownedHere(phase command.FollowPhase) bool {
	return phase == command.NotFollowing || phase == command.GivingBack
}

// isReplaced reports whether the cluster has taken over from the source.
func (s *followed) isReplaced() bool { return s.begun && s.phase == command.NotFollowing }

// newFollowing returns the sources of a run; none, if the run follows nothing.
func newFollowing(w *World) *following {
	f := &following{world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x736f7572636573))}
	if !w.cfg.Follow {
		return f
	}
	which := f.rng.IntN(3)
	if which != 0 {
		f.sources = append(f.sources, &followed{source: newSimZooKeeper(f), connections: map[uint64]*connection{}})
	}
	if which != 1 {
		f.sources = append(f.sources, &followed{source: newSimEtcd(f), connections: map[uint64]*connection{}})
	}
	return f
}

// begin starts the sources.
func (f *following) begin() {
	for _, s := range f.sources {
		f.lead(s, f.between(f.world.cfg.FaultTime/4, f.lastBack()))
		f.connect(s)
		f.write(s)
	}
}

// lastBack is the time after which the cluster keeps its data: it has to serve again.
func (f *following) lastBack() int64 { return f.world.cfg.FaultTime + f.world.cfg.HealTime/4 }

// lead lets a source commit changes for some time.
func (f *following) lead(s *followed, time int64) {
	s.stopped, s.ending = false, false
	f.world.after(time, func() { s.stopped = true })
	f.commit(s)
}

func (f *following) between(lo, hi int64) int64 { return lo + f.rng.Int64N(hi-lo) }

// commit lets a source commit some changes at once, now and then.
func (f *following) commit(s *followed) {
	if s.stopped {
		return
	}
	for range 1 + f.rng.IntN(5) {
		s.commit()
	}
	f.world.after(f.between(0, 200*millisecond), func() { f.commit(s) })
}

// connect gives each member that leads a connection.
func (f *following) connect(s *followed) {
	if f.world.resting {
		return
	}
	f.world.after(f.between(0, 200*millisecond), func() { f.connect(s) })
	for _, n := range f.world.nodes {
		c := s.connections[n.id]
		if c != nil && (c.epoch != n.epoch || c.closed) {
			c.stop()
			delete(s.connections, n.id)
			c = nil
		}
		if c == nil && n.up && n.pausedUntil <= f.world.now && n.member.Status().Leads && n.levelAt() >= command.LevelFollowing {
			s.connections[n.id] = newConnection(f, s, n)
		}
	}
}

// write lets a client write. A copy must refuse that. If the write is done, the side that is the master must have it.
func (f *following) write(s *followed) {
	if s.isReplaced() && f.world.now > f.lastBack() {
		return
	}
	f.world.after(f.between(0, second), func() { f.write(s) })
	n := f.world.nodes[f.rng.IntN(len(f.world.nodes))]
	if !s.begun || !n.up || !n.serving || n.pausedUntil > f.world.now {
		return
	}
	f.written++
	w := s.writes(f.written)
	n.propose(w.caller, w.command, func(r state.Result, err error) {
		switch {
		case err != nil || r.Code == w.refusal:
		case r.Code != state.OK:
			f.world.fail("a client's %T %+v comes to %v", w.command, w.command, r.Code)
		case !s.ending && !w.atSource(): // The result may come when the source is the master again.
			f.world.fail("a client's %T %+v is done while the cluster follows another server", w.command, w.command)
		default:
			s.acknowledged = append(s.acknowledged, w)
		}
	})
}

// applied looks at the state of a member. It compares each copy with the source. If no member has applied as much, it
// also looks for a change of the master.
func (f *following) applied(n *node) {
	for _, s := range f.sources {
		n.store.Read(func(v state.View) {
			phase, begun := s.phaseOf(v)
			index, _ := v.Index()
			was := s.phase
			isNewest := index > s.index
			if isNewest {
				s.index, s.phase, s.begun = index, phase, s.begun || begun
			}
			takesOver := isNewest && phase == command.NotFollowing && was == command.Following
			if takesOver || phase == command.Following {
				if problem := s.compare(v); problem != "" {
					f.world.fail("member %d has a wrong copy: %s", n.id, problem)
				}
			}
			switch {
			case takesOver:
				f.world.crossed.Coverage[tookOver]++
				f.find(s, "the cluster", func(w *clientWrite) bool { return w.here(v) })
			case isNewest && phase == command.Following && was == command.GivenBack:
				f.world.crossed.Coverage[gaveBack]++
				f.find(s, "the source", func(w *clientWrite) bool { return w.atSource() })
				f.lead(s, f.between(0, 5*second))
			case isNewest && ownedHere(phase) && was == command.GivenBack:
				f.world.crossed.Coverage[keptData]++
			}
		})
	}
}

// find checks that the new master has all that was acknowledged.
func (f *following) find(s *followed, master string, has func(*clientWrite) bool) {
	for i := range s.acknowledged {
		if w := &s.acknowledged[i]; !has(w) {
			f.world.fail("%s is the master now, and lacks an acknowledged %T %+v", master, w.command, w.command)
		}
	}
}

// end checks that the cluster has replaced each source, and has what was acknowledged.
func (f *following) end() {
	for _, s := range f.sources {
		if !s.isReplaced() {
			f.world.fail("the cluster has not taken over from a server that it follows")
		}
		f.world.current()[0].store.Read(func(v state.View) {
			f.find(s, "the cluster", func(w *clientWrite) bool { return w.here(v) })
		})
	}
}

// stop ends the connections at the end of a run.
func (f *following) stop() {
	for _, s := range f.sources {
		for _, c := range s.connections { // in any order: they do nothing more
			c.stop()
		}
	}
}

// connection is a connection of one process to a source. It runs in a coroutine; see snapshotRun.
type connection struct {
	*following
	to    *followed
	node  *node
	epoch int
	// term is that of the member as the leader.
	term uint64
	// open is the number of commands without an outcome. failed says that one was not done.
	open   int
	failed bool
	closed bool
	next   func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

func newConnection(f *following, s *followed, n *node) *connection {
	c := &connection{following: f, to: s, node: n, epoch: n.epoch}
	n.store.Read(func(v state.View) { _, c.term = v.Index() })
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		c.yield = yield
		s.run(c)
		c.settle()
	})
	n.later(0, c.goOn)
	return c
}

// goOn runs the connection until its next pause.
func (c *connection) goOn() {
	if _, more := c.next(); !more {
		c.closed = true
		return
	}
	c.node.later(c.between(0, 20*millisecond), c.goOn)
}

// pause lets other things happen. It returns false if the connection has to end.
func (c *connection) pause() bool { return c.yield(struct{}{}) && !c.failed }

// lost reports whether the connection ends now: by chance, or because the member has noticed that it does not lead.
func (c *connection) lost() bool {
	return c.rng.IntN(200) == 0 || c.rng.IntN(10) == 0 && !c.node.member.Status().Leads
}

// propose proposes a command, and does not wait for its outcome. It returns false if an earlier command was not done.
// fine is another code that is as good as OK.
func (c *connection) propose(caller command.Caller, cmd command.Command, fine state.Code) bool {
	if c.failed {
		return false
	}
	c.open++
	if !c.world.healed && c.rng.IntN(200) == 0 { // A full disk can refuse one command and take the next.
		c.node.later(0, func() { c.open, c.failed = c.open-1, true })
		return true
	}
	c.node.propose(caller, cmd, func(r state.Result, err error) {
		c.open--
		switch {
		case err != nil || r.Code == state.Stale:
			c.failed = true
		case r.Code != state.OK && r.Code != fine && !c.failed: // After a failure, something can be missing.
			c.world.fail("a change of the copy is refused: %T %+v comes to %v", cmd, cmd, r.Code)
		}
	})
	return true
}

// settle waits until all commands have an outcome. It returns false if one was not done.
func (c *connection) settle() bool {
	for c.open > 0 {
		if !c.yield(struct{}{}) {
			return false
		}
	}
	return !c.failed
}

// takeOver proposes the command that ends the copy, if everything else was done.
func (c *connection) takeOver(cmd command.Command) {
	if c.settle() {
		c.to.ending = true
		c.propose(command.Caller{}, cmd, state.OK)
	}
}

// differs describes a difference between a copy and its source.
func differs(position int64, want, got string) string {
	if want == got {
		return ""
	}
	return fmt.Sprintf("at %#x the source has\n%s\nand the copy\n%s", position, want, got)
}
