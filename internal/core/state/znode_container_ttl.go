package state

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// reapable has the paths of all containers and TTL nodes: the znodes that may be reaped. It follows from the tree, so
// it is in no snapshot and no digest. It has parts, so that a walk through it can be divided into steps.
type reapable struct {
	parts [reapableParts]map[string]struct{}
	count int
}

const reapableParts = 256

// part returns the part that a path belongs to.
func (s *reapable) part(path string) *map[string]struct{} {
	var h uint32
	for i := range len(path) {
		h = h*31 + uint32(path[i])
	}
	return &s.parts[h%reapableParts]
}

// add adds a path.
func (s *reapable) add(path string) {
	p := s.part(path)
	s.count -= len(*p)
	*p = attach(*p, path)
	s.count += len(*p)
}

// remove drops a path that may be there.
func (s *reapable) remove(path string) {
	if s.count == 0 {
		return
	}
	p := s.part(path)
	s.count -= len(*p)
	*p = detach(*p, path)
	s.count += len(*p)
}

// isReapable says whether nodes of a kind may be reaped.
func isReapable(k nodeKind) bool { return k == container || k == ttlNode }

// settle updates the paths after a command: with containers and TTL nodes that it created and removed, and with znodes
// that have become one, or are none any more.
func (s *reapable) settle(m *Machine) {
	for _, path := range m.cmd.removed {
		s.remove(path)
	}
	for _, path := range m.cmd.reapable {
		if z := m.node(path); z != nil && isReapable(z.kind) {
			s.add(path)
		} else {
			s.remove(path)
		}
	}
}

// stampTTL stores when a TTL node was set, as far as mtime does not say it.
func (z *znode) stampTTL(c clock) {
	if z.kind == ttlNode {
		z.lead = packLead(c.lead)
	}
}

// mayReap says whether a znode is no longer needed (org.apache.zookeeper.server.ContainerManager). It has no children,
// and
//   - a container had a child once, and is not held: a new one is not reaped before its first use;
//   - a TTL node was not set for longer than its TTL. Children that come and go do not count.
func (z *znode) mayReap(c clock) bool {
	switch {
	case z.children > 0:
		return false
	case z.kind == container:
		return z.creates > 0 && !z.isHeld
	default:
		return z.kind == ttlNode && c.steady()-z.mtime-z.lead.ms() > z.ttl
	}
}

// hold keeps a container from ending as a side effect of an Edit. The next deletion of a child decides again.
func (z *znode) hold(level uint64) { z.isHeld = z.kind == container && level >= command.LevelEpochEnds }

// UnheldContainer returns the index of an item that would end a container with a value, because the feature level is
// too low to hold it. It returns -1 if there is none.
func (v View) UnheldContainer(c *command.Edit) int {
	if v.m.level >= command.LevelEpochEnds || v.m.isCopy() {
		return -1
	}
	return slices.IndexFunc(c.Items, func(it command.EditItem) bool {
		z := v.m.node(it.Name)
		if !it.Node || z == nil || z.children > 0 {
			return false
		}
		ends := it.IsRaise() && z.kind == container && z.creates == 0 || it.Kind == command.NodeContainer && z.kind != container && z.creates > 0
		writesValue := func(other command.EditItem) bool { return other.Name == it.Name && len(other.Data) > 0 }
		return ends && (len(z.data) > 0 || slices.ContainsFunc(c.Items, writesValue)) && !slices.ContainsFunc(c.Items, func(other command.EditItem) bool {
			return other.Name == it.Name && other.Kind == command.NodePersistent || !other.Remove && strings.HasPrefix(other.Name, it.Name+"/")
		})
	})
}

// Reapable returns commands for znodes that may be reaped at the given time, in milliseconds since the Unix epoch. It
// returns at most limit of them, in no order. It calls Yield between steps. The commands are checked again when they
// are applied.
func (v View) Reapable(now int64, limit int) []command.Reap {
	var found []command.Reap
	if v.m.isCopy() {
		return nil
	}
	then := clock{now: now}
	if v.m.level >= command.LevelLongHistory {
		then = v.m.clock.at(now, v.m.level)
	}
	for i := range v.m.reapable.parts {
		for path := range v.m.reapable.parts[i] { // in any order: nothing is decided here
			if len(found) == limit {
				return found
			}
			if z := v.m.node(path); z != nil && z.mayReap(then) {
				found = append(found, command.Reap{Path: path, Czxid: z.czxid})
			}
		}
		if v.Yield != nil && len(v.m.reapable.parts[i]) > 0 {
			v.Yield()
		}
	}
	return found
}

// maxTTL is the longest TTL in milliseconds, 40 bits (EphemeralType.TTL.maxValue).
const maxTTL = 1<<40 - 1

// reap deletes a container or TTL node that is no longer needed. The proposer saw an older state, so everything is
// checked again.
func (m *Machine) reap(c *command.Reap) (Code, any) {
	z := m.node(c.Path)
	if z == nil || z.czxid != c.Czxid || !z.mayReap(m.clock) {
		return Stale, nil
	}
	m.removeZnode(c.Path)
	return OK, nil
}

// AnyContainerOrTTL returns the path of a container or TTL node, or "" if there is none.
func (v View) AnyContainerOrTTL() string {
	for _, part := range &v.m.reapable.parts {
		for path := range part { // in any order: it is an example
			if z := v.m.node(path); z != nil && isReapable(z.kind) {
				return path
			}
		}
	}
	return ""
}
