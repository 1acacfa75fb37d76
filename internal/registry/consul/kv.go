package consul

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/registry"
)

func (c *call) getKV(ctx context.Context) (any, error) {
	isList := c.flag("recurse") || c.flag("keys")
	return c.awaitKeys(ctx, keyRange{kvPrefix + c.subject, isList}, func(pairs []*pair) any {
		switch {
		case c.flag("keys") && (len(pairs) > 0 || c.subject == ""):
			return c.namesOf(pairs)
		case len(pairs) == 0:
			return nil
		case c.flag("raw") && !isList:
			return registry.Text(pairs[0].value)
		}
		all := make([]registry.Object, len(pairs))
		for i, p := range pairs {
			all[i] = p.wire()
		}
		return all
	})
}

// namesOf cuts each name after the first separator behind the prefix.
func (c *call) namesOf(pairs []*pair) []string {
	names, separator := []string{}, c.query.Get("separator")
	for _, p := range pairs {
		name := p.name()
		if i := strings.Index(name[len(c.subject):], separator); i >= 0 && separator != "" {
			name = name[:len(c.subject)+i+len(separator)]
		}
		names = append(names, name)
	}
	return slices.Compact(names)
}

func (c *call) putKV(ctx context.Context) (_ any, err error) {
	op := operation{Verb: "set", Session: c.query.Get("acquire") + c.query.Get("release")}
	if op.Value, err = registry.ReadBody(c.w, c.r, valueBytesMax); err != nil {
		return nil, err
	}
	return c.writeKV(ctx, op, map[string]string{"cas": "cas", "acquire": "lock", "release": "unlock"})
}

func (c *call) deleteKV(ctx context.Context) (any, error) {
	if !c.flag("recurse") {
		c.query.Del("recurse")
	}
	return c.writeKV(ctx, operation{Verb: "delete"}, map[string]string{"cas": "delete-cas", "recurse": "delete-tree"})
}

// writeKV runs one operation, and reports whether its condition held. verbs has the parameters that replace its verb.
func (c *call) writeKV(ctx context.Context, op operation, verbs map[string]string) (any, error) {
	maps.DeleteFunc(verbs, func(name, _ string) bool { return !c.query.Has(name) })
	if len(verbs) > 1 {
		return nil, registry.Invalid("the parameters %v exclude each other: give one", slices.Sorted(maps.Keys(verbs)))
	}
	for _, op.Verb = range verbs {
	}
	op.Key = c.subject
	if err := cmp.Or(c.number("cas", &op.Index), c.number("flags", &op.Flags), op.check()); err != nil {
		return nil, err
	}
	if r := op.keyRange(); r.isPrefix { // It may have more keys than a txn.
		_, _, err := c.propose(ctx, c.caller, &command.DeleteRange{Key: r.key, End: r.end()})
		return true, err
	}
	t, err := c.transact(ctx, []operation{op})
	if err == nil && t.failures != nil && t.failures[0].What == errInvalidSession.Error() {
		err = errInvalidSession
	}
	return err == nil && t.failures == nil, err
}

// operationsMax is Consul's limit.
const operationsMax = 128

func (c *call) runTxn(ctx context.Context) (any, error) {
	var sent []struct{ KV *operation }
	if err := c.decode(&sent); err != nil {
		return nil, err
	}
	if sent == nil {
		return nil, registry.Invalid("a txn needs a list of operations")
	}
	if len(sent) > operationsMax {
		return nil, registry.Refuse(http.StatusRequestEntityTooLarge, "the txn has %d operations: want at most %d", len(sent), operationsMax)
	}
	var ops []operation
	for _, one := range sent {
		if one.KV == nil {
			return nil, unsupported("an operation other than KV")
		}
		if err := one.KV.check(); err != nil {
			return nil, err
		}
		ops = append(ops, *one.KV)
	}
	t, err := c.transact(ctx, ops)
	if err != nil {
		return nil, err
	}
	if c.setIndex(uint64(t.revision)); t.failures != nil {
		c.w.Header().Set("Content-Type", "application/json")
		return nil, registry.Refuse(http.StatusConflict, "%s", registry.AppendJSON(nil, registry.Object{"Results": nil, "Errors": t.failures}))
	}
	results := []registry.Object{}
	for _, p := range t.results {
		if p.isChanged {
			p.indexes = indexes{cmp.Or(p.CreateIndex, t.revision), t.revision}
		}
		results = append(results, registry.Object{"KV": p.wire()})
	}
	return registry.Object{"Results": results, "Errors": nil}, nil
}
