package state

import (
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// CounterChild is the name of the child that raises a sequence counter at a ZooKeeper. One transaction creates and
// deletes it.
const CounterChild = "okapi-counter"

// Counter returns the sequence counter of a znode: how many children it has ever had.
func (s *Stat) Counter() int32 { return int32(uint32(s.Cversion+s.NumChildren+1) / 2) } // Cversion wraps.

// LastCounter returns the sequence counter with which a znode was removed, or a later one of its name; 0 if it exists,
// or that is forgotten.
func (b Browser) LastCounter(it *Item) (counter int32) {
	m := b.view.latest()
	newest := treeOf(m).Get(it.Name)
	if newest != nil && newest.Deleted() && newest.Prev() != nil {
		counter = newest.Prev().Record.creates
	}
	if last := m.lastOfLife(newest, it.Seq, it.Stat.Czxid); last != nil && last != newest {
		counter = max(counter, last.Record.creates)
	}
	return counter
}

// IsSequential reports whether a path ends with a sequence number.
func IsSequential(path string) bool {
	_, has := SequenceNumber(path)
	return has
}

// SequenceNumber returns the sequence number at the end of a path. A longer number is something else.
func SequenceNumber(path string) (n int32, has bool) {
	n, has = sequenceOf(path)
	return n, has && len(path)-len(strings.TrimRight(path, "0123456789")) == sequenceDigits
}

// raiseCounter raises the sequence counter of a znode, as if children had come and gone.
func (m *Machine) raiseCounter(old *treeVersion, to int32) Code {
	z := nodeOf(old)
	if z == nil || z.creates >= to || z.kind == ephemeral {
		return OK
	}
	if z.czxid != m.cmd.zxid {
		if code := m.mayDo(z.acl, command.PermCreate); code != OK {
			return code
		}
	}
	raised := *z
	raised.creates, raised.pzxid = to, m.cmd.zxid
	raised.hold(m.level)
	m.putVersion(old.Key(), old, raised, false)
	return OK
}

// raiseSequence raises the parent's count for sequence numbers above the number in the name of a new child. The child
// may be restored or copied. Then it has its number from another parent, or from this one before it was deleted.
// Sequential znodes that are created later would sort before the child, and creating one would fail for good when the
// count reaches its name.
func (m *Machine) raiseSequence(path string) {
	if len(path)-len(strings.TrimRight(path, "0123456789")) > sequenceDigits && m.level >= command.LevelCounters {
		return // It is a longer number, such as a hash of ClickHouse.
	}
	parent := treeOf(m).Get(ParentOf(path))
	if n, has := sequenceOf(path); has && n >= parent.Record.creates && m.level >= command.LevelClickHouse {
		p := parent.Record
		p.creates = n + 1
		m.putVersion(parent.Key(), parent, p, false)
	}
}

// sequenceOf returns the sequence number at the end of a path. Ten digits that do not begin with 0 are something else,
// such as a time: no znode has a billion children.
func sequenceOf(path string) (n int32, has bool) {
	name := nameOf(path)
	digits := name[max(0, len(name)-sequenceDigits):]
	number, err := strconv.ParseUint(digits, 10, 32)
	return int32(number), err == nil && len(digits) == sequenceDigits && digits[0] == '0'
}
