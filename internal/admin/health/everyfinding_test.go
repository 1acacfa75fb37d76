package health

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// wellReport returns the report of a healthy cluster with three members.
func wellReport() *Report {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	r := &Report{At: now, Flags: " --endpoints=a:1", answers: Answers{}, Cluster: api.ClusterStatus{Leader: 1, Revision: 7, Quotas: []api.Quota{
		{For: "keys", Flag: "quota-backend-bytes", Used: 10, Max: 1000}, {For: "znodes", Flag: "tree-quota-bytes", Used: 10, Max: 1000},
	}}}
	grow(r, 3)
	return r
}

// grow adds healthy members until there are n.
func grow(r *Report, n int) {
	for i := len(r.Members); i < n; i++ {
		name := fmt.Sprint("n", i+1)
		url := "http://" + name + ":2379"
		m := api.Member{ID: api.ID(i + 1), Name: name, Role: "voter", PeerURLs: []string{"http://" + name + ":2380"}, ClientURLs: []string{url}, Missing: new(uint64), Present: new(true)}
		s := &api.MemberStatus{ID: m.ID, Name: name, Version: "1.0.0", Started: r.At.Add(-time.Hour), Committed: 20_000, Applied: 20_000, Disk: api.DiskStatus{Free: 10 << 30, Reserve: 1 << 30}}
		r.Members = append(r.Members, Member{Member: m, Status: s})
		r.answers[url] = Answer{Status: api.Status{Member: *s}}
	}
}

// silence makes a member silent. present says whether the leader still hears from it.
func silence(r *Report, i int, present bool) {
	r.Members[i].Status, r.Members[i].Error, r.Members[i].Present = nil, "no answer", new(present)
}

// hide lets only the second member answer. It does not lead, so it does not know which others run.
func hide(r *Report, why string) {
	for _, i := range []int{0, 2} {
		r.Members[i].Status, r.Members[i].Error, r.Members[i].Present = nil, why, nil
	}
}

// slowSyncs makes the disk of a member slow. The last slow sync was some time ago.
func slowSyncs(r *Report, ms int64, ago time.Duration) {
	m := &r.Members[1]
	m.Status.Disk.SlowestMS, m.Status.Disk.SlowAt, m.Answer.Status.Time = ms, r.At.Add(-ago), r.At
}

// backUp gives all members --backup-to, and returns the status of the leader's backups, which are well.
func backUp(r *Report) *api.BackupStatus {
	for i := range r.Members {
		r.Members[i].Status.Backup, r.Members[i].Answer.Status.Time = &api.BackupStatus{To: "/mnt/b"}, r.At
	}
	b := r.Members[0].Status.Backup
	b.Active, b.Series, b.LagMS, b.Verified = true, "/mnt/b/20260101T000000Z-c", 2000, r.At.Add(-5*time.Hour)
	return b
}

// scenario is a change to a healthy cluster.
type scenario struct {
	name  string
	wrong func(r *Report)
}

