package watch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

func everybody(ConnID, []command.ACL) bool { return true }

var (
	acl       = []command.ACL{{Perms: command.PermRead, Scheme: "node", ID: ""}}
	parentACL = []command.ACL{{Perms: command.PermRead, Scheme: "parent", ID: ""}}
)

// eventOf returns an event like one of the state machine.
func eventOf(typ EventType, path string) *Event {
	e := &Event{Type: typ, Path: path, ACL: acl}
	if typ != NodeDataChanged {
		e.ParentACL = parentACL
	}
	return e
}

var typeNames = map[EventType]string{
	NodeCreated: "Created", NodeDeleted: "Deleted", NodeDataChanged: "DataChanged", ChildrenChanged: "ChildrenChanged",
}

// match returns the notifications for an event as text, in order.
func match(r *Registry, e *Event, allowed func(ConnID, []command.ACL) bool) []string {
	var out []string
	r.Match(e, allowed, func(id ConnID, typ EventType, path string) {
		out = append(out, fmt.Sprintf("%d %s %s", id, typeNames[typ], path))
	})
	return out
}

// TestChangesAgainstKinds checks ZooKeeper's table of changes and watches. The znode is /a/b, its parent is /a.
func TestChangesAgainstKinds(t *testing.T) {
	created, deleted, changed, children := "1 Created /a/b", "1 Deleted /a/b", "1 DataChanged /a/b", "1 ChildrenChanged /a"
	tests := []struct {
		path                       string
		kinds                      Kinds
		onCreate, onDelete, onData string
		after                      [3]bool // does the watch still exist after a create, a delete, a data change
	}{
		{"/a/b", Data, created, deleted, changed, [3]bool{false, false, false}},
		{"/a/b", Child, "", deleted, "", [3]bool{true, false, true}},
		{"/a/b", Persistent, created, deleted, changed, [3]bool{true, true, true}},
		{"/a/b", Recursive, created, deleted, changed, [3]bool{true, true, true}},
		{"/a", Data, "", "", "", [3]bool{true, true, true}},
		{"/a", Child, children, children, "", [3]bool{false, false, true}},
		{"/a", Persistent, children, children, "", [3]bool{true, true, true}},
		{"/a", Recursive, created, deleted, changed, [3]bool{true, true, true}},
		{"/", Data, "", "", "", [3]bool{true, true, true}},
		{"/", Child, "", "", "", [3]bool{true, true, true}},
		{"/", Persistent, "", "", "", [3]bool{true, true, true}},
		{"/", Recursive, created, deleted, changed, [3]bool{true, true, true}},
		{"", AnyKind, "", "", "", [3]bool{true, true, true}},
		{"/a/b/c", AnyKind, "", "", "", [3]bool{true, true, true}},
		{"/a/bc", AnyKind, "", "", "", [3]bool{true, true, true}},
		// Several kinds on one path: one notification for each path.
		{"/a/b", Data | Child, created, deleted, changed, [3]bool{true, false, true}},
		{"/a/b", AnyKind, created, deleted, changed, [3]bool{true, true, true}},
		{"/a", AnyKind, created + ", " + children, deleted + ", " + children, changed, [3]bool{true, true, true}},
		{"/a", Child | Recursive, created + ", " + children, deleted + ", " + children, changed, [3]bool{true, true, true}},
	}
	for _, tt := range tests {
		for i, want := range []string{tt.onCreate, tt.onDelete, tt.onData} {
			typ := EventType(i + 1)
			t.Run(fmt.Sprintf("%s kinds %04b %s", tt.path, tt.kinds, typeNames[typ]), func(t *testing.T) {
				r := NewRegistry(Limits{})
				r.Add(1, tt.path, tt.kinds)
				if got := strings.Join(match(r, eventOf(typ, "/a/b"), everybody), ", "); got != want {
					t.Errorf("notified of %q, want %q", got, want)
				}
				if got := r.Has(1, tt.path, tt.kinds); got != tt.after[i] {
					t.Errorf("watch left is %v, want %v", got, tt.after[i])
				}
			})
		}
	}
}

