package upkeep

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// verdictError returns the error with which a verdict ends this member, or nil.
func (m *Member) verdictError(s *cluster.Survey, verdict cluster.Verdict, a *cluster.Answer) error {
	switch verdict {
	case cluster.Retire:
		r := &boot.Retirement{}
		for i := range s.Answers {
			if other := &s.Answers[i]; !other.Listed && s.Claims(other) {
				r.Claimants = append(r.Claimants, config.Member{Name: other.From, PeerURLs: []string{other.Address}})
			}
		}
		return r
	case cluster.RolledBack:
		return boot.Stalef("%s: it was lost, replaced or rolled back. "+
			"Put the latest one back, or replace this member by a new one (okapi member replace). Without "+
			"a majority, start a new cluster with the data of one (okapi snapshot restore), or start %s with --force-new-cluster. Keep both "+
			"directories: %[2]s has the later history, but if this copy has served, it may have writes of its own", boot.RolledBack, a.From)
	case cluster.Forked:
		if a.Members == nil {
			return boot.Stalef("this member and %s have committed different entries, because members have come back from older copies. "+
				"%[1]s has lost its files, but its server log names a backup. Each may have writes that the other lacks: keep all data "+
				"directories. Then restore that backup, unless another backup or directory is later (okapi snapshot status): %s", a.From, allMembersLost)
		}
		return boot.Stalef("this member and %s have committed different entries, because members have come back from older copies. "+
			"Each may have writes that the other lacks: keep both data directories. To use the data of %[1]s, replace this member (okapi member "+
			"replace), or, if no majority is left, start %[1]s with --force-new-cluster", a.From)
	case cluster.Superseded:
		join := m.adviseJoining(a) + ", with that server in its list. Its log then says how to add it"
		if !m.Config.ByName() {
			join = "to join that cluster, run okapi member add there, and start this member as the command says, with a new --data-dir"
		}
		return boot.Stalef("the cluster of this member was replaced by that of %s, with --force-new-cluster. This member may have writes "+
			"that the new cluster lacks, so keep its data (at least revision %d here, %d there): %s", a.From, s.Own.Revision, a.Revision, join)
	case cluster.Overtaken:
		return boot.Stalef("the cluster of %s has gone on without this member, and has a higher revision (%s). This member may have changes "+
			"that it lacks, so keep its data: %s", a.From, a.Data, m.adviseJoining(a))
	case cluster.Claimed:
		why := m.Config.RenameFlags("--initial-cluster") + " makes them one ensemble"
		if s.Claims(a) {
			why = "its cluster is another one, and has this server as a member"
		}
		return fmt.Errorf("this server has data (%s), and so has %s (%s), but %s. Keep both: %s. To use the data of this server, stop all "+
			"others and do the same on each, then start this one first", s.Own.Data, a.From, a.Data, why, m.adviseJoining(a))
	}
	return nil
}

// adviseJoining says how this member gets the data of another cluster, and keeps its own.
func (m *Member) adviseJoining(a *cluster.Answer) string {
	steps := "move " + strings.Join(m.DataFolders(), " and ")
	link := filepath.Join(m.Directory.Path, cluster.LogFolder)
	if log, err := os.Readlink(link); err == nil { // see placeLog
		steps = fmt.Sprintf("remove the link %s, move %s there, then %s", link, log, steps)
	}
	return fmt.Sprintf("to use the data of %s, %s to another place and start this server again", a.From, steps)
}

// Procedures of the manual.
const (
	lostMajority   = version.Docs + "operating/recovery.md#a-lost-majority"
	allMembersLost = version.Docs + "operating/recovery.md#all-members-lost"
)

// warnBehind logs why a member without a leader does not vote for all candidates.
func (m *Member) warnBehind(s *cluster.Survey) {
	if m.replica.Status().Leader != 0 { // It has yet to catch up.
		return
	}
	if m.Committed.Floor > m.replica.Status().Last {
		m.Log.Warn("this member has lost entries that it had confirmed, so only a voter with these can lead: start the other voters. "+
			"If none has them, follow the procedure for a lost majority", "index", m.Committed.Floor, "procedure", lostMajority)
		return
	}
	for i := range s.Answers {
		a := &s.Answers[i]
		if !s.Own.SharesLog(&a.Report) || a.Commit <= m.replica.Status().Last {
			continue
		}
		if a.Members == nil {
			m.Log.Warn("another member has lost its files, and its backup has entries that this one lacks: start the other voters. "+
				"If none has them, restore the backup that the server log of that member names", "member", a.From, "procedure", allMembersLost)
			return
		}
		m.Log.Warn("another member has committed entries that this one lacks, so only a voter with these can lead: start the other voters. "+
			"If none has them, follow the procedure for a lost majority with that member", "member", a.From, "procedure", lostMajority)
		return
	}
}
