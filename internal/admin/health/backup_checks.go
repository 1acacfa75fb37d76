package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/version"
)

const backupsWell = "No backup is overdue."

const (
	// backupMax is the largest accepted age of the last backup.
	backupMax = 48 * time.Hour
	// backupLagMax is how far the backups in --backup-to may be behind.
	backupLagMax = time.Minute
	// backupTestMax is the largest accepted age of their last test: a day, and time for the next test.
	backupTestMax = 26 * time.Hour
)

// saveBackup has the arguments of okapi that make a backup by hand.
const saveBackup = "snapshot save everything.backup"

// backupAdvice says how to get backups.
const backupAdvice = "Give all members --backup-to, and they back up automatically: " + version.Docs + "operating/automatic-backups.md."

// checkBackupPlaces finds members whose --backup-to differs.
func checkBackupPlaces(r *Report) []Finding {
	by := map[string][]string{}
	r.answering(func(m *Member, s *api.MemberStatus) { by[backupPlace(s)] = append(by[backupPlace(s)], m.Label()) })
	if len(by) < 2 {
		return nil
	}
	const help = "Give all members the same --backup-to, and restart those that have another one or none, one by one."
	if leader := r.answeringLeader(); leader != nil && leader.Status.Backup == nil {
		return []Finding{
			newFinding(api.Warning, "OkapiBackupFailing",
				fmt.Sprintf("No backups are made, because %s leads and has no --backup-to: %s.", leader.Label(), grouped(by)), help),
		}
	}
	return []Finding{newFinding(api.Warning, "", "--backup-to differs: "+grouped(by)+". When another member leads, the backups stop or go elsewhere.", help)}
}

// checkBackupKeys finds members that would make no backups as the leader, or backups without encryption.
func checkBackupKeys(r *Report) (found []Finding) {
	var with, without []string
	r.answering(func(m *Member, s *api.MemberStatus) {
		switch b := s.Backup; {
		case b == nil:
		case b.Encrypts:
			with = append(with, m.Label())
		default:
			without = append(without, m.Label())
		}
		if s.Backup != nil && s.Backup.SetupProblem != "" {
			found = append(found, newFinding(api.Warning, "",
				m.Label()+" cannot make backups when it leads: "+s.Backup.SetupProblem, "Correct that file or setting."))
		}
	})
	if len(with) > 0 && len(without) > 0 {
		found = append(found, newFinding(api.Warning, "", "Not all members encrypt backups: --backup-key-file is missing at "+Listed(without)+".",
			"Give all members the same --backup-key-file, and restart these one by one."))
	}
	return found
}

func checkBackupWrites(r *Report) []Finding {
	leader := r.backupMaker()
	if leader == nil {
		return nil
	}
	switch b, lag := leader.Status.Backup, r.backupLag(leader); {
	case b.Problem != "":
		return []Finding{newFinding(api.Warning, "OkapiBackupFailing", fmt.Sprintf("The backups to %s fail, and are %s behind: %s", b.To, Span(lag), b.Problem),
			"Check that "+leader.Label()+" reaches the destination, may write and delete there, and that it has space. "+
				"okapi tries again automatically: "+version.Docs+"operating/alerts.md#okapibackupfailing")}
	case lag > backupLagMax:
		return []Finding{newFinding(api.Warning, "OkapiBackupFailing", fmt.Sprintf("The backups to %s are %s behind.", b.To, Span(lag)),
			"A first snapshot needs time, and --backup-rate limits it: look again soon. "+
				"If they stay behind, check the destination, and the network from "+leader.Label()+" to it.")}
	case b.PruneProblem != "":
		return []Finding{newFinding(api.Note, "", "Old backups cannot be removed: "+b.PruneProblem,
			"New backups work. If the bucket locks its objects, okapi removes them when the lock ends. Otherwise allow it to delete there.")}
	}
	return nil
}