// TestOneShotOnly checks that an event uses up only those kinds that it concerns.
func TestOneShotOnly(t *testing.T) {
	r := NewRegistry(Limits{})
	r.Add(1, "/a", AnyKind)
	match(r, eventOf(NodeDataChanged, "/a"), everybody)
	if r.Has(1, "/a", Data) || !r.Has(1, "/a", Child) || !r.Has(1, "/a", Persistent) || !r.Has(1, "/a", Recursive) {
		t.Error("a data change uses up Data and nothing else")
	}
	match(r, eventOf(NodeCreated, "/a/b"), everybody)
	if r.Has(1, "/a", Child) || !r.Has(1, "/a", Persistent|Recursive) {
		t.Error("a new child uses up Child and nothing else")
	}
	r.Add(1, "/a", Data|Child)
	match(r, eventOf(NodeDeleted, "/a"), everybody)
	if r.Has(1, "/a", Data|Child) || !r.Has(1, "/a", Persistent) || !r.Has(1, "/a", Recursive) {
		t.Error("a deletion uses up Data and Child and nothing else")
	}
}

// TestDeleteOrder checks that a connection with data and child watches gets Deleted once, and then ChildrenChanged for
// the parent.
func TestDeleteOrder(t *testing.T) {
	r := NewRegistry(Limits{})
	r.Add(1, "/a", Child)
	r.Add(2, "/a/b", Child)
	r.Add(3, "/a/b", Data|Child)
	r.Add(3, "/a", Child|Recursive)
	r.Add(4, "/", Recursive)
	want := []string{
		"3 Deleted /a/b", "4 Deleted /a/b", "2 Deleted /a/b", "1 ChildrenChanged /a", "3 ChildrenChanged /a",
	}
	if diff := cmp.Diff(want, match(r, eventOf(NodeDeleted, "/a/b"), everybody)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRootAndTopLevel(t *testing.T) {
	r := NewRegistry(Limits{})
	r.Add(1, "/", AnyKind)
	if diff := cmp.Diff([]string{"1 DataChanged /"}, match(r, eventOf(NodeDataChanged, "/"), everybody)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{"1 Created /a", "1 ChildrenChanged /"}, match(r, eventOf(NodeCreated, "/a"), everybody)); diff != "" {
		t.Error(diff)
	}
}

// TestAccess checks that a notification needs READ on the znode, and ChildrenChanged READ on the parent. Without the
// right there is no notification, but a one-shot watch is used up anyway.
func TestAccess(t *testing.T) {
	tests := []struct {
		readable string
		want     []string
	}{
		{"node", []string{"1 Deleted /a/b"}},
		{"parent", []string{"1 ChildrenChanged /a"}},
		{"neither", nil},
	}
	for _, tt := range tests {
		r := NewRegistry(Limits{})
		r.Add(1, "/a/b", Data|Child)
		r.Add(1, "/a", Child)
		got := match(r, eventOf(NodeDeleted, "/a/b"), func(id ConnID, list []command.ACL) bool {
			return id == 1 && list[0].Scheme == tt.readable
		})
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s readable (-want +got):\n%s", tt.readable, diff)
		}
		if r.Has(1, "/a/b", AnyKind) || r.Has(1, "/a", AnyKind) || len(r.conns)+len(r.paths) != 0 {
			t.Errorf("%s readable: one-shot watches are left", tt.readable)
		}
	}
}

// TestRemove checks ZooKeeper's removeWatches and checkWatches for each kind.
func TestRemove(t *testing.T) {
	for _, kinds := range []Kinds{Data, Child, Persistent, Recursive, AnyKind} {
		r := NewRegistry(Limits{})
		r.Add(2, "/a", AnyKind) // watches of other connections do not count
		if r.Has(1, "/a", kinds) || r.Remove(1, "/a", kinds) {
			t.Errorf("%04b: found though the connection has none", kinds)
		}
		r.Add(1, "/a", AnyKind&^kinds)
		if r.Has(1, "/a", kinds) || r.Remove(1, "/a", kinds) {
			t.Errorf("%04b: found though there are only others", kinds)
		}
		r.Add(1, "/a", kinds)
		if !r.Has(1, "/a", kinds) || !r.Remove(1, "/a", kinds) {
			t.Errorf("%04b: not found", kinds)
		}
		if r.Has(1, "/a", kinds) || r.Has(1, "/a", AnyKind) != (kinds != AnyKind) || !r.Has(2, "/a", kinds) {
			t.Errorf("%04b: removed too little or too much", kinds)
		}
	}
}

func TestStats(t *testing.T) {
	r := NewRegistry(Limits{})
	r.Add(1, "/a", Data|Child|Recursive)
	r.Add(1, "/b", Child)
	r.Add(2, "/a", Persistent)
	r.Add(2, "/c", Data)
	if diff := cmp.Diff(Stats{DataConnections: 2, DataPaths: 2, DataWatches: 3, ChildWatches: 3}, r.Stats()); diff != "" {
		t.Error(diff)
	}
	for _, list := range []struct{ got, want any }{
		{slices.Sorted(slices.Values(r.DataPaths(nil))), []string{"/a", "/c"}},
		{slices.Sorted(slices.Values(r.DataConnections(nil))), []ConnID{1, 2}},
		{slices.Sorted(slices.Values(r.DataPathsOf(1, nil))), []string{"/a"}},
		{slices.Sorted(slices.Values(r.DataPathsOf(2, nil))), []string{"/a", "/c"}},
		{r.DataPathsOf(3, nil), []string(nil)},
		{slices.Compact(slices.Sorted(slices.Values(r.DataConnectionsOf("/a", nil)))), []ConnID{1, 2}},
		{r.DataConnectionsOf("/b", nil), []ConnID{}},
		{r.DataConnectionsOf("/d", nil), []ConnID(nil)},
	} {
		if diff := cmp.Diff(list.want, list.got); diff != "" {
			t.Error(diff)
		}
	}
	r.DropConnection(1, nil)
	r.DropConnection(1, nil)
	r.DropConnection(2, nil)
	if diff := cmp.Diff(Stats{}, r.Stats()); diff != "" || len(r.paths)+len(r.conns)+len(r.recursive) != 0 {
		t.Errorf("left after all connections are gone: %s", diff)
	}
}

// TestListsLetOthersIn checks that lists call yield between steps. Watches that exist all the time must be in the list,
// even if others come and go.
func TestListsLetOthersIn(t *testing.T) {
	const paths, conns = 3000, 1000
	path := func(i int) string { return fmt.Sprint("/", i) }
	longer := func(p string) bool { return len(p) > 3 }
	stays := func(id ConnID) bool { return id > 100 && id <= conns }
	for name, list := range map[string]func(r *Registry, yield func()) (got, want int){
		"paths":                 func(r *Registry, y func()) (int, int) { return len(keep(r.DataPaths(y), longer)), paths - 100 },
		"connections":           func(r *Registry, y func()) (int, int) { return len(keep(r.DataConnections(y), stays)), conns - 100 },
		"paths of a connection": func(r *Registry, y func()) (int, int) { return len(keep(r.DataPathsOf(1, y), longer)), paths - 100 },
		"connections of a path": func(r *Registry, y func()) (int, int) {
			return len(keep(r.DataConnectionsOf("/0", y), stays)), conns - 100
		},
	} {
		r, yields := NewRegistry(Limits{}), 0
		for i := range paths {
			r.Add(1, path(i), Data)
		}
		for id := ConnID(2); id <= conns; id++ {
			r.Add(id, "/0", Persistent)
		}
		got, want := list(r, func() {
			yields++
			r.Remove(1, path(yields), Data)
			r.Add(1, path(yields), Data)
			r.Add(ConnID(conns+yields), "/0", Data)
			r.DropConnection(ConnID(2+yields), nil)
		})
		if yields < 3 || got != want {
			t.Errorf("%s: %d in the list after %d yields, want %d", name, got, yields, want)
		}
	}
}

// TestDropLetsOthersIn removes a connection with many watches in steps. Between the steps, events use up its watches,
// and other connections add some.
func TestDropLetsOthersIn(t *testing.T) {
	const paths = 10_000
	r, yields := NewRegistry(Limits{}), 0
	for i := range paths {
		r.Add(1, fmt.Sprint("/", i), []Kinds{Data, Data | Persistent}[i%2])
		r.Add(2, fmt.Sprint("/", i), Data)
	}
	r.DropConnection(1, func() {
		for i := range 20 {
			match(r, eventOf(NodeDataChanged, fmt.Sprint("/", 20*yields+i)), everybody)
		}
		r.Add(3, fmt.Sprint("/new/", yields), Child)
		yields++
	})
	if lowest := paths / (listStep + 20); yields < lowest { // watches that events use up take no step
		t.Errorf("%d steps, want at least %d", yields, lowest)
	}
	left := paths - 20*yields
	if diff := cmp.Diff(Stats{DataConnections: 1, DataPaths: left, DataWatches: left, ChildWatches: yields}, r.Stats()); diff != "" || r.weight != left+yields {
		t.Errorf("weight %d, stats (-want +got):\n%s", r.weight, diff)
	}
}

// TestGoneWatchesTakeNoRoom checks that connections and paths give memory back when nearly all of their watches are
// gone.
func TestGoneWatchesTakeNoRoom(t *testing.T) {
	effort.Slow(t)
	const conns, watches = 20, 20_000
	r, path := NewRegistry(Limits{}), func(i int) string { return fmt.Sprint("/", i) }
	for i := range watches { // so that the map of paths has its full size
		r.Add(0, path(i), Data)
	}
	before := heapBytes()
	for id := ConnID(1); id <= conns; id++ {
		for i := range watches {
			r.Add(id, path(i), Data)
		}
		for i := range watches - 1 {
			r.Remove(id, path(i), Data)
		}
	}
	if kept := int64(heapBytes()-before) / conns; kept > 100_000 {
		t.Errorf("a connection with one watch keeps %d bytes", kept)
	}
	for id := ConnID(1); id <= conns; id++ {
		if last := path(watches - 1); r.PathsOf(id) != 1 || !r.Has(id, last, Data) {
			t.Fatalf("connection %d has %d watches, that of %s %v", id, r.PathsOf(id), last, r.Has(id, last, Data))
		}
	}
	for id := range ConnID(watches) {
		r.Add(id, "/", Data)
	}
	r.Add(1, "/", Persistent)
	match(r, eventOf(NodeDataChanged, "/"), everybody)
	if w := r.paths["/"]; cap(w.conns) > capacityKept {
		t.Errorf("a path with one watch has room for %d", cap(w.conns))
	}
}

// keep returns the distinct elements of a list for which want returns true.
func keep[T interface{ string | ConnID }](list []T, want func(T) bool) []T {
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(x T) bool { return !want(x) })
}

