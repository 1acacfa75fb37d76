package consul

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
)

// txn is one attempt at a list of operations. It runs them on copies of their pairs. Then it proposes the changes, on
// the condition that all that it has read is unchanged. Each write of KV is a txn.
type txn struct {
	caller   *command.Caller
	pairs    map[string]*pair
	proposal command.Txn

	// revision is that of the view, and then that of the commit.
	revision    int64
	results     []pair
	resultBytes int
	failures    []failure
}

// operation is a KV operation of the txn API.
type operation struct {
	Verb, Key, Session string
	Value              []byte
	Flags, Index       uint64
	Scope
}

// UnmarshalJSON implements json.Unmarshaler.
func (op *operation) UnmarshalJSON(raw []byte) error {
	type plain operation
	return decodeExactly(raw, (*plain)(op))
}

type failure struct {
	OpIndex int
	What    string
}

const (
	// txnPairsMax limits the pairs that the operations of a txn cover.
	txnPairsMax = 4096
	// txnBytesMax limits the values in its results.
	txnBytesMax = 8 << 20
	// txnTime is how long a txn is repeated while others change its keys.
	txnTime = 5 * time.Second
)

func (op *operation) keyRange() keyRange {
	return keyRange{kvPrefix + op.Key, strings.HasSuffix(op.Verb, "-tree")}
}

func (op *operation) isWrite() bool {
	return slices.Contains([]string{"set", "cas", "lock", "unlock", "delete", "delete-cas", "delete-tree"}, op.Verb)
}

func (op *operation) check() error {
	switch {
	case len(op.Value) > valueBytesMax:
		return registry.Refuse(http.StatusRequestEntityTooLarge, "the value of %.80q is too large: want at most %d bytes", op.Key, valueBytesMax)
	case !op.isWrite() && !slices.Contains([]string{"get", "get-tree", "get-or-empty", "check-index", "check-session", "check-not-exists"}, op.Verb):
		return unsupported("the verb " + strconv.Quote(op.Verb))
	}
	return cmp.Or(op.requireDefault(), op.keyRange().check())
}

// transact carries out operations that were checked. If the txn has failures, nothing was changed.
func (c *call) transact(ctx context.Context, ops []operation) (*txn, error) {
	err := c.RequireCurrent(ctx)
	for began := time.Now(); err == nil && time.Since(began) < txnTime; {
		t := &txn{caller: &c.caller, pairs: map[string]*pair{}}
		if c.Member.Data.Read(func(v state.View) { err = t.plan(v, ops) }); err != nil {
			c.Member.Audit(c.caller, err, "operation", "txn")
		}
		if err != nil || t.failures != nil || t.proposal.Success == nil {
			return t, err
		}
		var isDone bool
		if t.revision, isDone, err = c.propose(ctx, c.caller, &t.proposal); isDone {
			return t, nil
		}
	}
	return nil, cmp.Or(err, errors.New("nothing was changed, because other clients keep changing these keys: try again"))
}

func (t *txn) plan(v state.View, ops []operation) error {
	t.revision = v.Revision()
	covered := 0
	for i := range ops {
		pairs, err := t.load(v, &ops[i])
		if err != nil {
			return err
		}
		if covered += len(pairs); covered > txnPairsMax {
			return registry.Invalid("the txn covers more than %d keys: use recurse instead", txnPairsMax)
		}
		for _, p := range pairs {
			if err := t.apply(v, &ops[i], p); admin.StatusOf(err) == http.StatusForbidden {
				return err
			} else if err != nil {
				t.failures = append(t.failures, failure{i, err.Error()})
			}
		}
	}
	if t.resultBytes > txnBytesMax {
		return registry.Invalid("the results of the txn have more than %d bytes: use recurse instead", txnBytesMax)
	}
	for _, key := range slices.Sorted(maps.Keys(t.pairs)) {
		p := t.pairs[key]
		if t.proposal.Compares = append(t.proposal.Compares, p.compares()...); p.isChanged {
			t.proposal.Success = append(t.proposal.Success, p.writes()...)
		}
	}
	if len(ops) == 1 && ops[0].Verb == "set" { // It does not depend on the value, so writers of one key do not conflict.
		t.proposal.Compares = t.proposal.Compares[1:]
	}
	return nil
}

