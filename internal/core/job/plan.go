package job

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Kind says what a job does.
type Kind uint8

// The kinds of jobs.
const (
	Restore Kind = iota
	Remove
	Copy
	Move
)

// Job says what to do.
type Job struct {
	Kind    Kind
	Subtree state.Subtree
	// To is the name that a copy or a move gets. It is a znode if the extent is one, and did not exist when the job
	// began.
	To string
	// BeginSeq is the sequence number at which the job began. SourceSeq is the sequence number of the state that a
	// restore brings back, or that a copy or move reads. The caller keeps both pinned.
	BeginSeq, SourceSeq uint64
	// Begin and Source return these states if another machine has them, for example one from the disk. They are nil
	// otherwise.
	Begin, Source func(now state.Browser) state.Browser
	// StepBytes limits the size of the values in one step, in bytes. A single value may be larger.
	StepBytes int
	// SeenSeq is set if a restore is an undo of the changes from SourceSeq to BeginSeq. It is the newest state when the
	// plan was made, and is pinned too. Later changes of the same command may have been taken back since.
	SeenSeq uint64
	// Spans are all changes that an undo takes back, in ascending order.
	Spans []state.Span
	// Parents has the znodes with children that an undo brings back. The Plans of all its spans share it. The value
	// says that the znode is only created for a child, and needs no undo of an earlier span.
	Parents map[string]bool
	// DryRun plans without comparing with the newest state: each step counts as done.
	DryRun bool
}

func (j *Job) begin(now state.Browser) state.Browser {
	if j.Begin != nil {
		return j.Begin(now)
	}
	return now.At(j.BeginSeq)
}

func (j *Job) source(now state.Browser) state.Browser {
	if j.Source != nil {
		return j.Source(now)
	}
	return now.At(j.SourceSeq)
}

// stepItems is how many changes a step has. Applying them takes a few milliseconds, for which other commands wait.
const stepItems = 1000

// Sums counts the items that a job has created, changed, removed and skipped.
type Sums struct {
	Created, Changed, Removed, Skipped int
}

// Step is what a Plan wants done next.
type Step struct {
	// Edit is the command to propose; nil if this step changes nothing.
	Edit *command.Edit
	// Skipped are the items that were skipped since the last step.
	Skipped []Skipped
	// Changes are what a dry run would do.
	Changes []Change
	// Done says that the job has ended. Edit is nil then.
	Done bool
}

// Change is a change of one item, as a dry run reports it. Was or Is is nil if the item does not exist before or after.
// Both are nil if only its sequence counter is raised.
type Change struct {
	Name    string
	Was, Is *state.Item
}

// Plan is a job in progress. Call Next, propose the Edit of the Step if it has one, and report the outcome to Finish.
// Repeat until a Step is Done.
type Plan struct {
	Sums Sums
	// Steps counts the Edits that were applied.
	Steps int

	job     Job
	pass    pass
	extent  state.Subtree // extent.From is the name at which the pass continues
	chain   []openParent
	skipped []Skipped
	changes []Change

	// seen is the state that the plan has seen, begin that at BeginSeq, and source that at SourceSeq. They are valid
	// during Next.
	seen, begin, source state.Browser
	firstSeq            uint64 // of the first call of Next
	counters            Counters
	// lowCounters has the copies whose sequence counter could not be raised. A move keeps their originals.
	lowCounters map[string]bool

	batch          []change // changes of the present step
	bytes          int      // size of their names and values
	deferred       []change // changes that were too many for one Edit
	changeOf       []int    // for each item of the Edit, the index of its change in batch
	outcomeUnknown bool     // the last Edit may have taken effect
}

// pass is one walk through the extent: the first one creates and changes, the second one removes.
type pass uint8

const (
	passMake pass = iota
	passRemove
	passDone
)

// New returns the Plan of a job.
func New(j Job) *Plan {
	invariant.Assert(j.Kind != Restore || j.SourceSeq > 0 || j.Source != nil, "a restore is not a removal of everything")
	if j.Parents == nil {
		j.Parents = map[string]bool{}
	}
	p := &Plan{job: j, extent: j.Subtree, lowCounters: map[string]bool{}}
	if j.Kind == Remove {
		p.pass = passRemove
	}
	return p
}

