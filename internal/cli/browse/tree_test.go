package browse

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// outline writes the children that a folder has, with … for each gap.
func outline(n *node) string {
	var out []string
	if n.unread {
		out = append(out, "…")
	}
	for _, child := range n.childNodes {
		out = append(out, child.label())
		if child.gap {
			out = append(out, "…")
		}
	}
	return strings.Join(out, " ")
}

// znodes returns znodes below /f.
func znodes(names string) (all []api.Item) {
	for _, name := range strings.Fields(names) {
		all = append(all, api.Item{Name: api.Name{Path: "/f/" + name}, Kind: api.Persistent})
	}
	return all
}

// TestGaps: a folder may be read from any place. What was not read stays a gap until a page closes it, and what is
// missing in a page is gone.
func TestGaps(t *testing.T) {
	f := newNode(nil, api.Item{Name: api.Name{Path: "/f"}})
	child := func(name string) *node {
		at, _ := f.find(api.Name{Path: "/f/" + name})
		return f.childNodes[at]
	}
	for _, step := range []struct {
		what string
		do   func()
		want string
	}{
		{"nothing was read", func() {}, "…"},
		{"the user goes to an item", func() { f.put(znodes("m")[0]) }, "… m …"},
		{"the first page", func() { f.takePage(nil, znodes("a b c"), true) }, "a b c … m …"},
		{"an item between those that were read", func() { f.put(znodes("bb")[0]) }, "a b bb c … m …"},
		{"a page after the item", func() { f.takePage(child("m"), znodes("n o"), true) }, "a b bb c … m n o …"},
		{"a page that reaches the item", func() { f.takePage(child("c"), znodes("d m"), true) }, "a b bb c d m n o …"},
		{"the last page", func() { f.takePage(child("o"), nil, false) }, "a b bb c d m n o"},
		{"the first page again, without two that are gone", func() { f.takePage(nil, znodes("a c"), true) }, "a c d m n o"},
		{"an item is removed before a gap", func() { child("d").gap = true; f.remove(child("d")) }, "a c … m n o"},
	} {
		step.do()
		if got := outline(f); got != step.want {
			t.Errorf("%s: %q, want %q", step.what, got, step.want)
		}
	}
}

// TestLargeFolder: a folder is read page by page, as the user comes to the end of what is there.
func TestLargeFolder(t *testing.T) {
	f := newFake()
	for i := range 3*pageItems + 10 {
		f.put(fmt.Sprintf("/queue/task-%05d", i), "x")
	}
	browse(t, Options{Cluster: f, Start: api.Name{Path: "/queue/task-01200"}}, func(u *user) {
		u.shows("large")
		read := func() int { return len(u.model.(*browser).explorer.tree.get(api.Name{Path: "/queue"}).childNodes) }
		if got := read(); got != pageItems+1 {
			t.Errorf("%d children were read at first, want a page and the item", got)
		}
		u.press("j")
		if got := read(); got != pageItems+1+309 {
			t.Errorf("%d children were read after a step on, want the rest behind the item too", got)
		}
	})
}

// TestSafeText: what somebody has written cannot control the terminal.
func TestSafeText(t *testing.T) {
	for text, want := range map[string]string{
		"plain 配置 é":             "plain 配置 é",
		"\x1b[31mred\x07":        `\x1b[31mred\a`,
		"\u202eback\xff\u009b1m": `\u202eback\xff\u009b1m`,
	} {
		if got := safe(text); got != want {
			t.Errorf("safe(%q) = %q, want %q", text, got, want)
		}
	}
}

// TestWidths: texts fill their columns exactly, also with wide characters.
func TestWidths(t *testing.T) {
	for _, c := range []struct{ text, end, middle string }{
		{"abc", "abc     ", "abc     "}, {"abcdefgh", "abcdefgh", "abcdefgh"}, {"abcdefghij", "…defghij", "abc…ghij"}, {"配置数据库", "…数据库 ", "配…据库 "},
	} {
		if got := fitEnd(c.text, 8); got != c.end {
			t.Errorf("fitEnd(%q) = %q, want %q", c.text, got, c.end)
		}
		if got := fitMiddle(c.text, 8); got != c.middle {
			t.Errorf("fitMiddle(%q) = %q, want %q", c.text, got, c.middle)
		}
	}
}

// TestMoments: times are short, and say what day it was if it was not today.
func TestMoments(t *testing.T) {
	now := time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC)
	var got []string
	for _, ago := range []time.Duration{time.Minute, 20 * time.Hour, 400 * 24 * time.Hour} {
		got = append(got, moment(now.Add(-ago), now))
	}
	if diff := cmp.Diff([]string{"17:59:00", "Dec 23 22:00", "Nov 19 2025"}, got); diff != "" {
		t.Error(diff)
	}
}

// TestChangeBeforeTheTreeWasRead: the first changes may be older than what was read. They do not take away the children
// that an item has got since.
func TestChangeBeforeTheTreeWasRead(t *testing.T) {
	tr := newTree()
	root := tr.root(api.Name{Path: "/"})
	now := api.Item{Name: api.Name{Path: "/f"}, Kind: api.Persistent, Children: 1}
	root.takePage(nil, []api.Item{now}, false)
	then := now
	then.Children = 0
	tr.apply(&api.Change{Name: then.Name, What: api.Create, Item: &then}, time.Time{})
	if n := root.childNodes[0]; !n.canOpen() {
		t.Errorf("%v has %d children, want 1", n.Name, n.Children)
	}
}

func TestRemovalBelowAClosedItem(t *testing.T) {
	tr, now := newTree(), time.Unix(1, 0)
	root := tr.root(api.Name{Path: "/"})
	root.takePage(nil, []api.Item{{Name: api.Name{Path: "/f"}, Children: 2}}, false)
	closed, items := root.childNodes[0], []api.Item{{Name: api.Name{Path: "/f/back"}}, {Name: api.Name{Path: "/f/gone"}}}
	closed.takePage(nil, items, false)
	for _, it := range items {
		tr.apply(&api.Change{Name: it.Name, What: api.Delete}, now)
	}
	tr.apply(&api.Change{Name: items[0].Name, What: api.Create, Item: &items[0]}, now)
	if tr.marks.expire(nil, now.Add(markTime)); len(closed.childNodes) != 1 || closed.childNodes[0].Name != items[0].Name {
		t.Errorf("%d children are left, want only /f/back", len(closed.childNodes))
	}
}
