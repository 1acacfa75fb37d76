package etcd

import (
	"context"
	"path"
	"strings"
	"time"
	"unsafe"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	v2 "github.com/okapi-kv/okapi/internal/etcd/v2"
)

// ttlMark is the name of the hidden child that gives a directory its TTL.
const ttlMark = "_ttl"

// The upper halves of their ids distinguish the leases of this API from others. Nobody else has keys with such a lease.
// So the lease of a file can be revoked when the file does not need it any more.
const (
	fileLeases = 0x76326b66 << 32
	dirLeases  = 0x76326b64 << 32
	leaseBits  = -1 << 32
)

func isFileLease(id int64) bool { return id&leaseBits == fileLeases }
func isDirLease(id int64) bool  { return id&leaseBits == dirLeases }

// isReserved reports whether a path is the root, or one of the cluster's own nodes, which are no keys.
func isReserved(name string) bool { return name == "/" || v2.Within("/zookeeper", name) }

// isDir reports whether a znode is a directory.
func isDir(it *state.Item) bool {
	return it.Stat.NumChildren > 0 || it.Name == "/" || it.Owner == 0 && len(it.Data) == 0 && it.Version == 0
}

// leaseOf returns the lease that ends a znode: its own, or that of the child which gives a directory its TTL.
func leaseOf(b state.Browser, it *state.Item) int64 {
	if it.Owner != 0 || !it.Implicit {
		return it.Owner
	}
	mark, code := b.Item(path.Join(it.Name, ttlMark), true)
	if code != state.OK || !isDirLease(mark.Owner) {
		return 0
	}
	return mark.Owner
}

// nodeOf returns a znode as this API shows it, without its children.
func nodeOf(b state.Browser, it *state.Item) *v2.Node {
	if it.Name == "/" {
		return &v2.Node{Dir: true}
	}
	n := &v2.Node{Key: it.Name, Modified: it.Revision, Created: it.Create, Dir: isDir(it)}
	if n.Dir {
		n.Lease = leaseOf(b, it)
		return n
	}
	// The string shares memory with the store, which never changes a value. Copying a large value would delay
	// everybody, because the store is locked here.
	value := unsafe.String(unsafe.SliceData(it.Data), len(it.Data))
	if n.Value = &value; !isDirLease(it.Owner) {
		n.Lease = it.Owner
	}
	return n
}

// v2View is what a request reads at its path.
type v2View struct {
	index  int64  // the revision at which it was read
	prefix string // of all keys that are znodes
	node   *state.Item
	shown  *v2.Node // node as this API shows it
	ttl    int64    // of the node's lease, in seconds
	v2Ancestors
}

// v2Ancestors is what is above a node.
type v2Ancestors struct {
	// nearest is the lowest existing node above. It is nil for the root, or if the caller may not read it.
	nearest *state.Item
	// file is the first one that is not a directory.
	file string
	// missing has the paths that do not exist, highest first.
	missing []string
	// dirLease is the lease of the lowest directory with a TTL.
	dirLease int64
}

// viewAt reads what is at a path, and above it if that is needed.
func viewAt(v state.View, who *command.Caller, name string) (s v2View, refused *v2.Error) {
	settings, _ := v.Settings()
	s.index, s.prefix = v.Revision(), settings.TreePrefix
	if s.prefix == "" {
		return s, v2.NewError(v2.RaftInternal,
			`okapi: this cluster was bootstrapped without --enable-v2, or with --tree-prefix "", and has no place for files: the log of the member says what to do`,
			s.index)
	}
	b := state.Browse(v, who)
	it, code := b.Item(name, true)
	switch {
	case code == state.NoNode || isReserved(name) && name != "/":
		s.v2Ancestors = ancestorsOf(b, name)
		return s, nil
	case code != state.OK:
		return s, v2.NewError(v2.Unauthorized, "Insufficient credentials", 0)
	}
	s.node, s.shown = &it, nodeOf(b, &it)
	if it.Owner != 0 {
		s.v2Ancestors = ancestorsOf(b, name)
	}
	if lease, there := v.Lease(s.shown.Lease); there {
		s.ttl = lease.TTL
	}
	return s, nil
}

