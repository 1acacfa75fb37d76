package state

import "github.com/okapi-kv/okapi/internal/core/command"

// Level returns the feature level: all members understand what it brings.
func (v View) Level() uint64 { return v.m.level }

// setLevel raises the feature level.
func (m *Machine) setLevel(c *command.SetLevel) (Code, any) {
	if m.level < command.LevelEpochEnds && c.Level >= command.LevelEpochEnds {
		m.epochs = epochs{}                                                 // The members have remembered different ends.
		if m.level >= command.LevelFollowing || m.zxid>>32 >= epochsAhead { // It is upgraded or imported, and not new.
			m.epochs.unrecorded = LastOfEpoch(m.zxid)
		}
	}
	m.level = max(m.level, c.Level)
	if m.level >= command.LevelUsers && !m.members.isNumbered() {
		m.assignNumbers(m.members.numbered())
	}
	return OK, nil
}
