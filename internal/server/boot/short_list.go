package boot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/server/join"
)

// The file of a ZooKeeper may name only its own server, or none, although the data of this server belong to a cluster
// of several. Such a server would open no port for the others. If a majority had such files, there would be no leader.
//
// Such a file is no request to remove the other servers. The server starts as if its file had the list that is in its
// data.

// completeList replaces a list that names no other server by the one in the data. Nothing has used the list before.
func (m *startingMember) completeList() error {
	if m.Earlier.refused != nil && m.Earlier.refused.cfg.ByName() {
		m.Config = m.Earlier.refused.cfg // The last start has completed it, and the new data do not have it yet.
		return nil
	}
	if !m.Config.IsZooKeeper() || len(m.Config.InitialCluster) > 1 || m.lock == nil || !m.hasHadOthers() {
		return nil
	}
	machine, err := m.replayed()
	if err != nil {
		return nil //nolint:nilerr // openDisk reports it.
	}
	members := machine.View().Members()
	self, belongs := members.ByID(m.Identity.MemberID)
	number := self.Number
	if !belongs {
		number, _ = join.ServerNumber(m.Identity.Name)
	}
	others := slices.DeleteFunc(slices.Clone(members.Members), func(one state.Member) bool { return one.ID == m.Identity.MemberID })
	if number == 0 || len(others) == 0 {
		return nil
	}
	full, err := m.Config.WithServers(config.ServersInData{Self: int64(number), Lines: serverLines(members.Members)})
	switch {
	case err != nil && belongs:
		return fmt.Errorf("the data of this server belong to a cluster with %d other servers: %w", len(others), err)
	case err != nil:
		return nil // It was removed, and the others say so.
	}
	if belongs && !m.Config.ByName() { // With standaloneEnabled=false, the file need not name the others.
		m.Log.Warn("the file of this server names no other server, but its cluster has others: it goes on with them. To remove one, use reconfig (zkCli.sh) or okapi member remove",
			"others", serverNames(others))
	}
	full.DiskReserveBytes = m.Config.DiskReserveBytes // See FitReserve.
	m.Config = full
	return nil
}

// hasHadOthers reports whether the cluster of this member may have other members. It does not read the log, because
// most servers whose file names no other are alone, and should start fast.
func (m *startingMember) hasHadOthers() bool {
	others, err := m.Directory.OpenPeerDirectories()
	if m.pending || err != nil || !others.Empty() {
		return true
	}
	snapshot, err := replica.ReadMembers(m.Directory.FS, m.Directory.Path) // okapi.peers may be lost.
	return err != nil || !m.StartedAlone(snapshot)
}

// serverLines returns the values of the lines server.N for members, by number. It leaves out those without a number,
// and those whose address is not known yet.
func serverLines(members []state.Member) map[int64]string {
	lines := map[int64]string{}
	for _, one := range members {
		role := "participant"
		if one.Role == command.Observer {
			role = "observer"
		}
		var addresses []string
		for _, raw := range one.PeerURLs {
			if !join.IsNameURL(raw) {
				addresses = append(addresses, fmt.Sprintf("%s:%d:%s", config.HostPort(raw), one.Elections, role))
			}
		}
		if one.Number != 0 && len(addresses) > 0 {
			lines[int64(one.Number)] = strings.Join(addresses, "|")
		}
	}
	return lines
}

// serverNames returns the names of members, for the log.
func serverNames(members []state.Member) string {
	var names []string
	for i := range members {
		names = append(names, cmp.Or(members[i].Name, fmt.Sprintf("server.%d", members[i].Number)))
	}
	slices.Sort(names)
	return strings.Join(names, ",")
}
