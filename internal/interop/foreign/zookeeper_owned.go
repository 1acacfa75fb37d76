package foreign

import (
	"context"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Owned implements admin.ForeignData. The word dump lists the ephemeral znodes. If it is not permitted, all znodes are
// read.
func (z *zooKeeper) Owned(ctx context.Context, within *api.Name) (found []state.Item, err error) {
	top := api.Name{Path: "/"}
	if within != nil {
		top = *within
	}
	if err := wantsZnode(top.Node(), 0); err != nil {
		return nil, err
	}
	paths, err := z.ephemerals(ctx, top)
	if err != nil || len(paths) == 0 {
		return nil, err
	}
	x, err := z.exchange(ctx)
	if err != nil {
		return nil, err
	}
	defer x.end()
	nodes, requests := make([]*zkNode, 0, len(paths)), make([]*zkRequest, 0, len(paths))
	for _, path := range paths {
		q := &zkRequest{op: jute.OpGetData, path: path}
		nodes, requests = append(nodes, &zkNode{path: path, requests: []*zkRequest{q}}), append(requests, q)
	}
	if err := x.all(ctx, requests...); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		it, there, err := n.item()
		if err != nil {
			return nil, err
		}
		if there && !it.Denied && it.Owner != 0 {
			found = append(found, it)
		}
	}
	return found, nil
}

// ephemerals returns the paths of the ephemeral znodes at and below a znode, in byte order.
func (z *zooKeeper) ephemerals(ctx context.Context, top api.Name) (paths []string, err error) {
	x, err := z.exchange(ctx)
	if err != nil {
		return nil, err
	}
	defer x.end()
	if err := x.all(ctx); err != nil { // Then the server has everything that was acknowledged before.
		return nil, err
	}
	if listed, err := z.dump(ctx, x.conn.server); err == nil {
		prefix := strings.TrimSuffix(top.Path, "/") + "/"
		for _, own := range listed.ephemerals {
			for _, path := range own {
				if path == top.Path || strings.HasPrefix(path, prefix) {
					paths = append(paths, path)
				}
			}
		}
		slices.Sort(paths)
		return paths, nil
	}
	scope := state.Scope{Node: true, Below: top.Path, Self: true}
	return paths, z.Items(ctx, admin.Walk{Scope: scope, Want: admin.WantStats}, func(it *state.Item) bool {
		if it.Owner != 0 {
			paths = append(paths, it.Name)
		}
		return true
	})
}
