package server

import (
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/zk"
)

// usage returns what clients use, for each protocol server. Its functions are nil for a server that does not run.
type usage struct {
	opened    <-chan struct{} // closed when clients may connect
	etcd      func() etcd.Usage
	zooKeeper func() zk.Usage
	// connections returns those of ZooKeeper clients, and disconnect ends one.
	connections func() []zk.Connection
	disconnect  func(session int64)
}

// makeMetrics creates the metrics of the member.
func (m *member) makeMetrics() {
	m.metrics = telemetry.NewMetrics(telemetry.Labels{
		Version: version.Build().Version, EtcdVersion: etcd.ServerVersion, ClusterVersion: strings.TrimSuffix(etcd.ClusterVersion, ".0"),
		MemberID: m.Identity.MemberID,
	})
	m.metrics.StateReloads.Add(float64(len(m.reloads)))
	m.metrics.Loads.Add(m.Loading)
}

// reading returns the current state of the member, for its metrics.
func (m *member) reading() telemetry.Reading {
	s := m.replica.Status()
	self, _ := s.Members.ByID(s.ID)
	voters, present := countVoters(&s)
	following, etcd := m.follower.Status(), m.etcdFollower.Status()
	r := telemetry.Reading{
		MemberID: s.ID, LeaderID: s.Leader, Learner: self.Role != command.Voter, Committed: s.Commit, Applied: s.Applied,
		LogBytes: m.Disk.Log.Written.Load(), ComparedIndex: s.Compared.Index, LastBackup: m.backedUp.Load(),
		Voters: voters, VotersPresent: present, Certificates: m.TLS.Ends(),
		PinnedViews: m.replica.Store().PinnedViews(), FilesOpen: host.OpenFiles(), FilesMax: host.MaxFiles(),
		DiskFree: s.DiskFree, DiskReserve: m.Config.DiskReserveBytes, DiskLow: s.DiskLow, DiskFull: s.DiskFull,
		FollowLag:        max(followLag(following.ConnectedAt, following.At), followLag(etcd.ConnectedAt, etcd.At)),
		ReplacedRuns:     following.ReplacedRuns || !m.replica.Store().FollowsZooKeeper() && m.zooKeeperRecords.Rejection() != nil,
		ReplacedEtcdRuns: etcd.ReplacedRuns || !m.replica.Store().FollowsEtcd() && m.etcdRecords.Rejection() != nil,
		Corrupt:          m.replica.Store().IsCorrupt(),
		FollowProblem:    following.Problem != "" && !following.ReplacedRuns || etcd.Problem != "" && !etcd.ReplacedRuns,
	}
	m.replica.Store().Read(func(v state.View) {
		settings, _ := v.Settings()
		sizes, counts := v.Sizes(), v.Count()
		r.Revision, r.CompactRevision, r.AuthRevision = v.Revision(), v.CompactRevision(), v.Auth().Revision
		record, _ := m.zooKeeperRecords.In(v)
		r.FollowDiffers = record.DiffersSince(new(v.Following())) != 0
		r.FollowProblem = r.FollowProblem || record.MayLackUpTo() != 0 && new(v.Following()).IsCopy()
		r.Keys, r.Nodes, r.Leases, r.Sessions = counts.Keys, counts.Nodes, counts.Leases, counts.Sessions
		r.KeyBytes, r.KeyQuota = sizes.Plain, boundOrNone(settings.QuotaBytes)
		r.TreeBytes, r.TreeQuota = sizes.Tree, boundOrNone(settings.TreeQuotaBytes)
		for _, a := range v.Alarms() {
			r.Alarms = append(r.Alarms, telemetry.Alarm{Member: a.Member, Type: alarmName(a.Type)})
		}
	})
	m.usage.read(&m.Config, &r)
	m.readBackups(&r)
	for _, p := range m.transport.Status() {
		r.Peers = append(r.Peers, telemetry.Peer{
			ID: p.ID, Linked: p.Linked, BytesSent: p.BytesSent, BytesReceived: p.BytesReceived,
			SendFailures: p.FramesDropped, ReceiveFailures: p.LinksBroken, Losses: p.LinksLost,
		})
	}
	return r
}

// countVoters returns the number of voters, and how many of them the leader has heard from within an election timeout.
// present is 0 if this member does not lead.
func countVoters(s *consensus.Status) (all, present int) {
	voters := s.Members.Voters()
	for _, p := range s.Following.Members {
		if p.Present && slices.Contains(voters, p.ID) {
			present++
		}
	}
	return len(voters), present
}

// read adds what clients use, and the limits that flags set for it.
func (u *usage) read(cfg *config.Config, r *telemetry.Reading) {
	limit := func(flag string, used int, most int64) {
		r.Limits = append(r.Limits, telemetry.Limit{Flag: flag, Used: used, Max: most})
	}
	select {
	case <-u.opened:
		r.Serves = true
	default:
	}
	if u.etcd != nil {
		now := u.etcd()
		r.Watches, r.WatchesBehind, r.WatchStreams, r.WatchEvents, r.WatchSends =
			now.Watches, now.WatchesBehind, now.WatchStreams, now.WatchEvents, now.WatchSends
		limit("max-client-connections", now.Connections, cfg.MaxClientConnections)
		limit("max-leases", r.Leases, cfg.MaxLeases)
	}
	if u.zooKeeper != nil {
		now := u.zooKeeper()
		r.ZooKeeperReads, r.ZooKeeperWrites = now.Reads, now.Writes
		limit("zookeeper-max-cnxns", now.Connections, cfg.ZooKeeperConnections)
		limit("zookeeper-max-sessions", r.Sessions, cfg.ZooKeeperSessions)
		limit("zookeeper-max-watches", now.Watches, cfg.ZooKeeperWatches)
	}
}

// boundOrNone returns a limit in the form of its flag. "No limit" is 0 in the settings and -1 in the flag.
func boundOrNone(setting int64) int64 {
	if setting == 0 {
		return -1
	}
	return setting
}

// alarmName returns etcd's name for a type of alarm. Clients may raise alarms of other types. These are shown by
// number, because two alarms must not look alike in metrics.
func alarmName(t command.AlarmType) string {
	switch t {
	case command.AlarmNoSpace:
		return "NOSPACE"
	case command.AlarmCorrupt:
		return "CORRUPT"
	default:
		return strconv.Itoa(int(t))
	}
}
