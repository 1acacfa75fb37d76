package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
)

// A server of a zoo.cfg that gets a list of several servers decides before it serves. Clients may have that list too,
// and would write to several clusters. If only this server has data, the others join it: see runPlan. If another one
// has data too, this server does not start.
//
// Two such servers may start at the same moment, and then neither gets an answer before the other one has opened its
// port. So each asks again when it answers questions itself. Then at least one of them gets an answer from the other.
//
// The others may also be down when this server starts. If most servers in the list turn out to have one other cluster
// with data, this server ends.

// otherDataInterval is the time between two questions whether most servers have other data.
const otherDataInterval = time.Second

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
		if err := m.directory.Abandon(m.agreed.Derived, &m.identity, randomBits()|1); err != nil {
			return err
		}
		return errIsUnused
	case !hasNewList || !m.startedAlone(members):
		return nil
	}
	if err := m.refuseOtherData(ctx, describe(machine.View())); err != nil {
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

// refuseOtherData returns an error if another server in the list has data too. own describes the data of this server.
func (m *member) refuseOtherData(ctx context.Context, own string) error {
	return m.explainOtherData(m.askNonMembers(ctx), own)
}

// explainOtherData returns an error if one of the answers is from a server with data. own describes the data of this
// server.
func (m *member) explainOtherData(answers []joinAnswer, own string) error {
	from, data := findData(answers)
	if from == "" {
		return nil
	}
	return fmt.Errorf("this server has data (%s), and so has %s (%s), but %s makes them one ensemble. Keep both. To use the data of %s, move %s to another place and start "+
		"this server again. To use the data of this server, stop all others and do the same on each, then start this one first", own, from, data, m.cfg.RenameFlags("--initial-cluster"), from, strings.Join(m.dataFolders(), " and "))
}

// awaitOtherDataCheck calls refuseOtherData when this server can answer the others. It does so only if the cluster has
// data, and most servers in the list are not in it. When it returns nil, clients may be served.
func (m *member) awaitOtherDataCheck(ctx, core context.Context) error {
	if !m.cfg.ByName() {
		return nil
	}
	select {
	case <-m.replica.Serving(): // From now on, this server tells others that it has data.
		if own := m.dataOfFewServers(); own != "" {
			return m.refuseOtherData(ctx, own)
		}
	case <-ctx.Done():
	case <-core.Done():
	}
	return nil
}

// runOtherDataCheck returns an error if most servers in the list have one other cluster with data. It returns nil when
// most are in the cluster of this server.
func (m *member) runOtherDataCheck(core context.Context) error {
	if !m.cfg.ByName() {
		return nil
	}
	select {
	case <-m.replica.Serving():
	case <-core.Done():
	}
	for ; core.Err() == nil; pause(core, otherDataInterval) {
		own := m.dataOfFewServers()
		if own == "" {
			return nil
		}
		if answers := inOneCluster(m.askNonMembers(core)); 2*len(answers) > len(m.cfg.InitialCluster) {
			if err := m.explainOtherData(answers, own); err != nil {
				return err
			}
		}
	}
	return nil
}

// dataOfFewServers describes the data of this cluster. It returns "" if there are none, or if most servers in the list
// have a vote in the cluster.
func (m *member) dataOfFewServers() (own string) {
	m.replica.Store().Read(func(v state.View) {
		if 2*len(state.Members(v).Voters()) <= len(m.cfg.InitialCluster) && !state.IsUnused(v) {
			own = describe(v)
		}
	})
	return own
}

// inOneCluster returns the answers from the cluster that most of them are from, one for each server.
func inOneCluster(answers []joinAnswer) (most []joinAnswer) {
	for i := range answers {
		var same []joinAnswer
		for _, answer := range answers {
			if answer.Cluster == answers[i].Cluster && !slices.ContainsFunc(same, func(o joinAnswer) bool { return o.from == answer.from }) {
				same = append(same, answer)
			}
		}
		if len(same) > len(most) {
			most = same
		}
	}
	return most
}