// Next returns the next step. b shows the newest state, with the rights of the caller; reading it lets the machine run.
// A code other than OK comes from the Browser, and then the job cannot continue.
func (p *Plan) Next(b state.Browser) (Step, state.Code) {
	p.firstSeq = cmp.Or(p.firstSeq, b.Seq())
	b = b.Continuing(p.firstSeq)
	p.begin, p.source = p.job.begin(b), p.job.source(b)
	if p.seen = p.begin; p.job.SeenSeq > 0 {
		p.seen = b.At(p.job.SeenSeq)
	}
	defer func() { p.seen, p.begin, p.source = state.Browser{}, state.Browser{}, state.Browser{} }()
	for {
		if len(p.batch) == 0 {
			if code := p.fillStep(b); code != state.OK {
				return Step{}, code
			}
		}
		step := Step{Done: len(p.batch) == 0 && p.pass == passDone}
		if p.job.DryRun {
			p.finishDryRun(b)
		} else {
			step.Edit = p.buildEdit(b)
		}
		if step.Done || step.Edit != nil || p.full() {
			step.Skipped, step.Changes, p.skipped, p.changes = p.skipped, p.changes, nil, nil
			return step, state.OK
		}
	}
}

// HasMore reports whether more changes are known to follow the present step, although it may have as many items as the
// job has changes: those that raise counters do not count.
func (p *Plan) HasMore() bool {
	return len(p.deferred) > 0 || p.pass < passDone && slices.ContainsFunc(p.batch, func(c change) bool { return c.isImplied })
}

// full says whether the step is large enough.
func (p *Plan) full() bool {
	return len(p.batch) >= stepItems || p.bytes >= p.job.StepBytes && len(p.batch) > 0 || len(p.skipped) >= stepItems || len(p.changes) >= stepItems
}

// fillStep walks through the extent until the step is full.
func (p *Plan) fillStep(b state.Browser) state.Code {
	if p.pass == passMake && p.extent.From == "" && p.job.Kind == Restore {
		p.openMissingParents(p.job.Subtree.Name)
	}
	if len(p.deferred) > 0 {
		p.batch, p.deferred = p.deferred, nil
		return state.OK
	}
	for p.bytes = 0; p.pass < passDone && !p.full(); {
		if code := p.walk(b); code != state.OK {
			return code
		}
		if p.full() {
			p.raiseQueues(b)
			break
		}
		p.leaveTo("")
		if p.pass++; p.job.Kind == Copy {
			p.pass = passDone
		}
		p.extent.From = ""
	}
	return state.OK
}

// raiseQueues ends a step that is not the last one.
func (p *Plan) raiseQueues(b state.Browser) {
	if b.KeepsCounters() {
		for _, r := range p.counters.Queues() {
			p.add(change{item: command.EditItem{Node: true, Name: p.job.Target(r.Name), Counter: r.To}, isImplied: true, isEarly: true})
		}
	}
}

// walk continues the present pass until the step is full.
func (p *Plan) walk(b state.Browser) state.Code {
	switch j := &p.job; {
	case j.Kind == Remove:
		return j.begin(b).Differences(p.extent, 0, p.visit)
	case j.Kind != Restore:
		return j.source(b).Differences(p.extent, 0, p.visit)
	case j.Begin == nil && j.Source == nil:
		return j.begin(b).Differences(p.extent, j.SourceSeq, p.visit)
	}
	return p.walkOtherMachine(b)
}

// visit plans what happens to one item. It returns false if the step is full.
func (p *Plan) visit(d *state.Difference) bool {
	name := d.Item().Name
	p.extent.From = d.Item().NextFrom()
	p.leaveTo(name)
	switch {
	case p.job.SeenSeq > 0 && !p.reconcile(d):
	case p.pass == passMake:
		p.planMake(d)
	default:
		p.planRemove(d)
	}
	return !p.full()
}

// walkOtherMachine is walk for a restore from another machine. The first pass walks through the items there, the second
// one through the items here.
func (p *Plan) walkOtherMachine(b state.Browser) state.Code {
	here, there := p.job.begin(b), p.job.source(b)
	if p.pass == passMake {
		return there.Differences(p.extent, 0, func(d *state.Difference) bool {
			found, none := here.CompareItem(d.Is)
			if none {
				p.extent.From = d.Is.NextFrom()
				return true
			}
			return p.visit(&found)
		})
	}
	return here.Differences(p.extent, 0, func(d *state.Difference) bool {
		if found, _ := there.CompareItem(d.Is); found.Is != nil {
			p.extent.From = d.Is.NextFrom()
			return true
		}
		return p.visit(d)
	})
}

