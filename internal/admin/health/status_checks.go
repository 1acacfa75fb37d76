package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// statusChecks are the checks of okapi status: problems that stop the cluster, or soon will. They find the same
// problems as the rules of deploy/monitoring, as far as this is possible at one moment.
func statusChecks() []check {
	return []check{
		{disksWell, checkLastCopies},
		{oneClusterWell, checkRivals},
		{leaderWell, checkLeader},
		{"All members answer.", checkMembers},
		{oneClusterWell, checkEndpoints},
		{"All members have the newest data.", checkLag},
		{disksWell, checkDisks},
		{quotasWell, checkQuotas},
		{"The members have the same data.", checkData},
		{"A ZooKeeper or etcd that okapi follows sends its changes, and nobody writes to one that it has replaced.", checkFollowing},
		{backupsWell, checkBackupPlaces},
		{backupsWell, checkBackupKeys},
		{backupsWell, checkBackupWrites},
		{backupsWell, checkBackupTest},
		{backupsWell, checkBackupAge},
		{"No limit is near.", checkLimits},
		{"No certificate expires within a week.", checkCertificates},
	}
}

// disksWell is what the checks of disks say without a finding.
const disksWell = "The disks have room, and write fast."

// oneClusterWell is what the checks for a second cluster say without a finding.
const oneClusterWell = "All endpoints belong to one cluster."

// showLog is the command that shows the end of a member's log.
const showLog = "journalctl -u okapi -n 50"

// voters returns the voters, and which of them are absent. The leader knows this. If only other members answer and they
// know a leader, there are enough voters, and none is reported as absent.
func (r *Report) voters() (all, absent []string) {
	for i := range r.Members {
		m := &r.Members[i]
		if m.Role != "voter" {
			continue
		}
		all = append(all, m.Label())
		if m.Present != nil && !*m.Present || m.Present == nil && m.Status == nil && r.Cluster.Leader == 0 {
			absent = append(absent, m.Label())
		}
	}
	return all, absent
}

// checkRivals finds a second cluster at the addresses of this one. Both can have the same visible ids.
func checkRivals(r *Report) []Finding {
	m := r.withRivals()
	if m == nil {
		return nil
	}
	return []Finding{
		newFinding(api.Critical, "",
			fmt.Sprintf("%s is in another cluster than %s. Each may have writes that the other lacks.", m.Label(), Listed(m.Status.Rivals)),
			"Replace no member, and keep all data directories. See "+version.Docs+"operating/recovery.md#two-clusters-at-the-same-addresses",
		).withState("split into two clusters: keep all data"),
	}
}

// withRivals returns the first member that a second cluster claims, or nil.
func (r *Report) withRivals() *Member {
	for i := range r.Members {
		if m := &r.Members[i]; m.Status != nil && len(m.Status.Rivals) > 0 {
			return m
		}
	}
	return nil
}

