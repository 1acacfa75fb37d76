package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const (
	tickMS        = 100
	electionTicks = 10
	dataDir       = "/data"
)

// node is a simulated machine with one member on it.
type node struct {
	world *World
	id    uint64
	fs    *vfs.Mem
	epoch int // number of the member's process; events that were scheduled for an earlier one are dropped
	up    bool
	left  bool // it was removed from the cluster
	// serving is true when clients are let in.
	serving bool

	program     program
	pausedUntil int64
	drive       nodeDisk
	offset      int64   // of the wall clock
	rate        float64 // of both clocks

	disk          *replica.Disk
	log           *watchedLog
	member        *consensus.Node
	persister     *replica.Persister
	applier       *apply.Applier
	store         *apply.Store
	waiters       *apply.Waiters
	zkServer      *zkServer
	authenticator *authenticator
	archive       nodeArchive

	inbox        []consensus.Input // inputs that the raft node has not taken yet
	appends      []*consensus.Append
	writing      bool
	installs     []*consensus.Append // received snapshots that are being installed, in order
	applies      []*consensus.Apply
	applying     bool
	reports      []consensus.Applied // applied entries that the raft node does not know of yet
	snapshotRun  *snapshotRun        // the snapshot that is being written; nil if there is none
	logged       uint64              // bytes of log when the last snapshot began
	applied      uint64
	reads        map[uint64]func(error)
	waiting      []readWait
	nextRead     uint64
	leaseQueries leaseQueries
	touched      map[int64]bool
	stale        staleTouches
	reaper       reaper
	wrong        wrongState
	links        map[uint64]bool // the members that this one is linked with, as far as it knows
	// The applier is slow until replaysUntil, because it has much log to apply again. Until behindUntil it is busy with
	// something else.
	replaysUntil, behindUntil int64
}

// readWait is a read that may go on once index is applied.
type readWait struct {
	index uint64
	done  func(error)
}

func newNode(w *World, id uint64) *node {
	n := &node{
		world: w, id: id, fs: vfs.NewMem(w.cfg.Seed<<8 | id),
		offset: w.between(-5*second, 5*second), rate: 1 + w.cfg.ClockDrift*(2*w.rng.Float64()-1),
	}
	n.log = newWatchedLog(w.cfg.Bug, func(hs wal.HardState, entries []*raftpb.Entry) {
		w.check.leaders.synced(n, hs)
		w.check.log.synced(n, entries)
	})
	n.drive, n.archive = nodeDisk{node: n}, nodeArchive{node: n}
	n.program = w.upgrades.installed()
	n.leaseQueries = leaseQueries{node: n, open: make(map[uint64]func(consensus.LeaseAnswer, error))}
	return n
}

func (w *World) node(id uint64) *node {
	if id == 0 || id > uint64(len(w.nodes)) {
		return nil
	}
	return w.nodes[id-1]
}

