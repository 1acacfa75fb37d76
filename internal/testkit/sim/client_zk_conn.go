package sim

import (
	"net/netip"

	"github.com/okapi-kv/okapi/internal/zk"
)

// zkConn is a connection of a ZooKeeper client to a member. Frames are delayed, some for seconds, but stay in order in
// each direction. So another member may serve the client long before its last frames arrive here.
type zkConn struct {
	client *zkClient
	node   *node
	epoch  int             // the epoch of its process
	visit  *zk.SteppedConn // nil until the client has reached the server
	// arrived are the frames that the server has not taken yet.
	arrived [][]byte
	// up and down are when the last frame arrives at the server and at the client.
	up, down int64
	woken    bool
	over     bool // the server's side is closed
	// blockedUntil is when the server can send again. Until then its socket is full, because the client does not read.
	blockedUntil int64
	held         held
}

// dial connects a client to a member. If nothing answers, or only too late, the client notices it by itself.
func (c *zkClient) dial(n *node) *zkConn {
	l := &zkConn{client: c, node: n, epoch: n.epoch}
	l.carry(&l.up, func() {
		if n.epoch == l.epoch && n.serving {
			n.zkServer.readClock()
			l.visit = n.zkServer.Connect(netip.AddrPortFrom(c.address(), 1), l.wake)
		}
	})
	return l
}

// carry runs fn at the other end, after everything that was sent there before.
func (l *zkConn) carry(last *int64, fn func()) {
	w := l.client.world
	late := l.client.between(100, 3*millisecond)
	if !w.healed && l.client.chance(0.01) {
		late += l.client.between(0, 4*second)
	}
	*last = max(*last, w.now+late)
	w.after(*last-w.now, fn)
}

// send carries a frame to the server. If the process there does not know the connection, the client learns it.
func (l *zkConn) send(frame []byte) {
	l.carry(&l.up, func() {
		if l.node.epoch != l.epoch || !l.node.up || l.visit == nil || l.over {
			l.hangUp()
			return
		}
		l.arrived = append(l.arrived, frame)
		l.wake()
	})
}

// reply runs fn at the client, when it reads.
func (l *zkConn) reply(fn func()) {
	l.down = max(l.down, l.client.readsAgainAt)
	l.carry(&l.down, fn)
}

// hangUp tells the client that the connection has ended.
func (l *zkConn) hangUp() {
	l.reply(func() { l.client.lost(l) })
}

// leave ends the connection from the client's side.
func (l *zkConn) leave() {
	l.carry(&l.up, func() { l.node.later(0, l.close) })
}

// close ends the connection at the server.
func (l *zkConn) close() {
	if l.visit != nil && !l.over {
		l.over = true
		l.visit.Close()
	}
}

// wake schedules a look at the connection.
func (l *zkConn) wake() {
	if l.woken {
		return
	}
	l.woken = true
	l.node.later(l.client.between(0, millisecond/2), l.pump)
}

// pump gives the server the frames that have arrived, as many as it has room for, and carries the replies back, unless
// the client does not read. Sometimes the server answers before it has taken all frames, because its writer and its
// reader run side by side.
func (l *zkConn) pump() {
	l.woken = false
	zkServer, bounds := l.node.zkServer, &l.client.world.check.bounds
	zkServer.readClock()
	l.held.looked()
	for !l.over && l.node.epoch == l.epoch {
		for len(l.arrived) > 0 && l.visit.HasRoom() && !l.client.chance(0.2) {
			bounds.received(l, l.arrived[0])
			l.visit.Receive(l.arrived[0])
			l.arrived = l.arrived[1:]
		}
		if l.blockedUntil > l.client.world.now {
			zkServer.sync()
			return
		}
		out, end := l.visit.Advance()
		if l.node.epoch != l.epoch {
			return // the process has ended meanwhile, because of its disk
		}
		if len(out) > 0 {
			bounds.sent(l, out)
			l.reply(func() { l.client.receive(l, out) })
			l.blockSending()
		}
		if end != nil {
			bounds.ended(end)
			l.client.world.note("n%d ends the connection of zk%d: %v", l.node.id, l.client.name, end)
			l.close()
			l.hangUp()
		}
		zkServer.sync()
		if len(out) == 0 && (len(l.arrived) == 0 || !l.visit.HasRoom()) {
			return
		}
	}
}

// blockSending stops the server from sending until the client reads, as a full socket does.
func (l *zkConn) blockSending() {
	if l.client.readsAgainAt > l.client.world.now {
		l.blockedUntil = l.client.readsAgainAt
		l.node.later(l.blockedUntil-l.client.world.now, l.wake)
	}
}
