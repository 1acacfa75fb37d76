package state

import (
	"cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// row is one key as a reader finds it: a plain key, or a znode that is a key.
type row struct {
	key       string // the plain key, or the path
	rev       int64  // mod_revision of a plain key
	value     *value // nil for a znode
	node      *znode // nil for a plain key
	isDeleted bool   // node is the record of a tombstone
}

// keyValue returns what etcd clients see of a row. prefix is the mount point of the tree. A lean one has no value and
// no lease.
func (r row) keyValue(prefix string, lean bool) KeyValue {
	var kv KeyValue
	if z := r.node; z != nil {
		kv = KeyValue{
			Key: prefix + r.key, CreateRevision: z.create, ModRevision: z.mod,
			Version: int64(z.version) + 1, Lease: z.owner, Value: z.data,
		}
	} else {
		kv = KeyValue{
			Key: r.key, CreateRevision: r.value.create, ModRevision: r.rev,
			Version: r.value.version, Lease: r.value.lease,
		}
		if !lean {
			kv.Value = r.value.data.Bytes()
		}
	}
	if lean {
		kv.Value, kv.Lease = nil, 0
	}
	return kv
}

// rangeRead is one walk over the keys of a span, for a caller.
type rangeRead struct {
	view   View
	caller *command.Caller
	seq    uint64  // the sequence number that is read: that of the view, or a lower one
	rev    int64   // the revision asked for; 0 if it is the view's own
	strict bool    // a znode that the caller may not read refuses the walk, rather than being left out
	steps  stepper // made by View.stepper

	code     Code
	aclCache aclCache // neighbours mostly share an access list
}

// each calls fn for each key of a span, in byte order, until fn returns false.
func (rd *rangeRead) each(s span, fn func(row) bool) Code {
	m := rd.view.m
	if !m.mount.coversSpan(s) {
		scan(plainOf(m), s, rd.seq, &rd.steps, func(v *plainVersion) bool {
			return rd.current(m.compacted) && fn(plainRow(v))
		})
		rd.current(m.compacted)
		return rd.code
	}
	m.scanNodes(m.mount.paths(s), rd.seq, &rd.steps, func(v *treeVersion) bool {
		switch {
		case !rd.current(m.treeHistory.floor):
			return false
		case rd.view.txn && rd.rev == 0 && m.isDeletePending(v.Key()): // what it was in the past can still be read
			return true
		}
		if code := rd.mayRead(v); code != OK {
			if rd.strict {
				rd.code = code
			}
			return !rd.strict
		}
		return fn(treeRow(v))
	})
	rd.current(m.treeHistory.floor)
	return rd.code
}

// current says whether the history that is read still exists: a compaction may have passed it while the walk let others
// run. It is called for each key and again at the end, because a walk does not even find a key whose old versions are
// gone. What the view itself shows stays, because it is pinned. It also ends a walk that View.Stop has stopped.
func (rd *rangeRead) current(floor int64) bool {
	if rd.rev != 0 && rd.rev < floor {
		rd.code = Compacted
	}
	if code := rd.steps.stopCode(); code != OK {
		rd.code = code
	}
	return rd.code == OK
}

// mayRead checks the access list of the version that is read. For an old version it also checks the latest list: a
// caller that loses the right to read a znode also loses its past.
func (rd *rangeRead) mayRead(v *treeVersion) Code {
	if code := rd.listAllows(v.Record.acl); code != OK || rd.rev == 0 {
		return code
	}
	if m := rd.view.m; m.level >= command.LevelLastACL {
		newest, _ := treeOf(m).AtOrTombstone(treeOf(m).Get(v.Key()), rd.view.seq)
		if code := rd.listAllows(cmp.Or(m.lastOfLife(newest, v.Seq(), v.Record.czxid), v).Record.acl); code != OK {
			return code
		}
	}
	if list := rd.view.latestList(v.Key()); list != nil {
		return rd.listAllows(list)
	}
	return OK
}

// latestList returns the access list that a znode has in a view. For a deleted znode it is the last one, because
// deleting a secret must give nobody the right to read it. Below feature level 6 it is nil then. The caller has found
// an older version at or above the floor, so all members still have the newest one.
func (v View) latestList(path string) *accessList {
	newest, _ := treeOf(v.m).AtOrTombstone(treeOf(v.m).Get(path), v.seq)
	if newest == nil || newest.Deleted() && v.m.level < command.LevelEdits {
		return nil
	}
	return newest.Record.acl
}

// listAllows checks one access list.
func (rd *rangeRead) listAllows(acl *accessList) Code {
	return rd.aclCache.ask(rd.view.m, rd.caller, aclQuery{acl, command.PermRead}, &rd.steps)
}

// seqAt returns the sequence number at which a request for a revision reads. For 0 or less it is that of the view.
func (v View) seqAt(rev int64, s span) (uint64, Code) {
	switch {
	case rev > v.revision:
		return 0, FutureRevision
	case rev <= 0 || rev == v.revision:
		return v.seq, OK
	case rev < v.m.floorOf(s):
		return 0, Compacted
	case v.m.mount.coversSpan(s):
		return min(v.seq, treeOf(v.m).SeqAt(rev)), OK
	default:
		return min(v.seq, plainOf(v.m).SeqAt(rev)), OK
	}
}

// floorOf returns the lowest revision at which the keys of a span can be read.
func (m *Machine) floorOf(s span) int64 {
	if m.mount.coversSpan(s) {
		return m.treeHistory.floor
	}
	return m.compacted
}

// fetch answers a Range that its caller may make. res is empty; the memory of its KVs is reused. read is how much it
// has gone through: see stepper.
func (v View) fetch(c *command.Caller, r *command.Range, res *RangeResult) (read int, code Code) {
	s := spanOf(r.Key, r.End)
	seq, code := v.seqAt(r.Revision, s)
	if code != OK {
		return 0, code
	}
	if s.single && !v.m.inTree(s.from) {
		return v.fetchKey(r, seq, res), OK
	}
	rd := rangeRead{view: v, caller: c, seq: seq, strict: s.single, steps: v.stepper()}
	if r.Revision > 0 && r.Revision != v.revision {
		rd.rev = r.Revision
	}
	if r.CountOnly {
		res.Count, code = rd.count(s)
	} else {
		code = rd.gather(s, newRangeCollector(v, r, res))
	}
	return rd.steps.scanned, code
}

// gather walks over the keys of a span until the collector has enough, and counts the others.
func (rd *rangeRead) gather(s span, rc *rangeCollector) (code Code) {
	r, more := rc.request, true
	lean := r.KeysOnly && r.SortTarget != command.SortByValue
	if rd.steps.yield != nil {
		rd.steps.yield = rc.betweenSteps
	}
	code = rd.each(s, func(row row) bool {
		rc.res.Count++
		kv := row.keyValue(rd.view.m.mount.prefix, lean)
		if !passes(r, &kv) {
			return true
		}
		if r.SortTarget == command.SortByValue {
			rd.steps.scanned += len(kv.Value)
		}
		if more = rc.add(kv); !more {
			s.from = kv.Key + "\x00"
		}
		return more
	})
	rd.steps.yield = rd.view.Yield
	if code != OK {
		return code
	}
	if rc.finish(&rd.steps); rd.steps.stopCode() != OK {
		return rd.steps.stopCode()
	}
	if !more {
		others, code := rd.count(s)
		rc.res.Count += others
		return code
	}
	return OK
}

// fetchKey answers a Range of one plain key, the most frequent request.
func (v View) fetchKey(r *command.Range, seq uint64, res *RangeResult) (read int) {
	p := v.stepper()
	found := keyAt(plainOf(v.m), r.Key, seq, &p)
	if found == nil {
		return p.scanned
	}
	res.Count = 1
	if r.CountOnly {
		return p.scanned
	}
	kv := plainRow(found).keyValue("", r.KeysOnly && r.SortTarget != command.SortByValue)
	if !passes(r, &kv) {
		return p.scanned
	}
	if r.KeysOnly {
		kv.Value = nil
	}
	res.KVs = append(res.KVs, kv)
	return p.scanned
}