// start boots the member from its disk. The disk may fail during the boot.
func (n *node) start() {
	w := n.world
	n.epoch++
	if !w.healed && w.chance(w.cfg.CrashPoint*0.3) {
		n.drive.setFaults(vfs.Faults{StopAt: 1 + w.rng.IntN(12)})
	}
	disk, err := replica.OpenDisk(replica.DiskOptions{
		FS: n.fs, Dir: dataDir, Identity: wal.Identity{ClusterID: 77, MemberID: n.id}, Founders: n.founders(),
		SegmentBytes: w.cfg.SegmentBytes, Seed: n.id, Feature: uint64(n.program.understands),
	})
	if err == nil {
		err = w.dataDamage.count(n)
	}
	if err == nil {
		err = n.archive.open(disk)
	}
	if err != nil {
		n.diskFailed("start", err)
		return
	}
	w.dataDamage.found(n, disk)
	n.log.Log = disk.Log
	incarnation := uint64(n.epoch+1)<<24 | w.rng.Uint64()>>40
	n.disk, n.waiters = disk, apply.NewWaiters(incarnation<<20)
	disk.Machine.SetBounds(w.cfg.Steps)
	n.store = disk.NewStore()
	n.archive.keepSnapshots()
	n.persister = replica.NewPersister(n.log, disk.Hard)
	n.applier = apply.NewApplier(n.id, disk.Feature, n.store, n.waiters)
	n.store.Subscribe(func(p state.Publication) {
		w.check.progress.published(n, p)
		w.published(n)
	})
	n.zkServer, n.authenticator = newZKServer(n), newAuthenticator(n)
	n.wrong.detected, disk.Boot.Digest = false, n.wrong.digest(disk.Boot.Digest)
	n.member, err = consensus.NewNode(consensus.Options{
		ID: n.id, Incarnation: incarnation, Boot: disk.Boot, Log: n.log,
		TickMS: tickMS, ElectionTicks: electionTicks, Limits: w.cfg.Sizes, CompareTicks: 2 * electionTicks,
		Bootstrap: command.Bootstrap{Settings: settings(), Founders: w.cfg.names(n.id)}, Waiters: n.waiters, Logger: quiet(),
	})
	if err != nil {
		w.fail("member %d does not start: %v", n.id, err)
		return
	}
	n.up, n.serving, n.drive.low, n.logged = true, false, false, 0
	n.applied = disk.Boot.SnapshotIndex
	n.inbox, n.installs = nil, nil
	n.appends, n.writing, n.applies, n.applying, n.reports, n.snapshotRun = nil, false, nil, false, nil, nil
	n.reads, n.waiting, n.touched = make(map[uint64]func(error)), nil, make(map[int64]bool)
	if w.chance(w.cfg.Replay) {
		n.replaysUntil = max(n.replaysUntil, w.now+w.between(0, 6*second))
	}
	n.stale, n.reaper = staleTouches{}, reaper{node: n}
	n.program.begin()
	n.log.recovered(disk)
	w.crossed.started(n)
	w.check.leaders.recovered(n, disk.Hard)
	n.links = linksTo(disk.Boot.Membership.Members)
	w.check.quorums.configured(disk.Boot.SnapshotIndex, disk.Boot.Conf)
	_, last := disk.Log.Bounds()
	w.note("n%d starts at snapshot %d with a log up to %d", n.id, disk.Boot.SnapshotIndex, last)
	w.check.state.applied(n)
	w.check.levels.applied(n)
	w.following.applied(n)
	n.later(w.between(0, tickMS*millisecond), n.tick)
}

// founders returns the founders as this member knows them at its first start; none, if it joins.
func (n *node) founders() []state.Member {
	if n.id > uint64(n.world.cfg.Members) {
		return nil
	}
	return n.world.founders()
}

// founders returns the members of a new cluster. With Config.DifferentNames they have no numbers until one of them
// leads.
func (w *World) founders() (all []state.Member) {
	for id := uint64(1); id <= uint64(w.cfg.Members); id++ {
		m := state.Member{ID: id, Number: id, PeerURLs: []string{peerURL(id)}}
		if w.cfg.DifferentNames {
			m.Number = 0
		}
		all = append(all, m)
	}
	return all
}

// names returns the founders as one member names them; nil if all use the same names.
func (c *Config) names(member uint64) (all []command.Founder) {
	if !c.DifferentNames {
		return nil
	}
	members := uint64(c.Members)
	for id := uint64(1); id <= members; id++ {
		all = append(all, command.Founder{ID: id, Number: (id+member)%members + 1, Name: fmt.Sprintf("n%d-%d", member, id)})
	}
	return all
}

// peerURL is the address where peers reach a member.
func peerURL(id uint64) string { return fmt.Sprintf("http://p%d:1", id) }

// settings returns the settings of every simulated cluster.
func settings() command.Settings {
	return command.Settings{TreePrefix: "/zk", TreeHistory: 5000, ExtendedTypes: true}
}

func quiet() raft.Logger {
	return replica.RaftLogger(slog.New(slog.DiscardHandler))
}

// later schedules fn for this process. It is dropped if the process has ended by then, and put off while the process is
// paused.
func (n *node) later(delay int64, fn func()) {
	epoch := n.epoch
	n.world.after(delay, func() {
		if n.epoch == epoch {
			n.deliver(fn)
		}
	})
}

// deliver runs fn now, or after the pause. If the process is down, fn is dropped.
func (n *node) deliver(fn func()) {
	if !n.up {
		return
	}
	if n.pausedUntil > n.world.now {
		n.later(n.pausedUntil-n.world.now, fn)
		return
	}
	fn()
}

// clock returns the time as this machine sees it.
func (n *node) clock() consensus.Time {
	t := int64(float64(n.world.now) * n.rate / float64(millisecond))
	return consensus.Time{WallMS: 1_700_000_000_000 + t + n.offset/millisecond, MonotonicMS: t}
}

