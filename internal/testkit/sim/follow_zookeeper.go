package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// simZooKeeper is a ZooKeeper that the cluster follows. It does what ZooKeeper does, and not what the state does.
type simZooKeeper struct {
	f    *following
	zxid int64
	// isNewEpoch says that the next transaction begins an epoch.
	isNewEpoch bool
	nodes      map[string]state.Znode
	// sessions has the sessions with their timeouts.
	sessions map[int64]int32
	log      []command.Replay
	// tellings describes the state after each zxid.
	tellings map[int64]string
	// leader is the connection to the member that the ZooKeeper follows on the way back.
	leader *connection
}

// zkPaths are the znodes that the ZooKeeper can have, besides the root.
var zkPaths = []string{"/a", "/a/x", "/a/x/1", "/a/y", "/b", "/b/x", "/c", "/c/x", "/d"}

// newSimZooKeeper returns a ZooKeeper with an epoch that no cluster reaches by its own elections: the zxids of a member
// must not go back when it begins to follow.
func newSimZooKeeper(f *following) *simZooKeeper {
	z := &simZooKeeper{
		f:        f,
		zxid:     1000 << 32,
		nodes:    map[string]state.Znode{"/": {ACL: anyone(), Creates: 1}, "/zookeeper": {ACL: anyone()}},
		sessions: map[int64]int32{},
		tellings: map[int64]string{},
	}
	for range 1 + f.rng.IntN(100) { // the snapshot has them
		z.commit()
	}
	return z
}

func anyone() []command.ACL {
	return []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
}

// commit implements source. Refused requests use a zxid too, and new leaders begin an epoch.
func (z *simZooKeeper) commit() {
	z.zxid++
	if z.isNewEpoch || z.f.rng.IntN(40) == 0 {
		z.isNewEpoch = false
		z.zxid = (z.zxid>>32+1+z.f.rng.Int64N(2))<<32 | 1
	}
	t := command.Replay{Zxid: z.zxid, Time: 1_600_000_000_000 + z.f.world.now/millisecond, Request: int32(len(z.log))}
	if ids := slices.Sorted(maps.Keys(z.sessions)); len(ids) > 0 {
		t.Session = ids[z.f.rng.IntN(len(ids))]
	}
	switch z.f.rng.IntN(10) {
	case 0:
		t.Error = -110
	case 1:
		t.Changes = append(t.Changes, z.session())
	default:
		for range 1 + z.f.rng.IntN(3) {
			if c, ok := z.change(&t); ok {
				t.Changes = append(t.Changes, c)
			}
		}
	}
	for path, n := range z.nodes { // in any order: it is a sum
		t.Digest += state.ZooKeeperChecksum(path, &n)
	}
	t.HasDigest = true
	z.log = append(z.log, t)
	z.tellings[z.zxid] = tellZnodes(z.nodes, z.sessions)
}

// session opens a session, or ends one with its ephemeral znodes.
func (z *simZooKeeper) session() command.Change {
	id := int64(2 + z.f.rng.IntN(4)) // The check at the end asks for 1.
	if _, is := z.sessions[id]; is {
		delete(z.sessions, id)
		for _, path := range zkPaths {
			if n, is := z.nodes[path]; is && n.Owner == id {
				z.remove(path)
			}
		}
		return command.Change{Kind: command.ChangeClose, Owner: id}
	}
	z.sessions[id] = int32(1000 + z.f.rng.IntN(20000))
	return command.Change{Kind: command.ChangeOpen, Owner: id, Data: make([]byte, command.PasswordSize), Timeout: z.sessions[id]}
}