// ills has all problems, each on both sides of its limit.
var ills = []scenario{
	{"nothing", func(*Report) {}},
	{"one down", func(r *Report) { silence(r, 2, false) }},
	{"two down", func(r *Report) { silence(r, 1, false); silence(r, 2, false) }},
	{"no leader", func(r *Report) { r.Cluster.Leader = 0 }},
	{"one of two down", func(r *Report) { r.Members = r.Members[:2]; silence(r, 1, false) }},
	{"one cannot be reached from here", func(r *Report) { silence(r, 2, true) }},
	{"one has not started", func(r *Report) { silence(r, 2, false); r.Members[2].Name = "" }},
	{"a new one catches up", func(r *Report) { silence(r, 2, true); r.Members[2].Name = "" }},
	{"one does not answer over its link", func(r *Report) {
		silence(r, 2, true)
		r.answers[Answer{Member: r.Members[2].ID}.Key()] = Answer{Err: errNotAsked}
	}},
	{"one is older", func(r *Report) { silence(r, 2, true); r.Members[2].Error = ErrOlder.Error() }},
	{"a member of another cluster", func(r *Report) {
		r.answers["http://b:2379"] = Answer{URL: "http://b:2379", Status: api.Status{Member: api.MemberStatus{ID: 9, Name: "b"}, Cluster: api.ClusterStatus{Members: []api.Member{{ID: 9}}}}}
	}},
	{"a member that was just removed", func(r *Report) {
		r.answers["http://b:2379"] = Answer{URL: "http://b:2379", Status: api.Status{Member: api.MemberStatus{ID: 9, Name: "b"}, Cluster: api.ClusterStatus{Members: []api.Member{{ID: 9}, {ID: 1}}}}}
	}},
	{"one waits", func(r *Report) { r.Members[1].Status.WaitsFor = "the rest of the data" }},
	{"lag of 5000", func(r *Report) { r.Members[1].Status.Applied = 15_000 }},
	{"lag of 5001", func(r *Report) { r.Members[1].Status.Applied = 14_999 }},
	{"disks full", func(r *Report) { r.Cluster.DiskFull = true }},
	{"disk low", func(r *Report) { r.Members[1].Status.Disk.Low = true }},
	{"disk hangs", func(r *Report) { r.Members[1].Status.Disk.Hangs = true }},
	{"syncs of 500 ms", func(r *Report) { slowSyncs(r, 500, 0) }},
	{"syncs of 501 ms", func(r *Report) { slowSyncs(r, 501, 0) }},
	{"syncs of 501 ms, an hour ago", func(r *Report) { slowSyncs(r, 501, time.Hour) }},
	{"syncs of 501 ms, longer ago", func(r *Report) { slowSyncs(r, 501, time.Hour+1) }},
	{"syncs that take 501 ms now", func(r *Report) { r.Members[1].Status.Disk.LatestMS = 501 }},
	{"quotas at 90 %", func(r *Report) { r.Cluster.Quotas[0].Used, r.Cluster.Quotas[1].Used = 900, 900 }},
	{"quotas at 90.1 %", func(r *Report) { r.Cluster.Quotas[0].Used, r.Cluster.Quotas[1].Used = 901, 901 }},
	{"quotas at 98.1 %", func(r *Report) { r.Cluster.Quotas[0].Used, r.Cluster.Quotas[1].Used = 981, 981 }},
	{"no quotas", func(r *Report) { r.Cluster.Quotas[0].Max, r.Cluster.Quotas[1].Max = -1, -1 }},
	{"alarm NOSPACE", func(r *Report) { r.Cluster.Alarms = []api.Alarm{{Member: 1, Type: "NOSPACE"}} }},
	{"alarm CORRUPT", func(r *Report) {
		r.Cluster.Alarms = []api.Alarm{{Member: 1, Type: "CORRUPT"}, {Member: 2, Type: "CORRUPT"}}
	}},
	{"reloaded", func(r *Report) { r.Members[1].Status.Reloads = 1 }},
	{"backup of 48 h ago", func(r *Report) { r.Members[1].Status.LastBackup = r.At.Add(-48 * time.Hour) }},
	{"backup of 49 h ago", func(r *Report) { r.Members[1].Status.LastBackup = r.At.Add(-49 * time.Hour) }},
	{"no backup in 48 h", func(r *Report) { r.Members[1].Status.Started = r.At.Add(-48 * time.Hour) }},
	{"no backup in 49 h", func(r *Report) { r.Members[1].Status.Started = r.At.Add(-49 * time.Hour) }},
	{"backups 60 s behind", func(r *Report) { backUp(r).LagMS = 60_000 }},
	{"backups 61 s behind", func(r *Report) { backUp(r).LagMS = 61_000 }},
	{"backups that fail", func(r *Report) { backUp(r).Problem = "no space left on device" }},
	{"backups that are 49 h behind, with a new leader", func(r *Report) {
		backUp(r)
		r.Members[1].Status.LastBackup = r.At.Add(-49 * time.Hour)
	}},
	{"backups that have failed since the start", func(r *Report) {
		*backUp(r) = api.BackupStatus{To: "/mnt/b", Active: true, LagMS: 49 * time.Hour.Milliseconds(), Problem: "permission denied"}
		r.Members[0].Status.Started = r.At.Add(-49 * time.Hour)
	}},
	{"a locked bucket", func(r *Report) { backUp(r).PruneProblem = "the object is locked" }},
	{"a leader that begins its backups", func(r *Report) { *backUp(r) = api.BackupStatus{To: "/mnt/b/"} }},
	{"a leader without --backup-to", func(r *Report) { backUp(r); r.Members[0].Status.Backup = nil }},
	{"members without the key of the backups", func(r *Report) {
		backUp(r).Encrypts = true
		r.Members[1].Status.Backup.SetupProblem = "--backup-key-file: no such file"
	}},
	{"followers with another --backup-to", func(r *Report) {
		backUp(r)
		r.Members[1].Status.Backup.To, r.Members[2].Status.Backup = "/mnt/c", nil
	}},
	{"a test of the backups that has failed", func(r *Report) { backUp(r).VerifyProblem = "another digest" }},
	{"a test of 26 h ago", func(r *Report) { backUp(r).Verified = r.At.Add(-26 * time.Hour) }},
	{"a test of 27 h ago", func(r *Report) { backUp(r).Verified = r.At.Add(-27 * time.Hour) }},
	{"no test in 26 h", func(r *Report) {
		backUp(r).Verified, r.Members[0].Status.Started = time.Time{}, r.At.Add(-26*time.Hour)
	}},
	{"no test in 27 h", func(r *Report) {
		backUp(r).Verified, r.Members[0].Status.Started = time.Time{}, r.At.Add(-27*time.Hour)
	}},
	{"limits at 90 %", func(r *Report) {
		r.Members[1].Status.Limits = []api.Limit{{Flag: "max-leases", Used: 90, Max: 100}}
	}},
	{"limits at 91 %", func(r *Report) {
		r.Members[1].Status.Limits = []api.Limit{{Flag: "max-leases", Used: 91, Max: 100}, {Flag: api.OpenFiles, Used: 9100, Max: 10_000}}
	}},
	{"4096 files", func(r *Report) { r.Members[1].Status.Limits = []api.Limit{{Flag: api.OpenFiles, Max: 4096}} }},
	{"4095 files", func(r *Report) { r.Members[1].Status.Limits = []api.Limit{{Flag: api.OpenFiles, Max: 4095}} }},
	{"certificates", func(r *Report) {
		for i, left := range []time.Duration{7 * 24 * time.Hour, 7*24*time.Hour - 1, 24 * time.Hour, 24*time.Hour - 1, 0} {
			r.Members[1].Status.Certificates = append(r.Members[1].Status.Certificates, api.Certificate{Port: []string{"etcd", "zookeeper", "peers"}[i%3], Ends: r.At.Add(left)})
		}
	}},
	{"clocks 1 s apart", func(r *Report) {
		r.Members[1].Answer.AheadLeast, r.Members[1].Answer.AheadAtMost = time.Second, time.Second
	}},
	{"clocks 1.1 s apart", func(r *Report) {
		r.Members[1].Answer.AheadLeast, r.Members[1].Answer.AheadAtMost = 1100*time.Millisecond, 2*time.Second
	}},
	{"round trips of a heartbeat", func(r *Report) {
		r.Members[0].Status.Settings = map[string]string{"heartbeat-interval": "100"}
		r.Members[0].Status.Links = []api.Link{{To: 2, Up: true, RoundTripMS: 100}}
	}},
	{"longer round trips", func(r *Report) {
		r.Members[0].Status.Settings = map[string]string{"heartbeat-interval": "100"}
		r.Members[0].Status.Links = []api.Link{{To: 2, Up: true, RoundTripMS: 101}, {To: 3}}
	}},
	{"other addresses", func(r *Report) {
		r.Members[0].ClientURLs = []string{"http://localhost:2379"}
		r.answers["http://n2:2379"], r.answers["http://n3:2379"] = Answer{Err: errors.New("refused")}, r.answers["http://n2:2379"]
	}},
	{"other versions and settings", func(r *Report) {
		r.Members[0].Status.Version, r.Members[0].Status.Settings, r.Members[1].Status.Settings = "0.9.0", map[string]string{"x": "1"}, map[string]string{"x": ""}
		r.Cluster.Disputes = []api.Dispute{{Flag: "tree-history", Value: "10m", Named: map[string]string{"n1": "10m", "n2": "1h"}}}
	}},
	{"a ZooKeeper that sends nothing, with other znodes", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Problem: "zk1:2888: connection refused", Differs: "0x100000007"}
	}},
	{"a ZooKeeper that has written elsewhere", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Server: "/var/lib/zookeeper", Unlogged: "0x7"}
	}},
	{"a ZooKeeper server that has left its ensemble", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Server: "/var/lib/zookeeper", LeftEnsemble: true}
	}},
	{"files without their ZooKeeper", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Server: "/var/lib/zookeeper", Unreached: "localhost:2181"}
	}},
	{"a ZooKeeper that sends its changes", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Server: "zk1:2888"}
	}},
	{"a replaced ZooKeeper that runs again", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Problem: "it runs again", ReplacedRuns: true}
	}},
	{"alone", func(r *Report) { r.Members = r.Members[:1] }},
	{"two voters", func(r *Report) { r.Members = r.Members[:2] }},
	{"a learner that has caught up", func(r *Report) { r.Members[2].Role = "learner" }},
	{"a learner that has not", func(r *Report) { r.Members[2].Role, r.Members[2].Missing = "learner", new(uint64(lagMax)) }},
	{"full in 15 days", func(r *Report) {
		r.Cluster.Quotas[0] = api.Quota{For: "keys", Flag: "quota-backend-bytes", Before: 0, Used: 100, Max: 1600, Since: r.At.Add(-24 * time.Hour)}
	}},
	{"full in 13 days", func(r *Report) {
		r.Cluster.Quotas[0] = api.Quota{For: "keys", Flag: "quota-backend-bytes", Before: 0, Used: 100, Max: 1400, Since: r.At.Add(-24 * time.Hour)}
	}},
	{"growth of half an hour", func(r *Report) {
		r.Cluster.Quotas[0] = api.Quota{For: "keys", Flag: "quota-backend-bytes", Before: 0, Used: 100, Max: 1400, Since: r.At.Add(-30 * time.Minute)}
	}},
	{"no growth to go by", func(r *Report) {
		day := r.At.Add(-24 * time.Hour)
		r.Cluster.Quotas = []api.Quota{
			{For: "keys", Flag: "quota-backend-bytes", Before: 100, Used: 100, Max: 101, Since: day}, {For: "keys", Before: 1, Used: 100, Max: -1, Since: day}, {For: "keys", Before: 1, Used: 100, Max: 1000},
		}
	}},
	{"growth of an hour", func(r *Report) {
		r.Cluster.Quotas[0] = api.Quota{For: "keys", Flag: "quota-backend-bytes", Before: 0, Used: 100, Max: 1400, Since: r.At.Add(-time.Hour)}
	}},
	{"learners that are not ready", func(r *Report) {
		for i, m := range r.Members {
			m.ID, m.Name, m.Role, m.ClientURLs = api.ID(i+4), fmt.Sprint("n", i+4), "learner", nil
			r.Members = append(r.Members, m)
		}
		r.Members[3].Missing, r.Members[4].Present, r.Members[5].Present = nil, nil, new(false)
	}},
	{"links without a problem", func(r *Report) {
		silence(r, 2, true)
		r.Members[0].Status.Links = []api.Link{{To: 3}, {To: 9}, {To: 2, Up: true}}
	}},
	{"round trips that differ by direction", func(r *Report) {
		r.Members[0].Status.Settings, r.Members[1].Status.Settings, r.Members[2].Status.Settings = map[string]string{"heartbeat-interval": "100"}, map[string]string{"heartbeat-interval": "90"}, map[string]string{"heartbeat-interval": "95"}
		r.Members[0].Status.Links = []api.Link{{To: 2, Up: true, RoundTripMS: 300}, {To: 3, Up: true, RoundTripMS: 92}}
		r.Members[1].Status.Links = []api.Link{{To: 1, Up: true, RoundTripMS: 91}, {To: 3, Up: true, RoundTripMS: 92}}
	}},
	{"a large member that has given memory back", func(r *Report) {
		r.Members[0].Status.Memory = api.MemoryStatus{Used: 4 << 30, Returned: 1 << 30}
	}},
	{"memory at its limits", func(r *Report) {
		r.Members[0].Status.Memory = api.MemoryStatus{Used: 1 << 30, Swapped: 16 << 20, Returned: 256 << 20}
	}},
	{"memory above them", func(r *Report) {
		r.Members[0].Status.Memory = api.MemoryStatus{Used: 1 << 30, Swapped: 17 << 20, Returned: 257 << 20}
	}},
	{"open doors", func(r *Report) {
		r.Members[0].Status.Listeners = []api.Listener{
			{For: "etcd", Address: "10.0.0.1:2379"}, {For: "peers", Address: "10.0.0.1:2380"}, {For: "zookeeper", Address: "10.0.0.1:2181"}, {For: "metrics", Address: "10.0.0.1:2381"},
			{For: "etcd", Address: "127.0.0.1:2379"}, {For: "peers", Address: "localhost:2380"}, {For: "zookeeper", Address: "[::1]:2181"}, {For: "etcd", Address: "10.0.0.2:2379", Identified: true},
			{For: "registry", Address: "10.0.0.1:8500"}, {For: "observers", Address: "0.0.0.0:2888"}, {For: "admin", Address: "0.0.0.0:8080"},
		}
	}},
	{"open doors, with authentication", func(r *Report) {
		r.Cluster.Authentication = true
		r.Members[0].Status.Listeners = []api.Listener{{For: "etcd", Address: "10.0.0.1:2379"}, {For: "etcd", Address: "10.0.0.2:2379", TLS: true}, {For: "registry", Address: "10.0.0.1:8500"}}
	}},
	{"one down, whose name a shell would run", func(r *Report) { silence(r, 2, false); r.Members[2].Name = "n3;date" }},
	{"one down, whose name is a flag", func(r *Report) { silence(r, 2, false); r.Members[2].Name = "--yes" }},
	{"a learner whose name a shell would run", func(r *Report) { r.Members[2].Role, r.Members[2].Name = "learner", "$(date)" }},
	{"a server of a zoo.cfg down", func(r *Report) { silence(r, 2, false); r.Members[2].Name, r.Members[2].ClientURLs = "server.3", nil }},
	{"two down, and no leader", func(r *Report) { silence(r, 1, false); silence(r, 2, false); r.Cluster.Leader = 0 }},
	{"one of two down, and no leader", func(r *Report) { r.Members = r.Members[:2]; silence(r, 1, false); r.Cluster.Leader = 0 }},
	{"two of five down", func(r *Report) { grow(r, 5); silence(r, 3, false); silence(r, 4, false) }},
	{"only a follower answers", func(r *Report) { hide(r, "no answer") }},
	{"members of two other clusters", func(r *Report) {
		for i, name := range []string{"b", "c"} {
			id := api.ID(8 + i)
			r.answers[name] = Answer{URL: "http://" + name + ":2379", Status: api.Status{Member: api.MemberStatus{ID: id, Name: name}, Cluster: api.ClusterStatus{Members: []api.Member{{ID: id}}}}}
		}
	}},
	{"one member without the key of the backups", func(r *Report) { backUp(r).Encrypts, r.Members[1].Status.Backup.Encrypts = true, true }},
	{"certificates at all ports", func(r *Report) {
		for _, port := range []string{"etcd", "zookeeper", "peers"} {
			for _, left := range []time.Duration{0, time.Hour, 48 * time.Hour} {
				r.Members[1].Status.Certificates = append(r.Members[1].Status.Certificates, api.Certificate{Port: port, Ends: r.At.Add(left)})
			}
		}
	}},
	{"an etcd that sends nothing", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Etcd: &api.FollowingEtcd{Phase: "following", Problem: "connection refused"}}
	}},
	{"a silent ZooKeeper, and a replaced etcd without its alarm", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Server: "zk1:2888", BehindMS: 15_000, Etcd: &api.FollowingEtcd{Problem: "its alarm is gone"}}
	}},
	{"cutovers that have not ended", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{
			Cutover: &api.Cutover{Action: "undo"}, Etcd: &api.FollowingEtcd{Cutover: &api.Cutover{Action: "finish", Problem: "let the etcd take writes: timeout"}},
		}
	}},
	{"quotas of a copy of an etcd", func(r *Report) {
		r.Cluster.Quotas[0].Used, r.Cluster.Quotas[1].Used = 901, 901
		r.Members[1].Status.Following = &api.Following{Etcd: &api.FollowingEtcd{Phase: "following"}}
	}},
	{"quotas of a copy of a ZooKeeper", func(r *Report) {
		r.Cluster.Quotas[0].Used, r.Cluster.Quotas[1].Used = 901, 901
		r.Members[1].Status.Following = &api.Following{Phase: "following"}
	}},
	{"a rejected source", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Rejected: true, Problem: "it was restored"}
	}},
	{"writes at a replaced source", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Rejected: true, Problem: "it ran alone"}
	}},
	{"Consul's checks after a rollback", func(r *Report) {
		r.Members[1].Status.Following = &api.Following{Etcd: &api.FollowingEtcd{StoppedChecks: true}}
	}},
	{"the old servers have not restarted after a rollback", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Phase: "following", Problem: api.ProblemUnfinishedRollback}
	}},
	{"one of two refused servers has connected since", func(r *Report) {
		refused := []api.RefusedServer{{Number: 1, Problem: "it is a voter"}, {Number: 2, Problem: "it is a voter"}}
		r.Members[0].Status.Following = &api.Following{Observers: []api.FollowingServer{{Number: 1}}, Refused: refused[1:]}
		r.Members[1].Status.Following = &api.Following{Refused: refused}
	}},
	{"a member cannot forward", func(r *Report) { r.Members[1].Status.Following = &api.Following{ForwardProblem: "connection refused"} }},
	{"a full etcd", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Etcd: &api.FollowingEtcd{NoSpace: true}}
	}},
	{"data of its own", func(r *Report) { r.Members[0].Status.Following = &api.Following{NotEmpty: true} }},
	{"a replaced ZooKeeper without clients", func(r *Report) { r.Members[0].Status.Following = &api.Following{Unstopped: true} }},
	{"damaged log", func(r *Report) { r.Members[0].Status.Disk.DamagedLog = true }},
	{"corrupt memory", func(r *Report) {
		r.Members[0].Status.Corrupt, r.Members[0].Status.Disk.SnapshotError = true, "the data in this member's memory are corrupt"
	}},
	{"a snapshot fails", func(r *Report) { r.Members[0].Status.Disk.SnapshotError = "no space left on device" }},
	{"last copy", func(r *Report) {
		r.Cluster.DiskFull, r.Members[0].Status.Disk = true, api.DiskStatus{Low: true, DamagedLog: true, LastCopy: true}
	}},
	{"a second cluster at the same addresses", func(r *Report) { silence(r, 2, false); r.Members[0].Status.Rivals = []string{"n3"} }},
	{"two members with one name", func(r *Report) { r.Members[2].Name = "n1" }},
	{"former data", func(r *Report) { r.Members[0].Status.Disk.Former = []string{"okapi.former"} }},
	{"a replaced etcd that gets writes", func(r *Report) {
		r.Members[0].Status.Following = &api.Following{Etcd: &api.FollowingEtcd{ReplacedRuns: true}}
	}},
	{"foreign: one down", func(r *Report) { r.Foreign = true; silence(r, 2, false) }},
	{"foreign: only a follower answers", func(r *Report) { r.Foreign = true; hide(r, "no answer") }},
	{"foreign: alarm NOSPACE", func(r *Report) { r.Foreign, r.Cluster.Alarms = true, []api.Alarm{{Member: 1, Type: "NOSPACE"}} }},
	{"foreign: an etcd without metrics", func(r *Report) {
		r.Foreign, r.Members[1].Status.Incomplete = true, "Its metrics have the rest, and cannot be read: 404."
	}},
	{"foreign: two ZooKeepers without mntr", func(r *Report) {
		const why = "it does not permit the four-letter word mntr, and its AdminServer does not answer at port 8080: " +
			"write 4lw.commands.whitelist=srvr,mntr,cons,dump into zoo.cfg, and restart the server"
		r.Foreign, r.Members[1].Status.Incomplete, r.Members[2].Status.Incomplete = true, why, why
	}},
}

func isLocal(url string) bool { return strings.Contains(url, "localhost") }

// TestEveryFinding compares the texts of status and doctor for each problem, and their commands, with
// testdata/findings.txt. On the other side of a limit, there must be no text.
func TestEveryFinding(t *testing.T) {
	var out strings.Builder
	for _, ill := range ills {
		r := wellReport()
		ill.wrong(r)
		found := r.CheckThoroughly(isLocal).Findings
		fmt.Fprintf(&out, "%s\n", ill.name)
		for _, f := range found {
			fmt.Fprintf(&out, "    %s %s [%s] %s\n        %s\n", f.Severity, f.Alert, f.state, f.What, f.Do)
			for _, command := range f.Commands {
				fmt.Fprintf(&out, "        $ %s\n", command)
				if !strings.Contains(f.Do, command) {
					t.Errorf("%s: the command %q is not a part of %q", ill.name, command, f.Do)
				}
			}
		}
	}
	goldenfile.Compare(t, "testdata/findings.txt", out.String(), "Read the new texts as an operator who has the problem.")
}
