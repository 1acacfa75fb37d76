package sim

import "github.com/okapi-kv/okapi/internal/replica/consensus"

// direction is a link in one direction.
type direction struct{ from, to uint64 }

// network carries frames between members. It loses, repeats, delays and reorders them.
type network struct {
	world *World
	cut   map[direction]bool
	// broken has the last process of the sender whose frames in flight were lost, for each direction.
	broken map[direction]int
	// arrived is when the last frame of each direction arrives, of those that keep their order.
	arrived map[direction]int64
}

func (n *network) heal() { n.cut = nil }

// sever cuts a direction.
func (n *network) sever(from, to uint64) {
	if n.cut == nil {
		n.cut = make(map[direction]bool)
	}
	n.cut[direction{from, to}] = true
}

// partition splits the members into two groups, fully or one way.
func (n *network) partition(oneWay bool) {
	w := n.world
	side := make(map[uint64]bool)
	for _, m := range w.nodes {
		side[m.id] = w.chance(0.5)
	}
	n.cut = nil
	for _, a := range w.nodes {
		for _, b := range w.nodes {
			if side[a.id] && !side[b.id] {
				n.sever(a.id, b.id)
				if !oneWay {
					n.sever(b.id, a.id)
				}
			}
		}
	}
	w.note("partition %v one way %v", side, oneWay)
}

// send carries a frame. If the frame is lost, the sender sometimes learns it.
func (n *network) send(from *node, out consensus.Outgoing) {
	w := n.world
	to := w.node(out.To)
	if n.cut[direction{from.id, out.To}] || to == nil || !from.links[out.To] || !w.healed && w.chance(w.cfg.Loss) {
		if w.chance(0.3) {
			from.later(w.between(0, millisecond), func() { from.step(consensus.Unreachable{To: out.To}) })
		}
		return
	}
	copies := 1
	if !w.healed && w.chance(w.cfg.Duplicate) {
		copies = 2
	}
	for range copies {
		data, epoch := append([]byte(nil), out.Data...), from.epoch
		w.after(n.trip(direction{from.id, to.id}), func() {
			if !n.cut[direction{from.id, to.id}] && n.broken[direction{from.id, to.id}] < epoch && n.admits(to, from) {
				to.deliver(func() { to.step(consensus.Frame{From: from.id, Data: data}) })
			}
		})
	}
}

// breakOff loses the last frames of a crashed process, on some of its links.
func (n *network) breakOff(crashed *node) {
	if n.broken == nil {
		n.broken = make(map[direction]int)
	}
	for _, other := range n.world.nodes {
		if n.world.chance(0.5) {
			n.broken[direction{crashed.id, other.id}] = crashed.epoch
		}
	}
}

// spreadEnd tells the peers that a process has ended, as refused connections do. A peer learns nothing if the link is
// cut, or if the process is up again by then.
func (n *network) spreadEnd(ended *node) {
	w := n.world
	for _, other := range w.nodes {
		if other != ended && other.up && !n.cut[direction{other.id, ended.id}] {
			other.later(w.between(0, 100*millisecond), func() {
				if !ended.up {
					other.step(consensus.PeerExited{ID: ended.id})
				}
			})
		}
	}
}

// sendSnapshot carries a snapshot file and the message that announces it.
func (n *network) sendSnapshot(from *node, s consensus.SnapshotSend) {
	w := n.world
	to := w.node(s.To)
	w.note("n%d sends n%d a snapshot", from.id, s.To)
	file, ok := from.snapshotFile(s.Message)
	if !ok || n.cut[direction{from.id, s.To}] || !from.links[s.To] || !w.healed && w.chance(w.cfg.Loss) {
		from.later(w.between(millisecond, 50*millisecond), func() {
			if !ok {
				from.step(consensus.SnapshotUnreadable{Index: s.Index})
			}
			from.step(consensus.SnapshotSent{To: s.To})
		})
		return
	}
	epoch := from.epoch
	w.after(n.delay()*5+w.between(0, w.snapshotTime()), func() {
		delivered := false
		if n.admits(to, from) {
			to.deliver(func() { delivered = to.receiveSnapshot(from.id, s.Message, file) })
		}
		if from.epoch == epoch && from.up {
			from.step(consensus.SnapshotSent{To: s.To, OK: delivered})
		}
	})
}

// trip returns how long the next frame of a direction takes. Without faults, frames keep their order, as package
// transport promises: a leader does not accept a frame that was overtaken, and a client that asks only once would find
// that the cluster does not serve.
//
// These frames also take about the same time. If each one waited for the slowest before it, short sessions could not be
// kept alive on slow links.
func (n *network) trip(l direction) int64 {
	d := n.delay()
	if n.world.cfg.Overtake && !n.world.healed {
		return d
	}
	mean := (n.world.cfg.DelayLo + n.world.cfg.DelayHi) / 2
	d = mean + (d-mean)/8
	if n.arrived == nil {
		n.arrived = make(map[direction]int64)
	}
	n.arrived[l] = max(n.arrived[l], n.world.now+d)
	return n.arrived[l] - n.world.now
}

func (n *network) delay() int64 {
	w := n.world
	d := w.between(w.cfg.DelayLo, w.cfg.DelayHi)
	if !w.healed && w.chance(0.01) {
		d *= 10
	}
	return d
}
