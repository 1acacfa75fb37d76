package sim

import (
	"fmt"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// editor is a client that changes znodes and keys in one transaction, as the program okapi does: each item only if it
// is unchanged since it was read. Each edit also writes the two pairedKeys, which have no other writer, so they are
// always equal. An editor has its own random source, as watchers have.
type editor struct {
	world *World
	login *login
	rng   *rand.Rand
	count int
}

// pairedKeys are the two keys that must always be equal.
var pairedKeys = [2]string{"e0", "e1"}

func newEditor(w *World) *editor {
	return &editor{world: w, login: newLogin(w, etcdUsers[0]), rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x656469746f72))}
}

// edit makes an edit now and then, once the members know that command.
func (e *editor) edit() {
	w := e.world
	if w.now > w.cfg.FaultTime+w.cfg.HealTime-8*second {
		return
	}
	w.after(100*millisecond+e.rng.Int64N(second), func() { w.afterQuiet(e.edit) })
	n := w.nodes[e.rng.IntN(len(w.nodes))]
	if !n.up || !n.serving || n.pausedUntil > w.now || n.levelAt() < command.LevelEdits {
		return
	}
	e.login.callAt(n, func(who command.Caller, err error) {
		if err != nil || !n.up {
			return
		}
		e.count++
		value := fmt.Sprintf("edit %d", e.count)
		c := &command.Edit{Parents: command.NodeImplicit, Items: []command.EditItem{{Name: pairedKeys[0], Data: []byte(value)}}}
		n.store.Read(func(v state.View) {
			for range 1 + e.rng.IntN(3) {
				c.Items = append(c.Items, e.item(state.Browse(v, &who), value))
			}
		})
		c.Items = append(c.Items, command.EditItem{Name: pairedKeys[1], Data: []byte(value)})
		n.propose(who, c, func(r state.Result, err error) {
			if err == nil {
				w.check.rights.writes(who, value, r)
				e.login.sawCode(r.Code)
				w.crossed.edited(r.Code)
			}
		})
	})
}

// item draws one item of an edit. ZooKeeper's clients use the same znodes.
func (e *editor) item(b state.Browser, value string) command.EditItem {
	paths := []string{"/t0", "/t1", "/z", "/z/a", "/z/b", "/z/a/c", "/c/a", "/l/a", "/p/a", "/e/a", "/e/b"}
	it := command.EditItem{Node: true, Name: paths[e.rng.IntN(len(paths))], Data: []byte(value), Remove: e.rng.IntN(4) == 0, KeepData: e.rng.IntN(8) == 0}
	if now, code := b.Item(it.Name, true); code == state.OK {
		it.If, it.Changed, it.Aversion = command.IfUnchanged, now.Stat.Mzxid, now.Stat.Aversion
	} else if !it.Remove {
		it.If, it.KeepData = command.IfAbsent, false
	}
	if e.rng.IntN(4) == 0 {
		it.ACL = []command.ACL{
			{Perms: command.PermAll, Scheme: "world", ID: "anyone"},
			{Perms: command.PermRead, Scheme: "ip", ID: "10.0.0.1"},
		}[:1+e.rng.IntN(2)]
	}
	if e.rng.IntN(4) == 0 {
		it.Kind, it.TTL = command.NodeTTL, 2000
	}
	return it
}

// editsAreWhole checks that no revision shows half of an edit.
func (h *history) editsAreWhole() {
	latest := map[string]watchEvent{}
	for i, ev := range h.plain {
		if ev.Key == pairedKeys[0] || ev.Key == pairedKeys[1] {
			latest[ev.Key] = ev
		}
		whole := i+1 == len(h.plain) || h.plain[i+1].Revision > ev.Revision
		if a, b := latest[pairedKeys[0]], latest[pairedKeys[1]]; whole && (a.Revision != b.Revision || a.Value != b.Value) {
			h.world.fail("at revision %d key %s is %q and key %s is %q, which are always written at once",
				ev.Revision, pairedKeys[0], a.Value, pairedKeys[1], b.Value)
			return
		}
	}
}