func (n *node) tick() {
	ids := make([]int64, 0, len(n.touched))
	for id := range n.touched { // the raft node sorts them
		ids = append(ids, id)
		n.world.check.leases.alive(id)
	}
	clear(n.touched)
	if n.world.cfg.Bug == StaleTouch {
		ids = n.stale.add(ids, n)
	}
	if !n.writing {
		if err := n.persister.Idle(); err != nil {
			n.diskFailed("idle", err)
			return
		}
	}
	n.drive.checkSpace()
	n.step(consensus.Touched{IDs: ids, UpToMS: n.clock().MonotonicMS})
	n.step(consensus.Tick{})
	n.reaper.look()
	n.world.net.redial(n)
	n.world.check.leases.ticked(n)
	n.later(int64(tickMS*float64(millisecond)/n.rate), n.tick)
}

// step gives the raft node an input. The node takes it a little later, together with all that has arrived by then, as
// the loop of package replica does.
func (n *node) step(in consensus.Input) {
	if !n.up {
		return
	}
	n.inbox = append(n.inbox, in)
	if len(n.inbox) == 1 {
		n.later(n.world.slowness.loop(), n.work)
	}
}

// work lets the raft node take its inputs, and carries out the effects.
func (n *node) work() {
	w, inputs := n.world, n.inbox
	n.inbox = nil
	var fx consensus.Effects
	for _, in := range inputs {
		n.member.Step(n.clock(), in, &fx)
		n.wrong.follow(n)
		w.check.stepped(n)
	}
	n.appends = append(n.appends, fx.Append...)
	w.check.answers.sent(n, fx.Send)
	if fx.Links != nil {
		n.links = linksTo(fx.Links.Members)
	}
	n.openToClients()
	for _, s := range fx.Send {
		w.net.send(n, s)
	}
	for _, s := range fx.SendSnapshot {
		w.net.sendSnapshot(n, s)
	}
	n.applies = append(n.applies, fx.Apply...)
	w.crossed.toApply(n, fx.Apply)
	for _, r := range fx.ReadReady {
		n.readReady(r)
	}
	n.leaseQueries.answered(fx.Answers)
	n.waiters.Fail(fx.Unknown, command.Unknown)
	n.waiters.Fail(fx.Refused, command.DiskFull)
	n.waiters.Fail(fx.NotDone, command.NotDone)
	n.pumpWriter()
	n.pumpApplier()
	if fx.TakeSnapshot {
		n.takeSnapshot()
	}
	if fx.Stop != nil {
		w.fail("member %d stops: %v", n.id, fx.Stop)
	}
}

// openToClients lets clients in once an entry of the current term is applied here and the cluster has its settings.
func (n *node) openToClients() {
	if n.serving || !n.member.Status().Serving {
		return
	}
	n.store.Read(func(v state.View) { _, n.serving = v.Settings() })
}

// pumpWriter begins the next write if the disk is free: all queued appends, with one sync.
func (n *node) pumpWriter() {
	w := n.world
	if n.writing || len(n.appends) == 0 || !n.up {
		return
	}
	batch := n.appends
	n.appends, n.writing = nil, true
	sync, err := n.persister.Write(batch...)
	if err != nil {
		n.diskFailed("write", err)
		return
	}
	if !sync || w.cfg.Bug == SendBeforeSync {
		n.later(0, func() { n.written(batch) })
		if sync {
			n.later(n.drive.syncTime(), func() { _ = n.persister.Sync() })
		}
		return
	}
	n.later(w.electionCrashes.syncTime(n, batch), func() {
		if err := n.persister.Sync(); err != nil {
			n.diskFailed("sync", err)
			return
		}
		n.written(batch)
		w.crashAfterVote(n, batch)
	})
}

// crashAfterVote sometimes crashes a member that has just voted. If the vote is lost, a checker notices it.
func (w *World) crashAfterVote(n *node, batch []*consensus.Append) {
	for _, a := range batch {
		if v := a.Hard.GetVote(); n.up && v != 0 && v != n.id && len(a.Entries) == 0 && !w.healed && w.chance(w.cfg.VoteCrash) {
			n.crashFor(w.between(0, 5*millisecond))
			return
		}
	}
}

