package state

import "github.com/okapi-kv/okapi/internal/core/command"

// prefetchList lists what some commands will look up first. With many keys, a command spends most of its time waiting
// for memory. Look-ups of several commands can wait at the same time.
type prefetchList struct {
	keys, paths []string
}

// run loads what the commands will look up first into the processor's cache. It changes no state. For a single command
// it would gain nothing.
func (a *prefetchList) run(m *Machine, next []command.Proposal) {
	for i := range next {
		a.add(next[i].Command)
	}
	a.load(m)
}

// runOps is run for the operations of a txn or multi. Call it before operation i. At the beginning of each step, it
// loads what the operations of that step will look up.
func (a *prefetchList) runOps(m *Machine, ops []command.Command, i int) {
	if i%stepProposals != 0 || len(ops)-i < 2 {
		return
	}
	for _, op := range ops[i:min(i+stepProposals, len(ops))] {
		a.add(op)
	}
	a.load(m)
}

// load loads what is listed, and empties the list.
func (a *prefetchList) load(m *Machine) {
	plainOf(m).Prefetch(a.keys)
	treeOf(m).Prefetch(a.paths)
	clear(a.keys)
	clear(a.paths)
	a.keys, a.paths = a.keys[:0], a.paths[:0]
}

// add lists the keys and paths of a command. Looking up a key that it leaves out only takes longer.
func (a *prefetchList) add(c command.Command) {
	switch c := c.(type) {
	case *command.Put:
		a.keys = append(a.keys, c.Key)
	case *command.Txn:
		if len(c.Success) == 1 {
			a.add(c.Success[0])
		}
	case *command.SetData:
		a.paths = append(a.paths, c.Path)
	case *command.Create:
		a.paths = append(a.paths, c.Path, ParentOf(c.Path))
	case *command.Delete:
		a.paths = append(a.paths, c.Path, ParentOf(c.Path))
	}
}

// Prefetch loads plain keys that will be read soon into the processor's cache, as Apply does for its commands. It
// returns how many of them it has found: most of those that exist, and no others.
func (v View) Prefetch(keys []string) (seen int) { return plainOf(v.m).Prefetch(keys) }
