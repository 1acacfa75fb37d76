package state

import (
	"math/bits"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// The digest shows whether two members hold the same state, without comparing the states.
//
// Every live record has a 64-bit hash, and the digest is their sum modulo 2^64. A sum does not depend on the order. So
// the change of one record costs two hashes, and a member that was rebuilt from a snapshot has the same digest as one
// that applied every entry.
//
// History is left out: it follows from the live records and the commands, and members free it at different times.
// Counters and alarms are added when the digest is read. Settings and members seldom change, so their sum is kept.
//
// The hash folds 128-bit products of 8-byte words. It is there to find broken disks and broken programs. It is fast,
// and not safe against constructed collisions. Members whose programs have different formulas do not
// compare; see DigestVersion.

// DigestVersion is the version of the formula. Raise it with any change that gives an equal state another digest.
const DigestVersion = 1

// Odd constants with about half of their bits set, drawn at random once.
const (
	foldA uint64 = 0x9e6c63d0876a9a63
	foldB uint64 = 0xd1b54a32d192ed03
	foldC uint64 = 0x8cb92ba72f3d8dd7
)

// The kinds of records. The kind is hashed first, so that records of different kinds never cancel out.
const (
	sumValue uint64 = iota + 1
	sumNode
	sumLease
	sumAlarm
	sumSettings
	sumCounters
	sumACL
	sumMember
	sumAuth
	sumDeclared
	sumFollowing
	sumFollowedEtcd
	sumSourceNote
)

// sum is an unfinished hash. Begin with newSum, not with the zero value.
type sum uint64

// newSum begins the hash of a record of the given kind.
func newSum(kind uint64) sum { return sum(0).pair(kind, foldC) }

// pair folds two words in.
func (s sum) pair(a, b uint64) sum {
	hi, lo := bits.Mul64(uint64(s)^a^foldA, bits.RotateLeft64(uint64(s), 32)^b^foldB)
	return sum(hi ^ lo)
}

// ints folds two signed numbers in.
func (s sum) ints(a, b int64) sum { return s.pair(uint64(a), uint64(b)) }

// fold adds a string of bytes, its length included, to s.
func fold[T string | []byte](s sum, b T) sum {
	s = s.pair(uint64(len(b)), foldC)
	i := 0
	for ; i+16 <= len(b); i += 16 {
		s = s.pair(word(b, i), word(b, i+8))
	}
	switch rest := len(b) - i; {
	case rest == 0:
		return s
	case rest <= 8:
		return s.pair(lastBytes(b, rest), 0)
	default:
		return s.pair(word(b, i), lastBytes(b, rest-8))
	}
}

// lastBytes reads the last n bytes, lowest first. n is from 1 to 8.
func lastBytes[T string | []byte](b T, n int) (w uint64) {
	if len(b) >= 8 {
		return word(b, len(b)-8) >> (64 - 8*n)
	}
	for i := range n {
		w |= uint64(b[len(b)-n+i]) << (8 * i)
	}
	return w
}

// word reads eight bytes from position i, lowest first.
func word[T string | []byte](b T, i int) uint64 {
	b = b[i : i+8] // With constant indexes, the compiler makes one load of the eight.
	return uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
		uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
}

// flag is 1 for true.
func flag(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// digestValue hashes a live plain key.
func digestValue(key string, rev int64, v *value) uint64 {
	s := newSum(sumValue).ints(rev, v.create).ints(v.version, v.lease)
	return uint64(fold(fold(s, key), v.data.Bytes()))
}

// digestNode hashes a live znode.
func digestNode(path string, z *znode) uint64 {
	s := newSum(sumNode).ints(z.czxid, z.mzxid).ints(z.pzxid, z.ctime).ints(z.mtime, z.create)
	s = s.ints(z.mod, z.owner).ints(z.ttl, int64(z.version)<<32|int64(uint32(z.aversion)))
	s = s.ints(int64(z.creates)<<32|int64(uint32(z.children)), z.lead.ms()<<16|int64(flag(z.isHeld))<<8|int64(z.kind)<<1|int64(flag(z.data == nil)))
	if z.acl != nil {
		s = s.pair(z.acl.digest, 1)
	}
	return uint64(fold(fold(s, path), z.data))
}

// digestACL hashes an access list.
func digestACL(entries []command.ACL) uint64 {
	s := newSum(sumACL)
	for i := range entries {
		e := &entries[i]
		s = fold(fold(s.ints(int64(e.Perms), 0), e.Scheme), e.ID)
	}
	return uint64(s)
}

// digestLease hashes a session or lease. What is attached to it is hashed with the keys and znodes.
func digestLease(l *lease) uint64 {
	s := newSum(sumLease).ints(l.id, int64(l.kind)).ints(l.ttl, int64(l.timeoutMS))
	s = s.pair(l.generation, l.sequence)
	return uint64(s.pair(word(l.password[:], 0), word(l.password[:], 8)))
}

// digestAlarm hashes an alarm that is on.
func digestAlarm(a Alarm) uint64 {
	return uint64(newSum(sumAlarm).pair(a.Member, uint64(a.Type)))
}

// digestSettings hashes the settings.
func digestSettings(on bool, c *command.Settings) uint64 {
	s := newSum(sumSettings).ints(c.TreeHistory, c.QuotaBytes).ints(c.TreeQuotaBytes, 0)
	s = s.pair(flag(on)|flag(c.ExtendedTypes)<<1|flag(c.EnforceQuota)<<2|flag(c.SkipACL)<<3, 0)
	return uint64(fold(s, c.TreePrefix))
}

// Digest returns a number that is equal on members with equal states. Compare it only between members
// that have applied the same entry: see Index.
func (m *Machine) Digest() uint64 {
	s := newSum(sumCounters).pair(m.index, m.term).ints(m.clock.now, m.revision).pair(uint64(m.zxid), m.seq)
	s = s.ints(m.compacted, m.treeHistory.floor).ints(m.plainBytes(), m.treeBytes()).pair(m.level, uint64(m.clock.lead))
	if cut := treeOf(m).Cut(); cut > 0 {
		s = s.pair(cut, 0)
	}
	return m.digestRecords() + uint64(s)
}

// digestRecords is the part of the digest that does not depend on counters.
func (m *Machine) digestRecords() uint64 {
	d := m.digest + m.tablesDigest + m.auth.digest
	for _, a := range m.alarms.list {
		d += digestAlarm(a)
	}
	return d
}

// tablesSumEntries is after how many entries Apply computes the sum of the tables again although no command has changed
// them. So the digest also shows what a defect or damaged memory has changed there.
const tablesSumEntries = 64

// sumTables computes the digest of the settings, the members, and what they have declared. Apply calls it when they may
// have changed. Any other code that changes them must call it too.
func (m *Machine) sumTables() {
	m.tablesDigest = digestSettings(m.bootstrapped, &m.settings) + digestMembers(m.members) + m.digestDeclared() + digestFollowing(&m.following) +
		digestFollowedEtcd(&m.followedEtcd) + m.notes.digest()
}

// recomputeDigest computes the sum again from all records. It must equal the one that the commands have updated step by
// step.
func (m *Machine) recomputeDigest() uint64 {
	var d uint64
	scan(plainOf(m), span{}, m.seq, &stepper{}, func(v *plainVersion) bool {
		d += digestValue(v.Key(), v.Rev, &v.Record)
		return true
	})
	scan(treeOf(m), span{}, m.seq, &stepper{}, func(v *treeVersion) bool {
		d += digestNode(v.Key(), &v.Record)
		return true
	})
	for _, l := range m.leases.byID { // a sum does not depend on the order
		d += digestLease(l)
	}
	return d
}
