package state

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// countKeys returns how many keys some ranges had at seq, without visiting each key: see mvcc.Count. ok is false if
// there are fewer keys to visit than changes since seq, or if some of these changes were undone while it let others
// run, or after View.Stop.
func countKeys[R any](sp *mvcc.Space[R], seq uint64, p *stepper, ranges ...mvcc.KeyRange) (sum int, ok bool) {
	for c := mvcc.NewCount(sp, seq, ranges...); ; p.yieldIfDue() {
		left, ok := c.Left()
		switch step := p.bounds.StepKeys; {
		case !ok || left > step && left > c.Now() || p.stopCode() != OK:
			return 0, false
		case left == 0:
			return c.Sum(), true
		default:
			c.Step(min(left, step))
			p.keys += min(left, step)
		}
	}
}

// count returns how many keys of a span the caller may read. A txn that goes through the log visits each key. How much
// it goes through decides whether it is refused, and all members must decide alike.
func (rd *rangeRead) count(s span) (sum int64, code Code) {
	m := rd.view.m
	known, ok := 0, false
	switch {
	case rd.view.txn || s.single:
	case !m.mount.coversSpan(s):
		known, ok = countKeys(plainOf(m), rd.seq, &rd.steps, mvcc.KeyRange{From: s.from, To: s.to})
	case m.readsAll(rd.caller):
		known, ok = countKeys(treeOf(m), rd.seq, &rd.steps, pathsWithKeys(m.mount.paths(s))...)
	}
	if ok {
		rd.current(m.floorOf(s))
		return int64(known), rd.code
	}
	code = rd.each(s, func(row) bool {
		sum++
		return true
	})
	return sum, code
}

// pathsWithKeys returns the parts of a range of paths where znodes are keys: all except the root, /zookeeper and what
// is below it.
func pathsWithKeys(s span) []mvcc.KeyRange {
	parts := []mvcc.KeyRange{
		{From: rootPath + "\x00", To: systemPath},
		{From: systemPath + "\x00", To: systemPath + "/"},
		{From: systemPath + "0"}, // '0' follows '/'
	}
	for i := range parts {
		k := &parts[i]
		k.From = max(k.From, s.from)
		if k.To == "" || s.to != "" && s.to < k.To {
			k.To = s.to
		}
	}
	return parts
}

// readsAll says that there is no znode that the caller may not read, and never was. It may be false although there is
// none.
func (m *Machine) readsAll(c *command.Caller) bool {
	return !m.acls.guards || c.Protocol == command.Internal || m.privileged(c)
}
