package catalog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// index has the decoded entries of one state.
type index struct {
	roots   services.Roots
	history state.History
	seq     uint64
	items   *itemWatchers
	// These are the Position of the last update, of the last change, and of that for labels without entries.
	position, changedAt, goneAt uint64
	// changes counts the calls of invalidate.
	changes uint64
	// hasAddressACL says that an entry or input has had an ACL that depends on the caller's address.
	hasAddressACL bool
	// isIncomplete says that the entries are a part of a copy. The index still reads the log, for the item watchers.
	isIncomplete bool

	entries  map[api.Name]*services.Decoded
	byLabel  map[string]*group
	byHandle sets[string, *services.Decoded]
	homes    homes
	// members and strays are by folder. A list has the strays in the folders of its members.
	members, strays sets[api.Name, *services.Decoded]
	dependents      sets[api.Name, api.Name] // the entries that have an input
	persistent      []persistentFolder
}

// group has the entries with one DNS label.
type group struct {
	byRoot    sets[string, *services.Decoded]
	listing   *listing // nil until it is needed
	changedAt uint64
}

// persistentFolder limits the entries that do not expire.
type persistentFolder struct {
	services.Folder
	count     int
	isPartial bool // an entry has been left out
}

func newIndex(roots services.Roots, items *itemWatchers) *index {
	x := &index{
		roots: roots, items: items, byHandle: sets[string, *services.Decoded]{},
		entries: map[api.Name]*services.Decoded{}, byLabel: map[string]*group{},
		homes:   homes{rootOf: map[string]string{}, awaySince: map[string]time.Time{}},
		members: sets[api.Name, *services.Decoded]{}, strays: sets[api.Name, *services.Decoded]{}, dependents: sets[api.Name, api.Name]{},
	}
	for _, f := range services.PersistentFolders() {
		x.persistent = append(x.persistent, persistentFolder{Folder: f})
	}
	return x
}

// update brings the index to a view, and returns the labels whose lists may have changed.
func (x *index) update(v state.View) (labels map[string]bool) {
	labels, x.position = map[string]bool{}, Position(v)
	wasIncomplete := x.isIncomplete
	x.isIncomplete = IsIncomplete(v, x.roots)
	if history := v.Log(false).History(); history != x.history || v.Seq() != x.seq {
		isComplete := history == x.history && x.readLog(v, labels)
		if !isComplete {
			x.goneAt, x.changedAt = x.position, x.position
			x.items.wakeAll()
		}
		if !isComplete || slices.ContainsFunc(x.persistent, persistentFolder.hasRoomAgain) {
			x.walk(v, labels)
		}
		x.history, x.seq = history, v.Seq()
	}
	if wasIncomplete && !x.isIncomplete { // The homes have missed the changes of the copy.
		for label := range x.byLabel {
			labels[label] = true
		}
		for label := range x.homes.rootOf {
			labels[label] = true
		}
	}
	x.homes.maybeExpire(labels)
	steps := stepper{view: v}
	for label := range labels {
		g := cmp.Or(x.byLabel[label], &group{})
		if !x.isIncomplete {
			x.homes.note(label, g)
		}
		if len(g.byRoot) == 0 {
			delete(x.byLabel, label)
		}
		steps.step(0)
	}
	return labels
}

// refusal returns why a caller gets no list: its login is not valid any more, or state.Incomplete. Else it is state.OK.
func (x *index) refusal(v state.View, caller *command.Caller) state.Code {
	code := v.IsLoggedIn(caller)
	if code == state.OK && x.isIncomplete {
		return state.Incomplete
	}
	return code
}

// invalidate records that the lists of a label may have changed.
func (x *index) invalidate(label string) {
	x.changes, x.changedAt = x.changes+1, x.position
	if g := x.byLabel[label]; g != nil {
		g.listing, g.changedAt = nil, x.position
	} else if label != anyLabel {
		x.goneAt = x.position
	}
}

// readLog reloads the entries that the change log names, or whose inputs it names. It returns false if the log is gone.
func (x *index) readLog(v state.View, labels map[string]bool) bool {
	names, inputs := map[api.Name]bool{}, map[api.Name]bool{}
	isComplete := v.EachChanged(x.seq, func(text string, node bool, owner int64) {
		name := api.NameOf(text, node)
		x.items.wake(text, node)
		if x.roots.Contain(name) && (owner != 0 || x.entries[name] != nil || x.folderOf(name) != nil) {
			names[name] = true
		}
		for _, input := range [...]api.Name{name, parentOf(name)} {
			if x.dependents.has(input) {
				inputs[input] = true
			}
		}
	})
	for input := range inputs {
		for name := range x.dependents.of(input) {
			names[name] = true
		}
	}
	x.reload(v, names, labels)
	return isComplete
}

// walk reloads everything that was or may be an entry.
func (x *index) walk(v state.View, labels map[string]bool) {
	names := map[api.Name]bool{}
	for i := range x.persistent {
		f, left := &x.persistent[i], services.PersistentEntriesMax
		f.isPartial = false
		browseAll(v).Items(state.Scope{Node: f.Name.Node(), Below: f.Name.Path + f.Name.Key, Depth: f.Depth}, func(it *state.Item) bool {
			if name := api.NameOf(it.Name, it.Node); it.Owner == 0 && len(it.Data) > 0 && x.roots.Contain(name) {
				if names[name] = true; it.TTLMS == 0 {
					left--
				}
			}
			return left >= 0 // One too many makes the folder partial.
		})
	}
	steps := stepper{view: v}
	for _, one := range v.AllOwned() {
		if name := api.NameOf(one.Name, one.Node); x.roots.Contain(name) {
			names[name] = true
		}
		steps.step(0)
	}
	for name := range x.entries {
		names[name] = true
		steps.step(0)
	}
	x.reload(v, names, labels)
}