// change creates, changes or deletes a znode, if that is possible.
func (z *simZooKeeper) change(t *command.Replay) (command.Change, bool) {
	path := zkPaths[z.f.rng.IntN(len(zkPaths))]
	n, is := z.nodes[path]
	parentPath, _ := splitPath(path)
	parent, hasParent := z.nodes[parentPath]
	data := fmt.Appendf(nil, "%x", t.Zxid)
	switch what := z.f.rng.IntN(8); {
	case !hasParent || parent.Owner != 0:
		return command.Change{}, false
	case !is:
		n = state.Znode{Data: data, ACL: anyone(), Czxid: t.Zxid, Mzxid: t.Zxid, Pzxid: t.Zxid, Ctime: t.Time, Mtime: t.Time}
		switch what {
		case 0, 1, 2:
			n.Owner = t.Session
		case 3:
			n.Container = true
		}
		parent.Pzxid, parent.Creates = t.Zxid, parent.Creates+1
		z.nodes[path], z.nodes[parentPath] = n, parent
		return command.Change{Kind: command.ChangeCreate, Path: path, Data: data, ACL: n.ACL, Owner: n.OwnerMark()}, true
	case what < 3 && !z.hasChildren(path):
		z.remove(path)
		return command.Change{Kind: command.ChangeDelete, Path: path}, true
	case what == 3:
		n.ACL, n.Aversion = append(anyone(), command.ACL{Perms: command.PermRead, Scheme: "ip", ID: "10.0.0.1"}), n.Aversion+1
		z.nodes[path] = n
		return command.Change{Kind: command.ChangeACL, Path: path, ACL: n.ACL}, true
	}
	n.Data, n.Version, n.Mzxid, n.Mtime = data, n.Version+1, t.Zxid, t.Time
	z.nodes[path] = n
	return command.Change{Kind: command.ChangeData, Path: path, Data: data}, true
}

func (z *simZooKeeper) hasChildren(path string) bool {
	for other := range z.nodes { // in any order
		if strings.HasPrefix(other, path+"/") {
			return true
		}
	}
	return false
}

func (z *simZooKeeper) remove(path string) {
	delete(z.nodes, path)
	parentPath, _ := splitPath(path)
	parent := z.nodes[parentPath]
	parent.Pzxid = z.zxid
	z.nodes[parentPath] = parent
}

// run implements source.
func (z *simZooKeeper) run(c *connection) {
	var now state.Following
	var zxid int64
	c.node.store.Read(func(v state.View) { now, zxid = v.Following(), v.Zxid() })
	if now.Phase == command.NotFollowing && len(now.Servers) > 0 || now.Phase == command.GivenBack {
		z.giveBack(c, &now)
		return
	}
	if now.Phase != command.Following || z.f.rng.IntN(10) == 0 {
		var ok bool
		if zxid, ok = z.copy(c); !ok {
			return
		}
	} else {
		c.world.crossed.Coverage[followedAgain]++
	}
	for c.pause() && !c.lost() {
		stopped := c.to.stopped
		at, _ := slices.BinarySearchFunc(z.log, zxid+1, func(t command.Replay, zxid int64) int { return int(min(1, max(-1, t.Zxid-zxid))) })
		for _, t := range z.log[at:] {
			if t.Zxid>>32 != zxid>>32 && !c.settle() { // The state takes it even if one before it is missing.
				return
			}
			t.Term, zxid = c.term, t.Zxid
			if !c.propose(command.Caller{Session: t.Session}, &t, state.OK) {
				return
			}
		}
		if stopped {
			c.takeOver(&command.Follow{Term: c.term})
			return
		}
	}
}

// copy proposes the differences between a snapshot and the tree here. It returns the zxid of the snapshot.
func (z *simZooKeeper) copy(c *connection) (int64, bool) {
	phase := func(phase command.FollowPhase, zxid int64) bool {
		return c.propose(command.Caller{}, &command.Follow{Phase: phase, Servers: []string{"zk1:2888"}, Zxid: zxid, Term: c.term}, state.OK) && c.settle()
	}
	if !phase(command.Copying, 0) {
		return 0, false
	}
	var changes []command.Change
	zxid := z.zxid
	c.node.store.Read(func(v state.View) { changes = z.differences(v) })
	for len(changes) > 0 {
		n := 1 // A command opens or ends one session at most.
		for n < len(changes) && n < 4 && changes[n].Path != "" && changes[0].Path != "" {
			n++
		}
		if !c.propose(command.Caller{}, &command.Replay{Changes: changes[:n], Term: c.term}, state.OK) || !c.pause() {
			return 0, false
		}
		changes = changes[n:]
	}
	return zxid, c.settle() && phase(command.Following, zxid)
}

