package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Plan is a stored list of changes. Give it the items in the order of their names, call End, and then Apply.
type Plan struct {
	// Undo has the names that contain all changes. Set the expected ones: the Plan adds others.
	Undo api.Undo
	// Top is the destination, if missing parents come before it.
	Top api.Name
	// Parents is the kind of those parents that the source does not list, as in api.Edit.
	Parents string
	// Marker is stored at the destination while a copy takes several steps; nil for none. Resumes says that an earlier
	// run may have stored it.
	Marker  *api.UnfinishedCopy
	Resumes bool
	// Restores says that it is no error to find an item of a client at the destination.
	Restores bool
	// SkipsForbidden goes on after an item that the user may not change.
	SkipsForbidden bool
	// HidesKinds says that the destination is a plain server.
	HidesKinds bool
	// Sums counts what is planned.
	Sums api.Progress

	report           Reporter
	writes, removals spool
	counters         job.Counters
	parents          []parent // each name begins with the one before it
	// inherited has the ACLs of the existing closed znodes on which new ones rely.
	inherited map[api.Name][]api.ACL
	// containers has the znodes that get no counter without a child, and the reason.
	containers map[api.Name]job.SkipReason
}

// Reporter gets the lines of a plan, or of its application. An error ends the work.
type Reporter func(*api.JobLine) error

// parent is a znode of the source below which more may come.
type parent struct {
	name api.Name
	// isBlocked says that nothing can be created below it.
	isBlocked bool
	// isUnclosed says that it will not get its closed ACL, so nothing may inherit the present one.
	isUnclosed bool
	// mayGo says that it exists and is open, and the source has only its children. They may create it again.
	mayGo bool
	// closedACL is its present ACL, if that is closed. Then it must stay: its children would create it with another.
	closedACL []api.ACL
	acl       []api.ACL
}

// change is one entry of a Plan.
type change struct {
	Item api.EditItem `json:"i"`
	// Left is set instead of Item if the item is skipped.
	Left *api.Skipped `json:"l,omitempty"`
	// Needs is an item that must exist. For a move, that is the original of a copy, and the copy of a removed item.
	Needs *api.Name `json:"c,omitempty"`
	// IsImplied says that it belongs to another change of the same item, and does not count.
	IsImplied    bool `json:"m,omitempty"`
	NeedsParents bool `json:"p,omitempty"`
	// ClosedParent is the nearest parent that must stay.
	ClosedParent *api.Name `json:"a,omitempty"`
	// ParentCounter is the result of job.Counters.Created.
	ParentCounter int32 `json:"n,omitempty"`
}

func (c *change) isRaise() bool { return c.Item.Sequence > 0 && !c.Item.Remove }

func (c *change) creates() bool { return c.Item.If == api.IfAbsent || c.Item.If == api.IfMissing }

// inherits reports whether a creation gives a znode the ACL of an existing one.
func (c *change) inherits() bool { return len(c.Item.ACL) == 0 || c.NeedsParents }

// closes reports whether it sets an ACL on which new children may rely.
func (c *change) closes() bool { return (&api.Item{ACL: c.Item.ACL}).IsClosed() }

func (c *change) addTo(sums *api.Progress) {
	switch {
	case c.IsImplied:
	case c.Left != nil:
		sums.Left++
	case c.Item.Remove:
		sums.Removed++
	case c.creates():
		sums.Created++
	default:
		sums.Changed++
	}
}

// New returns an empty Plan.
func New(report Reporter) *Plan {
	return &Plan{containers: map[api.Name]job.SkipReason{}, report: report, inherited: map[api.Name][]api.ACL{}}
}

// Skipped returns the report of an item that is left as it is.
func Skipped(name api.Name, l job.Skipped) *api.Skipped {
	return &api.Skipped{Name: name, Why: l.Text(), Refused: l.Why.IsError()}
}

// Make plans that an item becomes like wanted. have is the present one, or nil.
func (p *Plan) Make(wanted, have *api.Item) error {
	_, err := p.make(wanted.Name, wanted, have, nil)
	return err
}

// Copy plans a copy of an item. have is the item at that name, or nil: an earlier run may have made it.
func (p *Plan) Copy(it *api.Item, to api.Name, have *api.Item) error {
	_, err := p.copy(it, to, have, nil)
	return err
}

// Move plans a Copy, and to remove the item once its copy exists.
func (p *Plan) Move(it *api.Item, to api.Name, have *api.Item) error {
	if isCopied, err := p.copy(it, to, have, new(it.Name)); !isCopied || err != nil {
		return err
	}
	c := &change{Needs: &to}
	if it.Name.Node() {
		c.Item.Sequence = max(it.Counter()+1, 0) // The copy would repeat the numbers that it has given since.
	}
	return p.remove(it, c)
}

