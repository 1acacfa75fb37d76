package state

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/mvcc"
)

// MayScan reports whether ScannedKeys can be positive for a command.
func MayScan(c command.Command) bool { return scannedKeys(c, func(span) int { return 1 }) > 0 }

// ScannedKeys estimates how many live keys the ranges of a command would visit now. It visits no key.
func (v View) ScannedKeys(c command.Command) int { return scannedKeys(c, v.m.liveKeys) }

// liveKeys counts the keys of a range from the index.
func (m *Machine) liveKeys(s span) int {
	if m.spanInTree(s) {
		s = m.mount.paths(s)
		return mvcc.NewCount(treeOf(m), m.seq, mvcc.KeyRange{From: s.from, To: s.to}).Now()
	}
	return mvcc.NewCount(plainOf(m), m.seq, mvcc.KeyRange{From: s.from, To: s.to}).Now()
}

func scannedKeys(c command.Command, count func(span) int) (n int) {
	in := func(key, end string) int {
		if end == "" {
			return 0
		}
		return count(spanOf(key, end))
	}
	switch c := c.(type) {
	case *command.DeleteRange:
		return in(c.Key, c.End)
	case *command.Range: // In a txn that writes, the keys beyond a limit are counted one by one.
		return in(c.Key, c.End)
	case *command.Txn:
		for _, branch := range [][]command.Command{c.Success, c.Failure} {
			sum := 0
			for _, op := range branch {
				sum += scannedKeys(op, count)
			}
			n = max(n, sum)
		}
		for i := range c.Compares {
			n += in(c.Compares[i].Key, c.Compares[i].End)
		}
	}
	return n
}
