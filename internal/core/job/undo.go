package job

import (
	"cmp"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// reconcile compares a difference of an undo with the state that its plan has seen. It reports whether the item still
// needs the undo. It does not if it is back already, or if somebody has changed it since.
func (p *Plan) reconcile(d *state.Difference) bool {
	if (d.Was == nil) != (p.pass == passRemove) || d.Was != nil && d.Was.IsSameWrite(d.Is) && d.Was.Denied {
		return false // It is for the other pass, or is only reported because the caller may not read it.
	}
	seen, isEqual := p.seen.CompareItem(cmp.Or(d.Was, d.Is))
	switch {
	case d.Was == nil && seen.Is == nil:
		return false
	case d.Is == nil && seen.Is == nil, d.Item().Denied:
		return true
	case d.Was == nil && d.Is.IsSameWrite(seen.Is):
		d.Is.Stat.Cversion, d.Is.Stat.NumChildren = seen.Is.Stat.Cversion, seen.Is.Stat.NumChildren // A dry run shows its counter.
		return true
	case d.Was == nil:
		isEqual = false
	default:
		if isEqual = isEqual || seen.OnlyCounter; !isEqual && d.Is.IsSameWrite(seen.Is) {
			return true
		}
		if seen.Is != nil && !seen.Is.Denied {
			p.counters.Open(Raise{Name: d.Was.Name, From: seen.Is.Stat.Counter(), To: d.Was.Stat.Counter(), IsAlone: true})
		}
	}
	if !isEqual {
		p.skip(Skipped{Name: d.Item().Name, Why: Changed})
	}
	return false
}
