package registry

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// lossWindow is the time within which instances count as lost at once. Sessions that end for one cause still
	// expire some seconds apart.
	lossWindow = 30 * time.Second
	// doubtTime is how long a doubtful instance stays in the list.
	doubtTime = 5 * time.Minute
)

// doubt decides which instances stay in the list although the registry no longer has them.
//
// If most instances vanish at once, the likelier cause is in the registry or its network, and the instances still
// work. So they stay as Doubtful. An instance that was not up when it vanished has left gracefully or is known to be
// unhealthy, and does not stay. Nor does one that is among the removals. Doubt does not end while no instance is up:
// an empty list could only make calls fail.
type doubt struct {
	// listed is the last answer of the registry.
	listed []Instance
	// missing has the instances that vanished while they were up, by ID.
	missing map[string]missingInstance
	// marks has the mark of each listed or missing instance, by ID. Snapshots share it, so it is only replaced.
	marks map[string]string
}

type missingInstance struct {
	Instance
	since time.Time
	// checked says that the removals need not be read for it again.
	checked bool
}

// restore begins with a snapshot of an earlier process.
func (d *doubt) restore(s *snapshot, now time.Time) {
	d.listed, d.missing, d.marks = nil, map[string]missingInstance{}, s.marks
	for _, in := range s.instances {
		if in.Status == Doubtful {
			d.missing[in.ID] = missingInstance{Instance: in, since: now}
		} else {
			d.listed = append(d.listed, in)
		}
	}
}

// update takes an answer of the registry, with the marks by ID. It keeps both.
func (d *doubt) update(listed []Instance, marks map[string]string, now time.Time) {
	if d.missing == nil {
		d.missing = map[string]missingInstance{}
	}
	ids, addresses := make(map[string]bool, len(listed)), make(map[string]bool, len(listed))
	for _, in := range listed {
		ids[in.ID], addresses[in.Address] = true, true
	}
	for _, in := range d.listed {
		if in.Status == Up && !ids[in.ID] {
			d.missing[in.ID] = missingInstance{Instance: in, since: now}
		}
	}
	for id, m := range d.missing {
		if ids[id] || addresses[m.Address] {
			delete(d.missing, id)
		} else {
			marks[id] = d.marks[id]
		}
	}
	d.listed, d.marks = listed, marks
}

// expire forgets the instances whose time is over.
func (d *doubt) expire(now time.Time) {
	anyUp := slices.ContainsFunc(d.listed, func(in Instance) bool { return in.Status == Up })
	maps.DeleteFunc(d.missing, func(_ string, m missingInstance) bool {
		age := now.Sub(m.since)
		return m.Status == Up && age > lossWindow || m.Status == Doubtful && age >= doubtTime && anyUp
	})
}

// unchecked returns the marks, by ID, of the instances that list would keep, but that may have been removed on purpose.
func (d *doubt) unchecked(now time.Time) map[string]string {
	marks, mostAreLost := map[string]string{}, d.mostAreLost(now)
	for id, m := range d.missing {
		hasMark := len(d.marks[id]) >= shardDigits // The cache file of an older release has none.
		if hasMark && !m.checked && (mostAreLost || m.Status == Doubtful) {
			marks[id] = d.marks[id]
		}
	}
	return marks
}

// setChecked takes a result of unchecked.
func (d *doubt) setChecked(marks map[string]string) {
	for id := range marks {
		m := d.missing[id]
		m.checked = true
		d.missing[id] = m
	}
}

// forget drops missing instances. They no longer count as lost.
func (d *doubt) forget(ids []string) {
	for _, id := range ids {
		delete(d.missing, id)
	}
}

// list decides which instances are doubtful, and returns them together with the listed ones, sorted by ID.
func (d *doubt) list(now time.Time) []Instance {
	list, mostAreLost := slices.Clone(d.listed), d.mostAreLost(now)
	for id, m := range d.missing {
		if mostAreLost {
			m.Status = Doubtful
			d.missing[id] = m
		}
		if m.Status == Doubtful {
			list = append(list, m.Instance)
		}
	}
	slices.SortFunc(list, func(a, b Instance) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func (d *doubt) mostAreLost(now time.Time) bool {
	lostAtOnce := 0
	for _, m := range d.missing {
		if now.Sub(m.since) <= lossWindow {
			lostAtOnce++
		}
	}
	return lostAtOnce > len(d.listed)
}
