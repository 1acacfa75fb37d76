package state

import (
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TryReplay returns the code that a transaction of the followed ZooKeeper would get, and the checksum of the copy after
// it. It changes nothing: it applies the transaction to a new machine that has only the znodes that it depends on.
// That machine has no leases of keys, so the code is never LeaseExists. It is Stale if the result is unknown.
func (v View) TryReplay(c *command.Replay) (checksum int64, code Code) {
	now := v.m.following
	if now.Phase != command.Following || v.zxid != v.m.zxid { // In the middle of an entry, the checksum is ahead of v.
		return 0, Stale
	}
	part := New(0)
	var out Output
	apply := func(c command.Command) Code {
		batch := command.Batch{Time: v.time, Proposals: []command.Proposal{{Command: c}}}
		part.Apply(&Entry{Index: part.index + 1, Term: v.term, Batch: batch}, &out, nil)
		return out.Results[0].Code
	}
	setup := []command.Command{&command.Bootstrap{}, &command.SetLevel{Level: v.m.level}, &command.Follow{Phase: command.Copying, Term: v.term}}
	for _, one := range v.copiesFor(c) {
		setup = append(setup, &command.Replay{Changes: []command.Change{one}, Term: v.term})
	}
	for _, one := range append(setup, &command.Follow{Phase: command.Following, Zxid: v.zxid, Term: v.term}) {
		if apply(one) != OK {
			return 0, Stale
		}
	}
	others := now.checksum - part.following.checksum
	code = apply(c)
	return others + part.following.checksum, code
}

// copiesFor returns the changes that copy the sessions and znodes on which a transaction depends, in a valid order.
func (v View) copiesFor(c *command.Replay) []command.Change {
	var sessions, znodes []command.Change
	open := func(id int64) {
		if _, is := v.Session(id); is {
			sessions = append(sessions, command.Change{Kind: command.ChangeOpen, Owner: id})
		}
	}
	for i := range c.Changes {
		open(c.Changes[i].Owner)
	}
	for _, path := range v.pathsFor(c) {
		if z, is := v.ZnodeAt(path); is {
			open(z.Owner)
			znodes = append(znodes, z.CopyChange(path))
		}
	}
	return append(sessions, znodes...)
}

// pathsFor returns the paths on which a transaction depends, with their ancestors, sorted.
func (v View) pathsFor(c *command.Replay) []string {
	paths, steps := map[string]bool{rootPath: true}, v.stepper()
	add := func(path string) {
		for ; !paths[path]; path = ParentOf(path) {
			paths[path] = true
		}
	}
	for i := range c.Changes {
		one := &c.Changes[i]
		if one.Kind == command.ChangeClose {
			for _, path := range v.Ephemerals(one.Owner) {
				add(path)
			}
		}
		if validPath(one.Path) != "" {
			continue
		}
		add(one.Path)
		if one.Kind == command.ChangeDelete || one.Kind == command.ChangeCreate {
			left := len(c.Changes) // The transaction cannot delete that many, so more make no difference.
			v.m.walkChildren(one.Path, v.seq, func(child string, _ *znode) bool {
				add(child)
				left--
				return left > 0
			}, &steps)
		}
	}
	return slices.Sorted(maps.Keys(paths))
}