// naiveRegistry is a registry with a plain list of watches and with ZooKeeper's rules, written one by one.
type naiveRegistry struct {
	list []naiveWatch
}

type naiveWatch struct {
	id   ConnID
	path string
	kind Kinds // a single kind
}

func each(kinds Kinds) (out []Kinds) {
	for _, k := range []Kinds{Data, Child, Persistent, Recursive} {
		if kinds&k != 0 {
			out = append(out, k)
		}
	}
	return out
}

func (n *naiveRegistry) add(id ConnID, path string, kinds Kinds) {
	for _, k := range each(kinds) {
		if w := (naiveWatch{id, path, k}); !slices.Contains(n.list, w) {
			n.list = append(n.list, w)
		}
	}
}

func (n *naiveRegistry) remove(is func(naiveWatch) bool) bool {
	before := len(n.list)
	n.list = slices.DeleteFunc(n.list, is)
	return len(n.list) < before
}

// match returns the sorted notifications for the znode and for its parent.
func (n *naiveRegistry) match(typ EventType, path string, allowed func(ConnID, []command.ACL) bool) (node, above []string) {
	up := path[:strings.LastIndex(path, "/")]
	if up == "" {
		up = "/"
	}
	told := map[string]bool{}
	tell := func(id ConnID, typ EventType, path string, list []command.ACL, to *[]string) {
		text := fmt.Sprintf("%d %s %s", id, typeNames[typ], path)
		if !told[text] && allowed(id, list) {
			*to = append(*to, text)
		}
		told[text] = true
	}
	n.remove(func(w naiveWatch) bool {
		switch {
		case w.path == path && w.kind != Child:
			tell(w.id, typ, path, acl, &node)
			return w.kind == Data
		case w.kind == Recursive && (w.path == "/" || strings.HasPrefix(path, w.path+"/")):
			tell(w.id, typ, path, acl, &node)
		case w.path == path && typ == NodeDeleted:
			tell(w.id, typ, path, acl, &node)
			return true
		}
		return false
	})
	if typ != NodeDataChanged && path != "/" {
		n.remove(func(w naiveWatch) bool {
			if w.path == up && (w.kind == Child || w.kind == Persistent) {
				tell(w.id, ChildrenChanged, up, parentACL, &above)
				return w.kind == Child
			}
			return false
		})
	}
	slices.Sort(node)
	slices.Sort(above)
	return node, above
}

