package state

import (
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// ErrSnapshot is wrapped by what Load returns if the records are not a whole snapshot.
var ErrSnapshot = errors.New("bad snapshot record")

// DigestError says that the records of a snapshot are well formed, but lack the digest of the exported machine. Its
// memory was corrupt. Machine has what was read, for an operator without a better copy.
type DigestError struct{ Machine *Machine }

// Error implements error.
func (DigestError) Error() string { return "compare digest: " + ErrSnapshot.Error() }

// Unwrap returns ErrSnapshot.
func (DigestError) Unwrap() error { return ErrSnapshot }

// SkipDigest takes the results of a load, and accepts a DigestError.
func SkipDigest(m *Machine, err error) (*Machine, error) {
	if differs, is := errors.AsType[DigestError](err); is {
		return differs.Machine, nil
	}
	return m, err
}

// Source returns the records of a snapshot, in the order in which Export wrote them.
type Source interface {
	// Next returns the next record, whose data Load does not keep. An error ends the load.
	Next() (kind uint8, data []byte, err error)
}

// Load rebuilds a machine from a snapshot. It has the digest of the exported one, answers every later command alike,
// and has the same history above the floors.
//
// The records must have passed their checksums. Load finds other damage by their form and in the end by the digest, and
// returns ErrSnapshot. It wraps the errors of src. seed is as for New.
func Load(src Source, seed uint64) (*Machine, error) {
	l := &loader{m: newMachine(seed)}
	l.value.read = l.d.value
	l.node.read = func(r *znode, bits byte, before *znode) { l.d.node(r, bits, before, &l.m.acls) }
	for !l.done {
		kind, data, err := src.Next()
		if err != nil {
			return nil, fmt.Errorf("read snapshot record %d: %w", l.records, err)
		}
		if err := l.record(kind, data); err != nil {
			return nil, fmt.Errorf("load snapshot record %d: %w", l.records, err)
		}
		l.records++
	}
	m := l.m
	m.relink()
	m.acls.changedSeq = m.seq
	m.digest = m.recomputeDigest()
	m.sumTables()
	m.publish()
	if m.Digest() != l.digest {
		return nil, DigestError{m}
	}
	return m, nil
}

// LoadMembers reads the members, and leaves out the rest of the snapshot.
func LoadMembers(src Source) (Membership, error) {
	l, err := loadFirst(src)
	if err != nil {
		return Membership{}, fmt.Errorf("read the members in a snapshot: %w", err)
	}
	return l.m.members, nil
}

// LoadFloors reads the sequence numbers at which the history in a snapshot begins.
func LoadFloors(src Source) (keys, znodes uint64, err error) {
	l, err := loadFirst(src)
	return l.plainFloorSeq, l.treeBegin, err
}

// loadFirst loads the first record.
func loadFirst(src Source) (*loader, error) {
	l := &loader{m: newMachine(0)}
	kind, data, err := src.Next()
	if err == nil {
		err = l.record(kind, data)
	}
	return l, err
}

// loader is an unfinished Load.
type loader struct {
	m                           *Machine
	records                     uint64
	kind                        uint8  // of the last record
	key                         string // of the last record, if it was an item
	plainFloor, treeFloor       int64
	plainFloorSeq, treeFloorSeq uint64
	treeCut                     uint64
	treeBegin                   uint64 // Machine.treeFloorSeq; before format 13, the end of the floor's revision
	digest                      uint64
	done                        bool
	format                      uint64
	acl                         *accessList // of the last version of a znode, from format 5 on
	authors                     authorCodec

	// Reused for each key: there may be millions.
	d     decoder
	value content[value]
	node  content[znode]
	plain []mvcc.Loaded[value]
	tree  []mvcc.Loaded[znode]
}

// record loads one record.
func (l *loader) record(kind uint8, data []byte) error {
	if kind < l.kind || (l.kind == 0) != (kind == recordState) {
		return ErrSnapshot
	}
	if kind != l.kind {
		l.kind, l.key = kind, ""
	}
	l.d = decoder{b: data}
	d := &l.d
	switch kind {
	case recordState:
		l.state(d)
	case recordLeases:
		l.leases(d)
	case recordPlain:
		l.plain = loadKey(l, plainOf(l.m), l.plain[:0], &l.value)
	case recordTree:
		l.node.across.acl, l.node.bySeq = l.acl, l.m.mount.prefix == ""
		l.tree = loadKey(l, treeOf(l.m), l.tree[:0], &l.node)
		if n := len(l.tree); n > 0 && l.format >= formatSplitKeys {
			l.acl = l.tree[n-1].Record.acl
		}
	case recordEnd:
		if d.uint() != l.records {
			d.fail()
		}
		if l.format >= formatHashes {
			l.m.hashes.known = d.hashes()
		}
		plainOf(l.m).LoadDone(l.plainFloor, 0, l.plainFloorSeq)
		treeOf(l.m).LoadDone(l.treeFloor, l.treeCut, l.treeFloorSeq)
		treeOf(l.m).OpenFloor()
		l.done = true
	default:
		d.fail()
	}
	if d.bad || len(d.b) > 0 {
		return ErrSnapshot
	}
	return nil
}

// state loads everything that exists once.
func (l *loader) state(d *decoder) {
	m := l.m
	format := d.uint()
	l.format = format
	if format < firstFormat || format > newestFormat {
		d.fail()
		return
	}
	m.index, m.term = d.uint(), d.uint()
	d.ints(&m.clock.now, &m.revision, &m.zxid)
	m.seq = d.uint()
	d.ints(&m.compacted, &l.plainFloor, &l.treeFloor)
	l.plainFloorSeq, l.treeFloorSeq = d.uint(), d.uint()
	m.bootstrapped = d.bool()
	d.settings(&m.settings)
	m.mount = mountAt(m.settings.TreePrefix)
	d.history(&m.treeHistory, format)
	for range d.count() {
		m.alarms.raise(Alarm{Member: d.uint(), Type: command.AlarmType(d.int32())})
	}
	m.members, m.level = d.members(format), d.uint()
	if format >= formatMembers {
		m.auth = d.auth()
	}
	if format >= formatSplitKeys {
		d.ints(&m.clock.lead)
	}
	if format >= formatDeclarations {
		m.declared, m.plan = d.declared(), d.servers()
	}
	if format >= formatAuthors {
		m.timeline = d.timeline(m.seq)
	}
	if format >= formatFollowing {
		m.following = d.following()
		m.followedEtcd = d.followedEtcd()
	}
	if format >= formatSourceNotes {
		m.notes = d.notes(format)
	}
	if format >= formatEpochEnds {
		m.epochs = d.epochs()
	}
	if l.treeBegin = l.treeFloorSeq; format >= formatCutFloor {
		l.treeCut, l.treeBegin = d.uint(), d.uint()
	}
	l.digest = d.uint()
	if format >= formatFollowing && len(d.b) > 0 {
		m.historyEnd = d.uint()
	}
}

// leases loads some sessions and leases.
func (l *loader) leases(d *decoder) {
	for range d.count() {
		e := d.lease()
		if l.m.leases.get(e.id) != nil {
			d.fail()
			return
		}
		l.m.leases.put(e)
	}
}

// content says how the versions of one space are read. across is what the first version of a key may share with the
// last one of the key before.
type content[R any] struct {
	across R
	read   func(r *R, bits byte, before *R)
	// bySeq says that no version has a stamp above its sequence number: see treeStamp. In data directories that older
	// programs restored, one may have the revision of the backup.
	bySeq bool
}

// loadKey loads the versions of one key that a record has.
func loadKey[R any](l *loader, sp *mvcc.Space[R], versions []mvcc.Loaded[R], c *content[R]) []mvcc.Loaded[R] {
	d := &l.d
	key, count := d.bytes(), noCount
	if l.format < formatSplitKeys {
		count = d.count()
	}
	last, seq, rev := &c.across, uint64(0), int64(0)
	switch {
	case string(key) > l.key:
	case string(key) == l.key && l.key != "" && l.format >= formatSplitKeys: // the record before had the first versions
		newest := sp.Get(l.key)
		last, seq, rev = &newest.Record, newest.Seq(), newest.Rev
	default:
		d.fail()
	}
	for n, bits := 0, byte(0); n != count && bits&versionLast == 0; n++ {
		bits = d.byte()
		v := mvcc.Loaded[R]{Deleted: bits&versionDeleted != 0, Seq: d.uint(), Rev: d.int()}
		if l.format >= formatAuthors {
			v.By, v.First = l.authors.read(d, &l.m.authors, bits), bits&versionFirst != 0
		}
		if c.bySeq {
			v.Rev = min(v.Rev, int64(v.Seq))
		}
		c.read(&v.Record, bits, last)
		if v.Seq <= seq || v.Seq > l.m.seq || v.Rev < rev {
			d.fail()
		}
		if d.bad {
			return versions
		}
		seq, rev = v.Seq, v.Rev
		versions = append(versions, v)
		last = &versions[len(versions)-1].Record
	}
	if !d.bad && len(versions) > 0 {
		l.key = sp.Load(key, versions).Key()
	}
	return versions
}

// noCount is the count of versions in a record that marks its last one instead.
const noCount = -1

// relink attaches keys and znodes to their leases again, and lists the znodes that may be reaped.
func (m *Machine) relink() {
	scan(plainOf(m), span{}, m.seq, &stepper{}, func(v *plainVersion) bool {
		if l := m.leases.get(v.Record.lease); l != nil {
			l.keys = attach(l.keys, v.Key())
		}
		return true
	})
	m.aclExcess = 0
	scan(treeOf(m), span{}, m.seq, &stepper{}, func(v *treeVersion) bool {
		m.aclExcess += v.Record.acl.excess
		if l := m.leases.get(v.Record.owner); l != nil {
			l.nodes = attach(l.nodes, v.Key())
		}
		if isReapable(v.Record.kind) {
			m.reapable.add(v.Key())
		}
		return true
	})
}