// reload reads and decodes items again, and adds the labels that this concerns.
func (x *index) reload(v state.View, names map[api.Name]bool, labels map[string]bool) {
	all, steps, strayFolders := browseAll(v), stepper{view: v}, map[api.Name]bool{}
	for name := range names { // All go first, to make room in persistent folders.
		if d := x.entries[name]; d != nil {
			x.remove(d, labels, strayFolders)
		}
		steps.step(0)
	}
	decoder := services.NewDecoder(source{&steps})
	for name := range names {
		it, found := all.item(name)
		if found && x.admits(name, &it) {
			it.Name = strings.Clone(it.Name) // As a key of a map, a part of it can outlive the value that it is stored with.
			d := decoder.Decode(services.EntryOf(&it))
			x.add(d, labels, strayFolders)
			x.hasAddressACL = x.hasAddressACL || all.hasAddressACL(name) || slices.ContainsFunc(d.Inputs(), all.hasAddressACL)
		}
		steps.step(decodeBytes + len(it.Data))
	}
	for folder := range strayFolders {
		for d := range x.members.of(folder) {
			for _, label := range labelsOf(d) {
				labels[label] = true
			}
			steps.step(0)
		}
	}
}

// admits reports whether an item counts as an entry. It marks a folder that has no room for it.
func (x *index) admits(name api.Name, it *state.Item) bool {
	f := x.folderOf(name)
	if it.Owner != 0 || f == nil || len(it.Data) == 0 {
		return it.Owner != 0
	}
	isFull := it.TTLMS == 0 && f.count == services.PersistentEntriesMax
	f.isPartial = f.isPartial || isFull
	return !isFull
}

func (x *index) add(d *services.Decoded, labels map[string]bool, strayFolders map[api.Name]bool) {
	if x.entries[d.Name] = d; d.Owner == 0 && !d.HasTTL {
		x.folderOf(d.Name).count++
	}
	for _, input := range d.Inputs() {
		x.dependents.add(input, d.Name)
	}
	if d.IsStray() {
		x.strays.add(d.Folder(), d)
		strayFolders[d.Folder()] = true
		return
	}
	x.members.add(d.Folder(), d)
	for _, handle := range d.Handles() {
		x.byHandle.add(handle, d)
	}
	for _, label := range labelsOf(d) {
		if labels[label] = true; x.byLabel[label] == nil {
			x.byLabel[label] = &group{byRoot: sets[string, *services.Decoded]{}}
		}
		x.byLabel[label].byRoot.add(d.Root(), d)
	}
}

func (x *index) remove(d *services.Decoded, labels map[string]bool, strayFolders map[api.Name]bool) {
	if delete(x.entries, d.Name); d.Owner == 0 && !d.HasTTL {
		x.folderOf(d.Name).count--
	}
	for _, input := range d.Inputs() {
		x.dependents.remove(input, d.Name)
	}
	if d.IsStray() {
		x.strays.remove(d.Folder(), d)
		strayFolders[d.Folder()] = true
		return
	}
	x.members.remove(d.Folder(), d)
	for _, handle := range d.Handles() {
		x.byHandle.remove(handle, d)
	}
	for _, label := range labelsOf(d) {
		labels[label] = true
		x.byLabel[label].byRoot.remove(d.Root(), d)
	}
}

// folderOf returns the persistent folder of an item; nil if there is none.
func (x *index) folderOf(name api.Name) *persistentFolder {
	for i := range x.persistent {
		if x.persistent[i].Contains(name) {
			return &x.persistent[i]
		}
	}
	return nil
}

func (x *index) partialFolders() (all []api.Name) {
	for _, f := range x.persistent {
		if f.isPartial {
			all = append(all, f.Name)
		}
	}
	return all
}

// hasRoomAgain reports whether enough entries have gone to be worth a walk for those that were left out.
func (f persistentFolder) hasRoomAgain() bool {
	return f.isPartial && f.count <= services.PersistentEntriesMax*9/10
}

// plainRoot returns the default root if it has entries, or else the only root. It returns false if there is neither.
func (g *group) plainRoot() (root string, isClear bool) {
	if len(g.byRoot) == 1 {
		for root = range g.byRoot {
		}
	}
	return root, g.byRoot.has(root)
}

// labelsOf returns the DNS labels of an entry: each of its names alone, and with its root.
func labelsOf(d *services.Decoded) (labels []string) {
	for _, name := range d.Names() {
		if labels = append(labels, services.DNSLabel(name)); d.Root() != "" {
			labels = append(labels, services.DNSLabelIn(name, d.Root()))
		}
	}
	return labels
}

// parentOf returns the znode or key prefix that directly contains an item.
func parentOf(name api.Name) api.Name {
	if name.Node() {
		return api.Name{Path: name.Path[:max(strings.LastIndexByte(name.Path, '/'), 1)]}
	}
	return api.Name{Key: name.Key[:strings.LastIndexByte(name.Key, '/')+1]}
}
