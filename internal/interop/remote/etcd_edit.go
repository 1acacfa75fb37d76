package remote

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TxnPlan is an Edit of keys as one transaction. If a condition does not hold, it reads their keys, to find out which.
type TxnPlan struct {
	Txn     command.Txn
	edit    *command.Edit
	checked []int // for each condition, the item in the Edit
}

// PlanTxn plans an Edit of keys. The result is a refusal if no state of the keys allows the Edit.
//
// An etcd refuses to delete and write a key in one transaction. Such a key is only written, without its lease, so it
// keeps its create revision.
func PlanTxn(c *command.Edit) (*TxnPlan, state.Result) {
	p, removed := &TxnPlan{edit: c}, map[string]int{}
	for _, i := range c.Order(strings.Compare) {
		it := &c.Items[i]
		switch at, isRemoved := removed[it.Name]; {
		case !isRemoved:
		case it.If == command.IfUnchanged:
			return nil, Refuse(i, state.Changed, "")
		case it.If == command.IfPresent || it.KeepData && !it.Remove:
			return nil, Refuse(i, state.KeyNotFound, "")
		case !it.Remove:
			p.Txn.Success[at] = &command.Put{Key: it.Name, Value: it.Data}
			continue
		default:
			continue
		}
		p.check(i)
		if op := operationOf(it); op != nil {
			if it.Remove {
				removed[it.Name] = len(p.Txn.Success)
			}
			p.Txn.Success = append(p.Txn.Success, op)
		}
	}
	return p, state.Result{}
}

// check adds the conditions of an item.
func (p *TxnPlan) check(i int) {
	it := &p.edit.Items[i]
	add := func(c command.Compare) {
		p.Txn.Compares, p.checked = append(p.Txn.Compares, c), append(p.checked, i)
		p.Txn.Failure = append(p.Txn.Failure, &command.Range{Key: it.Name, KeysOnly: true})
	}
	if it.If == command.IfUnchanged {
		add(command.Compare{Key: it.Name, Target: command.CompareMod, Number: cmp.Or(it.Changed, -1)}) // A missing key has 0.
		return
	}
	if it.If == command.IfAbsent {
		add(command.Compare{Key: it.Name, Target: command.CompareCreate})
	}
	if needsItem(it) {
		add(command.Compare{Key: it.Name, Target: command.CompareCreate, Result: command.CompareGreater})
	}
}

// needsItem reports whether the key or znode must exist.
func needsItem(it *command.EditItem) bool {
	return it.If == command.IfPresent || it.KeepData && !it.Remove
}

// operationOf returns what changes a key; nil for an item that is only a condition.
func operationOf(it *command.EditItem) command.Command {
	create, update := &command.Put{Key: it.Name, Value: it.Data}, &command.Put{Key: it.Name, Value: it.Data, IgnoreLease: !it.DropLease}
	switch {
	case it.If == command.IfMissing && (it.Remove || it.KeepData):
		return nil
	case it.Remove:
		return &command.DeleteRange{Key: it.Name}
	case it.KeepData && it.DropLease:
		return &command.Put{Key: it.Name, IgnoreValue: true}
	case it.KeepData:
		return nil
	case it.If == command.IfAbsent:
		return create
	case it.If == command.IfPresent, it.If == command.IfUnchanged:
		return update
	}
	// An etcd refuses to keep the lease of a key that does not exist. So a transaction looks first whether it exists.
	txn := &command.Txn{Compares: []command.Compare{{Key: it.Name, Target: command.CompareCreate}}, Success: []command.Command{create}}
	if it.If != command.IfMissing {
		txn.Failure = []command.Command{update}
	}
	return txn
}

// Refusal returns the result of the Edit if the transaction has not succeeded.
func (p *TxnPlan) Refusal(r *state.TxnResult) state.Result {
	for n, response := range r.Responses[:min(len(r.Responses), len(p.checked))] {
		found, _ := response.(*state.RangeResult)
		exists, i := found != nil && len(found.KVs) > 0, p.checked[n]
		switch it := &p.edit.Items[i]; {
		case it.If == command.IfAbsent && exists, it.If == command.IfUnchanged && (!exists || found.KVs[0].ModRevision != it.Changed):
			return Refuse(i, state.Changed, "")
		case needsItem(it) && !exists:
			return Refuse(i, state.KeyNotFound, "")
		}
	}
	return Refuse(0, state.Changed, "")
}

// AppliedAt is for a transaction that an etcd has answered with NOSPACE. The one that raises this alarm is applied all
// the same. AppliedAt returns its revision then, 0 if it was refused, or command.Unknown. get reads a key.
//
// Only writes with a condition can show that: another one may have found its value there.
func (p *TxnPlan) AppliedAt(get func(key string) (value []byte, revision int64, err error)) (int64, error) {
	var revisions []int64
	for _, it := range p.edit.Items {
		if it.Remove || it.KeepData || it.If != command.IfAbsent && it.If != command.IfUnchanged {
			continue
		}
		value, revision, err := get(it.Name)
		if err != nil {
			return 0, command.Unknown
		}
		if revision == it.Changed || !bytes.Equal(value, it.Data) {
			revision = 0
		}
		revisions = append(revisions, revision)
	}
	if len(slices.Compact(revisions)) > 1 {
		return 0, command.Unknown
	}
	return cmp.Or(revisions...), nil
}

// Refuse returns the result of an Edit that is refused because of one item. reason may be empty.
func Refuse(item int, code state.Code, reason string) state.Result {
	return state.Result{Code: code, Detail: strings.TrimSpace(strconv.Itoa(item) + " " + reason)}
}