func checkLeader(r *Report) []Finding {
	all, absent := r.voters()
	majority := len(all)/2 + 1
	switch {
	case r.Foreign && r.Cluster.Leader == 0 && slices.ContainsFunc(r.Members, func(m Member) bool { return m.Present != nil && *m.Present }):
		// It has heard from a member, but does not answer here, and a ZooKeeper's servers do not say which it is.
	case r.Cluster.Leader == 0 && len(absent) > len(all)-majority:
		return []Finding{
			newFinding(api.Critical, "OkapiNoLeader",
				fmt.Sprintf("There is no leader: %d of %d voters are needed, and %s cannot be reached. Writes wait, and so do reads that must be current.",
					majority, len(all), Listed(absent)),
				"Start "+Listed(absent)+". If they run, ask there: the member that answers may be cut off. "+
					"If a majority is lost for good, keep all data directories, and see "+
					version.Docs+"operating/recovery.md#a-lost-majority").withState("no leader: writes wait"),
		}
	case r.Cluster.Leader == 0:
		return []Finding{
			newFinding(api.Critical, "OkapiNoLeader", "There is no leader, although enough voters run. Writes wait, and so do reads that must be current.",
				"Wait for some seconds. If none is elected, check the network between the peer ports of the members, and their logs: "+showLog,
				showLog).withState("no leader: writes wait"),
		}
	case r.withRivals() != nil: // The voters that seem absent may be running.
	case len(all)-len(absent) < majority:
		return []Finding{
			newFinding(api.Critical, "OkapiNoLeader",
				fmt.Sprintf("Too few voters are there: %d of %d, and %d are needed. Writes wait, and so do reads that must be current.",
					len(all)-len(absent), len(all), majority),
				"Start "+Listed(absent)+".").withState("too few voters: writes wait"),
		}
	case len(absent) > 0 && len(all)-len(absent) <= majority && len(all) > 2:
		return []Finding{
			newFinding(api.Critical, "OkapiQuorumAtRisk",
				fmt.Sprintf("One more failure stops the cluster: %d of %d voters are there, and %d are needed.", len(all)-len(absent), len(all), majority),
				"Start "+Listed(absent)+", and do not restart or upgrade the others until then.").withState("works, but one more failure would stop it"),
		}
	}
	return nil
}

func checkMembers(r *Report) (found []Finding) {
	if r.withRivals() != nil { // A member that seems down or new may have the only copy of some writes.
		return nil
	}
	for i := range r.Members {
		m := &r.Members[i]
		name := m.Label()
		switch {
		case m.Status != nil && m.Status.WaitsFor != "" && r.Cluster.Leader != 0:
			found = append(found, newFinding(api.Warning, "OkapiMemberWaits",
				name+" serves no clients: "+m.Status.WaitsFor+".", "If it stays so, see its log: "+showLog, showLog))
		case m.Status != nil:
		case m.Name == "" && r.Cluster.Leader == 0: // checkLeader reports it.
		case m.Name == "" && m.Present != nil && *m.Present:
			found = append(found, newFinding(api.Note, "", "The member at "+name+" was added and is catching up.",
				"If it stays so, see its log: "+showLog, showLog))
		case m.Name == "":
			remove := r.command("member remove %s", m.ID)
			found = append(found, newFinding(api.Warning, "", "The member at "+name+" was added and has not started yet.",
				"Start it, or take it out again: "+remove, remove))
		case m.Present != nil && *m.Present && m.Error == "":
			// It serves no etcd clients, and the member that answers is too old to ask it.
		case m.Error == ErrOlder.Error():
			found = append(found, newFinding(api.Note, "", name+" runs an older version, which cannot say how it is.",
				"Upgrade it: "+version.Docs+"operating/upgrading.md"))
		case m.Present != nil && *m.Present && r.answers[Answer{Member: m.ID}.Key()].Err != nil:
			found = append(found, newFinding(api.Warning, "", fmt.Sprintf("The state of %s is unknown: %s.", name, m.Error),
				"Look again in a few seconds. If it stays so, check the network between the peer ports of the members."))
		case m.Present != nil && *m.Present:
			found = append(found, newFinding(api.Warning, "",
				fmt.Sprintf("%s runs, but does not answer here at %s: %s.", name, strings.Join(m.ClientURLs, ","), m.Error),
				"Check its --advertise-client-urls, and the firewall and certificates between here and there. Clients may have the same trouble."))
		case m.Present == nil && r.Cluster.Leader != 0:
			text := fmt.Sprintf("%s does not answer here at %s: %s. Only the leader knows whether it runs, and that does not answer here either.",
				name, strings.Join(m.ClientURLs, ","), m.Error)
			if r.Foreign && m.ID != r.Cluster.Leader { // Its leader may have answered.
				text = fmt.Sprintf("%s does not answer here at %s: %s. It hangs, or its network does.", name, strings.Join(m.ClientURLs, ","), m.Error)
			}
			if m.ID == r.Cluster.Leader {
				text = fmt.Sprintf("%s leads, as other members say, but does not answer here at %s: %s.", name, strings.Join(m.ClientURLs, ","), m.Error)
			}
			found = append(found, newFinding(api.Warning, "", text, "If it runs, check its --advertise-client-urls, and the firewall between here and there. "+
				"If members want certificates and a proxy does not, give --cert and --key all the same."))
		default:
			found = append(found, r.memberDown(m))
		}
	}
	return found
}

