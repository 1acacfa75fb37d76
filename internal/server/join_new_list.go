package server

import (
	"context"

	"github.com/okapi-kv/okapi/internal/cluster"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
)

// A server of a zoo.cfg that gets a list of several servers decides before it serves. Clients may have that list too,
// and would write to several clusters. If only this server has data, the others join it: see runPlan. If another one
// has data too, this server does not start.

// handleNewList decides what happens to the data of this member if others in its list are not in its cluster. That is
// so after errSeemsUnused, or if the member was started alone and has a new list. It returns errIsUnused or
// errRenumbered if this member has to start again.
func (m *member) handleNewList(ctx context.Context) error {
	hasNewList := m.cfg.ByName() && len(m.cfg.InitialCluster) > 1
	if !hasNewList && !m.seemsUnused {
		return nil
	}
	unchanged := func(all state.Membership) bool {
		return m.seemsUnused && isAsFounded(all, m.agreed.Derived) || hasNewList && m.startedAlone(all)
	}
	if snapshot, err := replica.ReadMembers(m.directory.FS, m.directory.Path); err == nil && !unchanged(snapshot) {
		return nil // The cluster has other members.
	}
	machine, err := m.replayed()
	if err != nil {
		return nil //nolint:nilerr // openDisk reports it.
	}
	members := state.Members(machine.View())
	switch {
	case !unchanged(members):
		return nil
	case state.IsUnused(machine.View()) && isAsFounded(members, m.agreed.Derived):
		return errIsUnused
	case !hasNewList || !m.startedAlone(members):
		return nil
	}
	if err := m.refuseOtherData(ctx, machine.View()); err != nil {
		return err
	}
	return m.renumber(machine, members.Members[0])
}

// startedAlone reports whether this member is the only one of its cluster, and was so at the beginning. It may have
// begun empty, or with the data of a ZooKeeper or a backup.
func (m *member) startedAlone(all state.Membership) bool {
	alone := len(all.Members) == 1 && all.Members[0].ID == m.identity.MemberID
	return alone && (len(all.Removed) == 0 || isAsFounded(all, m.agreed.Derived))
}

// refuseOtherData returns an error if another server in the list has data too. The surveyor would find that as well,
// but only after renumber has changed the directory.
func (m *member) refuseOtherData(ctx context.Context, own state.View) error {
	for ; ctx.Err() == nil; pause(ctx, surveyInterval) {
		survey := m.ask(ctx, otherListed(&m.cfg))
		survey.Own, survey.HasLeader = m.reportOf(own), true
		if verdict, answer := survey.Judge(); verdict == cluster.Claimed {
			return m.verdictError(&survey, verdict, answer)
		} else if verdict != cluster.Wait {
			break
		}
	}
	return ctx.Err()
}
