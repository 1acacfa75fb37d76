package tool

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/transfer"
)

// clusterSource returns a source for an item of a cluster and, if deep, for everything below it. For keys, the first
// item is a Folder for their common prefix.
func clusterSource(from *client.Client, name api.Name, r readFlags, deep bool) transfer.Source {
	return func(ctx context.Context, fn func(*api.Item) error) error {
		if !deep {
			it := new(api.Item)
			if err := from.Get(ctx, "item", r.query(name), it); err != nil {
				return err
			}
			return fn(it)
		}
		hasTop, begun := false, !name.Node()
		folder := func() error { return fn(&api.Item{Name: name, Kind: api.Folder}) }
		if begun {
			if err := folder(); err != nil {
				return err
			}
		}
		isWhole, err := from.WholeItems(ctx, r.query(name), func(it *api.Item) error {
			if hasTop = hasTop || it.Name == name; !hasTop && !begun { // The roles hide the top. No child may be taken for it.
				if err := folder(); err != nil {
					return err
				}
			}
			begun = true
			return fn(it)
		})
		if err != nil || hasTop || from.IsForeign() || !name.Node() && (isWhole || transfer.FolderPrefix(name) == name.Key) {
			return err
		}
		_, err = findItem(ctx, from, name, r.query(name)) // It fails if the top is hidden.
		return err
	}
}

// requireKeys returns the server's error for a missing item if there is no key at or below a name. Listing such a name
// is no error, unlike listing a missing znode.
func requireKeys(ctx context.Context, from *client.Client, name api.Name, r readFlags) error {
	if name.Key == "" {
		return nil
	}
	query := r.query(name, "self", "true", "limit", "1", "values", "false")
	if err := client.Lines(ctx, from, "items?"+query.Encode(), nil, func(*api.Item) error { return errEnough }); errors.Is(err, errEnough) {
		return nil
	} else if err != nil {
		return err
	}
	return from.Get(ctx, "item", r.query(name), new(api.Item))
}