// memberDown returns the finding for a member that is down.
func (r *Report) memberDown(m *Member) Finding {
	const showService = "systemctl status okapi"
	lost, commands := "", []string{showService, showLog}
	switch number, fromZooCfg := strings.CutPrefix(m.Name, "server."); {
	case r.Cluster.Leader == 0: // Without a leader, it cannot rejoin.
		lost = "If the data of a majority are lost, see above."
	case fromZooCfg && len(m.ClientURLs) == 0:
		lost = "If its data are lost, start it without them, with the number " + number + " in its file myid: it gets the data from the others."
	default:
		replace := r.command("member replace %s NEW --peer-urls URL", m.Label())
		lost, commands = "If the machine is lost: "+replace, append(commands, m.pasteable(replace)...)
	}
	return newFinding(api.Warning, "OkapiMemberDown", m.Label()+" is down or cannot be reached.",
		"On its machine: "+showService+"; "+showLog+". "+lost, commands...)
}

// checkEndpoints finds members of other clusters among those that answer. Servers become such clusters if each was
// started alone first, and only later got the list of all members. Their clients see different data.
func checkEndpoints(r *Report) []Finding {
	var others []string
	for _, a := range r.foreignMembers() {
		others = append(others, a.Status.Member.Name+" at "+a.URL)
	}
	if len(others) == 0 {
		return nil
	}
	return []Finding{
		newFinding(api.Critical, "", "Not all endpoints belong to this cluster: "+Listed(others)+". Clients that have these addresses too see other data.",
			"Keep the data of each cluster: okapi snapshot save. To have a member join this one, start it with a new --data-dir: its log says what to do.",
			"okapi snapshot save"),
	}
}

// lagMax is how many entries a member may lack. A busy cluster writes some thousands of entries a second, each with
// many writes.
const lagMax = 5000

func checkLag(r *Report) (found []Finding) {
	for i := range r.Members {
		m := &r.Members[i]
		if lacks, known := r.Behind(m); known && lacks > lagMax && m.Status != nil && m.Status.WaitsFor == "" {
			found = append(found, newFinding(api.Warning, "OkapiMemberBehind",
				fmt.Sprintf("%s lacks %d log entries. Its clients wait, or read old data.", m.Label(), lacks),
				"A member that was away needs time to catch up: look again soon. If it does not, look at its disk, CPU and network."))
		}
	}
	return found
}

// slowSync is the longest accepted time for writing to the log. One in a hundred writes may take longer, but not half
// of the latest ones.
const slowSync = 500 * time.Millisecond

// slowSyncAge is how long a slow disk is reported after its last slow write.
const slowSyncAge = time.Hour

// checkLastCopies comes first, because the fix for other findings can be a restart.
func checkLastCopies(r *Report) (found []Finding) {
	for i := range r.Members {
		if m := &r.Members[i]; m.Status != nil && m.Status.Disk.LastCopy {
			found = append(found, newFinding(api.Critical, "", m.Label()+" has lost files, and cannot replace them. Its memory may have the last copy of the data.",
				"Do not stop it before you have saved the data: see "+version.Docs+"operating/disks.md#mounted-late-moved-or-deleted").withState(
				"has lost files: restart nothing"))
		}
	}
	return found
}

