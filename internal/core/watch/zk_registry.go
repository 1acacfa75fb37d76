package watch

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// ConnID identifies a client connection of this member. An id must not be reused while watches are registered for it.
type ConnID uint64

// Kinds is a set of kinds of ZooKeeper watches. On each path, a connection can have each kind once.
type Kinds uint8

// The kinds.
const (
	// Data is the one-shot watch that getData and exists set. exists can set it on a missing znode too. It fires when
	// the znode is created or deleted, or when its data changes.
	Data Kinds = 1 << iota
	// Child is the one-shot watch that getChildren sets. It fires when a child is created or deleted, or when the znode
	// itself is deleted.
	Child
	// Persistent fires like Data and Child together, and is never used up.
	Persistent
	// Recursive fires like Data, for the znode and everything below it, and is never used up. It gets no
	// ChildrenChanged, because it gets an event for each child.
	Recursive

	// AnyKind is the set of all kinds.
	AnyKind = Data | Child | Persistent | Recursive

	dataKinds  = Data | Persistent | Recursive // kinds in ZooKeeper's data watch manager
	childKinds = Child | Persistent            // kinds in ZooKeeper's child watch manager

	kindCount = 4 // number of kinds
)

// each returns the numbers of the kinds in a set. Kind number i is 1 << i.
func (k Kinds) each() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range kindCount {
			if k&(1<<i) != 0 && !yield(i) {
				return
			}
		}
	}
}

// Registry has the ZooKeeper watches of one member's connections. Match finds the connections that an event concerns,
// and removes the one-shot watches that it uses up. A connection gets one notification for each path and event, however
// many of its watches match.
//
// # Idea
//
// Every path lists its connections by kind of watch, and every connection knows its places in those lists. So an event
// touches only the watches that it concerns, and closing a connection touches only its own. Both take constant time for
// each watch.
//
// A recursive watch is stored at its own path. An event looks for such watches at the ancestors of its path, but only
// at those whose length a recursively watched path has.
//
// # Invariants
//
//   - A path is in the registry if and only if a connection watches it. A connection is in it if and only if it watches
//     a path.
//   - For each entry in a path's list, the connection's places have that entry.
//   - No pair of path and connection has an empty set of kinds.
//
// A Registry is not safe for concurrent use. It follows org.apache.zookeeper.server.DataTree and
// org.apache.zookeeper.server.watch.WatchManager of ZooKeeper 3.9.
type Registry struct {
	paths map[string]*watchedPath
	conns map[ConnID]*conn

	recursive lengths // of the paths with recursive watches
	stats     Stats
	limits    Limits
	weight    int // sum over all pairs of connection and path

	round uint64 // number of the current round of notifications, see conn.notified
}

// Limits bounds the weight of all watches in a registry; 0 means no limit. A pair of connection and path weighs 1,
// however many kinds of watches it has, and 1 more for each 512 bytes of the path.
type Limits struct {
	PerConnection, All int
}

// Stats counts watches. A pair of connection and path counts once if it has any data watch, and once if it has any
// child watch. Data watches are Data, Persistent and Recursive. Child watches are Child and Persistent.
type Stats struct {
	// DataConnections, DataPaths and DataWatches are the numbers that ZooKeeper's command wchs shows.
	DataConnections, DataPaths, DataWatches int
	// ChildWatches is the number of child watches.
	ChildWatches int
}

// watchedPath is one path with its watches.
type watchedPath struct {
	path  string
	conns []*conn          // connections with a watch of kind 0, then those with one of kind 1, and so on
	ends  [kindCount]int32 // for each kind, the end of its part of conns
	data  int              // number of connections that have one of dataKinds
}

// conn is one connection with its watches.
type conn struct {
	id       ConnID
	places   map[*watchedPath]places
	pairsMax int // maximum size of places since it was made: a map never shrinks
	data     int // number of paths with one of dataKinds
	weight   int // sum over all paths
	// notified is the last round of notifications in which this connection was notified. It gets one notification in
	// each round.
	notified uint64
}

// places says where a connection is in the list of a path, for each kind: its index plus one, or 0 if it is not in the
// list.
type places [kindCount]int32

func (p places) kinds() (k Kinds) {
	for i, at := range p {
		if at != 0 {
			k |= 1 << i
		}
	}
	return k
}

