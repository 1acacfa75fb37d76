package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/version"
)

func checkFollowing(r *Report) (found []Finding) {
	var zooKeeper, etcd []Finding
	if leader := r.answeringLeader(); leader != nil {
		now := cmp.Or(leader.Status.Following, &api.Following{})
		if zooKeeper = checkFollowedZooKeeper(now); now.Etcd != nil {
			etcd = checkFollowedEtcd(now.Etcd)
		}
		if now.Phase == "" && !now.Rejected { // Otherwise no server should follow okapi.
			found = checkRefusedServers(r, now.Observers)
		}
		if now.NotEmpty || now.Etcd != nil && now.Etcd.NotEmpty {
			found = append(found, newFinding(api.Warning, "", "A member is set to follow a source, but this cluster has data of its own. Writes stay in okapi.",
				"Remove the flag, or follow with a new data directory. Keep the old directory."))
		}
		if now.LeftEnsemble {
			found = append(found, newFinding(api.Warning, "", "The ZooKeeper server that okapi follows has left an ensemble, which may have later writes.",
				"Do not cut over yet. Run okapi follow finish zookeeper --dry-run for details.", "okapi follow finish zookeeper --dry-run"))
		}
		if now.Differs != "" {
			found = append(found, newFinding(api.Warning, "OkapiFollowDiffers",
				"Some znodes are not as they are in the ZooKeeper that okapi follows, since zxid "+now.Differs+".",
				"Do not cut over yet. Run okapi follow finish zookeeper --dry-run for details.", "okapi follow finish zookeeper --dry-run"))
		}
	}
	// The members would only repeat a problem that the leader has with the same source.
	return slices.Concat(zooKeeper, found, etcd, checkForwarding(r, len(zooKeeper) == 0, len(etcd) == 0), checkStoppedChecks(r))
}

func checkFollowedZooKeeper(now *api.Following) (found []Finding) {
	if now.Cutover != nil {
		found = append(found, cutoverFinding("ZooKeeper", now.Cutover))
	}
	switch {
	case now.ReplacedRuns && !now.Rejected: // The verdict says what to copy before the ZooKeeper stops.
		found = append(found, newFinding(api.Critical, "OkapiReplacedZooKeeperRuns",
			"The ZooKeeper that this cluster has replaced runs, and may have clients. They write to old data, and their locks can have a second holder.",
			"Stop it, and make sure that nothing starts it again."))
	case now.Cutover != nil: // It explains the rest.
	case now.Rejected:
		found = append(found, rejectedFinding("OkapiReplacedZooKeeperRuns", now.Phase, now.Problem))
	case now.Unstopped:
		found = append(found, newFinding(api.Warning, "",
			"The ZooKeeper that this cluster has replaced still runs. okapi does not get what is written there.",
			"Stop it, and make sure that nothing starts it again."))
	case now.Problem == api.ProblemUnfinishedRollback:
		found = append(found, newFinding(api.Warning, "OkapiFollowBehind", "Nobody can write znodes until you restart the old servers with their old zoo.cfg.",
			"Complete the rollback: "+version.Docs+"moving-zookeeper.md#5-roll-back"))
	case now.Problem != "":
		found = append(found, newFinding(api.Warning, "OkapiFollowBehind", "okapi gets no changes from the ZooKeeper that it follows: "+now.Problem,
			"It tries again automatically. See "+version.Docs+"moving.md for what it needs."))
	case now.Unlogged != "":
		found = append(found, newFinding(api.Warning, "", "The ZooKeeper may have written to another directory, up to zxid "+now.Unlogged+".",
			"Do not take over before okapi follow status says equal.", "okapi follow status"))
	case now.Unreached != "":
		found = append(found, newFinding(api.Warning, "", "No ZooKeeper with the files that okapi follows answers at "+now.Unreached+".",
			"Check that address, and the ZooKeeper's dataDir."))
	default:
		found = append(found, checkFollowed("ZooKeeper", now.Phase, now.Server != "" && !now.CatchingUp && !now.AwaitsComparison(), now.BehindMS)...)
	}
	return found
}

// checkRefusedServers asks all members, because an old server may not know the leader.
func checkRefusedServers(r *Report, connected []api.FollowingServer) (found []Finding) {
	isSettled := map[int64]bool{}
	for _, one := range connected {
		isSettled[one.Number] = true
	}
	r.answering(func(_ *Member, s *api.MemberStatus) {
		if s.Following == nil {
			return
		}
		for _, one := range s.Following.Refused {
			if !isSettled[one.Number] {
				isSettled[one.Number] = true
				found = append(found, newFinding(api.Warning, "", fmt.Sprintf("The old ZooKeeper server %d cannot follow okapi: %s", one.Number, one.Problem),
					"Until it follows, it serves no clients, and blocks a rollback."))
			}
		}
	})
	return found
}

