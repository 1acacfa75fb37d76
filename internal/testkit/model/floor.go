package model

import "github.com/okapi-kv/okapi/internal/core/command"

// floorMark is the revision after an entry, with its time in steady time.
type floorMark struct {
	revision, steadyMS int64
}

// floorMarkMS is the minimum time between two marks, in milliseconds. It decides the steps in which the floor moves.
// Clients cannot rely on the size of the steps, but all members must use the same one.
const floorMarkMS = 1000

// floorMarksMax is the maximum number of marks, from feature level 3 on.
const floorMarksMax = 1024

// moveTreeFloor drops the history of the tree that is older than the setting TreeHistory. Every state that was current
// within this time stays readable. The state machine also drops history that takes too much memory; this is not
// modelled.
func (m *Model) moveTreeFloor() {
	if !m.booted || m.settings.TreePrefix == "" {
		return
	}
	apart := int64(floorMarkMS)
	if m.membership.level >= command.LevelLongHistory {
		apart = max(apart, m.settings.TreeHistory/floorMarksMax)
	}
	last := floorMark{revision: -1, steadyMS: -apart}
	if len(m.floorMarks) > 0 {
		last = m.floorMarks[len(m.floorMarks)-1]
	}
	forgotten := m.membership.level >= command.LevelCommandBounds && m.revision == m.treeFloor // nothing older can be read
	if m.revision > last.revision && m.steadyMS-last.steadyMS >= apart && !forgotten {
		m.floorMarks = append(m.floorMarks, floorMark{m.revision, m.steadyMS})
	}
	floor := m.treeFloor
	for len(m.floorMarks) > 0 && m.floorMarks[0].steadyMS <= m.steadyMS-m.settings.TreeHistory {
		floor = m.floorMarks[0].revision
		m.floorMarks = m.floorMarks[1:]
	}
	if floor > m.treeFloor {
		m.treeFloor = floor
		m.nodes.forget(floor)
	}
}