// ancestorsOf reads what is above a path. It leaves out what the caller may not read.
func ancestorsOf(b state.Browser, name string) (a v2Ancestors) {
	for end := strings.IndexByte(name[1:], '/') + 1; end > 0; {
		up := name[:end]
		it, code := b.Item(up, true)
		switch {
		case code == state.NoNode:
			a.missing = append(a.missing, up)
		case code != state.OK:
			a.nearest = nil
		case !isDir(&it):
			a.file = up
			return a
		default:
			a.nearest = &it
			if lease := leaseOf(b, &it); lease != 0 || !it.Implicit {
				a.dirLease = lease
			}
		}
		next := strings.IndexByte(name[end+1:], '/')
		if next < 0 {
			return a
		}
		end += next + 1
	}
	return a
}

// notFound returns the error for a node that does not exist.
func (s *v2View) notFound(name string) *v2.Error {
	switch {
	case s.file != "":
		return v2.NewError(v2.NotDir, s.file, s.index)
	case len(s.missing) > 0:
		name = s.missing[0]
	}
	return v2.NewError(v2.KeyNotFound, name, s.index)
}

// get answers a request that reads.
func (s *v2Server) get(ctx context.Context, r *v2.Request) (*v2.Event, int64, *v2.Error) {
	var found listing
	var refused *v2.Error
	err := s.kv.readAs(ctx, !r.Quorum, func(v state.View, who *command.Caller) state.Code {
		found = listing{index: v.Revision()}
		refused = found.read(v, who, r)
		return state.OK
	})
	if err != nil {
		return nil, 0, v2Error(err, s.kv.revision())
	}
	if refused != nil {
		return nil, 0, refused
	}
	s.addExpiry(ctx, found.leased)
	return &v2.Event{Action: v2.Get, Node: found.top}, found.index, nil
}

// listing is a node with everything below it.
type listing struct {
	index  int64
	top    *v2.Node
	leased []*v2.Node // the nodes with a lease
}

// read reads what a request asks for.
func (l *listing) read(v state.View, who *command.Caller, r *v2.Request) *v2.Error {
	found, refused := viewAt(v, who, r.Path)
	switch {
	case refused != nil && refused.Code == v2.Unauthorized: // a role may only cover what is below a directory
		l.top = &v2.Node{Key: r.Path, Dir: true}
		if l.list(v, who, r) == nil && len(l.top.Nodes) > 0 {
			return nil
		}
		return refused
	case refused != nil:
		return refused
	case found.node == nil:
		return found.notFound(r.Path)
	}
	l.top = l.add(found.shown)
	if !l.top.Dir {
		return nil
	}
	return l.list(v, who, r)
}

// list adds its children to a directory.
func (l *listing) list(v state.View, who *command.Caller, r *v2.Request) *v2.Error {
	b, scope := state.Browse(v, who), state.Scope{Node: true, Below: r.Path, Depth: 1}
	if r.Recursive {
		scope.Depth = 0
	}
	dirs := map[string]*v2.Node{r.Path: l.top}
	code := b.Items(scope, func(it *state.Item) bool {
		up, name := path.Split(it.Name)
		dir := dirs[path.Clean(up)]
		if dir == nil || it.Denied || name[0] == '_' || isReserved(it.Name) {
			return true // and then everything below it is left out too
		}
		n := l.add(nodeOf(b, it))
		if dir.Nodes = append(dir.Nodes, n); n.Dir {
			dirs[n.Key] = n
		}
		return true
	})
	if code != state.OK {
		return v2.NewError(v2.Unauthorized, "Insufficient credentials", 0)
	}
	return nil
}

func (l *listing) add(n *v2.Node) *v2.Node {
	if n.Lease != 0 {
		l.leased = append(l.leased, n)
	}
	return n
}

// addExpiry adds to nodes when they expire. It does nothing if the leader does not answer.
func (s *v2Server) addExpiry(ctx context.Context, nodes []*v2.Node) {
	if len(nodes) == 0 || s.kv.replica.Status().LeaderID == 0 {
		return
	}
	ids := make([]int64, len(nodes))
	for i, n := range nodes {
		ids[i] = n.Lease
	}
	left, err := s.leaseTimes.TimesLeft(ctx, ids)
	if err != nil {
		return
	}
	now := s.clock.Now().UTC()
	for i, n := range nodes {
		if left[i] >= 0 {
			end := now.Add(time.Duration(left[i]) * time.Millisecond)
			n.Expiration, n.TTL = &end, (left[i]+999)/1000
		}
	}
}
