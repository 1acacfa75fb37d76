package sim

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Durations and times are in microseconds of simulated time.
const (
	millisecond = int64(1000)
	second      = 1000 * millisecond
)

// event is something that happens at a time. Events at the same time happen in the order in which they were scheduled.
type event struct {
	at, order int64
	run       func()
}

type eventQueue []event

func (q eventQueue) Len() int { return len(q) }
func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(x any)   { *q = append(*q, x.(event)) }
func (q *eventQueue) Pop() any {
	old := *q
	e := old[len(old)-1]
	*q = old[:len(old)-1]
	return e
}

// simWatchers is the number of clients that watch, in each run.
const simWatchers = 4

// World is the state of one run.
type World struct {
	cfg     Config
	rng     *rand.Rand
	now     int64
	order   int64
	queue   eventQueue
	nodes   []*node
	net     network
	check   *checks
	clients []*client

	electionCrashes *electionCrashes
	upgrades        *upgrades
	dataDamage      *dataDamage
	slowness        *slowness
	following       *following
	backups         *backups
	changing        int // membership changes that were proposed lately

	watchers  []*watcher
	zkClients []*zkClient

	failure error    // the first violation
	trace   []string // the last events, for the report of a failure
	events  int
	healed  bool
	resting bool
	crossed crossings
}

// Result says how a run ended, and how much of everything happened in it.
type Result struct {
	Err     error
	Trace   []string
	Events  int
	Done    int // operations with a known result
	NotDone int
	Unknown int
	// Refused is the number of commands that were refused because disks were full.
	Refused int
	Crashes int
	// Changed is the number of membership changes.
	Changed int
	// Damaged is the number of damaged data directories. Replaced is how many of their members were refused and
	// replaced.
	Damaged, Replaced int
	// Watched is the number of events that etcd's watchers received.
	Watched int
	// Replies and ClientEvents are the numbers of replies and events that ZooKeeper clients received.
	Replies, ClientEvents int
	Coverage              Coverage
	// Allowed and Forbidden are the numbers of calls by etcd users that were permitted and refused.
	Allowed, Forbidden int
	// Restores is the number of restores that ended, and Restored the number of their transactions.
	Restores, Restored int
	// Backups counts what happened to archives and backups.
	Backups BackupCounts
	// Fingerprint is equal for two runs of the same seed.
	Fingerprint uint64
}

// Run runs one seed.
func Run(cfg Config) Result {
	w := newWorld(cfg)
	w.step(w.run)
	return w.result()
}

func newWorld(cfg Config) *World {
	w := &World{cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 0x6f6b617069))}
	w.check, w.crossed = newChecks(w), newCrossings(w)
	w.net.world = w
	w.electionCrashes, w.upgrades, w.dataDamage = newElectionCrashes(w), newUpgrades(w), newDataDamage(w)
	w.slowness, w.following, w.backups = newSlowness(w), newFollowing(w), newBackups(w)
	return w
}

// run lets the faults happen, then heals the cluster and checks it.
func (w *World) run() {
	cfg := w.cfg
	for id := 1; id <= cfg.Members; id++ {
		w.nodes = append(w.nodes, newNode(w, uint64(id)))
	}
	if err := cfg.Beginning.restore(w); err != nil {
		w.fail("begin with a backup: %v", err)
	}
	for _, n := range w.nodes {
		n.start()
	}
	for i := range cfg.Clients {
		w.clients = append(w.clients, newClient(w, i))
	}
	for i := range simWatchers {
		w.watchers = append(w.watchers, newWatcher(w, i))
	}
	for i := range cfg.ZKClients {
		w.zkClients = append(w.zkClients, newZKClient(w, i))
	}
	w.after(0, w.nemesis)
	w.after(0, newDiskClockFaults(w).make)
	if cfg.Follow {
		w.following.begin()
	} else {
		w.useCluster()
	}
	w.upgrades.begin()
	w.dataDamage.begin()
	w.backups.begin()
	for range cfg.EarlyMembers {
		w.joinEarly()
	}
	if cfg.script != nil {
		cfg.script(w)
	}
	w.until(cfg.FaultTime)
	w.heal()
	if w.cfg.WritePause > 0 {
		w.after(quietTime-1, w.check.quorums.settled)
	}
	w.after(cfg.HealTime-5*second, w.check.service.probe)
	w.until(cfg.FaultTime + cfg.HealTime)
	w.rest()
	if w.failure == nil {
		w.check.end()
	}
	w.backups.end()
	w.following.stop()
	for _, n := range w.nodes {
		n.abandon()
	}
}

