package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// sessionOrder proves that a ZooKeeper session moves through the order of all commands and never back, also when it
// changes members.
//
//   - Replies arrive in the order of the requests.
//   - Each reply shows the tree at its zxid, and zxids do not fall. So a session reads its own writes.
//   - The reply to a write describes what the command with that zxid did.
//   - After a sync, a session sees everything that any client had seen before.
type sessionOrder struct {
	world   *World
	replies int
	// writers are the clients that got a reply to a write, by its zxid.
	writers map[int64]string
}

// sessionSeen is what a session has seen.
type sessionSeen struct {
	zxid int64
	// floor is the zxid that its last sync guarantees.
	floor int64
}

func newSessionOrder(w *World) sessionOrder {
	return sessionOrder{world: w, writers: map[int64]string{}}
}

// reply checks the reply to the oldest pending request of a client.
func (o *sessionOrder) reply(c *zkClient, r *zkRequest, a *zkReply) {
	o.replies++
	if a.Xid != r.xid {
		c.fail("the reply with xid %d comes before that to %d", a.Xid, r.xid)
	}
	if r.op == jute.OpAuth && a.Zxid == 0 && a.Err == jute.CodeOK {
		return // it has no place in the order
	}
	if a.Zxid < c.seen.zxid {
		c.fail("goes back from zxid %#x to %#x, by the reply to %+v", c.seen.zxid, a.Zxid, r)
	}
	before := c.seen.zxid
	c.seen.zxid = a.Zxid
	if r.op == jute.OpSync {
		c.seen.floor = max(c.seen.floor, o.world.check.tree.zxidAt(r.floor))
	}
	if a.Zxid < c.seen.floor {
		c.fail("is at zxid %#x behind a sync, before which %#x had been told", a.Zxid, c.seen.floor)
	}
	if a.Err == jute.CodeQuotaExceeded {
		return // the disks are full, so there is no command
	}
	if r.op == jute.OpCloseSession && o.isLocal(c.session) {
		return // only its member knew the session
	}
	if r.writes() {
		if a.Zxid == before {
			c.fail("is told that its write was done at zxid %#x, which it has seen before", a.Zxid)
		}
		o.write(c, r, a)
	}
	if err := o.matches(c, r, a); err != nil {
		c.fail("the reply %+v to %+v is wrong: %v", *a, *r, err)
	}
}

// isLocal reports whether the cluster has never had a session. That is also so if its first write was not done.
func (o *sessionOrder) isLocal(session int64) bool {
	s := o.world.check.leases.sessions[session]
	return s == nil || !s.exists && s.endedAt == 0 && !s.closing
}

// write checks that no other write has the same zxid, and that the write comes after everything that was visible when
// it was sent.
func (o *sessionOrder) write(c *zkClient, r *zkRequest, a *zkReply) {
	who := fmt.Sprintf("zk%d, request %d", c.name, r.xid)
	if other, ok := o.writers[a.Zxid]; ok {
		c.fail("request %d was done at zxid %#x, and so was that of %s", r.xid, a.Zxid, other)
	}
	o.writers[a.Zxid] = who
	done := o.world.check.tree.command(a.Zxid)
	o.world.check.order.returned("a write by "+who, r.floor, done.seq)
	if !slices.Equal(done.by.Identities, r.as) {
		c.fail("request %d was done for %v, and was sent by %v", r.xid, done.by.Identities, r.as)
	}
}

// matches compares a reply with the tree at its zxid.
func (o *sessionOrder) matches(c *zkClient, r *zkRequest, a *zkReply) error {
	tree := &o.world.check.tree
	node := tree.at(r.path, a.Zxid)
	if r.op == jute.OpCheckWatches || r.op == jute.OpRemoveWatches {
		return nil // watchEvents checks it
	}
	if a.Err == jute.CodeSystemError {
		return nil // bounds checks it
	}
	if want := o.code(r, a.Zxid); a.Err != want {
		return fmt.Errorf("its code must be %d; the node is %+v", want, node)
	}
	switch {
	case a.Err != jute.CodeOK:
		return nil
	case r.creates() && !o.made(c, r, a):
		return fmt.Errorf("%s is %+v", a.path, tree.at(a.path, a.Zxid))
	case r.op == jute.OpDelete && (node.there() || node.zxid != a.Zxid):
		return fmt.Errorf("the node is %+v", node)
	case r.op == jute.OpSetData && (node.stat != a.stat || a.stat.Mzxid != a.Zxid || node.data != r.data):
		return fmt.Errorf("the node is %+v", node)
	case r.op == jute.OpSetACL && (node.stat != a.stat || !slices.Equal(node.acl, kept(r.as, r.acl))),
		r.op == jute.OpGetACL && !slices.Equal(a.acl, tree.model.VisibleACL(caller(r.as), node.acl)):
		return fmt.Errorf("the node is %+v", node)
	case r.op == jute.OpMulti:
		also := tree.at(r.also, a.Zxid)
		if node.stat.Mzxid != a.Zxid || node.data != r.data || also.stat.Mzxid != a.Zxid || also.data != r.data || tree.at(r.path+"/m", a.Zxid).there() {
			return fmt.Errorf("the nodes are %+v and %+v", node, also)
		}
	case r.op == jute.OpGetData && node.data != a.data,
		r.op == jute.OpGetChildren2 && !slices.Equal(tree.below(r.path, a.Zxid), a.names),
		r.reads() && (!node.there() || node.stat != a.stat):
		return fmt.Errorf("the node is %+v, its children are %v", node, tree.below(r.path, a.Zxid))
	}
	return nil
}

// made returns whether the znode exists that a client is said to have created.
func (o *sessionOrder) made(c *zkClient, r *zkRequest, a *zkReply) bool {
	node, owner := o.world.check.tree.at(a.path, a.Zxid), int64(0)
	if r.kind == command.FlagEphemeral || r.kind == command.FlagEphemeralSequential {
		owner = c.session
	}
	return node.stat == a.stat && node.data == r.data && slices.Equal(node.acl, kept(r.as, r.acl)) &&
		a.stat.Czxid == a.Zxid && a.stat.EphemeralOwner == owner && strings.HasPrefix(a.path, r.path)
}

// reads returns whether the request reads a znode.
func (r *zkRequest) reads() bool {
	return r.op == jute.OpGetData || r.op == jute.OpExists || r.op == jute.OpGetChildren2 || r.op == jute.OpGetACL
}

// codes are ZooKeeper's codes for the results of commands.
var codes = map[state.Code]jute.ErrorCode{
	state.OK: jute.CodeOK, state.NoNode: jute.CodeNoNode, state.NodeExists: jute.CodeNodeExists, state.NotEmpty: jute.CodeNotEmpty,
	state.NoChildrenForEphemerals: jute.CodeNoChildrenForEphemerals, state.NoAuth: jute.CodeNoAuth, state.InvalidACL: jute.CodeInvalidACL,
}

// code returns the code that the reply to a request must have at a zxid.
func (o *sessionOrder) code(r *zkRequest, zxid int64) jute.ErrorCode {
	tree := &o.world.check.tree
	node, right := tree.at(r.path, zxid), command.PermRead
	if r.op == jute.OpGetACL {
		right |= command.PermAdmin // either permission is enough
	}
	switch {
	case r.writes():
		return codes[tree.command(zxid).code]
	case r.reads() && !node.there():
		return jute.CodeNoNode
	case r.reads() && !tree.model.Allowed(caller(r.as), node.acl, right):
		return jute.CodeNoAuth
	}
	return jute.CodeOK
}