func (p *Plan) copy(it *api.Item, to api.Name, have *api.Item, needs *api.Name) (isCopied bool, err error) {
	if have != nil && reasonToSkip(it, have) == 0 && differenceOf(it, have) != "" {
		if p.HidesKinds && to.Node() && have.Counter() == 0 {
			p.NoteContainer(to, false)
		}
		// Its children still need its counter.
		_, err = p.make(to, &api.Item{Name: it.Name, Value: have.Value, Sequence: it.Counter()}, have, nil)
		left := &api.Skipped{Name: to, Why: "somebody else has changed it, or its original, since the first run"}
		left.Refused = to.Node() && job.WhyTaken(to.Path).IsError()
		return false, cmp.Or(err, p.Skip(left))
	}
	return p.make(to, it, have, needs)
}

func (p *Plan) make(name api.Name, wanted, have *api.Item, needs *api.Name) (isMade bool, err error) {
	if err := p.leaveTo(name.Path); err != nil {
		return false, err
	}
	if have == nil && wanted.NeedsOwnACL(p.inheritedACL(name)) {
		wanted = new(*wanted)
		wanted.Kind, wanted.Text = api.Persistent, new("") // An implicit znode can only get the ACL of its parent.
	}
	why := reasonToSkip(wanted, have)
	blocks := func(a parent) bool {
		return (a.isBlocked || a.isUnclosed && len(wanted.ACL) == 0) && a.name.Contains(name)
	}
	if why == 0 && have == nil && slices.ContainsFunc(p.parents, blocks) {
		why = job.NoParent
	}
	if name.Node() && (why != 0 || wanted.Kind != api.Implicit) {
		p.parents = append(p.parents, parent{
			name: name, isBlocked: why != 0 && (have == nil || have.IsOwned()), isUnclosed: why != 0 && wanted.IsClosed(),
			closedACL: closedACL(have), acl: wanted.ACL,
		})
	} else if name.Node() && have != nil {
		p.Pass(have)
	}
	if why != 0 {
		left := Skipped(wanted.Name, job.Skipped{Why: why})
		left.Refused = left.Refused || have.IsOwned() && !wanted.IsOwned() && !p.Restores
		return false, p.Skip(left)
	}
	what, parentCounter := differenceOf(wanted, have), int32(0)
	if name.Node() {
		if have == nil || p.counters.LacksCounter(name.Path) {
			p.counters.Cover(name.Path)
		}
		if what == api.Create { // An implicit znode may never be created.
			parentCounter = p.counters.Created(name.Path)
		}
		p.counters.Open(job.Raise{
			Name: name.Path, From: cmp.Or(have, &api.Item{}).Counter(), To: wanted.Counter(), IsAlone: what == "" && have != nil,
		})
	}
	if what == "" && p.HidesKinds && name.Node() && have != nil && have.Counter() == 0 && wanted.Counter() > 0 {
		// The counter may end a container. This condition keeps it if somebody writes it.
		return true, p.add(&p.writes, &change{Item: api.EditItem{Name: name, If: have.Tag, KeepValue: true}, IsImplied: true}, nil)
	}
	if what == "" {
		return true, nil
	}
	c := &change{Item: editItemOf(name, wanted, have), Needs: needs, ParentCounter: parentCounter}
	if name.Node() && have == nil {
		if name != p.Top && name.Contains(p.Top) { // Another command may create the same parent.
			c.Item.If = api.IfMissing
		}
		above := api.Name{Path: state.ParentOf(name.Path)}
		c.NeedsParents = above.Path != "/" && !slices.ContainsFunc(p.parents, func(a parent) bool { return a.name == above && !a.mayGo })
		p.guard(c)
	}
	return true, p.add(&p.writes, c, &api.Difference{Name: name, What: what, Was: have, Is: wanted})
}

// NoteContainer notes a znode that may be a container at a plain ZooKeeper, which does not show kinds.
func (p *Plan) NoteContainer(name api.Name, isNew bool) {
	if p.containers[name] = job.UnknownKind; isNew {
		p.containers[name] = job.UnusedContainer
	}
}

// Pass notes an existing znode that stays as it is, and below which items may come.
func (p *Plan) Pass(have *api.Item) {
	closed := closedACL(have)
	p.parents = append(p.parents, parent{name: have.Name, mayGo: closed == nil, closedACL: closed, acl: have.ACL})
}

// HasParent reports whether a znode above the next item has been planned or passed.
func (p *Plan) HasParent(name api.Name) bool {
	return slices.ContainsFunc(p.parents, func(a parent) bool { return a.name == name })
}

func closedACL(it *api.Item) []api.ACL {
	if it != nil && it.Denied {
		return []api.ACL{} // It must stay unreadable.
	}
	if it == nil || !it.IsClosed() {
		return nil
	}
	return it.ACL
}

// guard makes a creation depend on the nearest closed znode above it.
func (p *Plan) guard(c *change) {
	for _, a := range slices.Backward(p.parents) {
		if a.closedACL == nil || !a.name.Contains(c.Item.Name) || a.name.Path == "/" {
			continue
		}
		if c.ClosedParent = &a.name; c.inherits() {
			p.inherited[a.name] = a.closedACL
		}
		return
	}
}

