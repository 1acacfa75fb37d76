package model

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// edit draws an Edit, or the feature level that it needs.
func (g *generator) edit() scripted {
	if g.model.membership.level < command.LevelEdits && g.oneIn(10) {
		return scripted{proposal: command.Proposal{Command: &command.SetLevel{Level: command.LevelEdits}}}
	}
	if g.oneIn(300) {
		return scripted{proposal: command.Proposal{Command: &command.SetLevel{Level: pick(g, []uint64{command.LevelCounters, command.LevelLastACL})}}}
	}
	e := &command.Edit{Parents: pick(g, []command.NodeKind{0, 0, 1, 1, 4, 4, 3})}
	for range g.r.IntN(5) {
		it := g.editItem()
		// compareReadable knows only one ACL for each revision.
		if !slices.ContainsFunc(e.Items, func(other command.EditItem) bool { return other.Name == it.Name }) {
			e.Items = append(e.Items, it)
		}
	}
	if g.oneIn(4) { // a node with everything below it
		root := g.path()
		for _, path := range g.model.nodes.paths(func(path string, _ *node) bool { return path == root || strings.HasPrefix(path, root+"/") }) {
			e.Items = append(e.Items, command.EditItem{Node: true, Name: path, Remove: true})
		}
	}
	g.r.Shuffle(len(e.Items), func(i, j int) { e.Items[i], e.Items[j] = e.Items[j], e.Items[i] })
	caller := g.etcdCaller()
	if g.oneIn(4) {
		caller.Identities = g.zookeeperCaller(0).Identities
	}
	return scripted{proposal: command.Proposal{Caller: caller, Command: e}}
}

// editItem draws an item whose condition is mostly true.
func (g *generator) editItem() command.EditItem {
	it := command.EditItem{
		Node: g.r.IntN(100) < g.mix.inTree, Data: g.data(), Remove: g.oneIn(5), KeepData: g.oneIn(4), DropLease: g.oneIn(5),
		If: pick(g, []command.Condition{0, 0, 0, 0, command.IfAbsent, command.IfPresent, command.IfMissing, command.IfUnchanged, command.IfUnchanged}),
	}
	if g.oneIn(200) {
		it.If = 5
	}
	if !it.Node {
		it.Name = pick(g, keyUniverse)
		if prefix := g.model.settings.TreePrefix; prefix != "" && g.oneIn(50) {
			it.Name = pick(g, []string{"", prefix, prefix + "/a"})
		}
		if k := g.model.keys.live[it.Name]; k != nil {
			it.Changed = k.modRevision - int64(g.r.IntN(5)/4)
		}
		return it
	}
	if it.Name = g.anyPath(); g.oneIn(2) {
		it.Name = g.path()
	}
	if n := g.model.nodes.live[it.Name]; n != nil {
		it.Changed, it.Aversion = n.mzxid-int64(g.r.IntN(8)/7), n.aversion+int32(g.r.IntN(8)/7)
	}
	if g.model.membership.level >= command.LevelCounters && g.oneIn(6) {
		it.Counter = g.r.Int32N(40)
	}
	if g.oneIn(3) {
		it.ACL = g.acl()
	}
	if g.oneIn(4) {
		it.Kind, it.TTL = pick(g, []command.NodeKind{1, 1, 2, 2, 3, 4, 5}), 0
		if it.Kind == command.NodeTTL || g.oneIn(9) {
			it.TTL = pick(g, []int64{1, 500, 2000, maxTTL, maxTTL + 1, -1})
		}
	}
	return it
}
