package watch

// Revision has the changes of one revision for one cursor.
//
// A command can change a key several times at one revision, for example in a ZooKeeper multi. But etcd's clients can
// rely on at most one version of a key in each revision. So a Revision has the net effect:
//
//   - Of several puts it has the last one.
//   - It does not have a key that was created and deleted again.
//   - If a key was deleted and created again, it has a DELETE and a PUT, because the key's version starts at 1 again.
//
// One deletion can have a million keys. Each takes 48 bytes here, and more if the watch wants previous values.
type Revision[V any] struct {
	number   int64
	filter   Filter
	net      blockList[netChange]
	versions blockList[V]
	// positions maps a key to its position in net. It stays empty while the keys come in ascending order, because then
	// no key can have come twice. The keys of a deleted range come in that order.
	positions map[string]int
}

// netChange is the net effect of one revision on one key.
type netChange struct {
	key             string
	first, last     uint64 // sequence numbers of the first and last change
	before, version int32  // positions in Revision.versions, or noVersion
	live            bool   // the key existed before the revision
	deleted         bool   // the key existed before the revision, and was deleted at some point in it
	gone            bool   // the key does not exist at the end of the revision
}

const noVersion = -1

// Number returns the revision.
func (r *Revision[V]) Number() int64 { return r.number }

// Changes calls yield for each change that passes the filter, until yield returns false. The keys come in the order in
// which the command first changed them.
func (r *Revision[V]) Changes(yield func(Change[V]) bool) {
	for i := range r.net.len {
		n := r.net.at(i)
		change := Change[V]{Key: n.key, Revision: r.number, HasBefore: n.before != noVersion}
		if change.HasBefore {
			change.Before = *r.versions.at(int(n.before))
		}
		if n.deleted {
			change.Seq, change.Deleted = n.first, true
			if r.filter&NoDelete == 0 && !yield(change) {
				return
			}
			change = Change[V]{Key: n.key, Revision: r.number}
		}
		if n.gone || r.filter&NoPut != 0 {
			continue
		}
		change.Seq, change.Version = n.last, *r.versions.at(int(n.version))
		if !yield(change) {
			return
		}
	}
}

// add adds the next entry of the revision.
func (r *Revision[V]) add(e *Entry[V]) {
	i, found := r.find(e.Key)
	if !found {
		n := netChange{key: e.Key, first: e.Seq, live: e.Live, before: noVersion, version: noVersion}
		if e.HasBefore {
			n.before = int32(r.versions.add(e.Before))
		}
		i = r.net.add(n)
	}
	n := r.net.at(i)
	n.last, n.gone = e.Seq, e.Deleted
	n.deleted = n.deleted || e.Deleted && n.live
	if !e.Deleted {
		n.version = int32(r.versions.add(e.Version))
	}
}

// find returns the position of a key in net.
func (r *Revision[V]) find(key string) (i int, found bool) {
	if r.net.len == 0 || len(r.positions) == 0 && key > r.net.at(r.net.len-1).key {
		return 0, false
	}
	if r.positions == nil {
		r.positions = map[string]int{}
	}
	for i := len(r.positions); i < r.net.len; i++ {
		r.positions[r.net.at(i).key] = i
	}
	i, found = r.positions[key]
	return i, found
}

// reset empties the revision. It keeps the memory of a small one.
func (r *Revision[V]) reset() {
	if r.net.len > blockLen {
		r.positions = nil
	}
	clear(r.positions)
	r.number = 0
	r.net.reset()
	r.versions.reset()
}
