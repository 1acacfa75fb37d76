package tool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

func treeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "tree [NAME]",
		Short: "Print the tree below a znode or key prefix",
		Long: "tree prints the znodes below a path, or the keys below a prefix, split at their slashes. It prints as many whole levels as fit into " +
			"--limit lines, and counts the items below them.",
		Example: "  okapi tree -L 2\n  okapi tree key:/registry/",
	}
	var r readFlags
	var levels, limit int
	decode := addNameDecoding(c)
	return command(groupData, c, func(*session) {
		c.Flags().IntVarP(&levels, "levels", "L", 0, "How many levels to print; 0 for all.")
		c.Flags().IntVar(&limit, "limit", 1000, "Print at most about this many lines; 0 is no limit.")
		r.add(c.Flags())
	}, func(ctx context.Context, s *session, args []string) error {
		name, err := oneName(c, args, "/")
		if err != nil {
			return err
		}
		p := treeDrawing{above: folderOf(name), decode: decode}
		query := r.query(name, "depth", number(levels), "limit", number(limit))
		err = client.Lines(ctx, &s.Client, "usage?"+query.Encode(), nil, p.add)
		if err != nil && (len(p.all) == 0 || p.all[len(p.all)-1].Name != name) {
			return err
		}
		return cmp.Or(p.draw(s), err) // The error says that the user may read only this part.
	})
}

// treeDrawing has the subtrees to draw.
type treeDrawing struct {
	above  string // the common beginning of all names below the whole
	all    []*branch
	decode func(name string) string
}

// branch is a subtree. place has its position in the order: it comes right after the subtree that it is in. For this,
// slashes sort before all other characters.
type branch struct {
	*api.Usage

	text  string // the part of the name after that of the whole
	place string
	below []*branch
}

// add adds a subtree. A subtree may come before the one that it is in. The whole comes last.
func (p *treeDrawing) add(u *api.Usage) error {
	text, isBelow := strings.CutPrefix(u.Name.Path+u.Name.Key, p.above)
	if !isBelow { // The key foo belongs to the tree of foo/. Under its own name, it would look like foo/foo.
		p.all = append(p.all, &branch{Usage: u, text: "(itself)"})
		return nil
	}
	p.all = append(p.all, &branch{Usage: u, text: p.decode(text), place: strings.ReplaceAll(strings.TrimLeft(text, "/"), "/", "\x00")})
	return nil
}

// draw prints the tree.
func (p *treeDrawing) draw(s *session) error {
	last := len(p.all) - 1
	if last < 0 {
		return nil
	}
	whole, all := p.all[last], p.all[:last]
	whole.text, whole.place = "", ""
	slices.SortFunc(all, func(a, b *branch) int { return strings.Compare(a.place, b.place) })
	way := []*branch{whole}
	for _, b := range all {
		for len(way) > 1 && !way[len(way)-1].contains(b) {
			way = way[:len(way)-1]
		}
		above := way[len(way)-1]
		above.below, way = append(above.below, b), append(way, b)
	}
	out := s.list()
	if err := out.row(whole.Usage, telemetry.Quoted(whole.Name.String())+whole.note()); err != nil {
		return err
	}
	if err := whole.drawBelow(out, ""); err != nil {
		return err
	}
	return out.end()
}

func (b *branch) contains(other *branch) bool {
	switch b.Kind {
	case api.Folder:
		return strings.HasPrefix(other.place, b.place)
	case api.Key:
		return false
	}
	return strings.HasPrefix(other.place, b.place+"\x00")
}

// drawBelow draws the subtrees below a branch.
func (b *branch) drawBelow(out *list, margin string) error {
	left := b.itemsBelow()
	for _, one := range b.below {
		left -= one.Items
	}
	for i, one := range b.below {
		tie, bar := "├── ", "│   "
		if i == len(b.below)-1 && left == 0 {
			tie, bar = "└── ", "    "
		}
		name := one.text[len(b.text):]
		if one.Name.Node() {
			name = strings.TrimPrefix(name, "/")
		}
		if err := out.row(one.Usage, margin+tie+telemetry.Quoted(name)+one.note()); err != nil {
			return err
		}
		if err := one.drawBelow(out, margin+bar); err != nil {
			return err
		}
	}
	if left > 0 && len(b.below) > 0 && out.session.format == formatTable {
		return out.row(nil, fmt.Sprintf("%s└── … and %d more", margin, left))
	}
	return nil
}

// itemsBelow returns the number of items below a branch.
func (b *branch) itemsBelow() int64 {
	if b.Kind == api.Folder {
		return b.Items
	}
	return max(0, b.Items-1)
}

// note says what is not drawn of a branch.
func (b *branch) note() string {
	switch {
	case b.Denied:
		return "  (you may not read it)"
	case len(b.below) == 0 && b.itemsBelow() > 0:
		return fmt.Sprintf("  (%d below)", b.itemsBelow())
	}
	return ""
}