// NewRegistry returns an empty registry with these limits.
func NewRegistry(l Limits) *Registry {
	return &Registry{paths: map[string]*watchedPath{}, conns: map[ConnID]*conn{}, limits: l}
}

// Add registers watches of the given kinds. Existing ones stay. It copies the path if it keeps it. If the limits do not
// allow the new watches, it returns false and changes nothing.
func (r *Registry) Add(id ConnID, path string, kinds Kinds) bool {
	if kinds == 0 {
		return true
	}
	w, c, has := r.find(id, path)
	if has == 0 {
		if !r.fits(r.conns[id], path) {
			return false
		}
		w, c = r.addPair(id, path)
	}
	r.set(w, c, has|kinds)
	return true
}

// weightOf returns the weight of a connection's watches on this path.
func weightOf(path string) int { return 1 + len(path)/512 }

// fits returns whether the limits allow another path for a connection. c is nil if the connection has no watches yet.
func (r *Registry) fits(c *conn, path string) bool {
	all, own := r.weight+weightOf(path), weightOf(path)
	if c != nil {
		own += c.weight
	}
	return (r.limits.All == 0 || all <= r.limits.All) && (r.limits.PerConnection == 0 || own <= r.limits.PerConnection)
}

// addPair makes a pair of connection and path. It has no kinds yet.
func (r *Registry) addPair(id ConnID, path string) (*watchedPath, *conn) {
	w := r.paths[path]
	if w == nil {
		w = &watchedPath{path: strings.Clone(path)}
		r.paths[w.path] = w
	}
	c := r.conns[id]
	if c == nil {
		c = &conn{id: id, places: map[*watchedPath]places{}}
		r.conns[id] = c
	}
	c.pairsMax = max(c.pairsMax, len(c.places)+1)
	r.addWeight(c, weightOf(path))
	return w, c
}

// addWeight adds weight to the sum of a connection and to the total.
func (r *Registry) addWeight(c *conn, weight int) {
	c.weight += weight
	r.weight += weight
}

// Remove removes the connection's watches of the given kinds on the path. It returns whether there were any.
func (r *Registry) Remove(id ConnID, path string, kinds Kinds) bool {
	w, c, has := r.find(id, path)
	if has&kinds == 0 {
		return false
	}
	r.set(w, c, has&^kinds)
	return true
}

// Has returns whether the connection has a watch of one of these kinds on the path.
func (r *Registry) Has(id ConnID, path string, kinds Kinds) bool {
	_, _, has := r.find(id, path)
	return has&kinds != 0
}

// PathsOf returns on how many paths a connection has watches.
func (r *Registry) PathsOf(id ConnID) int {
	if c := r.conns[id]; c != nil {
		return len(c.places)
	}
	return 0
}

// find returns the pair of connection and path. If there is none, has is 0.
func (r *Registry) find(id ConnID, path string) (w *watchedPath, c *conn, has Kinds) {
	if w, c = r.paths[path], r.conns[id]; w != nil && c != nil {
		has = c.places[w].kinds()
	}
	return w, c, has
}

// DropConnection removes all watches of a connection. The caller must not add any more. It calls yield after every 64
// watches, unless yield is nil. During yield, the registry can be used, and events can use up the remaining watches.
func (r *Registry) DropConnection(id ConnID, yield func()) {
	c := r.conns[id]
	if c == nil {
		return
	}
	c.pairsMax = 0 // the whole map is dropped at the end, so forget must not shrink it before
	s := stepper{yield: yield}
	// Each step removes one pair, and no step depends on another. So the order of the map does not matter.
	for w := range c.places {
		r.Remove(id, w.path, AnyKind)
		s.step()
	}
}

// set changes the kinds of a pair. It updates the counts and removes a path or connection that has no watches left.
func (r *Registry) set(w *watchedPath, c *conn, kinds Kinds) {
	old := c.places[w].kinds()
	for i := range (old &^ kinds).each() {
		w.leave(i, c)
	}
	for i := range (kinds &^ old).each() {
		w.enter(i, c)
	}
	r.count(w, c, old, -1)
	r.count(w, c, kinds, 1)
	if kinds != 0 {
		return
	}
	c.removePath(w)
	r.addWeight(c, -weightOf(w.path))
	if len(w.conns) == 0 {
		delete(r.paths, w.path)
	}
	if len(c.places) == 0 {
		delete(r.conns, c.id)
	}
}

