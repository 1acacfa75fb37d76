package consul

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/catalog"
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
	nameRows    []row
	nodeRows    []row
	serviceRows []row
	flatRows    []row
	healthRows  []row
	checkRows   []row
)

func (in *instance) row(value any) row {
	return row{in.Name, in.ServiceID, in.Node, worstOf(in.shownChecks()), in.Tags, in.NodeMeta, registry.AppendJSON(nil, value)}
}

// rowsOf returns the rows of lists that the parameters tag and node-meta select.
func rowsOf[Form ~[]row](c *call, lists []*catalog.List, build func(*instance) Form) iter.Seq[*row] {
	return func(yield func(*row) bool) {
		for _, list := range lists {
			rows := catalog.Derive(list, func() (rows Form) {
				for _, in := range instancesOf(list) {
					rows = append(rows, build(in)...)
				}
				return rows
			})
			for i := range rows {
				if c.selects(&rows[i]) && !yield(&rows[i]) {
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

// awaitLists answers from the lists of a query. The index is the catalog's sequence number plus 1, and so never 0.
func (c *call) awaitLists(ctx context.Context, q catalog.Query, answer func([]*catalog.List) any) (any, error) {
	return c.await(ctx, blockingQuery{
		newest: func(v state.View) uint64 { return v.Seq() + 1 },
		watch:  func(wake func()) func() { return c.Member.Catalog.OnChange(q, wake) },
		read: func(uint64) (any, uint64, error) {
			if q != catalog.Everything() {
				list, login := c.Member.Catalog.List(q, &c.caller)
				return answer([]*catalog.List{list}), list.Seq + 1, registry.LoginError(login)
			}
			all, login := c.Member.Catalog.Overview(&c.caller)
			if login != state.OK {
				return nil, 0, registry.LoginError(login)
			}
			return answer(all.Lists), all.Seq + 1, nil
		},
	})
}

func (c *call) awaitService(ctx context.Context, answer func([]*catalog.List) any) (any, error) {
	if err := registry.CheckName("the service", c.subject); err != nil {
		return nil, err
	}
	return c.awaitLists(ctx, catalog.AnyCase(c.subject), answer)
}

func (c *call) getHealth(ctx context.Context) (any, error) {
	onlyPassing := c.flag("passing")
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

func (c *call) getServices(ctx context.Context) (any, error) {
	return c.awaitLists(ctx, catalog.Everything(), func(lists []*catalog.List) any {
		tags := map[string][]string{}
		for r := range rowsOf(c, lists, func(in *instance) nameRows { return nameRows{in.row(nil)} }) {
			tags[r.service] = append(tags[r.service], r.tags...)
		}
		for name, all := range tags {
			slices.Sort(all)
			tags[name] = append([]string{}, slices.Compact(all)...)
		}
		return tags
	})
}

func (c *call) nodeRows(in *instance) nodeRows {
	return nodeRows{in.row(in.wireNode(c.options.Datacenter))}
}

func (c *call) getNodes(ctx context.Context) (any, error) {
	return c.awaitLists(ctx, catalog.Everything(), func(lists []*catalog.List) any {
		all := slices.SortedStableFunc(rowsOf(c, lists, c.nodeRows), func(a, b *row) int { return cmp.Compare(a.node, b.node) })
		return arrayOf(slices.Values(slices.CompactFunc(all, func(a, b *row) bool { return a.node == b.node })), nil)
	})
}

func (c *call) isOnNode(r *row) bool { return r.node == c.subject }

func (c *call) getNode(ctx context.Context) (any, error) {
	return c.awaitLists(ctx, catalog.Everything(), func(lists []*catalog.List) any {
		nodes, byID := arrayOf(rowsOf(c, lists, c.nodeRows), c.isOnNode), map[string]json.RawMessage{}
		if nodes == nil {
			return json.RawMessage("null")
		}
		for r := range rowsOf(c, lists, func(in *instance) serviceRows { return serviceRows{in.row(in.wireService())} }) {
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

func (c *call) checksThat(keep func(*row) bool) func([]*catalog.List) any {
	return func(lists []*catalog.List) any { return arrayOf(rowsOf(c, lists, (*instance).checkRows), keep) }
}

func (c *call) getServiceChecks(ctx context.Context) (any, error) {
	return c.awaitService(ctx, c.checksThat(nil))
}

func (c *call) getNodeChecks(ctx context.Context) (any, error) {
	return c.awaitLists(ctx, catalog.Everything(), c.checksThat(c.isOnNode))
}

func (c *call) getChecksInState(ctx context.Context) (any, error) {
	if err := checkStatus(c.subject); err != nil && c.subject != "any" {
		return nil, err
	}
	return c.awaitLists(ctx, catalog.Everything(), c.checksThat(func(r *row) bool { return c.subject == "any" || r.status == c.subject }))
}
