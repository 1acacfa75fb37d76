package sim

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk"
)

// zkServer is the ZooKeeper protocol server of one process of a member. The connections of its clients step it.
type zkServer struct {
	*zk.SteppedServer
	node  *node
	clock *clock.Manual
	// syncing is true while a read index request for syncs is open.
	syncing bool
}

// newZKServer returns the server for a new process of a member.
func newZKServer(n *node) *zkServer {
	d := &zkServer{node: n, clock: clock.NewManual(time.UnixMilli(n.clock().MonotonicMS))}
	passwords := rand.NewChaCha8([32]byte{byte(n.id), byte(n.epoch)})
	o := n.world.cfg.Limits
	o.Replica, o.Publisher, o.Pin, o.Clock, o.Random = zkReplica{n, n.epoch}, n.store, n.store.Pin(), d.clock, passwords
	o.MemberNumber, o.SessionTimeoutMinMS = func() byte { return byte(n.id) }, 1000
	d.SteppedServer = zk.NewSteppedServer(o)
	return d
}

// readClock sets the server's clock to the time of its machine.
func (d *zkServer) readClock() {
	d.clock.Advance(time.UnixMilli(d.node.clock().MonotonicMS).Sub(d.clock.Now()))
}

// sync begins a read index request for the syncs that wait, unless one is open.
func (d *zkServer) sync() {
	if d.syncing {
		return
	}
	end := d.Sync()
	if end == nil {
		return
	}
	d.syncing = true
	d.node.readIndex(func(err error) {
		d.syncing = false
		end(err)
		d.node.later(0, d.sync)
	})
}

// zkReplica is a process of a member, as its ZooKeeper server sees it.
type zkReplica struct {
	node  *node
	epoch int
}

// Submit implements zk.Replica.
func (r zkReplica) Submit(c command.Caller, cmd command.Command, done func(state.Result, error)) error {
	n, leases := r.node, &r.node.world.check.leases
	if n.epoch != r.epoch {
		return command.Stopped
	}
	if command.Grows(cmd) && n.member.Status().DiskFull {
		return command.DiskFull
	}
	if o := c.Opening; o != nil {
		n.world.crossed.Coverage[openedLate]++
		leases.sessions[c.Session] = &sessionCheck{timeoutMS: int64(o.Timeout), heardAt: n.world.now}
	}
	switch cmd := cmd.(type) {
	case *command.OpenSession:
		leases.sessions[cmd.ID] = &sessionCheck{timeoutMS: int64(cmd.Timeout), heardAt: n.world.now}
	case *command.CloseSession:
		leases.sessions[c.Session].closing = true
	}
	n.propose(c, cmd, done)
	return nil
}

// ReadIndex implements zk.Replica. It is never used: zkServer.sync does the same without waiting.
func (r zkReplica) ReadIndex(context.Context) error { return command.Stopped }

// ReadTree implements zk.Replica.
func (r zkReplica) ReadTree(seq uint64, zxid int64, fn func(v state.View)) bool {
	return r.node.store.ReadTree(seq, zxid, fn)
}

// Touch implements zk.Replica.
func (r zkReplica) Touch(session, timeoutMS int64, heard *zk.RecentTouches) bool {
	if !r.node.touch(session, timeoutMS, (*consensus.RecentTouches)(heard)) {
		return false
	}
	r.node.world.check.leases.sessions[session].heardAt = r.node.world.now
	return true
}

// Status implements zk.Replica.
func (r zkReplica) Status() zk.Status {
	s := r.node.member.Status()
	return zk.Status{Member: s.ID, Leader: s.Leader, DiskFull: s.DiskFull, DiskHangs: s.DiskHangs}
}