func checkBackupTest(r *Report) []Finding {
	leader := r.backupMaker()
	if leader == nil {
		return nil
	}
	b := leader.Status.Backup
	verify := "okapi backup verify " + telemetry.ShellWord(cmp.Or(b.Series, b.To)) // The place may have other clusters too.
	switch {
	case b.VerifyProblem != "":
		return []Finding{newFinding(api.Warning, "OkapiBackupTestFailed", "The daily test of the backups has failed: "+b.VerifyProblem,
			"The leader tests again within an hour. To see now whether they can be restored: "+verify, verify)}
	case !b.Verified.IsZero() && r.At.Sub(b.Verified) > backupTestMax:
		return []Finding{newFinding(api.Warning, "OkapiBackupTestLate", "The backups last passed their daily test "+Span(r.At.Sub(b.Verified))+" ago.",
			"See the log of "+leader.Label()+", and test them by hand: "+verify, verify)}
	case b.Verified.IsZero() && b.Problem == "" && r.At.Sub(leader.Status.Started) > backupTestMax:
		// It is only a note, because a new leader does not know the time of the last test at once.
		return []Finding{
			newFinding(api.Note, "OkapiBackupTestLate", leader.Label()+" knows of no test of the backups.",
				"If it has just become the leader, look again soon. Otherwise test them by hand: "+verify, verify),
		}
	}
	return nil
}

func checkBackupAge(r *Report) []Finding {
	last, _ := r.lastBackup()
	if last.IsZero() || r.At.Sub(last) <= backupMax {
		return nil
	}
	help, save := backupAdvice+" To make one now: ", r.command(saveBackup)
	if len(r.backupPlaces()) > 0 {
		help = "Until --backup-to works again, make them by hand: "
	}
	return []Finding{newFinding(api.Warning, "OkapiBackupOld", "The last backup was made "+Span(r.At.Sub(last))+" ago.", help+save, save)}
}

// backupPlaces returns the values of --backup-to that members have, each once.
func (r *Report) backupPlaces() (all []string) {
	r.answering(func(_ *Member, s *api.MemberStatus) {
		if place := backupPlace(s); place != "" && !slices.Contains(all, place) {
			all = append(all, place)
		}
	})
	return all
}

// backupPlace returns a member's --backup-to, or "". A slash at the end makes no difference, and is left out.
func backupPlace(s *api.MemberStatus) string {
	if s.Backup == nil {
		return ""
	}
	return cmp.Or(strings.TrimRight(s.Backup.To, "/"), "/")
}

// backupMaker returns the leader if it has answered and makes backups, or else nil.
func (r *Report) backupMaker() *Member {
	if m := r.answeringLeader(); m != nil && m.Status.Backup != nil && m.Status.Backup.Active {
		return m
	}
	return nil
}

// answeringLeader returns the leader if it has answered, or else nil.
func (r *Report) answeringLeader() (leader *Member) {
	r.answering(func(m *Member, _ *api.MemberStatus) {
		if m.ID == r.Cluster.Leader {
			leader = m
		}
	})
	return leader
}

// backupLag returns how far the backups are behind. A leader counts only from its election, so the last backup of any
// member counts too. Otherwise a change of leader would hide a long failure.
func (r *Report) backupLag(leader *Member) time.Duration {
	lag := time.Duration(leader.Status.Backup.LagMS) * time.Millisecond
	if last, _ := r.lastBackup(); !last.IsZero() {
		return max(lag, leader.Answer.Status.Time.Sub(last))
	}
	return lag
}

// lastBackup returns when a member last sent a backup. It is zero if none has sent one since its start. since is the
// earliest start of the members that have answered.
func (r *Report) lastBackup() (last, since time.Time) {
	for i := range r.Members {
		s := r.Members[i].Status
		if s == nil {
			continue
		}
		if s.LastBackup.After(last) {
			last = s.LastBackup
		}
		if since.IsZero() || s.Started.Before(since) {
			since = s.Started
		}
	}
	return last, since
}
