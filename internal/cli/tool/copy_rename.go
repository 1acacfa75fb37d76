package tool

import (
	"context"
	"fmt"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/transfer"
)

// renamer renames items. Items below the name from get names below the name to. One may be a znode and the other one a
// key. The zero renamer changes nothing.
type renamer struct{ from, to api.Name }

// name returns the new name of an item.
func (r renamer) name(n api.Name) (api.Name, error) {
	if r.from == r.to {
		return n, nil
	}
	below, is := strings.CutPrefix(n.Plain(), r.from.Plain())
	if r.from.Node() && r.from.Path != "/" {
		is = is && (below == "" || below[0] == '/')
	}
	if !is || n.Node() != r.from.Node() {
		return n, fmt.Errorf("%s is not below %s", shown(n), shown(r.from))
	}
	// Otherwise it is only the common beginning of several keys.
	folder := r.from.Node() || r.from.Key == "" || strings.HasSuffix(r.from.Key, "/")
	to := r.to.Plain()
	if r.from.Node() || r.to.Node() || strings.HasSuffix(to, "/") && !folder {
		folder = folder || strings.HasPrefix(below, "/")
		below = strings.TrimPrefix(below, "/")
	}
	if folder && below != "" && to != "" && !strings.HasSuffix(to, "/") {
		to += "/"
	}
	return r.to.WithPlain(to + below), nil
}

// renamedSource returns a source whose items are below another name. The first item must be above all others. Fields
// that the other kind of item does not have are removed.
func renamedSource(from transfer.Source, to api.Name) transfer.Source {
	return func(ctx context.Context, fn func(*api.Item) error) error {
		r, begun := renamer{to: to}, false
		return from(ctx, func(it *api.Item) (err error) {
			if !begun {
				r.from, begun = it.Name, true
			}
			node := it.Name.Node()
			if it.Name, err = r.name(it.Name); err != nil {
				return err
			}
			if it.Kind != api.Folder && node != it.Name.Node() {
				it.ACL, it.TTLMS, it.Sequence = nil, 0, 0
				if it.Kind == api.Key {
					it.Kind = ""
				}
				if it.Value == (api.Value{}) {
					it.Text = new("")
				}
			}
			return fn(it)
		})
	}
}

// pathProblem says why a text, which may come from a key, is not the path of a znode. It is empty if the path is valid.
func pathProblem(path string) string {
	if path == "/" {
		return ""
	}
	for part := range strings.SplitSeq(path[1:], "/") {
		switch part {
		case "":
			return "the path of a znode has no empty parts"
		case ".", "..":
			return "the path of a znode has no relative parts"
		}
	}
	return ""
}
