package tool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/transfer"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// clusterItem is an item in a cluster. Its text is staging:/app or staging:key:foo, where staging is a context. Without
// a context, the item is in the cluster of the flags and the environment.
type clusterItem struct {
	context string
	name    api.Name
	client  *client.Client // nil before openItem
}

// parsePlace parses the text of a clusterItem.
func parsePlace(text string) (p clusterItem, err error) {
	if before, name, found := strings.Cut(text, ":"); found && before != "" && before != "key" && before != "hex" && !strings.Contains(before, "/") {
		p.context, text = before, name
	}
	p.name, err = api.ParseName(text)
	return p, err
}

// openItem parses the text of a clusterItem, and opens its cluster.
func (s *session) openItem(text string) (clusterItem, error) {
	p, err := parsePlace(text)
	if p.client = &s.Client; err == nil && p.context != "" {
		if p.client, err = client.OpenContext(p.context, s.AskPassword); err == nil {
			p.client.OpenForeign = s.OpenForeign
			s.others = append(s.others, p.client)
		}
	}
	return p, err
}

// copyBetween copies an item, and everything below it if wanted, to another cluster. args are the two names. It returns
// false if neither of them has a context.
//
// With mirror, it also removes what is only at the destination. That may be in the same cluster.
func (p *changeFlags) copyBetween(ctx context.Context, s *session, args []string, request *api.Job, mirror bool) (between bool, err error) {
	if len(args) != 2 {
		return false, nil
	}
	from, err := s.openItem(args[0])
	to, other := s.openItem(args[1])
	if from.context == "" && to.context == "" && !mirror {
		return false, nil
	}
	if p.confirm.cmd.Flags().Changed("history-id") {
		return true, errHistoryIDUnused
	}
	if err = errors.Join(err, other); err != nil {
		return true, err
	}
	if strings.HasSuffix(args[1], "/") {
		to.name = destinationIn(to.name, from.name)
	}
	c := copier{session: s, into: to.client, context: to.context, exact: mirror, parentOf: emptyParent}
	if from.name == to.name {
		c.parentOf = from.parentWithACL
	}
	source := clusterSource(from.client, from.name, readingAt(request.Moment), request.Recursive)
	if mirror {
		if from.overlaps(to) {
			return true, fmt.Errorf("%s and %s have items in common, so one cannot be a copy of the other", shown(from.name), shown(to.name))
		}
		c.folders = to.name.Node() && !from.name.Node()
		if source = completeSource(source, args[0]); to.name != from.name && to.name.Contains(from.name) {
			source = to.unlessItHolds(source)
		}
	} else if err := requireKeys(ctx, from.client, from.name, readingAt(request.Moment)); err != nil {
		return true, err
	}
	return true, p.copyItems(ctx, &c, renamedSource(source, to.name))
}

// parentWithACL returns an empty znode with the ACL that it has in this cluster, if that is closed and can be read.
func (p clusterItem) parentWithACL(ctx context.Context, name api.Name) (*api.Item, error) {
	parent, err := emptyParent(ctx, name)
	var it api.Item
	if p.client.Get(ctx, "item", new(readFlags).query(name, "values", "false"), &it) == nil && it.IsClosed() {
		parent.ACL = it.ACL
	}
	return parent, err
}

// isSameCluster reports whether two items are in the same cluster, as far as the settings say. Two contexts may have
// the same endpoint.
func (p clusterItem) isSameCluster(q clusterItem) bool {
	return p.context == q.context || slices.ContainsFunc(p.client.Addresses(), func(a string) bool {
		_, one, _ := p.client.Reach(a)
		return slices.ContainsFunc(q.client.Addresses(), func(b string) bool {
			_, other, _ := q.client.Reach(b)
			return one == other
		})
	})
}

// overlaps reports whether two items are the same, or one is below the other.
func (p clusterItem) overlaps(q clusterItem) bool {
	return p.isSameCluster(q) && (p.name.Contains(q.name) || q.name.Contains(p.name))
}

// unlessItHolds returns a source that fails if its first item is in this cluster too, with the same creation. Other
// addresses, a proxy or a follower can lead to the same data.
func (p clusterItem) unlessItHolds(from transfer.Source) transfer.Source {
	return func(ctx context.Context, fn func(*api.Item) error) error {
		checked := false
		return from(ctx, func(it *api.Item) error {
			if checked || it.Kind == api.Folder {
				return fn(it)
			}
			checked = true
			here, err := editor{p.client}.Find(ctx, it.Name)
			if err != nil {
				return err
			}
			if here != nil && hasSameCreation(it, here) {
				return fmt.Errorf("both contexts seem to have the same %s, so --delete could remove its own source: copy without --delete", shown(it.Name))
			}
			return fn(it)
		})
	}
}

func hasSameCreation(a, b *api.Item) bool {
	if a.Name.Node() {
		return a.CreatedAt.Equal(b.CreatedAt)
	}
	return a.Created == b.Created
}

// completeSource returns a source that ends with an error if something may be missing in it. Otherwise a mirror would
// lose that.
func completeSource(from transfer.Source, place string) transfer.Source {
	return func(ctx context.Context, fn func(*api.Item) error) error {
		found := false
		err := from(ctx, func(it *api.Item) error {
			if it.Denied {
				return fmt.Errorf("you may not read %s, and --delete would remove what you cannot see there: copy as somebody who may read everything",
					shown(it.Name))
			}
			found = found || it.Kind != api.Folder && it.Name.Path != "/" && !it.Name.IsReserved()
			return fn(it)
		})
		if err == nil && !found {
			err = fmt.Errorf("there is nothing at %s, and --delete would remove everything at the other place: look whether the name is right",
				telemetry.Line(place))
		}
		return err
	}
}
