package state

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// bootstrap writes the settings of a new cluster. Two members may both have proposed it. The first one counts, and a
// repeat is no error.
func (m *Machine) bootstrap(c *command.Bootstrap) (Code, any) {
	if m.bootstrapped {
		return OK, nil
	}
	m.cmd.settled = true
	m.settings = c.Settings
	m.settings.TreePrefix = strings.Clone(c.Settings.TreePrefix)
	m.mount = mountAt(m.settings.TreePrefix)
	m.bootstrapped = true
	m.treeHistory.floor = min(m.treeHistory.floor, m.treeStamp()) // an import can store it as a revision only
	m.nameFounders(c.Founders)
	return OK, nil
}

// nameFounders gives the members that founded the cluster their names and numbers.
func (m *Machine) nameFounders(founders []command.Founder) {
	next := m.members
	next.Members = slices.Clone(next.Members)
	for _, f := range founders {
		if member, known := next.ByID(f.ID); known {
			member.Name, member.Number = strings.Clone(f.Name), f.Number
			next = next.put(member)
		}
	}
	m.assignNumbers(next)
}

// adoptSettings applies the values that the voters agree on. They agree on a setting if all that name a value name the
// same one. As long as a voter has declared nothing, it might name another value, so nothing changes. There is one
// exception: access lists are checked as soon as one voter wants it.
func (m *Machine) adoptSettings() {
	voters := m.members.Voters()
	for which := command.SettingTreeHistory; which < command.SettingsEnd; which++ {
		var named []int64
		undeclared := false
		for _, id := range voters {
			i, declared := findDeclaration(m.declared, id)
			if !declared {
				undeclared = true
			} else if v, names := m.declared[i].Value(which); names && !slices.Contains(named, v) {
				named = append(named, v)
			}
		}
		switch {
		case which == command.SettingSkipACL && slices.Contains(named, 0):
			m.changeSetting(which, 0)
		case len(named) == 1 && !undeclared:
			m.changeSetting(which, named[0])
		}
	}
}

// changeSetting gives a setting a value. If a higher quota makes room for plain keys, the NOSPACE alarm ends.
func (m *Machine) changeSetting(which command.Setting, value int64) {
	former := m.settings.QuotaBytes
	which.Set(&m.settings, value)
	q := m.settings.QuotaBytes
	raised := former > 0 && (q == 0 || q > former)
	if !raised || q > 0 && m.plainBytes() >= q {
		return
	}
	m.alarms.list = slices.DeleteFunc(slices.Clone(m.alarms.list), func(a Alarm) bool { return a.Type == command.AlarmNoSpace })
}