// pairs counts the pairs of connection and path that have one of these kinds, and also the connections and paths in
// them.
func (n *naiveRegistry) pairs(kinds Kinds) (pairs, conns, paths int) {
	p, c, q := map[string]bool{}, map[ConnID]bool{}, map[string]bool{}
	for _, w := range n.list {
		if w.kind&kinds != 0 {
			p[fmt.Sprint(w.id, w.path)], c[w.id], q[w.path] = true, true, true
		}
	}
	return len(p), len(c), len(q)
}

// fits returns whether the limits allow a connection to watch a path.
func (n *naiveRegistry) fits(l Limits, id ConnID, path string) bool {
	pairs := map[naiveWatch]bool{{id: id, path: path}: true}
	for _, w := range n.list {
		pairs[naiveWatch{id: w.id, path: w.path}] = true
	}
	own, all := 0, 0
	for w := range pairs {
		if w.id == id {
			own += 1 + len(w.path)/512
		}
		all += 1 + len(w.path)/512
	}
	there := slices.ContainsFunc(n.list, func(w naiveWatch) bool { return w.id == id && w.path == path })
	return there || (l.PerConnection == 0 || own <= l.PerConnection) && (l.All == 0 || all <= l.All)
}

func TestRegistryModel(t *testing.T) {
	long := "/a/" + strings.Repeat("x", 512)
	paths := rapid.SampledFrom([]string{"/", "/a", "/a/b", "/a/b/c", "/a/bb", "/ab", "/b", long})
	conns := rapid.Custom(func(t *rapid.T) ConnID { return ConnID(rapid.IntRange(1, 4).Draw(t, "conn")) })
	someKinds := rapid.Custom(func(t *rapid.T) Kinds { return Kinds(rapid.IntRange(0, 15).Draw(t, "kinds")) })
	proptest.Check(t, func(t *rapid.T) {
		limits := Limits{rapid.IntRange(0, 5).Draw(t, "connection"), rapid.IntRange(0, 12).Draw(t, "all")}
		r, n := NewRegistry(limits), &naiveRegistry{}
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				id, path, kinds := conns.Draw(t, "conn"), paths.Draw(t, "path"), someKinds.Draw(t, "kinds")
				fits := kinds == 0 || n.fits(limits, id, path)
				if got := r.Add(id, path, kinds); got != fits {
					t.Fatalf("added is %v, want %v", got, fits)
				}
				if fits {
					n.add(id, path, kinds)
				}
			},
			"remove": func(t *rapid.T) {
				id, path, kinds := conns.Draw(t, "conn"), paths.Draw(t, "path"), someKinds.Draw(t, "kinds")
				want := n.remove(func(w naiveWatch) bool { return w.id == id && w.path == path && w.kind&kinds != 0 })
				if had := r.Has(id, path, kinds); had != want {
					t.Fatalf("has is %v, want %v", had, want)
				}
				if got := r.Remove(id, path, kinds); got != want {
					t.Fatalf("removed is %v, want %v", got, want)
				}
			},
			"drop": func(t *rapid.T) {
				id := conns.Draw(t, "conn")
				r.DropConnection(id, nil)
				n.remove(func(w naiveWatch) bool { return w.id == id })
			},
			"event": func(t *rapid.T) {
				typ := EventType(rapid.IntRange(1, 3).Draw(t, "type"))
				path := paths.Draw(t, "path")
				if path == "/" {
					typ = NodeDataChanged
				}
				blind := conns.Draw(t, "blind") // a connection that may read only the parent
				allowed := func(id ConnID, list []command.ACL) bool { return id != blind || list[0].Scheme == "parent" }
				node, above := n.match(typ, path, allowed)
				got := match(r, eventOf(typ, path), allowed)
				if len(got) != len(node)+len(above) {
					t.Fatalf("%s %s: notified of %q, want %q and %q", typeNames[typ], path, got, node, above)
				}
				slices.Sort(got[:len(node)])
				slices.Sort(got[len(node):])
				if diff := cmp.Diff(slices.Concat(node, above), got); diff != "" {
					t.Fatalf("%s %s (-want +got):\n%s", typeNames[typ], path, diff)
				}
			},
			"": func(t *rapid.T) {
				var want Stats
				want.DataWatches, want.DataConnections, want.DataPaths = n.pairs(dataKinds)
				want.ChildWatches, _, _ = n.pairs(childKinds)
				if diff := cmp.Diff(want, r.Stats()); diff != "" {
					t.Fatalf("stats (-want +got):\n%s", diff)
				}
				pairs := 0
				for id := range ConnID(6) {
					pairs += r.PathsOf(id)
				}
				if all, _, _ := n.pairs(AnyKind); pairs != all || r.Empty() != (all == 0) {
					t.Fatalf("%d pairs of connection and path, empty %v, want %d", pairs, r.Empty(), all)
				}
				if _, c, p := n.pairs(AnyKind); c != len(r.conns) || p != len(r.paths) {
					t.Fatalf("%d connections and %d paths are kept, want %d and %d", len(r.conns), len(r.paths), c, p)
				}
			},
		})
	})
}