// written reports finished appends to the raft node. Received snapshots are installed first, which takes time.
func (n *node) written(batch []*consensus.Append) {
	for _, a := range batch {
		if a.Snapshot == nil {
			n.step(consensus.Appended{Append: a})
		} else if n.installs = append(n.installs, a); len(n.installs) == 1 {
			n.installLater()
		}
	}
	if err := n.persister.Release(); err != nil {
		n.diskFailed("release", err)
		return
	}
	n.writing = false
	n.pumpWriter()
}

func (n *node) installLater() {
	n.later(n.world.between(0, n.world.snapshotTime()), func() {
		if !n.install(n.installs[0]) {
			return
		}
		if n.installs = n.installs[1:]; len(n.installs) > 0 {
			n.installLater()
		}
	})
}

// install replaces the state by a received snapshot. It returns false if the disk failed.
func (n *node) install(a *consensus.Append) bool {
	n.apply(math.MaxInt)
	n.stepApplied()
	in, err := n.applier.Install(n.fs, n.disk.SnapshotDir(), a)
	if err != nil {
		n.diskFailed("install", err)
		return false
	}
	n.archive.installed()
	in.Digest = n.wrong.digest(in.Digest)
	n.advance(a.Snapshot.GetMetadata().GetIndex())
	n.step(in)
	return true
}

// pumpApplier applies queued entries a little later.
func (n *node) pumpApplier() {
	if n.applying || len(n.applies) == 0 || !n.up {
		return
	}
	n.applying = true
	w, jobs := n.world, math.MaxInt
	late := w.slowness.applier(n)
	if left := n.replaysUntil - w.now; left > 0 && !w.healed {
		late, jobs = w.between(left/2, left), 1
	}
	n.later(late, func() {
		n.applying = false
		n.apply(jobs)
	})
}

// apply applies at most jobs of the queued jobs.
func (n *node) apply(jobs int) {
	for ; jobs > 0 && len(n.applies) > 0 && n.up; jobs-- {
		job := n.applies[0]
		n.applies = n.applies[1:]
		all := consensus.Applied{Apply: job}
		for _, e := range job.Entries {
			commands := n.world.check.log.apply(n, e)
			n.maybePrepare(e.GetIndex())
			done, err := n.applier.Apply(&consensus.Apply{Entries: []*raftpb.Entry{e}})
			if err != nil {
				n.world.check.log.refused(e.GetIndex(), commands)
				n.diskFailed("apply", err)
				return
			}
			if commands != nil {
				n.world.crossed.ordered(e, commands)
				n.world.check.tree.applied(e, commands, n.applier.Results())
				n.world.check.rights.applied(e.GetIndex(), commands)
				n.world.check.history.applied(n)
				n.world.backups.moments.applied(n, e)
			}
			n.world.check.state.checkResults(n, e.GetIndex(), n.applier.Results())
			n.world.check.quorums.configured(e.GetIndex(), n.applier.Conf())
			if done.MembersChanged {
				n.world.check.quorums.vote(n, done.Members)
			}
			all.Members, all.MembersChanged = done.Members, all.MembersChanged || done.MembersChanged
			all.ConfIndex = max(all.ConfIndex, done.ConfIndex)
			all.Changes = append(all.Changes, done.Changes...)
			all.Leases, all.Digests = append(all.Leases, done.Leases...), append(all.Digests, n.wrong.digest(done.Digests[0]))
			all.Bootstrapped = all.Bootstrapped || done.Bootstrapped
			n.world.check.leases.changed(done.Leases, commands != nil || n.member.Status().Leads)
			n.advance(e.GetIndex())
		}
		n.reportApplied(all)
		n.applier.Reclaim(len(job.Entries))
		n.later(n.world.between(0, 500*millisecond), func() { n.world.check.state.hashed(n) })
		if n.applier.Logged >= n.world.cfg.SnapshotBytes || n.drive.low && n.disk.Log.Written.Load()-n.logged >= diskReserve/4 {
			n.takeSnapshot()
		}
	}
}

// reportApplied reports applied entries to the raft node, a little later. The applier goes on meanwhile.
func (n *node) reportApplied(news consensus.Applied) {
	n.reports = append(n.reports, news)
	if len(n.reports) == 1 {
		n.later(n.world.between(0, 2*millisecond), n.stepApplied)
	}
}

