package watch

import (
	"strings"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Span is a set of keys in etcd's form (rpc.proto, WatchCreateRequest). If End is empty, it is Key alone. If End is
// "\x00", it is every key from Key on. Otherwise it is the keys in [Key, End).
type Span struct {
	Key, End string
}

// openEnd is the End of a span without an upper bound.
const openEnd = "\x00"

// Contains returns whether the key is in the span.
func (s Span) Contains(key string) bool {
	switch s.End {
	case "":
		return key == s.Key
	case openEnd:
		return key >= s.Key
	default:
		return key >= s.Key && key < s.End
	}
}

// Empty returns whether the span can have no key.
func (s Span) Empty() bool { return s.End != "" && s.End != openEnd && s.Key >= s.End }

// prefix returns whether the span is all keys with a common prefix, and that prefix.
func (s Span) prefix() (string, bool) {
	if s.End == openEnd {
		return "", s.Key <= "\x00" // a key is never empty, so "\x00" is the lowest
	}
	n := len(s.End)
	if n == 0 || n > len(s.Key) {
		return "", false
	}
	// For a prefix, End is Key up to its last byte that is not 0xff, and that byte is one higher.
	for _, b := range []byte(s.Key[n:]) {
		if b != 0xff {
			return "", false
		}
	}
	ok := s.Key[:n-1] == s.End[:n-1] && s.Key[n-1] != 0xff && s.Key[n-1]+1 == s.End[n-1]
	return s.Key, ok
}

// Interest has the watches of one key space, and finds those that a changed key concerns. W is the caller's id of a
// watch.
//
// # Idea
//
// Watches with equal spans form a group, so ten thousand watches of one prefix are found in one step. There are three
// structures for groups:
//
//   - A map finds single keys.
//   - Another map finds prefixes. Nearly all ranges are prefixes in practice. Match looks up the beginnings of the
//     changed key, but only those whose length a watched prefix has. That is a handful of look-ups, whatever the number
//     of prefixes.
//   - An interval tree finds all other ranges.
//
// # Why not simpler
//
// The interval tree alone could serve all three. But with many single keys or nested prefixes, it would compare strings
// at every level, where a map needs one look-up.
type Interest[W comparable] struct {
	watches  map[W]groupIndex[W]
	keys     map[string]*group[W]
	prefixes map[string]*group[W]
	lengths  lengths // of the watched prefixes
	ranges   intervalTree[W]
	matched  []*group[W] // during Match
}

// group has all watches with the same span.
type group[W comparable] struct {
	span    Span
	watches []W
	// first and last are the revisions that have matched during Match; last is 0 for none.
	first, last int64
}

// groupIndex is the position of a watch in its group.
type groupIndex[W comparable] struct {
	group *group[W]
	index int
}

// NewInterest returns an Interest without watches.
func NewInterest[W comparable]() *Interest[W] {
	return &Interest[W]{watches: map[W]groupIndex[W]{}, keys: map[string]*group[W]{}, prefixes: map[string]*group[W]{}}
}

// Len returns the number of watches.
func (n *Interest[W]) Len() int { return len(n.watches) }

// Each calls fn for each watch, in no particular order. fn must not call the Interest.
func (n *Interest[W]) Each(fn func(W)) {
	for w := range n.watches { // the doc allows any order
		fn(w)
	}
}

// Add registers a watch under an id that must not be in use. It copies the strings of the span if it keeps them. A
// watch with an empty span never matches.
func (n *Interest[W]) Add(id W, s Span) {
	_, taken := n.watches[id]
	invariant.Assert(!taken, "a watch is registered once")
	g := n.group(s)
	n.watches[id] = groupIndex[W]{g, len(g.watches)}
	g.watches = append(g.watches, id)
}

// group returns the group of a span. If there is none, it makes one.
func (n *Interest[W]) group(s Span) *group[W] {
	prefix, isPrefix := s.prefix()
	var g *group[W]
	switch {
	case s.End == "":
		g = n.keys[s.Key]
	case isPrefix:
		g = n.prefixes[prefix]
	default:
		g = n.ranges.find(s)
	}
	if g != nil {
		return g
	}
	g = &group[W]{span: Span{strings.Clone(s.Key), strings.Clone(s.End)}}
	switch {
	case s.End == "":
		n.keys[g.span.Key] = g
	case isPrefix:
		prefix, _ = g.span.prefix() // a part of the copied key
		n.prefixes[prefix] = g
		n.lengths.add(len(prefix), 1)
	default:
		n.ranges.insert(g)
	}
	return g
}

// Remove removes a watch. It ignores an unknown id.
func (n *Interest[W]) Remove(id W) {
	p, ok := n.watches[id]
	if !ok {
		return
	}
	delete(n.watches, id)
	g := p.group
	last := len(g.watches) - 1
	if p.index != last {
		g.watches[p.index] = g.watches[last]
		n.watches[g.watches[p.index]] = p
	}
	g.watches = shrink(g.watches)
	if last == 0 {
		n.drop(g)
	}
}

// drop removes a group that has no watches.
func (n *Interest[W]) drop(g *group[W]) {
	prefix, isPrefix := g.span.prefix()
	switch {
	case g.span.End == "":
		delete(n.keys, g.span.Key)
	case isPrefix:
		delete(n.prefixes, prefix)
		n.lengths.add(len(prefix), -1)
	default:
		n.ranges.remove(g)
	}
}

// ChangedKey is a key, and the revision of one of its changes.
type ChangedKey struct {
	Key      string
	Revision int64
}

// Match calls wake once for each watch whose span has some of the keys, with the first and the last such revision. So
// the cost of a group is its changes plus its watches, not their product. The revisions are positive and ascending.
// The order of the calls is deterministic. wake must not call the Interest.
func (n *Interest[W]) Match(changes []ChangedKey, wake func(id W, first, last int64)) {
	for _, c := range changes {
		n.eachGroup(c.Key, func(g *group[W]) {
			if g.last == 0 {
				g.first, n.matched = c.Revision, append(n.matched, g)
			}
			g.last = c.Revision
		})
	}
	for _, g := range n.matched {
		for _, id := range g.watches {
			wake(id, g.first, g.last)
		}
		g.last = 0
	}
	clear(n.matched)
	n.matched = n.matched[:0]
}

// eachGroup calls fn for each group whose span has the key.
func (n *Interest[W]) eachGroup(key string, fn func(*group[W])) {
	if g := n.keys[key]; g != nil {
		fn(g)
	}
	for _, l := range n.lengths {
		if l.bytes > len(key) {
			break
		}
		if g := n.prefixes[key[:l.bytes]]; g != nil {
			fn(g)
		}
	}
	n.ranges.match(key, fn)
}
