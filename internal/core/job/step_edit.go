package job

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// change is what a step does to one item.
type change struct {
	item    command.EditItem
	creates bool // the item does not exist yet
	// isImplied says that it belongs to another change of the same item, and does not count.
	isImplied bool
	// parentCounter is the result of Counters.Created.
	parentCounter int32
	// isEarly marks a raise that the last one of its znode repeats. So it may fail.
	isEarly bool
	// seenACL is the ACL that an undo expects, whatever its version. A followed ZooKeeper changes value and ACL apart,
	// so the undo of a later span may have set it.
	seenACL []command.ACL
	// original is the item that a move copies. If somebody has deleted it, it must not come back.
	original string
	// copied is the copy that must exist before the item is removed; nil if there is none.
	copied *command.EditItem
	// refused is the code with which the cluster refused the step because of this change.
	refused state.Code
	// was and is are the item before and after, for a dry run.
	was, is *state.Item
}

// detach returns the change without pointers to items that the walk will overwrite.
func (p *Plan) detach(c change) change {
	if !p.job.DryRun {
		c.was, c.is = nil, nil
		return c
	}
	for _, it := range []**state.Item{&c.was, &c.is} {
		if *it != nil {
			own := **it
			*it = &own
		}
	}
	return c
}

// finishDryRun records the changes of a dry run and counts them as done.
func (p *Plan) finishDryRun(b state.Browser) {
	for i := range p.batch {
		c := &p.batch[i]
		if c.item.IsRaise() && !b.KeepsCounters() {
			p.skip(Skipped{Name: c.item.Name, Why: LowCounter})
			continue
		}
		if !c.isImplied {
			p.changes = append(p.changes, Change{Name: c.item.Name, Was: c.was, Is: c.is})
		}
		p.count(c)
	}
	p.batch = nil
}

// count adds a change to the sums.
func (p *Plan) count(c *change) {
	switch {
	case c.isImplied:
	case c.item.Remove:
		p.Sums.Removed++
	case c.creates:
		p.Sums.Created++
	default:
		p.Sums.Changed++
	}
}

// editBuilder makes an Edit of a step, by comparing it with the newest state.
type editBuilder struct {
	browser     state.Browser
	edit        *command.Edit
	created     map[string]bool // names that this Edit creates
	removed     map[string]int  // how many children this Edit removes, by parent
	lowCounters map[string]bool // of the Plan
}

// buildEdit makes an Edit of the step. It leaves out what other clients have changed since the job began: their writes
// stay. It returns nil if nothing is left to do.
//
// A write that comes after this check is caught by the condition of its item: the Edit is refused, and the step is
// built again.
func (p *Plan) buildEdit(b state.Browser) *command.Edit {
	s := editBuilder{browser: b, edit: &command.Edit{}, created: map[string]bool{}, removed: map[string]int{}, lowCounters: p.lowCounters}
	rest := p.batch[:0]
	p.changeOf = p.changeOf[:0]
	for _, c := range p.batch {
		preview := b.Preview(&c.item)
		if c.seenACL != nil && slices.Equal(c.seenACL, preview.ACL) {
			c.item.Aversion = preview.Aversion
			preview = b.Preview(&c.item)
		}
		if preview.Done || preview.Exists && c.item.If == command.IfMissing || c.item.IsRaise() && !preview.Exists && !s.created[c.item.Name] {
			if p.outcomeUnknown && preview.Done { // probably by this job, in the step with the unknown outcome
				p.count(&c)
			}
			continue
		}
		if c.isEarly && cmp.Or(preview.Code, c.refused) != state.OK {
			continue
		}
		if why := s.add(&c, preview); why != 0 {
			p.skip(Skipped{Name: c.item.Name, Why: why, Code: c.refused})
			if c.parentCounter == 0 || why == Forbidden || preview.Exists {
				continue
			}
			c = change{item: command.EditItem{Node: true, Name: state.ParentOf(c.item.Name), Counter: c.parentCounter}, isImplied: true}
			if !preview.Parent && !s.created[c.item.Name] {
				continue
			}
			if why = s.addRaise(&c, b.Preview(&c.item)); why != 0 {
				p.skip(Skipped{Name: c.item.Name, Why: why})
				continue
			}
		}
		for len(p.changeOf) < len(s.edit.Items) {
			p.changeOf = append(p.changeOf, len(rest))
		}
		rest = append(rest, c)
	}
	clear(p.batch[len(rest):])
	p.batch, p.outcomeUnknown = rest, false
	if len(rest) == 0 {
		return nil
	}
	return s.edit
}