// differences returns the changes that make a tree equal to the present one of the ZooKeeper.
func (z *simZooKeeper) differences(v state.View) (changes []command.Change) {
	here, gone := znodesOf(v)
	for _, id := range slices.Sorted(maps.Keys(z.sessions)) {
		if gone[id] != z.sessions[id] {
			changes = append(changes, command.Change{Kind: command.ChangeOpen, Owner: id, Data: make([]byte, command.PasswordSize), Timeout: z.sessions[id]})
		}
		delete(gone, id)
	}
	for _, path := range slices.Backward(slices.Sorted(maps.Keys(here))) { // children before their parents
		if _, is := z.nodes[path]; !is {
			changes = append(changes, command.Change{Kind: command.ChangeDelete, Path: path})
		}
	}
	for _, path := range slices.Sorted(maps.Keys(z.nodes)) {
		n, old := z.nodes[path], here[path]
		if !state.SameZnode(&n, &old) {
			changes = append(changes, n.CopyChange(path))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(gone)) {
		changes = append(changes, command.Change{Kind: command.ChangeClose, Owner: id})
	}
	return changes
}

// znodesOf returns the znodes of a member that a ZooKeeper can have, and its sessions with their timeouts.
func znodesOf(v state.View) (nodes map[string]state.Znode, sessions map[int64]int32) {
	nodes, sessions = map[string]state.Znode{}, map[int64]int32{}
	v.Znodes(func(path string, n *state.Znode) {
		if !strings.HasPrefix(path, "/zookeeper/") {
			nodes[path] = *n
		}
	})
	for _, s := range v.Sessions() {
		sessions[s.ID] = s.TimeoutMS
	}
	return nodes, sessions
}

// tellZnodes describes znodes and sessions. It leaves out the znodes that clients of the cluster try to write, and the
// root, which counts them. The ZooKeeper's checksum includes the root.
func tellZnodes(nodes map[string]state.Znode, sessions map[int64]int32) string {
	var b strings.Builder
	for _, path := range slices.Sorted(maps.Keys(nodes)) {
		n := nodes[path]
		if path == "/" || strings.HasPrefix(path, clientPath) {
			continue
		}
		fmt.Fprintf(&b, "%s %q %v %+v owner %x\n", path, n.Data, n.ACL, n.Copied(), n.OwnerMark())
	}
	for _, id := range slices.Sorted(maps.Keys(sessions)) {
		fmt.Fprintf(&b, "session %x with %d ms\n", id, sessions[id])
	}
	return b.String()
}

// phaseOf implements source.
func (z *simZooKeeper) phaseOf(v state.View) (command.FollowPhase, bool) {
	now := v.Following()
	return now.Phase, len(now.Servers) > 0
}

// compare implements source.
func (z *simZooKeeper) compare(v state.View) string {
	now, zxid := v.Following(), v.Zxid()
	if now.DiffersSince != 0 {
		return fmt.Sprintf("it says that it differs since %#x", now.DiffersSince)
	}
	if now.Phase == command.NotFollowing {
		zxid = z.zxid
	}
	return differs(zxid, z.tellings[zxid], tellZnodes(znodesOf(v)))
}

// clientPath begins the paths of znodes that clients of the cluster try to write. A write can come in the same entry as
// the takeover.
const clientPath = "/client"

// writes implements source.
func (z *simZooKeeper) writes(id int64) clientWrite {
	path := fmt.Sprintf("%s%d", clientPath, id)
	w := clientWrite{caller: command.Caller{Protocol: command.Etcd}, command: &command.Put{Key: settings().TreePrefix + path}, refusal: state.FollowsZooKeeper}
	if id%2 == 0 {
		w.caller.Protocol, w.command = command.ZooKeeper, &command.Create{Path: path, ACL: anyone(), TTL: command.NoTTL}
	}
	w.atSource = func() bool {
		_, is := z.nodes[path]
		return is
	}
	w.here = func(v state.View) bool {
		_, is := v.ZnodeAt(path)
		return is
	}
	return w
}