// checkForwarding asks all members, because each has its own flags and its own connection to the source.
func checkForwarding(r *Report, toZooKeeper, toEtcd bool) (found []Finding) {
	r.answering(func(m *Member, s *api.MemberStatus) {
		if s.Following == nil {
			return
		}
		problem := ""
		if toZooKeeper {
			problem = s.Following.ForwardProblem
		}
		if toEtcd && problem == "" && s.Following.Etcd != nil {
			problem = s.Following.Etcd.ForwardProblem
		}
		if problem != "" {
			found = append(found, newFinding(api.Warning, "", m.Name+" cannot forward requests to the followed source: "+problem,
				"Check its --follow flags and its network."))
		}
	})
	return found
}

// checkStoppedChecks asks all members, because the leader may have no port for Consul.
func checkStoppedChecks(r *Report) (found []Finding) {
	r.answering(func(_ *Member, s *api.MemberStatus) {
		if now := s.Following; now != nil && now.Etcd != nil && now.Etcd.StoppedChecks {
			found = []Finding{newFinding(api.Warning, "", "Consul's checks do not run while okapi follows an etcd, so failed instances stay listed.",
				"Move these services to another registry, or cut over again.")}
		}
	})
	return found
}

// isCopy reports whether the data of a quota are those of a source, as far as any member knows.
func (r *Report) isCopy(q api.Quota) (is bool) {
	r.answering(func(_ *Member, s *api.MemberStatus) {
		if now := s.Following; now != nil && q.For == "keys" {
			is = is || now.Etcd != nil && now.Etcd.Phase != ""
		} else if now != nil {
			is = is || now.Phase != ""
		}
	})
	return is
}

func checkFollowedEtcd(now *api.FollowingEtcd) []Finding {
	switch {
	case now.ReplacedRuns:
		return []Finding{
			newFinding(api.Critical, "OkapiReplacedEtcdRuns", "Clients write to the etcd that this cluster has replaced. okapi does not get these changes.",
				"Give these clients the addresses of okapi, and stop the etcd."),
		}
	case now.Cutover != nil:
		return []Finding{cutoverFinding("etcd", now.Cutover)}
	case now.Rejected:
		return []Finding{rejectedFinding("OkapiReplacedEtcdRuns", now.Phase, now.Problem)}
	case now.Problem != "" && now.Phase == "":
		return []Finding{newFinding(api.Warning, "", "This cluster has replaced an etcd, but "+now.Problem+".", "See "+version.Docs+"moving.md.")}
	case now.Problem != "":
		return []Finding{newFinding(api.Warning, "OkapiFollowBehind", "okapi gets no changes from the etcd that it follows: "+now.Problem,
			"It tries again automatically. See "+version.Docs+"moving.md for what it needs.")}
	case now.NoSpace:
		return []Finding{newFinding(api.Critical, "", "The followed etcd has reached its quota, so puts are refused.",
			"Compact and defragment the etcd, or raise its quota. Then run etcdctl alarm disarm there.")}
	}
	return checkFollowed("etcd", now.Phase, now.Server != "" && !now.CatchingUp, now.BehindMS)
}

// checkFollowed reports a source that has no known problem, and yet is not followed.
func checkFollowed(source, phase string, connected bool, behindMS int64) []Finding {
	if phase == "" || phase == "following" && connected && behindMS < api.SourceSilenceMS {
		return nil
	}
	return []Finding{
		newFinding(api.Warning, "OkapiFollowBehind", "okapi may lack changes of the "+source+" that it follows.",
			"Wait until okapi follow status says equal.", "okapi follow status"),
	}
}

func cutoverFinding(source string, c *api.Cutover) Finding {
	what := fmt.Sprintf("okapi follow %s has not ended for the %s", c.Action, source)
	if c.Problem == "" {
		return newFinding(api.Warning, "", what+", so writes may wait.", "The leader ends it automatically.")
	}
	return newFinding(api.Critical, "", what+": okapi cannot "+c.Problem, "Fix that. The leader tries again each second.")
}

func rejectedFinding(replacedAlert, phase, problem string) Finding {
	if phase == "" {
		return newFinding(api.Critical, replacedAlert, "okapi refuses a rollback to the replaced source: "+problem,
			"See "+version.Docs+"moving.md#writes-at-a-replaced-source.")
	}
	return newFinding(api.Critical, "OkapiFollowBehind",
		"okapi has stopped following, and forwards no writes: "+problem, "See "+version.Docs+"moving.md#a-source-that-was-restored.")
}
