package consul

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// row is an encoded element of a list, with what selects it. All callers with the same permissions share it.
type row struct {
	service, id, node, status string
	tags                      []string
	nodeMeta                  map[string]string
	json                      []byte
}

// The forms of a list. Each is built at its first request after a change.
type (
	nameRows    []*row
	nodeRows    []*row
	serviceRows []*row
	flatRows    []*row
	healthRows  []*row
	checkRows   []*row
)

func (in *instance) row(value any) *row {
	return &row{in.Name, in.ServiceID, in.Node, worstOf(in.shownChecks()), in.Tags, in.NodeMeta, registry.AppendJSON(nil, value)}
}

// rowsOf returns the rows of lists that the parameters tag and node-meta select.
func rowsOf[Form ~[]*row](c *call, lists []*catalog.List, build func(*instance) Form) iter.Seq[*row] {
	return func(yield func(*row) bool) {
		for _, list := range lists {
			for _, r := range services.Derive(list, func() Form { return translate(list, build) }) {
				if c.selects(r) && !yield(r) {
					return
				}
			}
		}
	}
}

func (c *call) selects(r *row) bool {
	for _, tag := range c.query["tag"] {
		if tag != "" && !slices.ContainsFunc(r.tags, func(has string) bool { return strings.EqualFold(has, tag) }) {
			return false
		}
	}
	return !slices.ContainsFunc(c.query["node-meta"], func(pair string) bool {
		key, want, _ := strings.Cut(pair, ":")
		value, has := r.nodeMeta[key]
		return !has || value != want
	})
}

func arrayOf(rows iter.Seq[*row], keep func(*row) bool) (all registry.EncodedArray) {
	for r := range rows {
		if keep == nil || keep(r) {
			all = append(all, r.json)
		}
	}
	return all
}

// awaitAll answers from all services.
func (c *call) awaitAll(ctx context.Context, answer func(*catalog.Overview) any) (any, error) {
	return c.await(ctx, c.queryOf(catalog.Everything(), func(uint64) (func() any, uint64, error) {
		all, code := c.Member.Catalog.Overview(&c.caller)
		if code != state.OK {
			return nil, 0, registry.ListError(code)
		}
		return func() any { return answer(all) }, all.ChangedAt, nil
	}))
}

// awaitService answers from the service that the call names.
func (c *call) awaitService(ctx context.Context, answer func([]*catalog.List) any) (any, error) {
	if err := registry.CheckName("the service", c.subject); err != nil {
		return nil, err
	}
	q := catalog.AnyCase(c.subject)
	return c.await(ctx, c.queryOf(q, func(uint64) (func() any, uint64, error) {
		list, err := c.List(q, &c.caller)
		return func() any { return answer([]*catalog.List{list}) }, list.ChangedAt, err
	}))
}

func (c *call) queryOf(q catalog.Query, read reader) blockingQuery {
	return blockingQuery{newest: catalog.Position, read: read, watch: func(wake func()) func() { return c.Member.Catalog.OnChange(q, wake) }}
}

func (c *call) getHealth(ctx context.Context) (any, error) {
	onlyPassing := c.flag("passing")
	if _, err := strconv.ParseBool(cmp.Or(c.query.Get("passing"), "1")); err != nil {
		return nil, registry.Invalid("passing: want true or false")
	}
	return c.awaitService(ctx, func(lists []*catalog.List) any {
		return arrayOf(rowsOf(c, lists, func(in *instance) healthRows {
			return healthRows{in.row(wireHealth{in.wireNode(c.options.Datacenter), in.wireService(), in.wireChecks()})}
		}), func(r *row) bool { return !onlyPassing || r.status == probe.Passing })
	})
}

func (c *call) getService(ctx context.Context) (any, error) {
	return c.awaitService(ctx, func(lists []*catalog.List) any {
		return arrayOf(rowsOf(c, lists, func(in *instance) flatRows { return flatRows{in.row(in.wireFlat(c.options.Datacenter))} }), nil)
	})
}

// serviceTags has the tags by service, as JSON. Each Spring application asks for it every few seconds.
type serviceTags []byte

func (c *call) getServices(ctx context.Context) (any, error) {
	return c.awaitAll(ctx, func(all *catalog.Overview) any {
		if c.query.Has("tag") || c.query.Has("node-meta") {
			return json.RawMessage(c.tagsOf(all))
		}
		return json.RawMessage(services.Derive(all, func() serviceTags { return c.tagsOf(all) }))
	})
}

func (c *call) tagsOf(all *catalog.Overview) serviceTags {
	byName := map[string][]string{}
	for r := range rowsOf(c, all.Lists, func(in *instance) nameRows { return nameRows{in.row(nil)} }) {
		byName[r.service] = append(byName[r.service], r.tags...)
	}
	for name, tags := range byName {
		slices.Sort(tags)
		byName[name] = append([]string{}, slices.Compact(tags)...)
	}
	return registry.AppendJSON(nil, byName)
}

func (c *call) nodeRows(in *instance) nodeRows {
	return nodeRows{in.row(in.wireNode(c.options.Datacenter))}
}

func (c *call) getNodes(ctx context.Context) (any, error) {
	return c.awaitAll(ctx, func(all *catalog.Overview) any {
		rows := slices.SortedStableFunc(rowsOf(c, all.Lists, c.nodeRows), func(a, b *row) int { return cmp.Compare(a.node, b.node) })
		return arrayOf(slices.Values(slices.CompactFunc(rows, func(a, b *row) bool { return a.node == b.node })), nil)
	})
}

func (c *call) isOnNode(r *row) bool { return r.node == c.subject }

func (c *call) getNode(ctx context.Context) (any, error) {
	return c.awaitAll(ctx, func(all *catalog.Overview) any {
		nodes, byID := arrayOf(rowsOf(c, all.Lists, c.nodeRows), c.isOnNode), map[string]json.RawMessage{}
		if nodes == nil {
			return json.RawMessage("null")
		}
		for r := range rowsOf(c, all.Lists, func(in *instance) serviceRows { return serviceRows{in.row(in.wireService())} }) {
			if c.isOnNode(r) {
				byID[r.id] = r.json
			}
		}
		return registry.Object{"Node": json.RawMessage(nodes[0]), "Services": byID}
	})
}

func (in *instance) checkRows() (rows checkRows) {
	for i, k := range in.wireChecks() {
		rows = append(rows, in.row(k))
		rows[i].status = k.Status
	}
	return rows
}

func (c *call) getServiceChecks(ctx context.Context) (any, error) {
	return c.awaitService(ctx, func(lists []*catalog.List) any { return arrayOf(rowsOf(c, lists, (*instance).checkRows), nil) })
}

func (c *call) awaitChecks(ctx context.Context, keep func(*row) bool) (any, error) {
	return c.awaitAll(ctx, func(all *catalog.Overview) any { return arrayOf(rowsOf(c, all.Lists, (*instance).checkRows), keep) })
}

func (c *call) getNodeChecks(ctx context.Context) (any, error) { return c.awaitChecks(ctx, c.isOnNode) }

func (c *call) getChecksInState(ctx context.Context) (any, error) {
	if err := checkStatus(c.subject); err != nil && c.subject != "any" {
		return nil, err
	}
	return c.awaitChecks(ctx, func(r *row) bool { return c.subject == "any" || r.status == c.subject })
}
