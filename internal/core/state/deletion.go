package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Deletion names the plain keys that a command deletes: those of a lease, or else those of a range.
type Deletion struct {
	Lease int64
	// Key, End and PrevKV are as in command.DeleteRange.
	Key, End string
	PrevKV   bool
}

// largeKeys is the default of Bounds.LargeKeys. Without a preparation, that many keys take 10 to 30 ms.
const largeKeys = 10_000

// HasRangeDelete says whether a command is a DeleteRange of more than one key, or a Txn with one in any branch.
func HasRangeDelete(c command.Command) bool {
	return anyDelete(c, func(d *command.DeleteRange) bool { return d.End != "" })
}

// HasLargeRangeDelete is HasRangeDelete for ranges that have many plain keys now. It visits no key.
func (v View) HasLargeRangeDelete(c command.Command) bool {
	return anyDelete(c, func(d *command.DeleteRange) bool { return v.m.isLarge(Deletion{Key: d.Key, End: d.End}) })
}

func anyDelete(c command.Command, is func(*command.DeleteRange) bool) bool {
	switch c := c.(type) {
	case *command.DeleteRange:
		return is(c)
	case *command.Txn:
		has := func(op command.Command) bool { return anyDelete(op, is) }
		return slices.ContainsFunc(c.Success, has) || slices.ContainsFunc(c.Failure, has)
	default:
		return false
	}
}

// LargeLeases returns the leases that have many plain keys now, in any order. Output.LargeLeases reports those
// that become large later.
func (v View) LargeLeases() (ids []int64) {
	for id, l := range v.m.leases.byID { // in any order
		if len(l.keys) >= v.m.bounds.LargeKeys {
			ids = append(ids, id)
		}
	}
	return ids
}

// IsLarge says whether a deletion has enough keys now to be worth a preparation.
func (v View) IsLarge(d Deletion) bool { return v.m.isLarge(d) }

func (m *Machine) isLarge(d Deletion) bool { return m.keysOf(d) >= m.bounds.LargeKeys }

// keysOf returns how many plain keys a deletion has now. A single key counts as none.
func (m *Machine) keysOf(d Deletion) int {
	if l := m.leases.get(d.Lease); l != nil {
		return len(l.keys)
	}
	s := spanOf(d.Key, d.End)
	if d.Lease != 0 || s.single || m.spanInTree(s) {
		return 0
	}
	return m.liveKeys(s)
}

// LargeDeletion returns the first large deletion that a command would make in a view. It returns false if there is
// none, or if the caller lacks the rights for the command.
func (v View) LargeDeletion(caller *command.Caller, c command.Command) (Deletion, bool) {
	if v.authorizeRead(caller, c) != OK {
		return Deletion{}, false
	}
	p := v.stepper()
	run := txnRun{before: v, caller: caller, steps: &p}
	if t, isTxn := c.(*command.Txn); isTxn && run.chooseBranch(t) != OK {
		return Deletion{}, false
	}
	return run.largeDeletion(c)
}

// largeDeletion returns the first large deletion of a command. In a txn, it looks only at the chosen branches.
func (r *txnRun) largeDeletion(c command.Command) (d Deletion, found bool) {
	switch c := c.(type) {
	case *command.DeleteRange:
		d = Deletion{Key: c.Key, End: c.End, PrevKV: c.PrevKV}
	case *command.LeaseRevoke:
		d = Deletion{Lease: c.ID}
	case *command.Expire:
		d = Deletion{Lease: c.ID}
	case *command.Txn:
		ops, _ := r.nextBranch(c)
		for _, op := range ops {
			if d, found = r.largeDeletion(op); found {
				return d, true
			}
		}
	}
	return d, r.before.m.isLarge(d)
}
