package state

import (
	"cmp"
	"math"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Browser reads znodes and plain keys, present and past, for people and tools that look into both. A caller sees what
// it could read through either protocol. Roles decide about keys, and access lists about znodes. Roles also decide
// about a znode, by the key that it has, or would have if the tree had keys. A caller that may not read an item today
// may not read its past either. A Browser is valid as long as its view.
type Browser struct {
	view   View
	caller *command.Caller
}

// Browse returns the Browser of a caller at a view.
func Browse(v View, c *command.Caller) Browser { return Browser{v, c}.Continuing(v.seq) }

// Continuing returns a Browser for the next page of a walk that began when seq was the newest change. If a parent has
// been closed to the caller since, the walk ends with NoAuth: nothing else would show that children are missing.
func (b Browser) Continuing(seq uint64) Browser {
	b.view.began = seq
	return b
}

// Item is a znode or a plain key as a view shows it.
type Item struct {
	// Name is the path of a znode, or the key. For a Folder it is the common beginning of several keys, up to a slash.
	Name         string
	Node, Folder bool
	// Denied says that the access list of a znode lets the caller know nothing but its name.
	Denied bool

	// Data is shared with the store: read only. For a znode, nil is null.
	Data []byte
	// Revision and Create are etcd's counters. So is Version for a key; for a znode it is ZooKeeper's dataVersion,
	// which begins with 0. Owner is the lease or session with which the item ends.
	Revision, Create, Version int64
	Owner                     int64
	// Seq is the sequence number of the newest version, which may differ from the one before in metadata alone.
	Seq uint64
	// By is the author of the last change; empty if it is not known. Changes of the children do not count.
	By string
	// ChangedMS is when the value was last written, and CreatedMS when the item was created, in milliseconds since the
	// epoch; 0 if it is not known.
	ChangedMS, CreatedMS int64

	// The rest is for znodes.
	Stat                Stat
	ACL                 []command.ACL
	TTLMS               int64
	Container, Implicit bool
	list                *accessList // ACL as it is stored; nil for an item of another server
	hidden              itemState   // for AddCondition, if it is Denied
}

// Scope says which items a walk visits.
type Scope struct {
	// Node says that the walk visits znodes: those below the path Below. Otherwise it visits the plain keys below the
	// key Below, as if slashes made folders. Below foo are the keys that begin with foo/, and below the empty key are
	// all.
	Node  bool
	Below string
	// Self says that the item Below itself is visited first, if the roles of the caller let it read it.
	Self bool
	// From is the name at which the walk begins; empty for the first. To continue a walk, use what NextFrom returns.
	From string
	// Depth is how many levels are visited; 0 for all. Of deeper keys only the Folder is reported.
	Depth int
}

// NextFrom returns the From with which a walk continues after a name.
func (s Scope) NextFrom(name string) string {
	d := s.prefixWalk()
	if strings.HasPrefix(name, d.prefix) {
		return d.nextFrom(name)
	}
	return name + "\x00"
}

// prefixWalk returns the walk of a scope.
func (s Scope) prefixWalk() prefixWalk {
	d := prefixWalk{prefix: s.Below, depth: s.Depth}
	if s.Below != "" && !strings.HasSuffix(s.Below, "/") {
		d.prefix += "/"
	}
	d.next = max(d.prefix, s.From)
	return d
}

// Item returns one item. Codes are those of a Range, and NoNode or KeyNotFound.
func (b Browser) Item(name string, node bool) (Item, Code) {
	if code := b.view.mayBrowse(b.caller, name, "", node); code != OK {
		return Item{}, code
	}
	walk := b.walk(nil)
	if node {
		return walk.top(name)
	}
	k := keyAt(plainOf(b.view.m), name, b.view.seq, &walk.steps)
	if k == nil {
		return Item{}, KeyNotFound
	}
	return b.view.plainItem(k), OK
}

// Items calls fn for the items of a scope, in byte order, until fn returns false. For a znode that the caller may not
// read, the Item has only the name, and everything below it is left out. The Item is
// reused for the next call. Items lets the machine run between steps.
//
// Codes are those of Item. It is no error if there is no key below Below. Compacted says that items may be missing,
// because the view needs versions that were freed.
func (b Browser) Items(s Scope, fn func(*Item) bool) Code {
	v, d := b.view, s.prefixWalk()
	if code := v.mayBrowse(b.caller, d.prefix, cmp.Or(mountAt(d.prefix).end, fromKey), s.Node); code != OK {
		return code
	}
	walk := b.walk(fn)
	walk.below = s.Below
	if !s.Node {
		if self, code := b.Item(s.Below, false); s.Self && s.From == "" && d.prefix != s.Below && code == OK && !fn(&self) {
			return OK
		}
		walkPrefix(plainOf(v.m), d, &walk.steps, walk.visitKey)
		return checkHistory(plainOf(v.m), v.seq, 0)
	}
	if s.From == "" { // only for the first page: since then, the top may have got a version for each new child
		top, code := walk.top(s.Below)
		if code != OK || s.Self && v.mayBrowse(b.caller, s.Below, "", true) == OK && !fn(&top) {
			return code
		}
	}
	walkPrefix(treeOf(v.m), d, &walk.steps, walk.visitNode)
	return cmp.Or(walk.cut, checkHistory(treeOf(v.m), v.seq, 0))
}

// NextFrom returns the From with which a walk continues after the item.
func (it *Item) NextFrom() string {
	if it.Folder {
		return mountAt(it.Name).end
	}
	return it.Name + "\x00"
}

// Seq returns the sequence number at which it reads.
func (b Browser) Seq() uint64 { return b.view.seq }

// At returns a Browser at an earlier sequence number. It must be one at which a command ended, and the caller must keep
// it pinned.
func (b Browser) At(seq uint64) Browser {
	b.view.isOld = b.view.isOld || seq < b.view.seq
	b.view.seq = seq
	return b
}

// Past returns a Browser of a state that the same cluster had earlier, in another machine, which must not change. The
// caller needs the rights of today, and those of that time. r has the rights for znodes that the machine of b has
// forgotten; it may be nil unless NeedsRemovals. Walks let the machine of b run.
func (b Browser) Past(v View, r Removals) Browser {
	today := b.view
	v.Yield, v.Aside, v.isOld, v.today, v.removals = today.Yield, today.Aside, true, &today, r
	return Browser{v, b.caller}.Continuing(today.began)
}

// IsPast reports whether the Browser comes from Past.
func (b Browser) IsPast() bool { return b.view.today != nil }

// AtRevision returns a Browser of the znodes, or else of the plain keys, right after a revision. Codes are Compacted
// and FutureRevision. If you read it in several steps, keep its sequence number pinned.
func (b Browser) AtRevision(rev int64, node bool) (Browser, Code) {
	m, s := b.view.m, span{}
	if node {
		s.from, s.to = m.mount.prefix, m.mount.end
	}
	seq, code := b.view.seqAt(rev, s)
	if code != OK || !node || seq == b.view.seq {
		return b.At(seq), code
	}
	// Znodes without a key do not move the revision. So the state lasts until the next command that did.
	next := uint64(0)
	if m.mount.prefix == "" {
		next = firstSince(plainOf(m), rev+1, math.MaxUint64)
	} else {
		next = firstSince(treeOf(m), rev+1, math.MaxUint64)
	}
	if next > b.view.seq {
		return b, OK
	}
	return b.Before(next, node)
}

// mayBrowse checks whether the roles of the caller let it read the keys [from, end), which are as in command.Range. For
// znodes these are the keys that they have, or would have if the tree had keys.
func (v View) mayBrowse(c *command.Caller, from, end string, node bool) Code {
	r, code := v.rightsAt(c)
	if code != OK || r.root {
		return code
	}
	return r.names(accessRead, from, end, node)
}

// names is keys for plain keys, or for the paths of znodes.
func (r *rights) names(want access, from, end string, node bool) Code {
	if !node {
		return r.keys(want, from, end)
	}
	prefix := r.machine.mount.prefix
	if prefix == "" { // roles name keys only
		return PermissionDenied
	}
	if end != "" {
		end = prefix + end
	}
	return r.keys(want, prefix+from, end)
}

// browseWalk is one walk of a Browser.
type browseWalk struct {
	view     View
	caller   *command.Caller
	steps    stepper
	aclCache aclCache
	fn       func(*Item) bool
	item     Item
	// entries is the result of visibleACL for guards. Neighbours mostly share one ACL.
	guards  guards
	entries []command.ACL
	// entered is the last parent that mayList has allowed, at enteredSeq.
	entered    string
	enteredSeq uint64
	// cut is NoAuth if mayList has met a parent that was closed during the walk.
	cut Code
	// below is Scope.Below.
	below string
}

func (b Browser) walk(fn func(*Item) bool) browseWalk {
	return browseWalk{view: b.view, caller: b.caller, steps: b.view.stepper(), fn: fn}
}

// top returns the znode at a path. Codes are NoNode and NoAuth.
func (b *browseWalk) top(path string) (Item, Code) {
	n := keyAt(treeOf(b.view.m), path, b.view.seq, &b.steps)
	if n == nil {
		return Item{}, NoNode
	}
	if it := b.nodeItem(n); !it.Denied {
		return it, OK
	}
	return Item{}, NoAuth
}

// visitKey visits a plain key. cut is where the name of its folder ends, or 0.
func (b *browseWalk) visitKey(newest *plainVersion, cut int) (there, on bool) {
	k := versionAt(plainOf(b.view.m), newest, b.view.seq, &b.steps)
	switch {
	case k == nil:
		return false, true
	case cut > 0:
		b.item = Item{Name: k.Key()[:cut], Folder: true}
	default:
		b.item = b.view.plainItem(k)
	}
	return true, b.fn(&b.item)
}

// visitNode visits a znode. cut is above 0 if it is too deep.
func (b *browseWalk) visitNode(newest *treeVersion, cut int) (there, on bool) {
	if cut > 0 || newest.Key() == rootPath {
		return true, true
	}
	z := versionAt(treeOf(b.view.m), newest, b.view.seq, &b.steps)
	if z == nil {
		return false, true
	}
	if !b.mayList(b.below, z.Key(), b.view.seq) {
		return true, true
	}
	b.item = b.nodeItem(z)
	return true, b.fn(&b.item)
}

// nodeItem makes an Item of a znode.
func (b *browseWalk) nodeItem(n *treeVersion) Item {
	z := &n.Record
	if !b.mayRead(n) {
		return Item{Name: n.Key(), Node: true, Denied: true, Seq: n.Seq(), hidden: itemState{true, z.mzxid, z.aversion}}
	}
	return Item{
		Name: n.Key(), Node: true, Data: z.data, Revision: z.mod, Create: z.create, Version: int64(z.version), Owner: z.owner, Seq: n.Seq(),
		By: b.view.m.authors.name(n.Author()), ChangedMS: z.mtime, CreatedMS: z.ctime,
		Stat: z.stat(), ACL: b.visibleACL(n), TTLMS: z.ttl, Container: z.kind == container, Implicit: z.kind == implicit, list: z.acl,
	}
}

// plainItem makes an Item of a plain key.
func (v *View) plainItem(k *plainVersion) Item {
	r := &k.Record
	return Item{
		Name: k.Key(), Data: r.data.Bytes(), Revision: k.Rev, Create: r.create, Version: r.version, Owner: r.lease, Seq: k.Seq(),
		By: v.m.authors.name(k.Author()), ChangedMS: v.changedAt(k.Seq()), CreatedMS: v.madeAt(r.create),
	}
}

// prefixWalk is a walk over the names that begin with a prefix.
type prefixWalk struct {
	prefix string
	next   string // where it continues
	depth  int
}

// cut returns the position behind the slash at which a name exceeds the depth of the walk, or 0. Slashes at the
// beginning belong to the first level.
func (d *prefixWalk) cut(name string) int {
	if d.depth == 0 {
		return 0
	}
	at := len(name) - len(strings.TrimLeft(name[len(d.prefix):], "/"))
	for range d.depth {
		i := strings.IndexByte(name[at:], '/')
		if i < 0 {
			return 0
		}
		at += i + 1
	}
	return at
}

// nextFrom returns the first name that the walk may visit after a name, or after the folder that was reported instead
// of it.
func (d *prefixWalk) nextFrom(name string) string {
	if cut := d.cut(name); cut > 0 {
		return name[:cut-1] + "0" // '0' follows '/'
	}
	return name + "\x00"
}

// walkPrefix calls fn with the newest version of each name, which may be a tombstone, and with the cut of the name. fn
// returns whether the name existed at the time that is read, and whether to go on. If it did not exist, the next name
// of the same folder is tried.
//
// The names of a step are collected first. So no iteration is open while fn runs, and fn may let the machine run: a key
// may have any number of versions to go through.
func walkPrefix[R any](sp *mvcc.Space[R], d prefixWalk, p *stepper, fn func(newest *mvcc.Version[R], cut int) (there, on bool)) {
	step := make([]*mvcc.Version[R], 0, stepKeys)
	for more := true; more; {
		more, step = false, step[:0]
		sp.Ascend(d.next, func(newest *mvcc.Version[R]) bool {
			if !strings.HasPrefix(newest.Key(), d.prefix) {
				return false
			}
			step = append(step, newest)
			more = len(step) == cap(step) || !newest.Deleted() && d.cut(newest.Key()) > 0
			return !more
		})
		for _, newest := range step {
			p.step(0)
			name := newest.Key()
			if name < d.next {
				continue // its folder was reported
			}
			cut := d.cut(name)
			there, on := fn(newest, cut)
			if !on {
				return
			}
			if there && cut > 0 {
				d.next = d.nextFrom(name)
			}
		}
		if more { // only once for each step, because it allocates
			d.next = max(d.next, step[len(step)-1].Key()+"\x00")
		}
	}
}