// TestDeepEventAsksLittle checks that an event looks for recursive watches only at ancestors that can have one, however
// deep its path is.
func TestDeepEventAsksLittle(t *testing.T) {
	r := NewRegistry(Limits{})
	for i, path := range []string{"/", "/a", "/a/a/a", "/other/place"} {
		r.Add(ConnID(i+1), path, Recursive)
	}
	deep := strings.Repeat("/a", 10_000)
	if diff := cmp.Diff([]string{deep[:12], "/a/a/a", "/a", "/"}, slices.Collect(r.ancestors(deep))); diff != "" {
		t.Errorf("asked for (-want +got):\n%s", diff)
	}
	if got := len(match(r, eventOf(NodeCreated, deep), everybody)); got != 3 {
		t.Errorf("%d are told, want 3", got)
	}
}

// TestEventMeetsWhomItConcerns checks that an event does not touch one-shot watches that it does not concern. A path
// can have a hundred thousand of them. Here, one of them would cause a panic.
func TestEventMeetsWhomItConcerns(t *testing.T) {
	for _, tt := range []struct {
		event *Event
		other Kinds
		want  []string
	}{
		{eventOf(NodeDataChanged, "/a/b"), Data, []string{"2 DataChanged /a/b"}},
		{eventOf(NodeDataChanged, "/a"), Child, []string{"1 DataChanged /a", "2 DataChanged /a"}},
		{eventOf(NodeCreated, "/a/b"), Data, []string{"2 Created /a/b", "1 ChildrenChanged /a"}},
	} {
		r := NewRegistry(Limits{})
		r.Add(1, "/a", Persistent)
		r.Add(2, "/a", Recursive)
		r.Add(3, "/a", tt.other)
		for i := range tt.other.each() {
			r.paths["/a"].of(i)[0] = nil
		}
		if diff := cmp.Diff(tt.want, match(r, tt.event, everybody)); diff != "" {
			t.Errorf("%s %s (-want +got):\n%s", typeNames[tt.event.Type], tt.event.Path, diff)
		}
	}
}