// load returns the pairs of an operation, as the earlier ones have left them.
func (t *txn) load(v state.View, op *operation) (pairs []*pair, _ error) {
	r := op.keyRange()
	kvs, err := r.read(v, t.caller)
	if err == nil && op.isWrite() { // also for a write that changes nothing
		err = errorOf(v.Authorize(t.caller, &command.DeleteRange{Key: r.key, End: r.end()}))
	}
	for _, p := range pairsOf(kvs) {
		t.pairs[p.key] = cmp.Or(t.pairs[p.key], p)
	}
	if !r.isPrefix {
		t.pairs[r.key] = cmp.Or(t.pairs[r.key], &pair{key: r.key})
		return []*pair{t.pairs[r.key]}, err
	}
	noneAdded := command.Compare{Key: r.key, End: r.end(), Target: command.CompareMod, Result: command.CompareLess, Number: t.revision + 1}
	t.proposal.Compares = append(t.proposal.Compares, noneAdded)
	for _, key := range slices.Sorted(maps.Keys(t.pairs)) {
		if strings.HasPrefix(key, r.key) && t.pairs[key].exists {
			pairs = append(pairs, t.pairs[key])
		}
	}
	return pairs, err
}

// apply runs an operation on a pair. The error says why it has failed.
func (t *txn) apply(v state.View, op *operation, p *pair) error {
	if why := op.unmetBy(p); why != "" {
		return fmt.Errorf("%s of %.256q has failed: %s", op.Verb, op.Key, why)
	}
	next := content{true, op.Value, meta{Flags: op.Flags, LockIndex: p.meta.LockIndex}, p.holder}
	switch op.Verb {
	case "delete", "delete-cas", "delete-tree":
		p.set(content{})
		return nil
	case "check-not-exists":
		return nil
	case "unlock":
		next.holder = holder{}
	case "lock":
		if err := t.lock(v, op, p, &next); err != nil {
			return err
		}
	}
	if op.isWrite() {
		p.set(next)
	}
	result := *p
	if !strings.HasPrefix(op.Verb, "get") {
		result.value = nil
	}
	t.results, t.resultBytes = append(t.results, result), t.resultBytes+len(result.value)
	return nil
}

// unmetBy says why a pair does not meet the condition of the operation. The text is empty if it does.
func (op *operation) unmetBy(p *pair) string {
	is := func(verbs ...string) bool { return slices.Contains(verbs, op.Verb) }
	switch {
	case !p.exists && (is("get", "unlock", "check-index", "check-session") || is("cas") && op.Index != 0):
		return "the key doesn't exist"
	case p.exists && is("check-not-exists"):
		return "the key exists"
	case p.exists && is("cas", "delete-cas", "check-index") && (p.isChanged || op.Index != uint64(p.ModifyIndex)):
		return "the index is stale"
	case is("unlock", "check-session") && (op.Session != p.holder.Session || op.Session == "" && is("unlock")):
		return "the session does not hold the lock"
	}
	return ""
}

func (t *txn) lock(v state.View, op *operation, p *pair, next *content) error {
	switch s, err := readSession(v, t.caller, op.Session); {
	case err != nil:
		return err
	case s == nil:
		return errInvalidSession
	case p.holder.Session == s.ID:
	case p.holder.Session != "" || p.isDelayed(v):
		return fmt.Errorf("lock of %.256q has failed: another session holds it, or its lock delay has not passed", op.Key)
	default:
		next.holder = holder{s.ID, s.LockDelay, op.Flags, s.Behavior == behaviorDelete, s.lease}
		next.meta.LockIndex++
	}
	return nil
}
