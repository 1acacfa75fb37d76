package sim

import (
	"bytes"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// mayGiveBack reports whether an operator gives the data back to a source that the cluster has replaced.
func (c *connection) mayGiveBack() bool { return c.world.now < c.lastBack() && c.rng.IntN(5) == 0 }

// giveBack gives the keys back to the etcd that the cluster has replaced, as etcdfollow.Follower does. The etcd gets
// the changes since the takeover, first while clients write here, and then the last ones. If an attempt ends half way,
// the next connection gives it up.
func (w *etcdConnection) giveBack(now *state.FollowedEtcd) {
	e := w.etcd
	if now.IsGivingBack() {
		w.giveUp(now)
		return
	}
	if e.revision < now.Revision {
		w.world.fail("the etcd has revision %d, and the cluster says that it has everything up to %d", e.revision, now.Revision)
	}
	if e.revision > now.Revision || !w.mayGiveBack() { // If a former leader has written there, the product refuses too.
		return
	}
	for _, id := range e.ended { // The alarm has stopped their end.
		e.leases[id] = true
	}
	e.ended, w.position = nil, e.revision
	if !w.setPhase(command.GivingBack) {
		return
	}
	e.takesWrites = true
	for range w.rng.IntN(20) {
		if !w.send() || !w.pause() || w.lost() {
			return
		}
	}
	if !w.setPhase(command.GivenBack) || !w.send() {
		return
	}
	clear(e.leases)
	w.node.store.Read(func(v state.View) {
		for _, id := range v.GrantedLeases() { // in any order: it is a set
			e.leases[id] = true
		}
	})
	e.takesWrites = false
	if e.revision == w.position && w.pause() {
		w.setPhase(command.Following)
	}
}

// send sends the changes that the etcd lacks. It returns false if the etcd takes no writes, or has others.
func (w *etcdConnection) send() bool {
	for _, changes := range w.changes() {
		if !w.etcd.takesWrites {
			return false
		}
		w.etcd.change(changes)
		if w.position++; w.position != w.etcd.revision {
			return false
		}
		if w.rng.IntN(3) == 0 && (!w.pause() || w.lost()) {
			return false
		}
	}
	return true
}

// changes returns the changes that the etcd lacks, by revision. Where only znodes have changed, there are none.
func (w *etcdConnection) changes() (all [][]command.KeyVersion) {
	w.node.store.Read(func(v state.View) {
		all = make([][]command.KeyVersion, max(0, v.Revision()-w.position))
		v.Log(false).Each(w.position+1, func(c *state.Change) bool {
			kv, at := c.KeyValue(), c.Revision-w.position-1
			all[at] = append(all[at], command.KeyVersion{Key: strings.Clone(c.Key), Value: bytes.Clone(kv.Value), Lease: kv.Lease, Deleted: c.Deleted})
			return true
		})
	})
	return all
}

// giveUp lets clients go on here after an attempt that has ended half way.
func (w *etcdConnection) giveUp(now *state.FollowedEtcd) {
	if now.Phase == command.GivenBack && !w.setPhase(command.GivingBack) {
		return
	}
	w.etcd.takesWrites = false
	var newest int64
	w.node.store.Read(func(v state.View) { newest = v.Revision() })
	w.propose(command.Caller{}, &command.FollowEtcd{Revision: max(now.Revision, min(newest, w.etcd.revision)), Term: w.term}, state.OK)
}

// giveBack lets the servers of the ZooKeeper follow the cluster and then go on alone, as learners.Server does. If an
// attempt ends half way, the next connection gives it up.
func (z *simZooKeeper) giveBack(c *connection, now *state.Following) {
	phase := func(phase command.FollowPhase) bool {
		return c.propose(command.Caller{}, &command.Follow{Phase: phase, Term: c.term}, state.OK) && c.settle()
	}
	if now.Phase == command.GivenBack {
		phase(command.GivingBack)
		return
	}
	if !c.mayGiveBack() {
		return
	}
	z.leader = c
	for range c.rng.IntN(20) {
		if !z.observe(c) || !c.pause() || c.lost() {
			return
		}
	}
	if !phase(command.GivenBack) || !c.pause() {
		return
	}
	if c.rng.IntN(4) > 0 && z.observe(c) {
		phase(command.Following)
	} else { // The last changes have not come in time.
		phase(command.GivingBack)
	}
}

// observe brings the ZooKeeper to the state of the member that it follows. It returns false if it follows another one.
func (z *simZooKeeper) observe(c *connection) bool {
	isNewer := false // A leader that still applies its log refuses the observers: see quorum.ErrNewer.
	if c.node.store.Read(func(v state.View) { isNewer = z.zxid > v.Zxid() }); z.leader != c || isNewer {
		return false
	}
	c.node.store.Read(func(v state.View) {
		z.zxid, z.isNewEpoch = v.Zxid(), true
		z.nodes, z.sessions = znodesOf(v)
		for path, n := range z.nodes { // in any order
			n.Data, n.ACL = bytes.Clone(n.Data), slices.Clone(n.ACL)
			z.nodes[path] = n
		}
	})
	z.tellings[z.zxid] = tellZnodes(z.nodes, z.sessions)
	return true
}
