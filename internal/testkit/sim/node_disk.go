package sim

import (
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// nodeDisk is the disk of a node. It can be filled, and it can hang. Its content is in node.fs.
type nodeDisk struct {
	node *node
	// The disk hangs from hungAt to stalledUntil.
	hungAt, stalledUntil int64
	// slowUntil is the end of a very long sync.
	slowUntil int64
	// limitBytes is the size of the disk; 0 for no limit.
	limitBytes int64
	low        bool // as the raft node knows it
}

// diskReserve is the free space below which a disk is low. Some members write that much in a few seconds.
const diskReserve = 512 << 10

// checkSpace tells the raft node when its disk becomes low, and when it no longer is.
func (d *nodeDisk) checkSpace() {
	free, err := vfs.Free(d.node.fs, dataDir)
	if err != nil {
		return // the disk has stopped: the next write will report it
	}
	if low := replica.IsDiskLow(d.low, free, diskReserve); low != d.low {
		d.low = low
		d.node.step(consensus.DiskSpace{Low: low})
	}
}

// setFaults sets the faults of the disk. Its size stays.
func (d *nodeDisk) setFaults(f vfs.Faults) {
	if len(d.node.world.dataDamage.unrepaired) > 0 {
		f = vfs.Faults{}
	}
	f.LimitBytes = d.limitBytes
	d.node.fs.SetFaults(f)
}

// hang makes every sync wait until a time has passed.
func (d *nodeDisk) hang(length int64) {
	d.hungAt, d.stalledUntil = d.node.world.now, d.node.world.now+length
	d.node.world.note("n%d disk hangs for %s", d.node.id, stamp(length))
}

// hangs returns whether the disk hangs, and has for longer than a sync takes that had begun before.
func (d *nodeDisk) hangs() bool {
	return d.stalledUntil > d.node.world.now && d.node.world.now > d.hungAt+5*second/100
}

// syncTime returns how long a sync takes that begins now.
func (d *nodeDisk) syncTime() int64 {
	w := d.node.world
	if d.stalledUntil > w.now {
		return d.stalledUntil - w.now
	}
	if !w.healed && w.chance(w.cfg.Stall*0.01) {
		length := w.between(second, 4*second)
		d.slowUntil = w.now + length
		return length
	}
	return w.between(w.cfg.SyncLo, w.cfg.SyncHi)
}
