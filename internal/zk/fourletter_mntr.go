package zk

import (
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// mntr shows figures for monitoring, one a line: name, tab, value (org.apache.zookeeper.server.command.MonitorCommand).
// Names and meanings are ZooKeeper's. Figures that this server does not have are left out.
func (a *wordReply) mntr() {
	m, status := monitor{a}, a.srv.replica.Status()
	m.text("version", a.srv.version)
	m.text("server_state", a.mode(status.Role))
	if state := status.Role.peerState(); state != "" {
		m.text("peer_state", state)
	}
	m.traffic()
	m.state()
	m.process()
	m.disk(&status)
	m.cluster(&status)
	m.percentiles("readlatency", &a.srv.stats.reads)
	m.percentiles("updatelatency", &a.srv.stats.updates)
	m.summary("fsynctime", a.srv.logSyncs)
	if a.srv.logSyncs != nil {
		m.number("fsync_threshold_exceed_count", a.srv.logSyncs.CountAbove(slowSync)) // a name of ZooKeeper 3.5
	}
	m.summary("snapshottime", a.srv.snapshots)
	m.summary("election_time", a.srv.elections)
	m.summary("dbinittime", a.srv.loads)
	m.summary("startup_snap_load_time", a.srv.loads)
	m.watches()
}

// slowSync is how long a sync of the log may take before ZooKeeper warns (fsync.warningthresholdms).
const slowSync = time.Second

// monitor writes the lines of mntr.
type monitor struct{ *wordReply }

// traffic shows the requests of clients.
func (m monitor) traffic() {
	s := &m.srv.stats
	m.text("avg_latency", s.latencyMean())
	m.number("max_latency", s.latencyMax().Milliseconds())
	m.number("min_latency", s.latencyMin().Milliseconds())
	m.number("packets_received", s.received.Load())
	m.number("packets_sent", s.sent.Load())
	m.number("num_alive_connections", s.connections.Load())
	m.number("outstanding_requests", s.outstanding.Load())
	m.number("connection_rejected", s.rejected.Load())
	m.number("connection_drop_count", s.dropped.Load())
	m.number("auth_failed_count", s.authFailed.Load())
	m.number("connection_request_count", s.requests.Load())
	m.number("revalidate_count", s.returned.Load())
	m.number("connection_revalidate_count", s.returned.Load())
	m.number("sessionless_connections_expired", s.silent.Load())
	m.number("bytes_received_count", s.bytes.Load())
	m.sizes("client_response_size", s.replies.get)
}

// state shows the size of the data.
func (m monitor) state() {
	var nodes, ephemerals, sessions int
	var bytes int64
	// This allocates nothing for each session, because many programs may ask at a time.
	m.srv.notifier.read(func(v state.View) {
		nodes, bytes, sessions = v.NodeCount(), v.Sizes().TreeLive, v.Count().Sessions
		ephemerals = v.EphemeralCount()
	})
	watches := m.srv.notifier.stats()
	m.number("znode_count", int64(nodes))
	m.number("watch_count", int64(watches.DataWatches+watches.ChildWatches))
	m.number("ephemerals_count", int64(ephemerals))
	m.number("approximate_data_size", bytes)
	m.number("global_sessions", int64(sessions))
	m.number("local_sessions", int64(m.srv.localSessions.count()))
}

// process shows figures of the process.
func (m monitor) process() {
	open, most := m.srv.host.Descriptors()
	if open >= 0 {
		m.number("open_file_descriptor_count", open)
	}
	if most >= 0 {
		m.number("max_file_descriptor_count", most)
	}
	m.number("uptime", m.srv.clock.Now().Sub(m.srv.epoch).Milliseconds())
}

// disk shows whether the disks have free space. ZooKeeper has no such figures.
func (m monitor) disk(s *Status) {
	m.flag("disk_low", s.DiskLow)
	m.flag("disk_full", s.DiskFull)
}

// cluster shows the other members.
func (m monitor) cluster(s *Status) {
	if s.Role == RoleLeader {
		m.number("learners", int64(s.Learners))
		m.number("followers", int64(s.Learners)) // the name in ZooKeeper 3.5
		m.number("synced_followers", int64(s.SyncedFollowers))
		m.number("synced_non_voting_followers", int64(s.SyncedNonVoters))
		m.number("synced_observers", int64(s.SyncedObservers))
		m.number("pending_syncs", m.srv.syncs.pending.Load())
		if since := m.srv.stats.leadsSinceNS.Load(); since != 0 {
			m.number("leader_uptime", (m.srv.nowNS()-since)/int64(time.Millisecond))
		}
		p := &s.Proposals
		m.sizes("proposal_size", func() (last, least, most int64) { return p.BytesLast, p.BytesMin, p.BytesMax })
		// Both are the same, because a proposal is sent at once.
		for _, name := range []string{"proposal_latency", "quorum_ack_latency"} {
			m.text("avg_"+name, meanMS(time.Duration(p.TotalMS)*time.Millisecond, p.Committed))
			m.number("max_"+name, p.LongestMS)
			m.number("cnt_"+name, p.Committed)
			m.number("sum_"+name, p.TotalMS)
		}
	}
	if s.Role != RoleStandalone {
		m.number("quorum_size", int64(s.Voters))
	}
	m.number("diff_count", int64(s.LogCatchUps))
	m.number("snap_count", int64(s.SnapshotCatchUps))
	// okapi has one kind of log entry, so these figures are the same.
	for _, name := range []string{"proposal_count", "commit_count", "learner_proposal_received_count", "learner_commit_received_count"} {
		m.number(name, int64(s.Committed))
	}
	if m.srv.elections != nil {
		m.number("looking_count", m.srv.elections.Count())
	}
}

// sizes shows sizes in bytes.
func (m monitor) sizes(name string, get func() (last, least, most int64)) {
	last, least, most := get()
	m.number("last_"+name, last)
	m.number("min_"+name, least)
	m.number("max_"+name, most)
}

// watches shows how many notifications were sent, by the type of their event.
func (m monitor) watches() {
	all := m.srv.notifier.counts()
	for _, kind := range []struct {
		name string
		typ  jute.EventType
	}{
		{"node_created", jute.EventNodeCreated},
		{"node_deleted", jute.EventNodeDeleted},
		{"node_changed", jute.EventNodeDataChanged},
		{"node_children", jute.EventNodeChildrenChanged},
	} {
		m.number("cnt_"+kind.name+"_watch_count", all[kind.typ].notices)
		m.number("sum_"+kind.name+"_watch_count", all[kind.typ].connections)
	}
}

// summary shows durations in milliseconds. It shows nothing if s is nil.
func (m monitor) summary(name string, s *telemetry.Summary) {
	if s == nil {
		return
	}
	m.text("avg_"+name, meanMS(s.Total(), s.Count()))
	m.number("min_"+name, s.Min().Milliseconds())
	m.number("max_"+name, s.Max().Milliseconds())
	m.number("cnt_"+name, s.Count())
	m.number("sum_"+name, s.Total().Milliseconds())
}

// percentiles shows durations with percentiles.
func (m monitor) percentiles(name string, s *telemetry.Summary) {
	m.summary(name, s)
	for _, p := range []struct {
		name  string
		share float64
	}{{"p50_", 0.5}, {"p95_", 0.95}, {"p99_", 0.99}, {"p999_", 0.999}} {
		m.number(p.name+name, s.Quantile(p.share).Milliseconds())
	}
}

func (m monitor) flag(name string, set bool) {
	value := int64(0)
	if set {
		value = 1
	}
	m.number(name, value)
}

func (m monitor) text(name, value string)         { m.printf("zk_%s\t%s\n", name, value) }
func (m monitor) number(name string, value int64) { m.printf("zk_%s\t%d\n", name, value) }
