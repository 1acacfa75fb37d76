package registry

import (
	"cmp"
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
// unhealthy, and does not stay. Doubt does not end while no instance is up: an empty list could only make calls fail.
type doubt struct {
	// listed is the last answer of the registry.
	listed []Instance
	// missing has the instances that vanished while they were up, by ID.
	missing map[string]missingInstance
}

type missingInstance struct {
	Instance
	since time.Time
}

// restore begins with a list that update has returned in an earlier process.
func (d *doubt) restore(list []Instance, now time.Time) {
	d.listed, d.missing = nil, map[string]missingInstance{}
	for _, in := range list {
		if in.Status == Doubtful {
			d.missing[in.ID] = missingInstance{in, now}
		} else {
			d.listed = append(d.listed, in)
		}
	}
}

// update takes an answer of the registry, and returns it together with the doubtful instances, sorted by ID.
func (d *doubt) update(listed []Instance, now time.Time) []Instance {
	if d.missing == nil {
		d.missing = map[string]missingInstance{}
	}
	ids, addresses := make(map[string]bool, len(listed)), make(map[string]bool, len(listed))
	anyUp := false
	for _, in := range listed {
		ids[in.ID], addresses[in.Address] = true, true
		anyUp = anyUp || in.Status == Up
	}
	for _, in := range d.listed {
		if in.Status == Up && !ids[in.ID] {
			d.missing[in.ID] = missingInstance{in, now}
		}
	}
	d.listed = listed

	lostAtOnce := 0
	for id, m := range d.missing {
		age := now.Sub(m.since)
		expired := m.Status == Up && age > lossWindow || m.Status == Doubtful && age >= doubtTime && anyUp
		if expired || ids[id] || addresses[m.Address] {
			delete(d.missing, id)
		} else if age <= lossWindow {
			lostAtOnce++
		}
	}

	list := slices.Clone(listed)
	for id, m := range d.missing {
		if lostAtOnce > len(listed) {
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