// removePath removes a path on which the connection has no more watches. It replaces a map that has become nearly
// empty. Connections can exist for months, and each would otherwise keep memory for as many watches as it ever had.
func (c *conn) removePath(w *watchedPath) {
	delete(c.places, w)
	if n := len(c.places); c.pairsMax > capacityKept && n <= c.pairsMax/8 {
		small := make(map[*watchedPath]places, n)
		maps.Copy(small, c.places)
		c.places, c.pairsMax = small, n
	}
}

// of returns the connections that have a watch of kind i.
func (w *watchedPath) of(i int) []*conn {
	from := int32(0)
	if i > 0 {
		from = w.ends[i-1]
	}
	return w.conns[from:w.ends[i]]
}

// put stores a connection at an index of the list, for a kind.
func (w *watchedPath) put(i int, index int32, c *conn) {
	w.conns[index] = c
	at := c.places[w]
	at[i] = index + 1
	c.places[w] = at
}

// enter adds a connection to the ones of kind i. To make space for it, the first connection of each later kind moves to
// the end of its part.
func (w *watchedPath) enter(i int, c *conn) {
	free := int32(len(w.conns))
	w.conns = append(w.conns, nil)
	for j := kindCount - 1; j > i; j-- {
		if first := w.ends[j-1]; first != free {
			w.put(j, free, w.conns[first])
			free = first
		}
		w.ends[j]++
	}
	w.put(i, free, c)
	w.ends[i]++
}

// leave removes a connection from the ones of kind i. The last connection of that kind takes its place, and the gap
// moves to the end of the list in the same way.
func (w *watchedPath) leave(i int, c *conn) {
	at := c.places[w]
	free := at[i] - 1
	at[i] = 0
	c.places[w] = at
	for j := i; j < kindCount; j++ {
		w.ends[j]--
		if last := w.ends[j]; last != free {
			w.put(j, free, w.conns[last])
			free = last
		}
	}
	w.conns = shrink(w.conns)
}

// count adds a pair with these kinds to the counts (step 1) or removes it (step -1).
func (r *Registry) count(w *watchedPath, c *conn, kinds Kinds, step int) {
	if kinds&Recursive != 0 && w.path != "" { // no node is below the empty path (ZooKeeper's PathParentIterator)
		r.recursive.add(len(w.path), step)
	}
	if kinds&childKinds != 0 {
		r.stats.ChildWatches += step
	}
	if kinds&dataKinds == 0 {
		return
	}
	r.stats.DataWatches += step
	r.stats.DataPaths += tally(&w.data, step)
	r.stats.DataConnections += tally(&c.data, step)
}

// tally adds step to a count. It returns 1 if the count was zero before, -1 if it is zero now, and else 0.
func tally(n *int, step int) int {
	before := *n
	*n += step
	switch {
	case before == 0:
		return 1
	case *n == 0:
		return -1
	default:
		return 0
	}
}

// Match calls emit for each notification of an event, in the order in which connections must get them. It removes the
// one-shot watches that this uses up.
//
// allowed returns whether a connection may read a znode with that ACL. If not, there is no notification, but a one-shot
// watch is used up anyway. A connection gets one notification for each path and event, however many of its watches
// match. For a deletion, Deleted comes before ChildrenChanged on the parent.
//
// allowed and emit must not call the registry. The path that emit gets can share memory with e.Path.
func (r *Registry) Match(e *Event, allowed func(ConnID, []command.ACL) bool, emit func(ConnID, EventType, string)) {
	invariant.Assert(e.Type >= NodeCreated && e.Type <= NodeDataChanged, "an event is a change of a node")
	n := notification{e.Type, e.Path, e.ACL, allowed, emit}
	r.round++
	r.fire(e.Path, dataKinds, Data, &n)
	r.fireAncestors(e.Path, &n)
	if e.Type == NodeDeleted {
		r.fire(e.Path, childKinds, Child, &n)
	}
	if e.Type == NodeDataChanged || e.Path == "/" {
		return
	}
	above := parent(e.Path)
	r.round++
	r.fire(above, childKinds, Child, &notification{ChildrenChanged, above, e.ParentACL, allowed, emit})
}

// notification is what connections get in one round.
type notification struct {
	typ     EventType
	path    string
	acl     []command.ACL
	allowed func(ConnID, []command.ACL) bool
	emit    func(ConnID, EventType, string)
}