func checkDisks(r *Report) (found []Finding) {
	if r.Cluster.DiskFull && len(checkLastCopies(r)) == 0 { // Such a member reports a low disk.
		found = append(found, newFinding(api.Critical, "OkapiDiskFull", "Too few members have free disk space, so writes that need space are refused.",
			"Free space on the members below, or enlarge their disks. Nothing has to be restarted.").withState(
			"refuses writes that need space: disks are full"))
	}
	for i := range r.Members {
		m := &r.Members[i]
		if m.Status == nil || m.Status.Disk.LastCopy {
			continue
		}
		d := &m.Status.Disk
		if d.Low {
			found = append(found, newFinding(api.Warning, "OkapiDiskLow",
				fmt.Sprintf("The disk of %s is nearly full: %s are free, and --disk-reserve is %s.", m.Label(), Size(d.Free), Size(d.Reserve)),
				"Free space, or enlarge the disk. To see what takes the space: du -xsh DATA-DIR/* | sort -h", "du -xsh DATA-DIR/* | sort -h"))
		}
		if len(d.Former) > 0 {
			found = append(found, newFinding(api.Note, "", fmt.Sprintf("%s keeps former data: %s.", m.Label(), strings.Join(d.Former, ", ")),
				"They take space, and may have writes that the cluster lacks. Move them to another disk: see "+version.Docs+"operating/disks.md#former-data"))
		}
		if d.DamagedLog {
			found = append(found, newFinding(api.Critical, "", "The log of "+m.Label()+" is damaged.",
				"Do not restart it until it has replaced the log. That needs free space and a quorum: see "+version.Docs+"operating/damage.md"))
		}
		if d.SnapshotError != "" && !m.Status.Corrupt { // checkData reports that.
			found = append(found, newFinding(api.Warning, "", m.Label()+" cannot write a snapshot: "+d.SnapshotError,
				"Its Raft log grows until it can. Free space, or check the disk: see "+version.Docs+"operating/disks.md"))
		}
		if d.Hangs && (!d.DamagedLog || !d.Low) { // With both, the log waits for space.
			found = append(found, newFinding(api.Critical, "", "The disk of "+m.Label()+" does not answer.",
				"Check the disk and its cable, controller or network: dmesg | tail -n 50", "dmesg | tail -n 50"))
		}
		if what := slowDisk(d, m.Answer.Status.Time); what != "" {
			found = append(found, newFinding(api.Warning, "OkapiDiskSlow", fmt.Sprintf("The disk of %s is slow: %s.", m.Label(), what),
				"See who else uses the disk: iostat -x 1. A new member can have its log on a disk of its own: --wal-dir", "iostat -x 1"))
		}
	}
	return found
}

// slowDisk says how slow a disk is at present, or was within the last hour. It is empty if the disk is fast enough. now
// is the time of the member.
func slowDisk(d *api.DiskStatus, now time.Time) string {
	latest, slowest := time.Duration(d.LatestMS)*time.Millisecond, time.Duration(d.SlowestMS)*time.Millisecond
	switch {
	case latest > slowSync:
		return fmt.Sprintf("each write to the log takes about %v at present, and clients wait for that time", latest)
	case slowest > slowSync && now.Sub(d.SlowAt) <= slowSyncAge:
		return fmt.Sprintf("one in a hundred writes to the log took %v or more since the start, and the last slow one was %s ago",
			slowest, Span(now.Sub(d.SlowAt)))
	}
	return ""
}

func checkQuotas(r *Report) (found []Finding) {
	for _, q := range r.Cluster.Quotas {
		reached := q.For == "znodes" && q.Max > 0 && float64(q.Used) > 0.98*float64(q.Max)
		for _, a := range r.Cluster.Alarms {
			reached = reached || a.Type == "NOSPACE" && q.For == "keys"
		}
		help := "Delete znodes, or raise --" + q.Flag + " on all members."
		var commands []string
		if r.isCopy(q) { // A deletion or compaction would be forwarded.
			help = "Raise --" + q.Flag + " on all members. Deleting or compacting here would change the followed source."
		} else if q.For == "keys" {
			commands = []string{r.command("compact latest"), r.command("alarm disarm")}
			help = fmt.Sprintf("Delete keys, then: %s; %s. Or raise --%s on all members.", commands[0], commands[1], q.Flag)
		}
		switch {
		case reached:
			found = append(found, newFinding(api.Critical, "OkapiQuotaReached",
				fmt.Sprintf("The %s have reached their quota (%s), so writes that need space are refused.", q.For, Size(q.Max)),
				help, commands...).withState("refuses writes that need space for "+q.For))
		case q.Max > 0 && float64(q.Used) > 0.9*float64(q.Max):
			found = append(found, newFinding(api.Warning, "OkapiQuotaNear",
				fmt.Sprintf("The %s take %s of their quota of %s.", q.For, percent(q.Used, q.Max), Size(q.Max)), help, commands...))
		}
	}
	return found
}