// planMake plans how an item gets the state that it should have.
func (p *Plan) planMake(d *state.Difference) {
	wanted, now := d.Was, d.Is
	if p.job.Kind != Restore {
		wanted, now = d.Is, nil
	}
	if wanted == nil {
		return // the next pass removes it
	}
	c := change{creates: now == nil, was: now, is: wanted}
	why := reasonToSkip(wanted, now)
	if why == 0 && now == nil && p.job.SeenSeq > 0 {
		p.prepareUndo(wanted)
	}
	if why == 0 && now == nil && !p.makeParents(wanted.Name) {
		why = NoParent
	}
	if why != 0 {
		p.skip(Skipped{Name: wanted.Name, Why: why})
		if now == nil || now.Owner != 0 {
			p.push(openParent{name: wanted.Name, state: parentBlocked}, wanted.Node)
		}
		return
	}
	raise := Raise{Name: wanted.Name, To: wanted.Stat.Counter(), IsAlone: d.OnlyCounter}
	if now != nil {
		raise.From = now.Stat.Counter()
	}
	if p.job.Kind == Restore && wanted.Node && (!wanted.Container || raise.To > 0) { // A ZooKeeper would end it.
		raise.To = max(raise.To, p.seen.LastCounter(wanted))
	}
	if raise.From < raise.To {
		p.counters.Open(raise)
	}
	if d.OnlyCounter {
		return
	}
	if c.item = wanted.EditItem(); p.staysPersistent(wanted) {
		c.item.Kind = command.NodePersistent
		p.skip(Skipped{Name: wanted.Name, Why: StaysPersistent})
	}
	if c.item.Name = p.job.Target(wanted.Name); now != nil {
		if now.AddCondition(&c.item); p.job.SeenSeq > 0 && now.Node {
			c.seenACL = now.EditItem().ACL
			c.item.KeepData = bytes.Equal(now.Data, wanted.Data) && (now.Data == nil) == (wanted.Data == nil)
		}
		p.add(c)
		return
	}
	if c.item.If = command.IfAbsent; p.job.Kind == Move {
		c.original = wanted.Name
	}
	if wanted.Implicit && p.extent.Deep {
		p.pushImplicit(wanted, c)
		return
	}
	if wanted.Implicit { // It has no children, and without them it would be removed.
		c.item.Kind = command.NodePersistent
	}
	c.parentCounter = p.counters.Created(wanted.Name)
	p.add(c)
}

// reasonToSkip says why an item cannot become what it should be; 0 if it can.
func reasonToSkip(wanted, now *state.Item) SkipReason {
	switch {
	case wanted.Denied || now != nil && now.Denied:
		return Hidden
	case wanted.Owner != 0 || now != nil && now.Owner != 0:
		return Ephemeral
	}
	return 0
}

// planRemove plans the removal of an item.
func (p *Plan) planRemove(d *state.Difference) {
	it := d.Is
	if it == nil || p.job.Kind == Restore && d.Was != nil || it.Node && it.Name == "/" {
		return
	}
	c := change{item: command.EditItem{Node: it.Node, Name: it.Name, Remove: true}, was: it}
	if p.job.Kind != Remove {
		if why := reasonToSkip(it, nil); why != 0 {
			if p.job.Kind != Move { // the first pass of a move has reported it
				p.skip(Skipped{Name: it.Name, Why: why})
			}
			p.markKept(it.Name)
			return
		}
	}
	if it.AddCondition(&c.item); p.job.Kind == Move {
		if it.Node {
			c.item.Counter = max(it.Stat.Counter()+1, 0) // The copy would repeat the numbers that it has given since.
		}
		copied := it.EditItem()
		copied.Name = p.job.Target(it.Name)
		c.copied = &copied
	}
	if !it.Node {
		p.add(c)
		return
	}
	// A removal or an undo may take the children with another of its names.
	keepsChild := p.job.Kind == Restore && p.job.SeenSeq == 0 && !p.extent.Deep && it.Stat.NumChildren > 0
	p.push(openParent{name: it.Name, state: parentToRemove, change: p.detach(c), keepsChild: keepsChild}, true)
}

// Target returns the new name of an item.
func (j *Job) Target(name string) string {
	if j.Kind != Copy && j.Kind != Move {
		return name
	}
	from := j.Subtree.Name
	if name == from {
		return j.To
	}
	if j.Subtree.Node {
		from = strings.TrimSuffix(from, "/")
	}
	return j.To + strings.TrimPrefix(name, from)
}

// add adds a change to the step.
func (p *Plan) add(c change) {
	p.batch = append(p.batch, p.detach(c))
	p.bytes += len(c.item.Name) + len(c.item.Data)
	for _, e := range c.item.ACL {
		p.bytes += len(e.Scheme) + len(e.ID)
	}
}

// skip reports that an item stays as it is.
func (p *Plan) skip(l Skipped) {
	p.skipped = append(p.skipped, l)
	p.Sums.Skipped++
}
