package model

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// declaration is what a member declares about the cluster, by its flags and files (see docs/operating/config.md and
// members.md).
type declaration struct {
	settings []command.SettingValue
	list     []command.Server
	asks     bool
}

// Settings returns the settings of the cluster.
func (m *Model) Settings() command.Settings { return m.settings }

// Plan returns the server list that the members will follow, or nil.
func (m *Model) Plan() []command.Server { return m.membership.plan }

// declare stores what a member declares.
func (m *Model) declare(c *command.Declare) state.Code {
	if m.membership.level < command.LevelDeclarations {
		return state.BadArguments
	}
	if _, known := m.membership.members[c.ID]; !known {
		return state.MemberNotFound
	}
	next := m.membership
	next.declaration = maps.Clone(next.declaration)
	was, before := next.declaration[c.ID]
	listed := len(was.list) > 0 && len(c.Servers) > 0
	next.declaration[c.ID] = declaration{c.Settings, c.Servers, listed && (was.asks || !reflect.DeepEqual(next.wanted(was.list), next.wanted(c.Servers)))}
	next.updatePlan()
	m.current.atEnd = append(m.current.atEnd, func() {
		m.membership = next
		if !before || !slices.Equal(was.settings, c.Settings) {
			m.applySettings()
		}
	})
	return state.OK
}

// applySettings changes each setting for which all voters declare the same value, once all of them have declared
// something. For SkipACL, one voter that wants ACLs to be checked is enough.
func (m *Model) applySettings() {
	named, silent := map[command.Setting]map[int64]bool{}, false
	for id, member := range m.membership.members {
		s, heard := m.membership.declaration[id]
		if member.Role != command.Voter {
			continue
		}
		silent = silent || !heard
		for _, v := range s.settings {
			if named[v.Setting] == nil {
				named[v.Setting] = map[int64]bool{}
			}
			named[v.Setting][v.Value] = true
		}
	}
	for setting, values := range named {
		for value := range values {
			if len(values) == 1 && !silent || setting == command.SettingSkipACL && value == 0 {
				m.set(setting, value)
			}
		}
	}
}

// set changes a setting. A larger quota clears the NOSPACE alarms.
func (m *Model) set(setting command.Setting, value int64) {
	switch setting {
	case command.SettingTreeHistory:
		m.settings.TreeHistory = value
	case command.SettingTreeQuotaBytes:
		m.settings.TreeQuotaBytes = value
	case command.SettingSkipACL:
		m.settings.SkipACL = value == 1
	case command.SettingQuotaBytes:
		if was := m.settings.QuotaBytes; was != 0 && (value == 0 || value > was) {
			maps.DeleteFunc(m.alarms, func(a state.Alarm, _ bool) bool { return a.Type == command.AlarmNoSpace })
		}
		m.settings.QuotaBytes = value
	}
}

// updatePlan makes a server list the plan if more than half of the voters ask for it. It removes a plan that has been
// reached.
func (c *membership) updatePlan() {
	voters, asking := 0, [][]command.Server{}
	for id, member := range c.members {
		if member.Role == command.Voter {
			voters++
			if c.declaration[id].asks && !c.movesMember(c.declaration[id].list) {
				asking = append(asking, c.where(c.declaration[id].list))
			}
		}
	}
	for _, list := range asking {
		others := slices.DeleteFunc(slices.Clone(asking), func(other []command.Server) bool { return !reflect.DeepEqual(list, other) })
		if 2*len(others) > voters && slices.ContainsFunc(list, func(s command.Server) bool { return s.Role == command.Voter }) {
			c.plan = list
		}
	}
	if c.plan != nil && !c.is(c.plan) {
		return
	}
	c.plan = nil
	for id, s := range c.declaration {
		s.asks = s.asks && !c.is(s.list)
		c.declaration[id] = s
	}
}

// where returns a server list with the current addresses of the members. The addresses in a file matter only for
// servers that are not members yet.
func (c *membership) where(list []command.Server) (all []command.Server) {
	for _, s := range list {
		if m := c.numbered(s.Number); m.ID != 0 {
			s.PeerURLs = m.PeerURLs
		}
		all = append(all, s)
	}
	return all
}

// wanted returns what a server list asks for: each server with its number and role, and the address of servers that are
// not members yet. It ignores whether the address uses TLS.
func (c *membership) wanted(list []command.Server) (all []string) {
	for _, s := range c.where(list) {
		all = append(all, fmt.Sprint(s.Number, s.Role, strings.NewReplacer("https://", "", "http://", "").Replace(fmt.Sprint(s.PeerURLs))))
	}
	return all
}

// movesMember returns whether a server list gives a member the address of another member.
func (c *membership) movesMember(list []command.Server) bool {
	for _, s := range list {
		for _, m := range c.members {
			for _, url := range m.PeerURLs {
				if m.Number != s.Number && c.numbered(s.Number).ID != 0 && slices.Contains(s.PeerURLs, url) {
					return true
				}
			}
		}
	}
	return false
}

// is returns whether the members are exactly the servers of a list.
func (c *membership) is(list []command.Server) bool {
	for _, s := range list {
		if m := c.numbered(s.Number); m.ID == 0 || m.Role != s.Role {
			return false
		}
	}
	return len(list) == len(c.members)
}

// numbered returns the member with this number. If there is none, its ID is 0.
func (c *membership) numbered(number uint64) (found state.Member) {
	for _, m := range c.members {
		if m.Number == number {
			found = m
		}
	}
	return found
}