// add adds a change to the Edit, or says why it cannot be made.
func (s *editBuilder) add(c *change, now state.EditPreview) SkipReason {
	if c.item.IsRaise() {
		return s.addRaise(c, now)
	}
	if !s.browser.KeepsCounters() {
		c.item.Counter = 0
	}
	name, parent := c.item.Name, ""
	if c.item.Node {
		parent = state.ParentOf(name)
	}
	var copied state.EditPreview // of the copy, unless this Edit makes it
	needsCopy := c.copied != nil && !s.created[c.copied.Name]
	if needsCopy {
		copied = s.browser.Preview(c.copied)
	}
	switch {
	case now.Code == state.Changed && c.creates && c.item.Node:
		return WhyTaken(name)
	case now.Code != state.OK:
		return reasonOf(now.Code)
	case c.original != "" && !s.browser.Preview(&command.EditItem{Node: c.item.Node, Name: c.original, Remove: true}).Exists:
		return Changed
	case c.item.Remove && now.Children > s.removed[name]:
		return HasChildren
	case !c.item.Remove && !now.Parent && !s.created[parent]:
		return NoParent
	case needsCopy && !copied.Done, c.copied != nil && s.lowCounters[c.copied.Name]:
		return NotCopied
	case c.refused != state.OK: // it could be made now, but other clients seem to be changing the item
		return reasonOf(c.refused)
	}
	if needsCopy {
		s.edit.Items = append(s.edit.Items, command.EditItem{
			Node: c.copied.Node, Name: c.copied.Name, If: command.IfUnchanged, Changed: copied.Changed, Aversion: copied.Aversion, KeepData: true,
		})
	}
	s.edit.Items = append(s.edit.Items, c.item)
	if c.item.Remove {
		s.removed[parent]++
	} else {
		s.created[name] = true
	}
	return 0
}

func (s *editBuilder) addRaise(c *change, now state.EditPreview) SkipReason {
	if now.Code != state.OK || c.refused != state.OK || !s.browser.KeepsCounters() {
		s.lowCounters[c.item.Name] = true
		return LowCounter
	}
	s.edit.Items = append(s.edit.Items, c.item)
	return 0
}

// reasonOf returns the SkipReason for a refusal.
func reasonOf(code state.Code) SkipReason {
	switch code {
	case state.Changed:
		return Changed
	case state.NoAuth:
		return Forbidden
	case state.NotEmpty:
		return HasChildren
	case state.NoNode, state.NoChildrenForEphemerals:
		return NoParent
	}
	return Refused
}

// Finish reports the outcome of the last Step's Edit: its result or, if it has none, the command.Outcome that says why.
// It returns false if the job cannot continue: the caller may not make such changes, or a quota is used up.
func (p *Plan) Finish(r state.Result, err error) (ok bool) {
	switch {
	case err != nil:
		p.failed(command.OutcomeOf(err))
	case r.Code == state.OK:
		for i := range p.batch {
			p.count(&p.batch[i])
		}
		p.Steps++
		p.batch = nil
	default:
		number, _, _ := strings.Cut(r.Detail, " ")
		i, err := strconv.Atoi(number)
		if err != nil || i >= len(p.changeOf) || r.Code == state.QuotaExceeded || r.Code == state.NoSpace {
			return false
		}
		p.batch[p.changeOf[i]].refused = r.Code
	}
	return true
}

// failed prepares the changes of an Edit without a result for the next Step. If the Edit was too large, the next one
// has half of them. If it may have taken effect, the next step checks what is there.
func (p *Plan) failed(o command.Outcome) {
	p.outcomeUnknown = p.outcomeUnknown || o.MayHaveTakenEffect()
	if o != command.TooLarge {
		return
	}
	half := len(p.batch) / 2
	if half == 0 {
		p.skip(Skipped{Name: p.batch[0].item.Name, Why: Oversized})
	}
	p.batch, p.deferred = p.batch[:half], append(slices.Clone(p.batch[max(half, 1):]), p.deferred...)
}
