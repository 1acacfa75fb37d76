package server

import (
	"context"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
)

// A server of a zoo.cfg that was alone may get a list of several servers. If it has no client data, it founds a cluster
// with them. If only this server has data, the others join it: see runPlan. If another one has data too, the surveyor
// stops this one.

// leaveIfUnused returns errIsUnused if no client has written, and this member belongs with others. That is so after
// errSeemsUnused, or if it has a new list.
func (m *member) leaveIfUnused() error {
	if !m.hasServerList() && !m.seemsUnused {
		return nil
	}
	mayLeave := func(all state.Membership) bool {
		return isAsFounded(all, m.agreed.Derived) && (m.seemsUnused || m.startedAlone(all))
	}
	if snapshot, err := replica.ReadMembers(m.directory.FS, m.directory.Path); err == nil && !mayLeave(snapshot) {
		return nil // This saves reading the log.
	}
	machine, err := m.replayed() // openDisk reports an error.
	if err == nil && mayLeave(machine.View().Members()) && machine.View().IsUnused() {
		return errIsUnused
	}
	return nil
}

func (m *member) hasServerList() bool { return m.cfg.ByName() && len(m.cfg.InitialCluster) > 1 }

// startedAlone reports whether this member is the only one of its cluster, and was so at the beginning. It may have
// begun empty, or with the data of a ZooKeeper or a backup.
func (m *member) startedAlone(all state.Membership) bool {
	alone := len(all.Members) == 1 && all.Members[0].ID == m.identity.MemberID
	return alone && (len(all.Removed) == 0 || isAsFounded(all, m.agreed.Derived))
}

// renumber gives a server that was alone its number in its new list. It reports whether nothing is left to do.
func (m *member) renumber(ctx context.Context) bool {
	number, _ := serverNumber(m.cfg.Name)
	members := membersOf(m.replica)
	if !m.hasServerList() || number == 0 || !m.startedAlone(members) || members.Members[0].Number == number {
		return true
	}
	m.maybeRaiseLevel(ctx)
	alone := declaration(m.cfg, m.identity.MemberID) // The cluster follows only a list that differs from the last one.
	alone.Servers = serversOf([]state.Member{m.self()})
	if m.level() < command.LevelClusterID || !m.propose(ctx, &alone) {
		return false
	}
	if err := m.directory.SetName(m.identity, m.cfg.Name); err != nil { // for completeList
		m.log.Warn("this member cannot store its new name", "error", err)
	}
	if m.propose(ctx, &command.Renumber{ID: m.identity.MemberID, Number: number}) {
		m.log.Info("this server has its data under its new number now", "server", m.cfg.Name)
	}
	return false
}
