package sim

import (
	"fmt"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// restorer restores a subtree to earlier times, again and again, while a writer changes it and faults go on. If the
// member that runs a restore ends, another one runs it. A restorer has its own random source, as watchers have.
type restorer struct {
	world *World
	rng   *rand.Rand
	count int // changes by the writer
	past  []historyPoint
}

// historyPoint is a position in the history of the store.
type historyPoint struct {
	seq  uint64
	zxid int64
}

// restoredPath is the subtree that is restored. It has no other writers.
const restoredPath = "/r"

func newRestorer(w *World) *restorer {
	return &restorer{world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x726573746f7265))}
}

// begin starts the restorer, in half of the runs.
func (r *restorer) begin() {
	if r.rng.IntN(2) == 0 {
		r.world.after(second, r.write)
		r.world.after(2*second, r.work)
	}
}

// pickNode returns a random member; nil if that one does not serve now.
func (r *restorer) pickNode() *node {
	n := r.world.nodes[r.rng.IntN(len(r.world.nodes))]
	if !n.up || !n.serving || n.pausedUntil > r.world.now || n.levelAt() < command.LevelEdits {
		return nil
	}
	return n
}

// over returns true near the end of the run.
func (r *restorer) over() bool {
	return r.world.now > r.world.cfg.FaultTime+r.world.cfg.HealTime-10*second
}

// write changes something in the subtree.
func (r *restorer) write() {
	if r.over() {
		return
	}
	r.world.after(r.rng.Int64N(100*millisecond), r.write)
	n := r.pickNode()
	if n == nil {
		return
	}
	path := restoredPath
	for range 1 + r.rng.IntN(3) {
		path += "/" + []string{"a", "a-b", "b"}[r.rng.IntN(3)]
	}
	r.count++
	var c command.Command = &command.Put{Key: settings().TreePrefix + path, Value: fmt.Appendf(nil, "%d", r.count)}
	switch r.rng.IntN(8) {
	case 0, 1:
		c = &command.DeleteRange{Key: settings().TreePrefix + path, End: settings().TreePrefix + path + "0"}
	case 2:
		c = &command.SetACL{
			Path:    path,
			Version: command.AnyVersion,
			ACL:     []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: fmt.Sprintf("ann:%d", r.count)}},
		}
	}
	n.propose(command.Caller{}, c, func(state.Result, error) {})
}

// work starts a restore, and remembers the current position for a later one.
func (r *restorer) work() {
	w, n := r.world, r.pickNode()
	if r.over() {
		return
	}
	if n == nil {
		w.after(100*millisecond, r.work)
		return
	}
	n.store.Read(func(v state.View) { r.past = append(r.past, historyPoint{v.Seq(), v.Zxid()}) })
	r.past = r.past[max(0, len(r.past)-8):]
	r.restore(r.past[r.rng.IntN(len(r.past))])
}

// restore restores the subtree to an earlier position, at any member that serves.
func (r *restorer) restore(then historyPoint) {
	w, n := r.world, r.pickNode()
	if r.over() {
		return
	}
	if n == nil {
		w.after(100*millisecond, func() { r.restore(then) })
		return
	}
	n.readIndex(func(err error) {
		if err != nil || !n.up {
			w.after(100*millisecond, func() { r.restore(then) })
			return
		}
		e := &restoreRun{restorer: r, node: n, epoch: n.epoch}
		n.store.Read(func(v state.View) { e.begun = historyPoint{v.Seq(), v.Zxid()} })
		e.then, e.release = then, n.store.PinView(min(then.seq, e.begun.seq), nil)
		e.who = w.check.restores.began(then, e.begun)
		e.plan = job.New(job.Job{
			Kind:      job.Restore,
			Subtree:   state.Subtree{Name: restoredPath, Node: true, Deep: true},
			BeginSeq:  e.begun.seq,
			SourceSeq: min(then.seq, e.begun.seq),
			StepBytes: 1 + r.rng.IntN(60),
		})
		e.step()
	})
}

// restoreRun is a restore at one process of a member.
type restoreRun struct {
	*restorer
	node        *node
	epoch       int
	then, begun historyPoint
	release     func()
	who         command.Caller
	plan        *job.Plan
	left        []job.Skipped
}

// step takes the next step of the restore.
func (e *restoreRun) step() {
	n, w := e.node, e.world
	if n.epoch != e.epoch { // the process has ended: another one runs the restore
		w.after(0, func() { e.restore(e.then) })
		return
	}
	var step job.Step
	var code state.Code
	var end historyPoint
	n.store.Read(func(v state.View) {
		step, code = e.plan.Next(state.Browse(v, &e.who))
		end = historyPoint{v.Seq(), v.Zxid()}
	})
	e.left = append(e.left, step.Skipped...)
	switch {
	case code == state.Compacted: // the position is too old
	case code != state.OK:
		w.fail("a restore at member %d comes to %v", n.id, code)
	case step.Done:
		w.check.restores.ended(e.then, e.begun, end, e.left)
	case step.Edit == nil:
		n.later(0, e.step)
		return
	default:
		n.propose(e.who, step.Edit, e.took)
		return
	}
	e.release()
	w.after(e.rng.Int64N(second), e.work)
}

// took handles the result of a step.
func (e *restoreRun) took(r state.Result, err error) {
	if !e.plan.Finish(r, err) {
		e.world.fail("a restore cannot go on: %v %s", r.Code, r.Detail)
	}
	e.world.after(e.rng.Int64N(20*millisecond), e.step)
}
