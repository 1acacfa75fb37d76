package state

import (
	"encoding/binary"
	"hash/crc32"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// A cluster can follow a running ZooKeeper. Its tree is then a copy: only command.Replay writes there, with the zxids,
// times and sessions of the ZooKeeper. The cluster itself assigns no zxids, expires no sessions and reaps no znodes.
// The ZooKeeper does that until the cluster takes over.

// Following says which ZooKeeper the tree follows, and how far the copy is.
type Following struct {
	Phase command.FollowPhase
	// Servers are the addresses where the ZooKeeper's servers connect with each other. They stay when the cluster has
	// replaced it.
	Servers []string
	// DiffersSince is the zxid of the first transaction after which the copy had another checksum than the ZooKeeper.
	// It is 0 while they are equal.
	DiffersSince int64
	// TakesOver says that the cluster is about to replace the ZooKeeper: see command.TakingOver.
	TakesOver bool
	// ReplacedAt is the zxid of the last transaction that came from a ZooKeeper that the cluster has replaced.
	ReplacedAt int64

	// first says that the tree is being copied for the first time.
	first bool
	// checksum is ZooKeeper's checksum of the tree.
	checksum int64
	// granted is the number of leases that were granted while the cluster followed a ZooKeeper.
	granted uint64
}

// copyGeneration is a bit in the generation of a lease that was granted while the cluster followed a ZooKeeper. Other
// generations are zxids.
const copyGeneration = 1 << 63

// Following returns which ZooKeeper the cluster follows.
func (v View) Following() Following { return v.m.following }

// IsCopy reports whether the tree is the copy of a ZooKeeper that the cluster follows.
func (f *Following) IsCopy() bool { return f.Phase != command.NotFollowing }

// FirstOwnEpoch returns the epoch in which the cluster went on when it had replaced the ZooKeeper.
func (f *Following) FirstOwnEpoch() int64 { return f.ReplacedAt>>32 + epochsAhead }

// Checksum returns ZooKeeper's checksum of the copy.
func (f *Following) Checksum() int64 { return f.checksum }

func (m *Machine) isCopy() bool { return m.following.IsCopy() }

// MayFollow reports whether the cluster follows a ZooKeeper or can begin to. It can begin if no client has ever written
// a znode, unless it has replaced one.
func (v View) MayFollow() bool {
	return v.m.level >= command.LevelFollowing && (v.m.isCopy() || v.CanBecomeCopy())
}

// CanBecomeCopy reports whether no client has ever written a znode, and the cluster has never followed a ZooKeeper.
func (v View) CanBecomeCopy() bool {
	return !v.m.isCopy() && len(v.m.following.Servers) == 0 && v.m.isTreeUnused()
}

// follow changes the phase. Only a tree that no client has ever written to can become a copy.
func (m *Machine) follow(c *command.Follow) (Code, any) {
	switch c.Phase {
	case command.GivenBack:
		return m.giveBack(c), nil
	case command.Forgotten:
		return m.forget(c), nil
	case command.TakingOver:
		return m.announceTakeover(c), nil
	}
	now := &m.following
	switch {
	case m.level < command.LevelFollowing || c.Phase > command.GivingBack:
		return BadArguments, nil
	case c.Term != m.term:
		return Stale, nil
	case now.Phase == command.GivenBack || c.Phase == command.GivingBack:
		return m.endGiveBack(c), nil
	case c.Phase == command.Copying && !m.isCopy() && !m.isTreeUnused():
		return NotEmpty, nil
	case c.Phase == command.Following && now.TakesOver:
		now.TakesOver = false
		return OK, nil
	case c.Phase == command.Following && now.Phase != command.Copying:
		return Stale, nil
	}
	switch c.Phase {
	case command.Copying:
		m.copiesOf(true).beginCopy(m, now.Phase)
		*now = Following{Phase: c.Phase, first: now.first || !m.isCopy(), granted: now.granted}
	case command.Following:
		if now.first { // Otherwise a restore of an earlier moment would delete everything.
			m.treeHistory.forgetBefore(m.treeStamp())
			m.copiesOf(true).endFirst(m)
		}
		m.copiesOf(true).endLater(m)
		m.zxid = c.Zxid
		*now = Following{Phase: c.Phase, checksum: m.checksumTree(), granted: now.granted}
		m.recountQuotas()
	case command.NotFollowing:
		if m.isCopy() {
			m.takeOver()
		}
		return OK, nil
	}
	for _, server := range c.Servers {
		now.Servers = append(now.Servers, strings.Clone(server))
	}
	return OK, nil
}

// announceTakeover says that the cluster is about to replace the ZooKeeper.
func (m *Machine) announceTakeover(c *command.Follow) Code {
	switch {
	case m.level < command.LevelFollowing:
		return BadArguments
	case c.Term != m.term || m.following.Phase != command.Following:
		return Stale
	}
	m.following.TakesOver = true
	return OK
}

// takeOver makes the copy the cluster's own tree.
func (m *Machine) takeOver() {
	for _, l := range m.leases.sorted() {
		if l.kind == leaseSession {
			m.digest -= digestLease(l)
			l.sequence = 0 // Its client has written at the ZooKeeper.
			m.digest += digestLease(l)
		}
	}
	m.ownTree()
	m.epochs = epochs{} // The ZooKeeper may have gone on in them.
}

// ownTree makes the tree that of the cluster. All sessions get their whole timeout. The next zxids are much higher, so
// clients that have seen one refuse to connect to the old ZooKeeper.
func (m *Machine) ownTree() {
	m.following = Following{Servers: m.following.Servers, ReplacedAt: m.zxid, granted: m.following.granted}
	m.beginEpoch(m.following.FirstOwnEpoch())
	for _, l := range m.leases.sorted() {
		if l.kind == leaseSession {
			m.leaseChanged(l, false)
		}
	}
}

// checksumTree computes ZooKeeper's checksum of the tree.
func (m *Machine) checksumTree() (sum int64) {
	scan(treeOf(m), span{}, m.seq, &m.steps, func(v *treeVersion) bool {
		sum += checksumZnode(v.Key(), &v.Record)
		m.steps.count(len(v.Record.data))
		return true
	})
	return sum
}

// updateChecksum updates ZooKeeper's checksum for a new version of a znode. old is nil for a new znode, and next is nil
// for a deleted one.
func (m *Machine) updateChecksum(path string, old, next *znode) {
	if old != nil {
		m.following.checksum -= checksumZnode(path, old)
	}
	if next != nil {
		m.following.checksum += checksumZnode(path, next)
	}
}

// checksumZnode is ZooKeeperChecksum for a znode of the state.
func checksumZnode(path string, z *znode) int64 {
	exported := z.export()
	return ZooKeeperChecksum(path, &exported)
}

// ZooKeeperChecksum returns the checksum of one znode. The checksum of a tree is the sum over its znodes. ZooKeeper
// writes it with each transaction (org.apache.zookeeper.server.DigestCalculator, version 2). It does not cover access
// lists, nor the znodes below /zookeeper.
func ZooKeeperChecksum(path string, z *Znode) int64 {
	if strings.HasPrefix(path, systemPath+"/") {
		return 0
	}
	var buffer [72]byte
	b := buffer[:0]
	for _, x := range [...]int64{z.Czxid, z.Mzxid, z.Pzxid, z.Ctime, z.Mtime} {
		b = binary.BigEndian.AppendUint64(b, uint64(x))
	}
	for _, x := range [...]int32{z.Version, z.Creates, z.Aversion} {
		b = binary.BigEndian.AppendUint32(b, uint32(x))
	}
	b = binary.BigEndian.AppendUint64(b, uint64(z.OwnerMark()))
	if path == rootPath {
		path = "" // In this checksum, ZooKeeper uses this path for the root.
	}
	sum := crc32.Update(crc32.ChecksumIEEE([]byte(path)), crc32.IEEETable, z.Data)
	return int64(crc32.Update(sum, crc32.IEEETable, b))
}

// The owners that ZooKeeper stores for znodes without a session (org.apache.zookeeper.server.EphemeralType).
const (
	containerOwner int64 = -1 << 63
	ttlOwner       int64 = -1 << 56 // with the milliseconds in the last 40 bits
)

// OwnerMark returns the owner that ZooKeeper stores: the session of an ephemeral znode, a special value for containers
// and TTL nodes, and 0 for others.
func (z *Znode) OwnerMark() int64 {
	switch {
	case z.Container:
		return containerOwner
	case z.TTL != 0:
		return ttlOwner | z.TTL
	}
	return z.Owner
}

// SetOwnerMark sets the fields from which OwnerMark returns this value.
func (z *Znode) SetOwnerMark(owner int64) {
	z.Owner, z.Container, z.TTL = 0, false, 0
	switch {
	case owner == containerOwner:
		z.Container = true
	case owner&^maxTTL == ttlOwner:
		z.TTL = owner & maxTTL
	default:
		z.Owner = owner
	}
}

// digestFollowing returns the part of f in the digest of the state. It is 0 for a cluster that follows no ZooKeeper.
func digestFollowing(f *Following) uint64 {
	if f.Phase == command.NotFollowing {
		return 0
	}
	s := newSum(sumFollowing).pair(uint64(f.Phase), uint64(len(f.Servers)))
	if f.TakesOver {
		s = s.pair(1, 0)
	}
	for _, server := range f.Servers {
		s = fold(s, server)
	}
	return uint64(s)
}

func (e *encoder) following(f *Following) {
	e.byte(byte(f.Phase))
	e.texts(f.Servers)
	e.bool(f.TakesOver)
	e.bool(f.first)
	e.ints(f.DiffersSince, f.ReplacedAt, f.checksum)
	e.uint(f.granted)
}

func (d *decoder) following() (f Following) {
	f.Phase = command.FollowPhase(d.byte())
	f.Servers = d.texts()
	f.TakesOver, f.first = d.bool(), d.bool()
	d.ints(&f.DiffersSince, &f.ReplacedAt, &f.checksum)
	f.granted = d.uint()
	return f
}
