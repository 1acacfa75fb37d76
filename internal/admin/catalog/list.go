package catalog

import (
	"cmp"
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Query selects a service.
type Query struct {
	label   string
	name    string   // empty for all names with the label
	root    api.Name // zero for the root that the name stands for
	anyCase bool
}

// Named returns the query for a service name. Without a root, the name stands for the service in the default root, or
// else for the only one.
func Named(name string, root api.Name) Query {
	if root.Key != "" {
		root.Key = strings.TrimSuffix(root.Key, "/") + "/"
	}
	return Query{label: services.DNSLabel(name), name: name, root: root}
}

// AnyCase is Named without a root, for all spellings of a name that share a DNS label. The list has it in lower case.
func AnyCase(name string) Query {
	return Query{label: services.DNSLabel(name), name: strings.ToLower(name), anyCase: true}
}

func (q Query) matches(name, root string) bool {
	if q.name == "" {
		return name != "" && (services.DNSLabel(name) == q.label || services.DNSLabelIn(name, root) == q.label)
	}
	return q.name == name || q.anyCase && q.name == strings.ToLower(name)
}

// collect returns the instances whose service name or alias matches, by root. A root in which nobody has a matching
// role gets an empty list.
func (q Query) collect(all []api.Service) map[string][]api.Instance {
	byRoot := map[string][]api.Instance{}
	for _, s := range all {
		matchesHere := func(name string) bool { return q.matches(name, s.Root) }
		if byRoot[s.Root] == nil && slices.ContainsFunc(services.RoleNames(s.Layout, s.Name), matchesHere) {
			byRoot[s.Root] = []api.Instance{}
		}
		isWhole := matchesHere(s.Name)
		for _, in := range s.Instances {
			if in.Layout = s.Layout; isWhole || matchesHere(in.Alias) {
				byRoot[s.Root] = append(byRoot[s.Root], in)
			}
		}
	}
	return byRoot
}

// List is the result of a query. Callers share it: do not change it.
type List struct {
	api.InstanceList
	// IsAmbiguous says that the name stands for none of OtherRoots. There are no instances then.
	IsAmbiguous bool
	// ChangedAt is a Position since which the list has not changed. It differs among members.
	ChangedAt uint64
	// JSON returns the InstanceList as a line of JSON.
	JSON func() []byte

	entries []*services.Decoded
	services.Forms
}

// Position rises with each change of an item or of the users, and with a restore that bumps the revision. It is never
// 0, and equal at all members.
func Position(v state.View) uint64 { return v.Seq() + uint64(v.Revision()) + v.Auth().Revision + 1 }

// All returns the instances with their entries.
func (l *List) All() iter.Seq2[*api.Instance, *services.Decoded] {
	return func(yield func(*api.Instance, *services.Decoded) bool) {
		byName := make(map[api.Name]*services.Decoded, len(l.entries))
		for _, d := range l.entries {
			byName[d.Name] = d
		}
		for i := range l.Instances {
			if !yield(&l.Instances[i], byName[l.Instances[i].Name]) {
				return
			}
		}
	}
}

// List returns the instances that a caller may read. The code is state.Incomplete during a copy, and else says
// whether its login is still valid. Use the list only with state.OK.
func (c *Catalog) List(q Query, caller *command.Caller) (_ *List, code state.Code) {
	var l *listing
	var visible []*services.Decoded
	c.read(func(v state.View) { l, code = c.index.listingOf(q.label), c.index.refusal(v, caller) }, func(v state.View) {
		visible = l.visibleTo(&stepper{view: v}, caller)
	})
	return l.list(q, visible), code
}

// listing has the entries of a label between two changes, and the lists that were made of them.
type listing struct {
	entries     []*services.Decoded
	hasLostHome bool // see homes
	partial     []api.Name
	changedAt   uint64

	mu    sync.Mutex
	cache []cachedList // oldest first
}

// cachedList is shared by the callers that may read the same entries.
type cachedList struct {
	query   Query
	visible []*services.Decoded
	list    *List
}

const cachedListsMax = 4

func (x *index) listingOf(label string) *listing {
	g := cmp.Or(x.byLabel[label], &group{changedAt: x.goneAt})
	if g.listing != nil {
		return g.listing
	}
	l := &listing{hasLostHome: x.homes.isEmpty(label, g), partial: x.partialFolders(), changedAt: g.changedAt}
	folders := map[api.Name]bool{}
	for root := range g.byRoot {
		for d := range g.byRoot.of(root) {
			l.entries, folders[d.Folder()] = append(l.entries, d), true
		}
	}
	for folder := range folders {
		l.entries = slices.AppendSeq(l.entries, x.strays.of(folder))
	}
	g.listing = l
	return l
}

func (l *listing) visibleTo(steps *stepper, caller *command.Caller) []*services.Decoded {
	b := browser{state.Browse(steps.view, caller)}
	visible := make([]*services.Decoded, 0, len(l.entries))
	for _, d := range l.entries {
		if steps.step(0); b.mayRead(d.Name) {
			visible = append(visible, d.VisibleWith(b.mayRead))
		}
	}
	return visible
}

// list is build with a cache.
func (l *listing) list(q Query, visible []*services.Decoded) *List {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.cache {
		if c.query == q && slices.Equal(c.visible, visible) {
			return c.list
		}
	}
	if len(l.cache) == cachedListsMax {
		l.cache = slices.Delete(l.cache, 0, 1)
	}
	l.cache = append(l.cache, cachedList{q, visible, l.build(q, visible)})
	return l.cache[len(l.cache)-1].list
}

func (l *listing) build(q Query, visible []*services.Decoded) *List {
	byRoot := q.collect(services.Group(visible))
	out := &List{ChangedAt: l.changedAt, entries: visible, InstanceList: api.InstanceList{Name: q.name, DNSLabel: q.label, Instances: []api.Instance{}}}
	roots := slices.Sorted(maps.Keys(byRoot))
	switch hasRoot := q.root != (api.Name{}); {
	case hasRoot && byRoot[q.root.String()] != nil:
		out.Root, out.DNSLabel = q.root.String(), services.DNSLabelIn(q.name, q.root.String())
	case hasRoot: // It may be the default root of a layout.
		byRoot[""] = slices.DeleteFunc(byRoot[""], func(in api.Instance) bool { return !in.Name.IsWithin(q.root) })
	case byRoot[""] != nil || l.hasLostHome:
	case len(roots) == 1:
		out.Root = roots[0]
	default:
		out.IsAmbiguous = len(roots) > 1
	}
	out.Instances = append(out.Instances, byRoot[out.Root]...)
	out.OtherRoots = slices.DeleteFunc(roots, func(root string) bool { return root == out.Root || root == "" })
	out.Partial = len(l.partial) > 0 && len(out.Instances) == 0 ||
		slices.ContainsFunc(out.Instances, func(in api.Instance) bool { return slices.ContainsFunc(l.partial, in.Name.IsWithin) })
	out.JSON = sync.OnceValue(func() []byte {
		text, _ := json.Marshal(out.InstanceList) // Texts, numbers and the times of api.Stamp always have a JSON form.
		return append(text, '\n')
	})
	return out
}