// stepApplied gives the raft node all reports of applied entries.
func (n *node) stepApplied() {
	for ; len(n.reports) > 0 && n.up; n.reports = n.reports[1:] {
		n.step(n.reports[0])
	}
}

// advance notes that entries up to index are applied, and lets the reads go on that waited for them.
func (n *node) advance(index uint64) {
	n.applied = max(n.applied, index)
	n.world.check.state.applied(n)
	n.world.check.levels.applied(n)
	n.world.following.applied(n)
	kept := n.waiting[:0]
	for _, r := range n.waiting {
		if r.index <= n.applied {
			r.done(nil)
		} else {
			kept = append(kept, r)
		}
	}
	n.waiting = kept
}

// abandon ends the snapshot that is being written, because its process has ended. On a disk that works the snapshot is
// simply finished: that may happen too.
func (n *node) abandon() {
	if n.snapshotRun != nil {
		n.snapshotRun.stop()
		if vfs.IsNoSpace(n.snapshotRun.err) {
			n.archive.madeRoom()
		}
		n.snapshotRun = nil
	}
}

// takeSnapshot begins a snapshot.
func (n *node) takeSnapshot() {
	if n.snapshotRun != nil || !n.up || n.wrong.detected {
		return
	}
	n.snapshotRun, n.logged = newSnapshotRun(n), n.disk.Log.Written.Load()
	n.world.note("n%d takes a snapshot at %d", n.id, n.applied)
	n.applier.SnapshotBegun()
	n.snapshotRun.goOn()
}

// saved is called when a snapshot is written, or has failed.
func (n *node) saved(s *snapshotRun) {
	if vfs.IsNoSpace(s.err) {
		n.archive.madeRoom()
		n.later(second, func() { n.snapshotRun = nil }) // the next entry that fills the log tries again
		return
	}
	if s.err != nil {
		n.diskFailed("snapshot", s.err)
		return
	}
	if n.world.cfg.Bug == SnapshotWithoutSession {
		dropSessions(n.fs, n.disk.SnapshotDir(), s.done.Index, s.done.Term)
	}
	n.world.check.state.saved(n, s.done)
	n.world.crossed.written(n, s.done)
	n.later(n.world.between(0, 10*millisecond), func() {
		n.snapshotRun = nil
		n.archive.add()
		n.step(s.done)
	})
}

