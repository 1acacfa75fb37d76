package state

import (
	"cmp"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Declaration is what the flags and files of one member say about the whole cluster. It is replaced and never changed.
type Declaration struct {
	Member uint64
	// Settings are the values that they name. Settings without a value are not in it.
	Settings []command.SettingValue
	// Servers is the list of a member that is started like a ZooKeeper server; empty for others.
	Servers []command.Server
	// Requested says that the member was started with another list than before, and that the cluster has not followed
	// it yet.
	Requested bool
}

// Value returns the value that is named for a setting, and whether one is.
func (d *Declaration) Value(which command.Setting) (value int64, named bool) {
	for _, s := range d.Settings {
		if s.Setting == which {
			return s.Value, true
		}
	}
	return 0, false
}

// DeclarationOf returns what a member has declared; false if it has declared nothing yet.
func (v View) DeclarationOf(member uint64) (Declaration, bool) {
	i, known := findDeclaration(v.m.declared, member)
	if !known {
		return Declaration{}, false
	}
	return v.m.declared[i], true
}

func findDeclaration(all []Declaration, member uint64) (int, bool) {
	return slices.BinarySearchFunc(all, member, func(d Declaration, id uint64) int { return cmp.Compare(d.Member, id) })
}

// declare stores what a member declares, and applies what the members now agree on. Below feature level 5, snapshots
// cannot hold it.
func (m *Machine) declare(c *command.Declare) (Code, any) {
	if m.level < command.LevelDeclarations {
		return BadArguments, nil
	}
	if _, known := m.members.find(c.ID); !known {
		return MemberNotFound, nil
	}
	next := Declaration{Member: c.ID, Settings: slices.Clone(c.Settings), Servers: ownServers(c.Servers)}
	i, known := findDeclaration(m.declared, c.ID)
	var last Declaration
	m.declared = slices.Clone(m.declared)
	if known {
		last, m.declared[i] = m.declared[i], next
	} else {
		m.declared = slices.Insert(m.declared, i, next)
	}
	if len(last.Servers) > 0 && len(next.Servers) > 0 {
		m.declared[i].Requested = last.Requested || !asksForSame(m.members, last.Servers, next.Servers)
	}
	m.makePlan()
	if !known || !slices.Equal(last.Settings, next.Settings) {
		m.adoptSettings()
	}
	return OK, nil
}

// dropDeclarations drops the declarations of members that were removed.
func (m *Machine) dropDeclarations() {
	gone := func(d Declaration) bool { _, stays := m.members.find(d.Member); return !stays }
	if slices.ContainsFunc(m.declared, gone) {
		m.declared = slices.DeleteFunc(slices.Clone(m.declared), gone)
	}
}

// digestDeclared hashes what the members have declared, and the plan. It is 0 if there is neither, as below feature
// level 5.
func (m *Machine) digestDeclared() uint64 {
	if len(m.declared) == 0 && len(m.plan) == 0 {
		return 0
	}
	s := newSum(sumDeclared).pair(uint64(len(m.declared)), 0)
	for i := range m.declared {
		d := &m.declared[i]
		s = s.pair(d.Member, flag(d.Requested)).pair(uint64(len(d.Settings)), 0)
		for _, v := range d.Settings {
			s = s.ints(int64(v.Setting), v.Value)
		}
		s = foldServers(s, d.Servers)
	}
	return uint64(foldServers(s, m.plan))
}

func foldServers(s sum, list []command.Server) sum {
	s = s.pair(uint64(len(list)), 0)
	for i := range list {
		s = s.pair(list[i].Number, uint64(list[i].Role)).pair(uint64(len(list[i].PeerURLs)), 0)
		for _, u := range list[i].PeerURLs {
			s = fold(s, u)
		}
	}
	return s
}

func (e *encoder) declared(all []Declaration) {
	e.uint(uint64(len(all)))
	for i := range all {
		d := &all[i]
		e.uint(d.Member)
		e.uint(uint64(len(d.Settings)))
		for _, s := range d.Settings {
			e.byte(byte(s.Setting))
			e.ints(s.Value)
		}
		e.servers(d.Servers)
		e.bool(d.Requested)
	}
}

func (e *encoder) servers(list []command.Server) {
	e.uint(uint64(len(list)))
	for i := range list {
		e.uint(list[i].Number)
		e.texts(list[i].PeerURLs)
		e.byte(byte(list[i].Role))
	}
}

func (d *decoder) declared() (all []Declaration) {
	for range d.count() {
		one := Declaration{Member: d.uint()}
		for range d.count() {
			one.Settings = append(one.Settings, command.SettingValue{Setting: command.Setting(d.byte()), Value: d.int()})
		}
		one.Servers, one.Requested = d.servers(), d.bool()
		if n := len(all); n > 0 && one.Member <= all[n-1].Member {
			d.fail()
		}
		all = append(all, one)
	}
	return all
}

func (d *decoder) servers() (list []command.Server) {
	for range d.count() {
		list = append(list, command.Server{Number: d.uint(), PeerURLs: d.texts(), Role: command.Role(d.byte())})
	}
	return list
}
