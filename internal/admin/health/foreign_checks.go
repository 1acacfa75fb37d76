package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// foreignChecks are the checks of okapi status for a ZooKeeper or an etcd: those for which its servers say enough. more
// has those that okapi doctor adds. Checks without a text can find a problem, but lack the figures to rule one out.
func foreignChecks(more ...check) []check {
	all := []check{
		{leaderWell, checkLeader},
		{"All members answer.", checkMembers},
		{"All endpoints belong to one cluster.", checkEndpoints},
		{"All members have the newest data.", checkLag},
		{"", checkQuotas},
		{"", checkData},
		{"", checkLimits},
	}
	all = append(all, more...)
	for i, one := range all {
		all[i].look = func(r *Report) []Finding {
			found := one.look(r)
			for n := range found {
				found[n].Do, found[n].Commands = r.foreignHelp(found[n].Alert)
			}
			return found
		}
	}
	return append(all, check{"The servers say how they are.", checkIncomplete})
}

// foreignHelp returns what helps a ZooKeeper or an etcd. What helps an okapi names its commands, files and units.
func (r *Report) foreignHelp(alert string) (do string, commands []string) {
	switch alert {
	case "OkapiQuotaReached", "OkapiQuotaNear": // Only an etcd has this quota.
		compact, defrag, disarm := r.command("compact %d", r.Cluster.Revision), r.command("defrag"), r.command("alarm disarm")
		return fmt.Sprintf("Remove the old versions, and free their space: %s; %s; %s. That ends each undo: first save removed keys with okapi export --rev. "+
			"If the keys themselves need the space, okapi du shows where, and --quota-backend-bytes raises the quota.",
			compact, defrag, disarm), []string{compact, defrag, disarm, "okapi du"}
	case "OkapiNoLeader", "OkapiQuorumAtRisk", "OkapiMemberDown":
		return "Start the members that do not answer, and look into their logs.", nil
	}
	return "", nil
}

// Incomplete says why the servers of a ZooKeeper or an etcd do not tell everything, and which setting helps. It is
// empty if they do.
func (r *Report) Incomplete() string {
	if found := checkIncomplete(r); len(found) > 0 {
		return found[0].Do
	}
	return ""
}

// checkIncomplete finds servers that would say more with another setting.
func checkIncomplete(r *Report) []Finding {
	var names, why []string
	r.answering(func(m *Member, s *api.MemberStatus) {
		if s.Incomplete != "" {
			names, why = append(names, m.Label()), append(why, s.Incomplete)
		}
	})
	if len(names) == 0 {
		return nil
	}
	return []Finding{newFinding(api.Note, "", "Not everything is known of "+Listed(names)+".", strings.Join(slices.Compact(why), " "))}
}