// fire notifies the connections that have a watch of one of these kinds on the path. It removes their watches of the
// kinds in once.
func (r *Registry) fire(path string, kinds, once Kinds, n *notification) {
	w := r.paths[path]
	if w == nil {
		return
	}
	for i := range kinds.each() {
		for _, c := range w.of(i) {
			r.notify(c, n)
		}
	}
	for i := range once.each() {
		for list := w.of(i); len(list) > 0; list = w.of(i) {
			c := list[len(list)-1]
			r.set(w, c, c.places[w].kinds()&^once)
		}
	}
}

// fireAncestors notifies the connections that have a recursive watch on an ancestor of the path, nearest ancestor
// first.
func (r *Registry) fireAncestors(path string, n *notification) {
	for above := range r.ancestors(path) {
		r.fire(above, Recursive, 0, n)
	}
}

// ancestors returns the ancestors of a path that can have a recursive watch, nearest first.
func (r *Registry) ancestors(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, l := range slices.Backward(r.recursive[:r.recursive.search(len(path))]) {
			if root := l.bytes == len("/"); (root || path[l.bytes] == '/') && !yield(path[:l.bytes]) {
				return
			}
		}
	}
}

func (r *Registry) notify(c *conn, n *notification) {
	if c.notified == r.round {
		return
	}
	c.notified = r.round
	if n.allowed(c.id, n.acl) {
		n.emit(c.id, n.typ, n.path)
	}
}

// parent returns the path of a znode's parent. path must not be the root.
func parent(path string) string {
	i := strings.LastIndexByte(path, '/')
	invariant.Assert(i >= 0, "the path of an event is absolute")
	if i == 0 {
		return "/"
	}
	return path[:i]
}

// Empty returns whether there are no watches.
func (r *Registry) Empty() bool { return len(r.conns) == 0 }

// Stats returns the current counts.
func (r *Registry) Stats() Stats { return r.stats }

// Weight returns the weight of all watches. Limits.All bounds it.
func (r *Registry) Weight() int { return r.weight }

// listStep is how many entries are processed between two calls of yield.
const listStep = 64

// stepper calls yield at every listStep-th step. yield can be nil.
type stepper struct {
	yield func()
	steps int
}

func (s *stepper) step() {
	if s.steps++; s.steps%listStep == 0 && s.yield != nil {
		s.yield()
	}
}

// The four lists below are for ZooKeeper's commands wchp and wchc. They are in no particular order. They call yield
// after every 64 entries, unless it is nil. During yield, the registry can change. Watches that are added or removed
// then may or may not be in the list.

// DataPaths returns the paths that have data watches.
func (r *Registry) DataPaths(yield func()) []string {
	list, s := make([]string, 0, r.stats.DataPaths), stepper{yield: yield}
	for _, w := range r.paths { // in any order: the caller sorts
		if w.data > 0 {
			list = append(list, w.path)
		}
		s.step()
	}
	return list
}

// DataConnections returns the connections that have data watches.
func (r *Registry) DataConnections(yield func()) []ConnID {
	list, s := make([]ConnID, 0, r.stats.DataConnections), stepper{yield: yield}
	for _, c := range r.conns { // in any order: the caller sorts
		if c.data > 0 {
			list = append(list, c.id)
		}
		s.step()
	}
	return list
}

// DataPathsOf returns the paths on which a connection has data watches.
func (r *Registry) DataPathsOf(id ConnID, yield func()) []string {
	c := r.conns[id]
	if c == nil {
		return nil
	}
	list, s := make([]string, 0, c.data), stepper{yield: yield}
	for w, at := range c.places { // in any order: the caller sorts
		if at.kinds()&dataKinds != 0 {
			list = append(list, w.path)
		}
		s.step()
	}
	return list
}

// DataConnectionsOf returns the connections that have data watches on a path. A connection with several kinds can be in
// the list several times.
func (r *Registry) DataConnectionsOf(path string, yield func()) []ConnID {
	w := r.paths[path]
	if w == nil {
		return nil
	}
	list, s := make([]ConnID, 0, w.data), stepper{yield: yield}
	for _, c := range slices.Clone(w.conns) { // copied, because connections move within the list when others come or go
		if c.places[w].kinds()&dataKinds != 0 {
			list = append(list, c.id)
		}
		s.step()
	}
	return list
}
