package state

import (
	"github.com/okapi-kv/okapi/internal/core/arena"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// put writes one key. A key of the tree is a znode, with its own rules: see znode_keys.go.
func (m *Machine) put(c *command.Put) (Code, any) {
	if code := m.checkPut(c); code != OK {
		return code, nil
	}
	return m.putOne(c)
}

// checkPut makes the checks of a put that a txn makes against the state before the txn: the lease exists, and so does
// the key whose value or lease is to be kept.
func (m *Machine) checkPut(c *command.Put) Code {
	if m.inTree(c.Key) {
		return m.checkPutNode(c)
	}
	if c.Lease != 0 && m.leases.grant(c.Lease) == nil {
		return LeaseNotFound
	}
	if (c.IgnoreValue || c.IgnoreLease) && m.liveKey(c.Key) == nil {
		return KeyNotFound
	}
	return OK
}

// liveKey returns the newest version of a plain key; nil if there is none.
func (m *Machine) liveKey(key string) *plainVersion { return plainOf(m).Get(key).Live() }

// putOne writes a key that checkPut has passed. Within a txn the key may have been deleted since.
func (m *Machine) putOne(c *command.Put) (Code, any) {
	if m.inTree(c.Key) {
		return m.putNodeKey(c)
	}
	newest := plainOf(m).Get(c.Key)
	old := newest.Live()
	if old == nil && (c.IgnoreValue || c.IgnoreLease) {
		return KeyNotFound, nil
	}
	v := value{create: m.cmd.rev, version: 1, lease: c.Lease}
	if old != nil {
		v.create, v.version = old.Record.create, old.Record.version+1
		if c.IgnoreLease {
			v.lease = old.Record.lease
		}
	}
	if c.IgnoreValue {
		v.data = old.Record.data
	} else {
		v.data = arena.BlobOf(c.Value)
	}
	m.putKey(c.Key, newest, v)
	if !c.PrevKV || old == nil {
		return OK, m.plainPut
	}
	prev := plainRow(old).keyValue("", false)
	return OK, &PutResult{Prev: &prev}
}

// deleteRange deletes keys.
func (m *Machine) deleteRange(c *command.DeleteRange) (Code, any) {
	s := spanOf(c.Key, c.End)
	if m.spanInTree(s) {
		return m.deleteNodeKeys(c, s)
	}
	if res := m.deletePrepared(Deletion{Key: c.Key, End: c.End, PrevKV: c.PrevKV}); res != nil {
		return OK, res
	}
	res := &DeleteRangeResult{}
	keys := make([]string, 0, 1)
	for from, more := s, true; more; {
		keys = keys[:0]
		more = m.collect(&from, func(v *plainVersion) {
			keys = append(keys, v.Key())
			if c.PrevKV {
				res.Prev = append(res.Prev, plainRow(v).keyValue("", false))
			}
		})
		m.deleteKeys(keys)
		res.Deleted += int64(len(keys))
		m.steps.yieldIfDue()
	}
	return OK, res
}

// collect calls fn for the live plain keys of a span that fit into one step, moves the span past them, and says whether
// more are left.
func (m *Machine) collect(s *span, fn func(*plainVersion)) (more bool) {
	if s.single {
		if v := plainOf(m).Get(s.from).Live(); v != nil {
			fn(v)
		}
		return false
	}
	visit := func(newest *plainVersion) bool {
		if s.beyond(newest.Key()) {
			return false
		}
		if m.steps.due() {
			s.from, more = newest.Key(), true
			return false
		}
		countKey(plainOf(m), newest, &m.steps)
		if v := newest.Live(); v != nil {
			fn(v)
		}
		return true
	}
	if m.cmd.kind == command.KindDeleteRange {
		plainOf(m).AscendLive(s.from, visit)
	} else {
		plainOf(m).Ascend(s.from, visit) // In a txn, keys that are deleted already count for txnScanMax.
	}
	return more
}
