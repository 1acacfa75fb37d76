package state

import (
	"cmp"
	"sort"
)

// timeline knows when changes were made.
//
// # Idea
//
// Versions of plain keys have no time, because it would make them larger. Instead, the machine notes its counters once
// a second, if something was written. A change between two time points was made at the later one, to within a second.
//
// The older a time point is, the less a second matters. When there are too many, the gaps between old ones grow, up to
// a small part of their age. So a bounded list reaches back to the first day. After a year, times may be wrong by
// hours.
//
// # Invariants
//
//   - Sequence numbers rise from one time point to the next, and revisions do not fall. Times do if the clock is set
//     back.
//   - The first time point is from when the feature level brought the timeline. Changes before it have no time.
type timeline []timePoint

// timePoint has the counters of the machine at a time.
type timePoint struct {
	time int64 // ms since the epoch
	seq  uint64
	rev  int64
}

const (
	timePointMS   = 1000
	timePointsMax = 1 << 16
	// ageShift says how small the gaps between old time points are at first: their age divided by 2 to that power.
	ageShift = 14
)

// note adds a time point, unless nothing was written since the last one.
func (t *timeline) note(now timePoint) {
	all := *t
	n := len(all)
	if now.time == 0 || n > 0 && all[n-1].seq >= now.seq {
		return
	}
	if n > 1 && now.time >= all[n-2].time && now.time < all[n-2].time+timePointMS {
		all[n-1] = now
		return
	}
	if n >= timePointsMax {
		all = all.thinned()
	}
	*t = append(all, now)
}

// thinned drops time points until a quarter of the list is free. Changes up to a dropped one count as made at the next
// one. Both points around a step back of the clock stay, unless there are too many. An age is the sum of the
// steps since, each up to jumpMS: the clock may be wrong just now.
func (t timeline) thinned() timeline {
	for shift := ageShift; shift >= 0 && len(t) > timePointsMax/4*3; shift-- {
		kept := len(t) - 1 // from here on
		for i, age := kept-1, int64(0); i >= 0; i-- {
			at := t[i].time
			age += min(max(t[i+1].time-at, -jumpMS), jumpMS)
			if i == 0 || shift > 0 && (at < t[i-1].time || t[i+1].time < at || t[kept].time-at > max(age, -age)>>shift) {
				kept--
				t[kept] = t[i]
			}
		}
		t = t[kept:]
	}
	return t
}

// timeOfFirst returns the time of the first time point for which is holds. It must hold for all later ones too. The
// result is 0 if that is the first one of all, because the change may be older, and now if there is none.
func (t timeline) timeOfFirst(now int64, is func(*timePoint) bool) int64 {
	switch i := sort.Search(len(t), func(i int) bool { return is(&t[i]) }); i {
	case 0:
		return 0
	case len(t):
		return now
	default:
		return t[i].time
	}
}

// changedAt returns when the change with a sequence number was made, in ms, and madeAt when a revision was; 0 if that
// is not known.
func (v *View) changedAt(seq uint64) int64 {
	return v.timeline().timeOfFirst(v.time, func(at *timePoint) bool { return at.seq >= seq })
}

func (v *View) madeAt(rev int64) int64 {
	return v.timeline().timeOfFirst(v.time, func(at *timePoint) bool { return at.rev >= rev })
}

// timeline returns the timeline of a view. An Excerpt uses that of the present state.
func (v *View) timeline() timeline {
	if v.m.excerpt != nil {
		return v.latest().timeline
	}
	return v.m.timeline
}

// TimeAfter returns when the first change after a sequence number was made, in ms. It is too late if that time is not
// known.
func (v View) TimeAfter(seq uint64) int64 {
	t := v.timeline()
	if len(t) > 0 && t[0].seq > seq {
		return t[0].time
	}
	return cmp.Or(v.changedAt(seq+1), v.time)
}
