package state

import (
	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// Sizes are logical: they depend on the commands alone, so that all members refuse the same ones. They are close to
// what is in memory, without the overhead of the allocator.
const (
	// recordBytes is counted for each version, in addition to its key and data. etcd counts the same for keys and
	// leases (server/storage/quota.go).
	recordBytes = 256
	// usualListBytes is the part of a znode's access list that recordBytes covers: about three entries. What is above
	// it counts from feature level 4 on.
	usualListBytes = 256
	// leaseBytes is counted for each session and lease.
	leaseBytes = 64
)

// plainShape and treeShape tell the two spaces where the data of a record is, and how large the record is.
func plainShape() mvcc.Shape[value] {
	return mvcc.Shape[value]{Size: sizeValue, Blob: func(v *value) *arena.Blob { return &v.data }}
}

func treeShape() mvcc.Shape[znode] {
	return mvcc.Shape[znode]{Size: sizeNode, Data: func(z *znode) *[]byte { return &z.data }}
}

// sizeValue is the logical size of one version of a plain key.
func sizeValue(key string, v *value) int64 {
	return recordBytes + int64(len(key)+v.data.Len())
}

// sizeNode is the logical size of one version of a znode.
func sizeNode(path string, z *znode) int64 {
	return recordBytes + int64(len(path)+len(z.data))
}

// sizeSuperseded is what an old version of a znode adds to the history. It leaves out the data if the next version
// shares it. Below feature level 4, a version that does not change the key always counts as if it shared data and path.
func (m *Machine) sizeSuperseded(path string, old, next *znode, asKey bool) int64 {
	switch {
	case m.level < command.LevelCommandBounds && !asKey:
		return recordBytes
	case m.level >= command.LevelCommandBounds && mvcc.SameMemory(next.data, old.data):
		return sizeNode(path, &znode{})
	}
	return sizeNode(path, old)
}

// sizeACL is the logical size of an access list: 40 bytes for each entry, in addition to its texts.
func sizeACL(entries []command.ACL) (size int64) {
	for i := range entries {
		size += int64(40 + len(entries[i].Scheme) + len(entries[i].ID))
	}
	return size
}

// countList counts that an access list replaces that of a live znode. The history keeps the old one, unless they are
// equal.
func (m *Machine) countList(old, next *accessList) {
	m.aclExcess += next.excess - old.excess
	if m.level >= command.LevelCommandBounds && next.digest != old.digest {
		m.treeHistory.total += old.excess
	}
}

// plainBytes returns the logical size of plain keys, their history, and the etcd leases.
func (m *Machine) plainBytes() int64 {
	leases := len(m.leases.byID) - m.leases.sessions
	sizes := plainOf(m).Sizes()
	if m.freesFloor() {
		sizes.History = plainOf(m).HistoryAboveFloor()
	}
	return sizes.Live + sizes.History + int64(leases)*leaseBytes
}

// treeBytes returns the logical size of the znodes, their history, and the sessions.
func (m *Machine) treeBytes() int64 {
	size := treeOf(m).Sizes().Live + m.treeHistory.bytes() + int64(m.leases.sessions)*leaseBytes
	if m.level >= command.LevelCommandBounds {
		size += m.aclExcess
	}
	return size
}

// checkQuota says whether etcd's commands may add cost bytes. A command that does not fit raises the NOSPACE alarm. As
// in etcd, the alarm then blocks all commands that put or grant, until it is cleared.
//
// A refused command has no effect. In etcd it may have one: its two checks can race, and then it applies a command and
// reports that it did not fit.
func (m *Machine) checkQuota(cost quotaCost) Code {
	if !cost.puts {
		return OK
	}
	if m.alarms.active(command.AlarmNoSpace) {
		return NoSpace
	}
	if q := m.settings.QuotaBytes; q > 0 && cost.plain > 0 && m.plainBytes()+cost.plain >= q {
		m.cmd.quotaFull = true
		return NoSpace
	}
	return OK
}

// checkTreeQuota says whether the tree may grow by a number of bytes of paths and data, however many new versions there
// are. Deletes always pass.
func (m *Machine) checkTreeQuota(bytes int) Code {
	if q := m.settings.TreeQuotaBytes; q > 0 && m.treeBytes()+recordBytes+int64(bytes) > q {
		return QuotaExceeded
	}
	return OK
}

// checkListQuota says whether the tree may grow by an access list and a number of other bytes.
func (m *Machine) checkListQuota(acl *accessList, bytes int) Code {
	if m.level < command.LevelCommandBounds || acl.excess == 0 {
		return OK
	}
	return m.checkTreeQuota(bytes + int(acl.excess))
}

// quotaCost is what a command may add to the store.
type quotaCost struct {
	puts  bool  // it puts or grants something, also if only in the tree, which has a limit of its own
	plain int64 // bytes of plain keys and leases
}

// costOf returns what an etcd command may add: for a txn the larger of its branches.
func (m *Machine) costOf(c command.Command) quotaCost {
	switch c := c.(type) {
	case *command.Put:
		if m.inTree(c.Key) {
			return quotaCost{puts: true}
		}
		return quotaCost{puts: true, plain: recordBytes + int64(len(c.Key)+len(c.Value))}
	case *command.LeaseGrant:
		return quotaCost{puts: true, plain: leaseBytes}
	case *command.Txn:
		s, f := m.costOfAll(c.Success), m.costOfAll(c.Failure)
		return quotaCost{puts: s.puts || f.puts, plain: max(s.plain, f.plain)}
	case *command.Edit:
		return costOfItems(c.Items)
	default:
		return quotaCost{}
	}
}

// costOfAll adds up the costs of the operations of one branch.
func (m *Machine) costOfAll(ops []command.Command) quotaCost {
	var sum quotaCost
	for _, op := range ops {
		c := m.costOf(op)
		sum.puts = sum.puts || c.puts
		sum.plain += c.plain
	}
	return sum
}

// Sizes are logical sizes in bytes: equal on all members, and what the quotas count.
type Sizes struct {
	// Plain covers plain keys with history and leases, Tree the znodes with history and sessions.
	Plain, Tree int64
	// PlainLive and TreeLive leave history, leases and sessions out.
	PlainLive, TreeLive int64
}

// Sizes returns the present sizes.
func (v View) Sizes() Sizes {
	return Sizes{
		Plain: v.m.plainBytes(), Tree: v.m.treeBytes(),
		PlainLive: plainOf(v.m).Sizes().Live, TreeLive: treeOf(v.m).Sizes().Live,
	}
}
