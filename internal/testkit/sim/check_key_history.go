package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// history is the simulator's own record of all changes of keys. Nothing is ever dropped from it.
type history struct {
	world       *World
	plain, tree []watchEvent
	upTo        int64 // the newest revision in the record
	// compacted is the highest revision at which a client had the history compacted. Older changes of plain keys may be
	// gone.
	compacted int64
}

// begin starts the record at the revision of a backup that the cluster starts with.
func (h *history) begin(v state.View) { h.upTo, h.compacted = v.Revision(), v.CompactRevision() }

// applied records the changes of an entry, when the first member has applied it.
func (h *history) applied(n *node) {
	n.store.Read(func(v state.View) {
		if v.Revision() > h.upTo {
			h.plain, h.tree = h.changes(h.plain, v.Log(false)), h.changes(h.tree, v.Log(true))
			h.upTo = v.Revision()
		}
	})
}

// changes appends the new changes in a log to list.
func (h *history) changes(list []watchEvent, log state.ChangeLog) []watchEvent {
	from := h.upTo + 1
	if h.world.cfg.Follow { // The tree has no history before the revisions of a followed etcd.
		from = max(from, log.Floor())
	}
	log.Each(from, func(ch *state.Change) bool {
		kv := ch.KeyValue()
		list = append(list, watchEvent{ch.Revision, ch.Key, string(kv.Value), kv.Lease, ch.Deleted})
		return true
	})
	return list
}

// at returns the value of a key at a revision, and whether the key existed.
func (h *history) at(key string, revision int64) (value string, found bool) {
	events := h.plain
	if strings.HasPrefix(key, settings().TreePrefix) {
		events = h.tree
	}
	for _, e := range events {
		if e.Revision > revision {
			break
		}
		if e.Key == key {
			value, found = e.Value, !e.Deleted
		}
	}
	return value, found
}

// leaseKeys returns the plain keys that are attached to a lease at a revision.
func (h *history) leaseKeys(id, revision int64) []string {
	has := map[string]bool{}
	for _, e := range h.plain {
		if e.Revision > revision {
			break
		}
		if e.Lease == id && !e.Deleted {
			has[e.Key] = true
		} else if len(has) > 0 {
			delete(has, e.Key)
		}
	}
	return slices.Sorted(maps.Keys(has))
}

// compactor is a client that compacts the history of plain keys. It has its own random source, as watchers have.
type compactor struct {
	login *login
	world *World
	rng   *rand.Rand
}

func newCompactor(w *World) *compactor {
	return &compactor{login: newLogin(w, "root"), world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x636f6d70616374))}
}

// compact proposes to keep only the newest revisions, now and then.
func (c *compactor) compact() {
	w := c.world
	if w.cfg.Compact == 0 || w.now > w.cfg.FaultTime+w.cfg.HealTime-8*second {
		return
	}
	w.after(second/4+c.rng.Int64N(2*second), func() { w.afterQuiet(c.compact) })
	n := w.nodes[c.rng.IntN(len(w.nodes))]
	if c.rng.Float64() >= w.cfg.Compact || !n.up || !n.serving || n.pausedUntil > w.now {
		return
	}
	var revision int64
	n.store.Read(func(v state.View) { revision = v.Revision() - c.rng.Int64N(10) })
	c.login.callAt(n, func(who command.Caller, err error) {
		if err != nil {
			return
		}
		n.propose(who, &command.Compact{Revision: revision}, func(r state.Result, err error) {
			w.note("n%d is asked to compact at %d: %v %v", n.id, revision, r.Code, err)
			c.login.sawCode(r.Code)
			if err == nil && r.Code != state.OK && !forbids(r.Code) && (r.Code != state.Compacted || revision > w.check.history.compacted) {
				w.fail("a compaction at revision %d, with the last one at %d, ends with %v", revision, w.check.history.compacted, r.Code)
			}
		})
	})
}