func checkData(r *Report) (found []Finding) {
	for _, a := range r.Cluster.Alarms {
		if a.Type == "CORRUPT" {
			found = append(found, newFinding(api.Critical, "OkapiDataDiffers",
				"Members have different data, and no version has a majority. Writes of etcd clients are refused.",
				"Choose the right version: "+version.Docs+"operating/damage.md#a-state-that-differs").withState(
				"refuses writes of etcd clients: members have different data"))
			break
		}
	}
	for i := range r.Members {
		m := &r.Members[i]
		if m.Status != nil && m.Status.Corrupt {
			found = append(found, newFinding(api.Critical, "OkapiDataCorrupt", "The data in the memory of "+m.Label()+" are corrupt.",
				"It writes no snapshots or backups. Export the data before you stop it: see "+version.Docs+"operating/damage.md#corrupt-memory"))
		}
		if m.Status != nil && m.Status.Reloads > 0 {
			found = append(found, newFinding(api.Warning, "OkapiDataReloaded", m.Label()+" had wrong data and has fetched those of the majority.",
				"Check its memory and its disk (dmesg, memtest86+, SMART), and whether it runs the same version as the others."))
		}
	}
	return found
}

func checkLimits(r *Report) (found []Finding) {
	for i := range r.Members {
		m := &r.Members[i]
		if m.Status == nil {
			continue
		}
		for _, l := range m.Status.Limits {
			if l.Max <= 0 || float64(l.Used) <= 0.9*float64(l.Max) {
				continue
			}
			help := "Or raise --" + l.Flag + " and restart the member."
			if !isFlag(l.Flag) {
				help = "Or raise LimitNOFILE of the service and restart it."
			}
			found = append(found, newFinding(api.Warning, "OkapiLimitNear",
				fmt.Sprintf("%s has used %d of %d (%s). Above that, clients are refused.", m.Label(), l.Used, l.Max, l.Flag),
				"Look for a client that opens them and never closes them. "+help))
		}
	}
	return found
}

func isFlag(limit string) bool { return !strings.Contains(limit, " ") }

// certificateSoon is how long before a certificate expires the operator should be warned.
const certificateSoon = 7 * 24 * time.Hour

func checkCertificates(r *Report) (found []Finding) {
	for i := range r.Members {
		m := &r.Members[i]
		if m.Status == nil {
			continue
		}
		for _, c := range m.Status.Certificates {
			const help = "Replace the file; no restart is needed. If something renews it automatically, see why it has not."
			whose := fmt.Sprintf("The certificate that %s shows to %s", m.Label(), toWhom(c.Port))
			switch left := c.Ends.Sub(r.At); {
			case left <= 0:
				found = append(found, newFinding(api.Critical, "OkapiCertificateExpired", whose+" has expired: nobody who checks it connects.", help))
			case left < 24*time.Hour:
				found = append(found, newFinding(api.Critical, "OkapiCertificateExpired",
					whose+" expires in "+Span(left)+". Then nobody who checks it connects.", help))
			case left < certificateSoon:
				found = append(found, newFinding(api.Warning, "OkapiCertificateExpires", whose+" expires in "+Span(left)+".", help))
			}
		}
	}
	return found
}

// toWhom returns who connects to a port.
func toWhom(port string) string {
	switch port {
	case "etcd":
		return "etcd clients"
	case "zookeeper":
		return "ZooKeeper clients"
	}
	return "other members"
}
