package state

import (
	"bytes"
	"cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// txn applies an etcd Txn that writes.
func (m *Machine) txn(t *command.Txn) (Code, any) {
	m.cmd.returnable = m.returnable()
	before := m.txnView()
	run := txnRun{before: before, machine: m, caller: m.cmd.caller, steps: &m.steps}
	res, code := run.do(t)
	if code != OK {
		return code, nil
	}
	return OK, res
}

// txnRun is one Txn that is being applied. It has three passes, as in etcd. First all compares are decided on the state
// before the txn, also those of nested txns on the taken path. Then the operations on that path are checked against the
// same state. Then they are applied, and each sees what those before it did.
type txnRun struct {
	before  View
	machine *Machine // nil if the txn only reads
	caller  *command.Caller
	steps   *stepper
	taken   []bool // which branch each txn on the path takes, in the order in which they begin
	next    int    // the next one in taken for the present pass
	scanned int    // how much its operations have gone through, in bytes: see txnScanMax
}

// do makes the three passes.
func (r *txnRun) do(t *command.Txn) (*TxnResult, Code) {
	if code := r.chooseBranch(t); code != OK {
		return nil, code
	}
	if code := r.check(t); code != OK {
		return nil, code
	}
	r.next = 0
	return r.execute(t)
}

// chooseBranch decides which branch a txn takes, and then the txns in that branch. It continues after a compare that
// does not hold. A txn may be refused because it uses keys that the caller may not read, and that must not depend on
// what else is in the store.
func (r *txnRun) chooseBranch(t *command.Txn) Code {
	success := true
	for i := range t.Compares {
		ok, code := r.holds(&t.Compares[i])
		if code != OK {
			return code
		}
		success = success && ok
		r.steps.step(0)
	}
	r.taken = append(r.taken, success)
	for _, op := range branch(t, success) {
		if nested, ok := op.(*command.Txn); ok {
			if code := r.chooseBranch(nested); code != OK {
				return code
			}
		}
	}
	return OK
}

// branch returns the operations that a txn applies.
func branch(t *command.Txn, success bool) []command.Command {
	if success {
		return t.Success
	}
	return t.Failure
}

// nextBranch returns the branch of the txn that the present pass has reached.
func (r *txnRun) nextBranch(t *command.Txn) (ops []command.Command, success bool) {
	success = r.taken[r.next]
	r.next++
	return branch(t, success), success
}

// check refuses the txn if one of the operations on its path cannot be carried out in the state before it.
func (r *txnRun) check(t *command.Txn) Code {
	ops, _ := r.nextBranch(t)
	for _, op := range ops {
		var code Code
		switch op := op.(type) {
		case *command.Range:
			code = r.before.checkRevision(op)
		case *command.Txn:
			code = r.check(op)
		case *command.Put:
			code = BadArguments
			if r.machine != nil {
				code = r.machine.checkPut(op)
			}
		case *command.DeleteRange:
			if r.machine == nil {
				code = BadArguments
			}
		default:
			code = BadArguments
		}
		if code != OK {
			return code
		}
	}
	return OK
}

// checkRevision checks the revision of a Range within a txn. Outside of a txn, a negative revision means now. Here it
// is compared with the floor, as in etcd.
func (v View) checkRevision(r *command.Range) Code {
	switch {
	case r.Revision == 0:
		return OK
	case r.Revision > v.revision:
		return FutureRevision
	case r.Revision < v.m.floorOf(spanOf(r.Key, r.End)):
		return Compacted
	default:
		return OK
	}
}

// execute applies the operations of one txn on the path.
func (r *txnRun) execute(t *command.Txn) (*TxnResult, Code) {
	ops, success := r.nextBranch(t)
	res := &TxnResult{Succeeded: success, Responses: make([]any, len(ops)), Revisions: make([]int64, len(ops))}
	for i, op := range ops {
		if r.machine != nil {
			r.machine.prefetchList.runOps(r.machine, ops, i)
		}
		body, code := r.operation(op)
		if code != OK {
			return nil, code
		}
		res.Responses[i] = body
		res.Revisions[i] = r.view().revision
		r.steps.step(0)
	}
	return res, OK
}

// view returns the state that the next operation sees.
func (r *txnRun) view() View {
	if r.machine == nil {
		return r.before
	}
	return r.machine.txnView()
}

// operation applies one operation, which check has passed.
func (r *txnRun) operation(op command.Command) (body any, code Code) {
	switch op := op.(type) {
	case *command.Range:
		return r.fetch(op)
	case *command.Put:
		code, body = r.machine.putOne(op)
	case *command.DeleteRange:
		return r.delete(op)
	case *command.Txn:
		return r.execute(op)
	}
	return body, code
}

// txnScanMax limits how many bytes the compares and ranges of a txn go through, from feature level 4 on. Once they have
// gone through more, no other compare or range may begin. The limit is as much as etcd's clients accept in one answer,
// or 22 million keys. Without it, each compare could go through all keys, on all members, and again whenever a member
// starts.
//
// From feature level 5 on, deletions count too, and work without a result: deleted keys whose history is kept, versions
// newer than the revision that is read, and values that were compared.
const (
	txnScanMax    = 2 << 30
	keyValueBytes = 96 // counted for each key or version, in addition to its key and value if they are returned
)

// countScanned counts an operation: how many keys it has found, and how many bytes it has gone through. Below feature
// level 5, only the keys count.
func (r *txnRun) countScanned(found, scanned int) {
	if r.before.m.level < command.LevelDeclarations {
		scanned = keyValueBytes * found
	}
	r.scanned += scanned
}

// checkScanned says whether another operation may begin.
func (r *txnRun) checkScanned() Code {
	if r.scanned > txnScanMax && r.before.m.level >= command.LevelCommandBounds {
		return TooMuchRead
	}
	return OK
}

// fetch applies a Range of the txn.
func (r *txnRun) fetch(op *command.Range) (body any, code Code) {
	if code := r.checkScanned(); code != OK {
		return nil, code
	}
	res := &RangeResult{}
	read, code := r.view().fetch(r.caller, op, res)
	if code != OK {
		return nil, code
	}
	r.countScanned(int(res.Count), read)
	taken := keyValueBytes * len(res.KVs)
	for i := range res.KVs {
		kv := &res.KVs[i]
		r.scanned += len(kv.Key) + len(kv.Value)
		taken += len(kv.Key) // the key of a znode is new memory; values belong to the store
		r.steps.step(0)
	}
	if r.machine != nil {
		r.machine.keepResult(res, taken)
	}
	return res, OK
}

// delete applies a DeleteRange of the txn.
func (r *txnRun) delete(op *command.DeleteRange) (body any, code Code) {
	if code := r.checkScanned(); code != OK && r.before.m.level >= command.LevelDeclarations {
		return nil, code
	}
	before := r.steps.scanned
	code, body = r.machine.deleteRange(op)
	r.countScanned(0, r.steps.scanned-before)
	return body, code
}

// holds decides one compare. All keys of its range must satisfy it. If there are none, the compare is decided as for a
// key whose numbers are all zero. A compare of values does not hold then.
func (r *txnRun) holds(cp *command.Compare) (bool, Code) {
	if code := r.checkScanned(); code != OK {
		return false, code
	}
	rd := rangeRead{view: r.before, caller: r.caller, seq: r.before.seq, strict: true, steps: r.before.stepper()}
	found, compared, ok := 0, 0, true
	code := rd.each(spanOf(cp.Key, cp.End), func(row row) bool {
		found++
		kv := row.keyValue("", false)
		if cp.Target == command.CompareValue {
			compared += min(len(kv.Value), len(cp.Value))
		}
		ok = ok && satisfies(cp, &kv)
		return ok || row.node != nil // later znodes may be unreadable, and then the txn is refused
	})
	r.countScanned(found, rd.steps.scanned+compared)
	if found == 0 {
		ok = cp.Target != command.CompareValue && satisfies(cp, &KeyValue{})
	}
	return ok, code
}

// satisfies compares one key.
func satisfies(cp *command.Compare, kv *KeyValue) bool {
	var sign int
	switch cp.Target {
	case command.CompareVersion:
		sign = cmp.Compare(kv.Version, cp.Number)
	case command.CompareCreate:
		sign = cmp.Compare(kv.CreateRevision, cp.Number)
	case command.CompareMod:
		sign = cmp.Compare(kv.ModRevision, cp.Number)
	case command.CompareValue:
		sign = bytes.Compare(kv.Value, cp.Value)
	case command.CompareLease:
		sign = cmp.Compare(kv.Lease, cp.Number)
	}
	switch cp.Result {
	case command.CompareEqual:
		return sign == 0
	case command.CompareGreater:
		return sign > 0
	case command.CompareLess:
		return sign < 0
	case command.CompareNotEqual:
		return sign != 0
	default:
		return true
	}
}