// inheritedACL returns the ACL that a new znode would get from the planned ones above it, or nil.
func (p *Plan) inheritedACL(name api.Name) (acl []api.ACL) {
	for _, a := range p.parents {
		if a.name.Contains(name) {
			acl = a.acl
		}
	}
	return acl
}

// reasonToSkip says why an item cannot become like wanted; 0 if it can.
func reasonToSkip(wanted, have *api.Item) job.SkipReason {
	switch {
	case wanted.Kind == api.Implicit:
		return 0
	case wanted.Denied, have != nil && have.Denied:
		return job.Hidden
	case wanted.IsOwned(), have.IsOwned():
		return job.Ephemeral
	case wanted.HidesPassword():
		return job.HiddenList
	}
	return 0
}

// differenceOf returns the kind of change that makes an item like wanted; "" for none. An implicit znode comes and goes
// with its children.
func differenceOf(wanted, have *api.Item) string {
	switch {
	case wanted.Kind == api.Implicit:
		return ""
	case have == nil:
		return api.Create
	case !wanted.HasValueOf(have), have.Name.Node() && wanted.Kind != "" && (wanted.Kind != have.Kind || wanted.TTLMS != have.TTLMS):
		return api.Set
	case len(wanted.ACL) > 0 && !slices.Equal(wanted.ACL, have.ACL):
		return api.Access
	}
	return ""
}

func editItemOf(name api.Name, wanted, have *api.Item) api.EditItem {
	e := api.EditItem{Name: name, If: api.IfAbsent, Value: wanted.Value.ForEdit(), ACL: wanted.ACL}
	if name.Node() {
		e.Kind, e.TTLMS = wanted.Kind, wanted.TTLMS
	}
	if have == nil {
		return e
	}
	if e.If = have.Tag; wanted.HasValueOf(have) {
		e.Value, e.KeepValue = api.Value{}, true
	}
	if slices.Equal(e.ACL, have.ACL) {
		e.ACL = nil
	}
	return e
}

// leaveTo ends the parents below which a path cannot be. The empty path ends all.
func (p *Plan) leaveTo(path string) (err error) {
	p.parents = slices.DeleteFunc(p.parents, func(a parent) bool { return !strings.HasPrefix(path, a.name.Path) || path == a.name.Path })
	for _, r := range p.counters.Leave(path) {
		name := api.Name{Path: r.Name}
		p.Sums.Raises += int64(r.To - r.From)
		d := &api.Difference{Name: name, What: api.Counter, Was: &api.Item{Name: name, Sequence: r.From}, Is: &api.Item{Name: name, Sequence: r.To}}
		err = cmp.Or(err, p.add(&p.writes, &change{Item: api.EditItem{Name: name, Sequence: r.To}, IsImplied: !r.IsAlone}, d))
	}
	return err
}

// Remove plans to remove an item.
func (p *Plan) Remove(it *api.Item) error { return p.remove(it, &change{}) }

func (p *Plan) remove(it *api.Item, c *change) error {
	c.Item.Name, c.Item.If, c.Item.Remove = it.Name, it.Tag, true
	return p.add(&p.removals, c, &api.Difference{Name: it.Name, What: api.Delete, Was: it})
}

// Skip reports an item that stays as it is.
func (p *Plan) Skip(left *api.Skipped) error { return p.add(&p.writes, &change{Left: left}, nil) }

func (p *Plan) add(to *spool, c *change, d *api.Difference) error {
	c.addTo(&p.Sums)
	if err := to.add(c); err != nil || c.IsImplied {
		return err
	}
	if d != nil {
		p.Cover(d.Name)
	}
	return p.report(&api.JobLine{Change: d, Left: c.Left})
}

// Cover makes sure that the Undo contains a name. For an unexpected one, it takes the common parent.
func (p *Plan) Cover(name api.Name) {
	u := &p.Undo
	if slices.ContainsFunc(u.Names, func(top api.Name) bool { return top.Contains(name) }) {
		u.Recursive = u.Recursive || !slices.Contains(u.Names, name)
		return
	}
	i := slices.IndexFunc(u.Names, func(top api.Name) bool { return top.Node() == name.Node() })
	for i >= 0 && !name.Contains(u.Names[i]) {
		if name.Node() {
			name.Path = state.ParentOf(name.Path)
		} else {
			name.Key = name.Key[:strings.LastIndexByte(name.Key[:len(name.Key)-1], '/')+1]
		}
	}
	u.Names, u.Recursive = append(slices.DeleteFunc(u.Names, name.Contains), name), true
}

// End ends the planning, and reports the sums.
func (p *Plan) End() error {
	if err := cmp.Or(p.leaveTo(""), p.writes.turn(), p.removals.turn()); err != nil {
		return err
	}
	sums := p.Sums
	sums.Done = true
	return p.report(&api.JobLine{Progress: &sums})
}

// Bytes returns the size of the stored changes.
func (p *Plan) Bytes() int64 { return p.writes.size() + p.removals.size() }

// Close frees the stored changes.
func (p *Plan) Close() {
	p.writes.close()
	p.removals.close()
}