// useCluster starts the clients that do special work.
func (w *World) useCluster() {
	w.after(second, newCompactor(w).compact)
	newAdministrator(w).begin()
	newCounter(w).begin()
	newRestorer(w).begin()
	w.after(second, newEditor(w).edit)
}

func (w *World) result() Result {
	c := w.check
	return Result{
		Err: w.failure, Trace: w.trace, Events: w.events, Done: c.acked.done, NotDone: c.acked.notDone, Unknown: c.acked.unknown,
		Refused: c.acked.refused, Crashes: c.crashes, Changed: c.changed, Damaged: w.dataDamage.damaged, Replaced: w.dataDamage.replaced, Watched: c.watched,
		Replies: c.sessions.replies, ClientEvents: c.events.told, Coverage: w.crossed.total(),
		Allowed: c.rights.allowed, Forbidden: c.rights.refused, Restores: c.restores.done, Restored: len(c.restores.own), Fingerprint: c.log.fingerprint,
		Backups: w.backups.counts,
	}
}

// after schedules fn to run after a delay.
func (w *World) after(delay int64, fn func()) {
	w.order++
	heap.Push(&w.queue, event{at: w.now + max(0, delay), order: w.order, run: fn})
}

// until runs events up to a time, or until the first violation.
func (w *World) until(t int64) {
	for len(w.queue) > 0 && w.queue[0].at <= t && w.failure == nil {
		e := heap.Pop(&w.queue).(event)
		w.now = e.at
		w.events++
		w.step(e.run)
	}
	w.now = max(w.now, t)
}

// rest lets the run go on until the newest entry has had time to reach all members: a session may expire just before
// the end. ZooKeeper clients do not connect again meanwhile, because on slow links some would do so all the time, each
// time with an entry. If entries never stop, rest gives up, and the checks decide.
func (w *World) rest() {
	w.resting = true
	w.until(w.now + 2*second) // for what is pending
	for range 10 {
		w.until(w.check.log.lastAt + 2*second)
	}
}

// step runs one event, or the whole run. A panic of the production code is a violation like any other.
func (w *World) step(run func()) {
	defer func() {
		if p := recover(); p != nil {
			w.fail("%v\n%s", p, stack())
		}
	}()
	run()
}

// fail records a violation. The first one ends the run.
func (w *World) fail(format string, args ...any) {
	if w.failure == nil {
		w.failure = fmt.Errorf("at %s: %s", stamp(w.now), fmt.Sprintf(format, args...))
	}
}

// traceSize is the number of events that a report shows, at least.
const traceSize = 400

// note adds a line to the trace.
func (w *World) note(format string, args ...any) {
	if len(w.trace) == 2*traceSize {
		w.trace = append(w.trace[:0], w.trace[traceSize:]...)
	}
	w.trace = append(w.trace, stamp(w.now)+" "+fmt.Sprintf(format, args...))
}

func stamp(t int64) string {
	return strings.TrimSpace(fmt.Sprintf("%10.6fs", float64(t)/float64(second)))
}

// chance returns true with probability p.
func (w *World) chance(p float64) bool { return w.rng.Float64() < p }

// between draws a duration between lo and hi.
func (w *World) between(lo, hi int64) int64 {
	if hi <= lo {
		return lo
	}
	return lo + w.rng.Int64N(hi-lo)
}

// heal ends all faults: every member is up and linked. A pause ends by itself, because everything that it holds up,
// ticks too, is only put off until then.
func (w *World) heal() {
	w.healed = true
	w.net.heal()
	w.note("healed")
	for _, n := range w.nodes {
		n.drive.limitBytes, n.drive.stalledUntil = 0, 0
		n.drive.setFaults(vfs.Faults{})
		if !n.up && !n.left {
			n.start()
		}
	}
}
