package browse

import (
	"context"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// explorer is the first view: the tree on the left, and the selected item on the right.
type explorer struct {
	*browser

	tree      tree
	detail    detail
	search    search
	startedAt time.Time
	// lines is the height of the last drawing.
	lines int
}

func newExplorer(b *browser) *explorer {
	return &explorer{browser: b, tree: newTree(), detail: detail{browser: b, stop: func() {}}, search: search{stop: func() {}}}
}

// start reads what is shown first.
func (e *explorer) start() tea.Cmd {
	e.startedAt = time.Now()
	all := []tea.Cmd{e.showSelected()}
	for _, root := range e.tree.roots {
		all = append(all, e.follow(newChangeStream(root.Name)), e.read(root, nil))
	}
	if e.Start != (api.Name{}) && e.Start.Path != "/" {
		all = append(all, e.goTo(e.Start))
	}
	return tea.Batch(all...)
}

// keys implements view.
func (e *explorer) keys() []key {
	if e.detail.focused {
		return e.detail.keys()
	}
	return append([]key{
		{"enter", "open", "open or close a folder; read the value of others", e.toggle},
		{"l right", "", "go into a folder, and out of it", e.enter},
		{"h left", "", "", e.leaveFolder},
		{"/", "search", "find znodes and keys by their names", e.promptSearch},
		{"n", "", "the next one that was found, and the one before", func() tea.Cmd { return e.nextFound(1) }},
		{"N", "", "", func() tea.Cmd { return e.nextFound(-1) }},
		{"v", "", "read the whole value", e.detail.openValue},
		{"s", "", "show all that is known of the item", e.detail.openStat},
		{"e", "edit", "change the value in your editor", e.edit},
		{"d", "diff", "show what the last change has changed", e.detail.diff},
		{"u", "undo", "undo the last change", e.detail.undo},
		{"tab", "log", "choose an older change for d and u", e.detail.focus},
		{"y", "", "copy the name", func() tea.Cmd { return e.copy(safe(e.detail.name.String()), e.detail.name.String()) }},
		{"R", "", "read everything again", e.reload},
	}, scrollKeys(e.lines, e.move)...)
}

// move selects another row.
func (e *explorer) move(by int) tea.Cmd {
	e.tree.move(e.tree.cursor+by, e.lines)
	return e.showSelected()
}

// toggle opens or closes the selected item.
func (e *explorer) toggle() tea.Cmd {
	n := e.tree.selected()
	if !n.canOpen() {
		return e.detail.openValue()
	}
	n.open = !n.open
	e.tree.rebuildRows()
	return e.readFirst(n)
}

// enter opens the selected item, or goes to its first child if it is open.
func (e *explorer) enter() tea.Cmd {
	if n := e.tree.selected(); n.open && n.canOpen() {
		return e.move(1)
	}
	return e.toggle()
}

// leaveFolder closes the selected item, or goes to the item above it.
func (e *explorer) leaveFolder() tea.Cmd {
	n := e.tree.selected()
	switch {
	case e.tree.rows[e.tree.cursor].rowKind != itemRow:
	case n.open && n.canOpen():
		return e.toggle()
	case n.parent == nil:
		return nil
	default:
		n = n.parent
	}
	return e.move(e.tree.rowOf(n) - e.tree.cursor)
}

// readFirst reads the first children of an item, if it is open and they were not read.
func (e *explorer) readFirst(n *node) tea.Cmd {
	if !n.open || !n.unread {
		return nil
	}
	return e.read(n, nil)
}

// page is a page of children.
type page struct {
	children []api.Item
	more     bool
}

// read reads the children of an item that follow after, or the first ones.
func (e *explorer) read(n, after *node) tea.Cmd {
	if n.reading {
		return nil
	}
	n.reading = true // An error keeps its row until the answer.
	var last api.Name
	if after != nil {
		last = after.Name
	}
	return request(e.ctx, func(ctx context.Context) (p page, err error) {
		p.children, p.more, err = readChildren(ctx, e.Cluster, n.Name, last)
		return p, err
	}, func(p page, err error) tea.Cmd {
		if n.reading, n.err = false, err; err == nil {
			n.takePage(after, p.children, p.more)
		}
		e.tree.rebuildRows()
		return e.showSelected()
	})
}

// reload reads again what is open.
func (e *explorer) reload() tea.Cmd {
	all := []tea.Cmd{e.detail.read(0)}
	for _, r := range e.tree.rows {
		if r.rowKind == itemRow && r.open {
			all = append(all, e.read(r.node, nil))
		}
	}
	return tea.Batch(all...)
}

// showSelected shows the selected item on the right. If the user has come to children that were not read, it reads
// them.
func (e *explorer) showSelected() tea.Cmd {
	var more tea.Cmd
	if r := e.tree.rows[e.tree.cursor]; r.rowKind == gapRow {
		more = e.read(r.node, r.after)
	}
	n := e.tree.selected()
	return tea.Batch(more, e.detail.show(n.Name, n.Kind == api.Folder || n.Name == (api.Name{})))
}

// goTo shows an item in the tree, wherever it is. It closes the other views.
func (e *explorer) goTo(name api.Name) tea.Cmd {
	e.views = e.views[:1]
	known := map[api.Name]api.Item{}
	for _, one := range pathTo(name) {
		if n := e.tree.get(one); n != nil {
			known[one] = n.Item
		}
	}
	return request(e.ctx, func(ctx context.Context) (all []api.Item, err error) {
		for _, one := range pathTo(name) {
			it, found := known[one]
			if isFolder := !one.Node() && one.Key[len(one.Key)-1] == '/'; !found && isFolder {
				it = api.Item{Name: one, Kind: api.Folder}
			} else if !found {
				read, err := readItem(ctx, e.Cluster, one)
				if err != nil {
					return nil, err
				}
				it = *read
			}
			it.Value = api.Value{}
			all = append(all, it)
		}
		return all, nil
	}, func(all []api.Item, err error) tea.Cmd {
		if err != nil {
			return e.fail(err)
		}
		e.tree.reveal(name, all)
		cmds := []tea.Cmd{e.move(0)}
		for n := e.tree.selected(); n != nil; n = n.parent {
			cmds = append(cmds, e.readFirst(n))
		}
		return tea.Batch(cmds...)
	})
}