// snapshotFile reads the file that a snapshot message names.
func (n *node) snapshotFile(message []byte) ([]byte, bool) {
	file, err := apply.OpenSnapshot(n.fs, n.disk.SnapshotDir(), message)
	if err != nil {
		return nil, false
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	return data, err == nil
}

// receiveSnapshot stores a snapshot from another member.
func (n *node) receiveSnapshot(from uint64, message, file []byte) bool {
	err := apply.StoreSnapshot(vfs.WithReserve(n.fs, diskReserve/4), n.disk.SnapshotDir(), n.applied, message, bytes.NewReader(file))
	n.archive.receives(message)
	if vfs.IsNoSpace(err) {
		n.archive.madeRoom()
		return false
	}
	if err != nil {
		n.diskFailed("receive snapshot", err)
		return false
	}
	n.world.crossed.Coverage[snapshotSent]++
	if consensus.IsRepairFrame(message) {
		n.wrong.repaired(n)
		return true
	}
	n.step(consensus.SnapshotReceived{From: from, Message: message})
	return n.up
}

// raftMessage decodes a frame that contains a raft message.
func raftMessage(frame []byte) (*raftpb.Message, error) {
	m := new(raftpb.Message)
	return m, proto.Unmarshal(frame[1:], m)
}

// diskFailed ends the process, as in production, when its disk stopped, is full or failed. Any other error from a
// healthy disk is a violation.
func (n *node) diskFailed(doing string, err error) {
	if errors.Is(err, apply.ErrTooOld) {
		n.world.upgrades.outdated(n)
		return
	}
	if !isDiskFault(err) {
		if !n.world.dataDamage.refuses(n, err) {
			n.world.fail("member %d: %s: %v", n.id, doing, err)
		}
		return
	}
	n.world.note("n%d disk cut off in %s", n.id, doing)
	n.crash()
}

// crash ends the process. Some of the unsynced data is lost; the seed decides how much.
func (n *node) crash() { n.crashFor(n.world.between(100*millisecond, 3*second)) }

// crashFor is crash with the time after which the process starts again.
func (n *node) crashFor(delay int64) {
	w := n.world
	w.check.crashes++
	w.crossed.crashed(n)
	w.note("n%d crashes at applied %d", n.id, n.applied)
	survive := int(w.cfg.Survive * 100)
	if len(w.dataDamage.unrepaired) > 0 {
		survive = 100
	}
	n.fs = n.fs.Crash(vfs.Survival{Percent: survive, Seed: w.rng.Uint64()})
	if w.cfg.Bug == WipedReturns && w.chance(0.3) {
		n.fs = vfs.NewMem(w.rng.Uint64())
	}
	n.drive.setFaults(vfs.Faults{})
	w.net.breakOff(n)
	n.end()
	w.net.spreadEnd(n)
	epoch := n.epoch
	w.after(delay, func() {
		if n.epoch == epoch && !n.up {
			n.start()
		}
	})
}

// end ends the process. All that wait for an outcome here get an error.
func (n *node) end() {
	n.world.crossed.ended(n)
	n.abandon()
	n.up, n.pausedUntil = false, 0
	n.epoch++
	waiters, reads, waiting := n.waiters, n.reads, n.waiting
	n.reads, n.waiting = nil, nil
	if waiters != nil {
		waiters.Fail(waiters.All(), command.Unknown)
	}
	for _, id := range sortedKeys(reads) {
		reads[id](command.Stopped)
	}
	for _, r := range waiting {
		r.done(command.Stopped)
	}
	n.leaseQueries.fail(command.Stopped)
	n.world.reconnectWatchers(n)
}

// pause stops the process for a time; its clock goes on. A pause within a longer one changes nothing.
func (n *node) pause(d int64) {
	n.world.note("n%d pauses %s", n.id, stamp(d))
	n.pausedUntil = max(n.pausedUntil, n.world.now+d)
}

// pend registers a command with the waiters of this member. done is called when its outcome is known.
func (n *node) pend(caller command.Caller, cmd command.Command, done func(state.Result, error)) consensus.EncodedCommand {
	var id command.ID
	scanWork := n.store.ScanWork(cmd)
	number, work := n.waiters.AddClient(caller.Connection, scanWork, func(r state.Result, err error) {
		n.world.check.acked.outcome(n, id, err)
		done(r, err)
	})
	id = command.ID{Member: n.id, Number: number}
	p := command.Proposal{ID: id, Caller: caller, Command: cmd}
	encoded := consensus.Encode(&p, command.Size(&p))
	encoded.Work, encoded.ScanWork = work, scanWork
	return encoded
}

// propose gives a command to this member. done is called when its outcome is known.
func (n *node) propose(caller command.Caller, cmd command.Command, done func(state.Result, error)) {
	pending := n.pend(caller, cmd, done)
	if pending.Grows && n.world.cfg.Bug == RefuseAndDo && n.member.Status().DiskFull {
		pending.Grows = false
		n.step(consensus.Propose{Commands: []consensus.EncodedCommand{pending}})
		n.waiters.Fail([]uint64{pending.Number}, command.DiskFull)
		return
	}
	in := consensus.Propose{Commands: []consensus.EncodedCommand{pending}}
	forwarded := !n.member.Status().Leads
	n.step(in)
	if forwarded && n.world.cfg.Bug == ForwardTwice && n.world.chance(0.05) {
		n.step(in)
	}
}

// readIndex calls done once this member has applied everything that was acknowledged before.
func (n *node) readIndex(done func(error)) {
	if n.world.cfg.Bug == LocalRead {
		n.later(0, func() { done(nil) })
		return
	}
	n.nextRead++
	n.reads[n.nextRead] = done
	n.step(consensus.Read{ID: n.nextRead})
}

func (n *node) readReady(r consensus.ReadReady) {
	for _, id := range r.IDs {
		done := n.reads[id]
		if done == nil {
			continue
		}
		delete(n.reads, id)
		if r.Index <= n.applied {
			done(nil)
			continue
		}
		n.waiting = append(n.waiting, readWait{r.Index, done})
	}
}

// touch notes that the client of a session is alive. It returns false if this member may not confirm that the session
// lives.
func (n *node) touch(id int64, timeoutMS int64, heard *consensus.RecentTouches) bool {
	n.touched[id] = true
	s := n.member.Status()
	return s.SessionIsLive(heard, n.clock().MonotonicMS, timeoutMS)
}
