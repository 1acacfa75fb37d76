package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Reading has the state of a member at one moment. It is read when metrics are collected, and not kept up to date.
type Reading struct {
	MemberID uint64
	// LeaderID is 0 if no leader is known.
	LeaderID uint64
	Learner  bool
	// Serves says that this member serves clients.
	Serves bool
	// Voters is the number of voters. VotersPresent is the number of voters that the leader has heard from recently,
	// including itself. It is 0 on other members.
	Voters, VotersPresent int
	// Committed and Applied are indexes of the log.
	Committed, Applied uint64
	// LogBytes is how many bytes this process has written to the log.
	LogBytes uint64
	// DiskFree is the free space on the disk of the data directory in bytes, or -1 if it is not known. If it is below
	// DiskReserve, the disk is low. DiskFull says that the cluster refuses writes that need space.
	DiskFree, DiskReserve int64
	DiskLow, DiskFull     bool
	// Corrupt says that the last snapshot or backup has found the state corrupt.
	Corrupt bool

	// FollowLag is how many seconds ago the followed ZooKeeper or etcd last said that it has sent everything. It is -1
	// on members without a connection to one. FollowProblem says that this member should have a connection and has
	// none, and FollowDiffers that some znodes are not as they are there. ReplacedRuns says that the cluster has
	// replaced a ZooKeeper, and that a server there leads again.
	FollowLag                                  float64
	FollowProblem, FollowDiffers, ReplacedRuns bool
	// ReplacedEtcdRuns says that clients write to an etcd that the cluster has replaced.
	ReplacedEtcdRuns bool

	// ComparedIndex is the index of the entry after which this member last compared its state with the others.
	ComparedIndex uint64

	// LastBackup is when this process last sent a complete backup, in seconds since 1970. It is 0 if it has sent none.
	LastBackup int64
	// BackupWanted says that this member has --backup-to. BackupLag is how many seconds ago the backups there last had
	// everything; -1 if this member does not make them. BackupProblem says that files cannot be written.
	BackupWanted, BackupProblem bool
	BackupLag                   float64
	// BackupUnpruned says that old files cannot be removed.
	BackupUnpruned bool
	// BackupVerified is when they were last restored and found right, in seconds since 1970; 0 for never. BackupWrong
	// says that the last test has failed.
	BackupVerified int64
	BackupWrong    bool

	// Revision and CompactRevision are etcd's. AuthRevision is the revision of users and roles.
	Revision, CompactRevision int64
	AuthRevision              uint64
	// PinnedViews is the number of old views that are pinned for readers.
	PinnedViews int
	// FilesOpen is the number of open files of the process, FilesMax the limit. Either is -1 if it is not known.
	FilesOpen, FilesMax int64
	// Keys is the number of plain keys, Nodes of znodes, Leases of etcd clients' leases, and Sessions of ZooKeeper
	// clients' sessions.
	Keys, Nodes, Leases, Sessions int
	// KeyBytes and TreeBytes are logical sizes. KeyQuota and TreeQuota are their limits, or -1 for no limit.
	KeyBytes, KeyQuota, TreeBytes, TreeQuota int64

	// Watches is the number of watches of this member's etcd clients. WatchesBehind is how many of them still read
	// history. WatchStreams is the number of their streams.
	Watches, WatchesBehind, WatchStreams int
	// WatchEvents is the number of events that were sent to these watches.
	WatchEvents int64
	// WatchSends has the durations of sending. It is nil if no etcd clients are served.
	WatchSends *WatchSends
	// ZooKeeperReads and ZooKeeperWrites have the durations of requests of ZooKeeper clients. They are nil if none are
	// served.
	ZooKeeperReads, ZooKeeperWrites *Summary

	Limits       []Limit
	Certificates []Certificate
	Alarms       []Alarm
	Peers        []Peer
}

// WatchSends has the durations of sending on watch streams: for responses with events, for each event in them, for
// answers to requests, and for progress notifications.
type WatchSends struct{ Events, Event, Answers, Progress Summary }

// Limit is how much clients use of something that a flag limits.
type Limit struct {
	// Flag is the name of the flag, without dashes.
	Flag string
	Used int
	Max  int64
}

// Certificate is a certificate of this member and the time when it expires. Port is etcd, zookeeper or peers.
type Certificate struct {
	Port string
	Ends time.Time
}

// Alarm is an active alarm. Type is NOSPACE or CORRUPT.
type Alarm struct {
	Member uint64
	Type   string
}

// Peer has the state of the connections with another member. The numbers count since the start.
type Peer struct {
	ID uint64
	// Linked says that frames can be sent now.
	Linked                   bool
	BytesSent, BytesReceived uint64
	// SendFailures counts dropped frames. ReceiveFailures counts broken connections from the member, and Losses those
	// to it.
	SendFailures, ReceiveFailures, Losses uint64
}

// figure is a metric without labels whose value comes from a Reading.
type figure struct {
	name, help string
	kind       prometheus.ValueType
	value      func(*Reading) float64
}

// figures is the table of these metrics. Some only grow and are gauges, because they are in etcd.
var figures = []figure{
	{"etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.LeaderID != 0) }},
	{"etcd_server_is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.LeaderID == r.MemberID) }},
	{"etcd_server_is_learner", "1 if this member is a learner or an observer, 0 if it is a voter.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.Learner) }},
	{"okapi_serves_clients", "1 if this member serves clients. " +
		"0 while it waits, or after its data differed too often: the server log says why.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.Serves) }},
	{"okapi_voters", "Voters in the cluster.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Voters) }},
	{"okapi_voters_present", "Voters that the leader has heard from within an election timeout, itself included; 0 if this member does not lead.",
		prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.VotersPresent) }},
	{"etcd_server_proposals_committed_total", "Index of the last committed Raft log entry. One entry can have many writes.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Committed) }},
	{"etcd_server_proposals_applied_total", "Index of the last Raft log entry that this member has applied. " +
		"One entry can have many writes.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Applied) }},
	{"etcd_server_quota_backend_bytes", "Limit for the logical size of the plain keys; -1 for none.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.KeyQuota) }},
	{"etcd_disk_wal_write_bytes_total", "Total number of bytes written in WAL.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.LogBytes) }},
	{"etcd_mvcc_db_total_size_in_bytes", "Logical size of the plain keys with their history, which the quota limits.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.KeyBytes) }},
	{"etcd_debugging_mvcc_db_total_size_in_bytes", "The same as etcd_mvcc_db_total_size_in_bytes, under etcd 3.4's name.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.KeyBytes) }},
	{"etcd_mvcc_db_total_size_in_use_in_bytes", "The same as etcd_mvcc_db_total_size_in_bytes: there is nothing to defragment.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.KeyBytes) }},
	{"etcd_debugging_mvcc_keys_total", "Number of plain keys, without znodes.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Keys) }},
	{"etcd_debugging_mvcc_current_revision", "The current revision of store.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Revision) }},
	{"etcd_debugging_mvcc_compact_revision", "Revision of the last compaction; -1 if there was none.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.CompactRevision) }},
	{"etcd_debugging_mvcc_db_compaction_keys_total",
		"Revisions that compactions have dropped. Unlike etcd, okapi does not count the keys in them.", prometheus.CounterValue,
		func(r *Reading) float64 { return float64(max(0, r.CompactRevision)) }},
	{"etcd_debugging_auth_revision", "The revision of users and roles.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.AuthRevision) }},
	{"etcd_mvcc_db_open_read_transactions", "Old states that are kept for long reads, backups and watches.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.PinnedViews) }},
	{"os_fd_used", "Files and connections that the process has open; -1 if unknown.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.FilesOpen) }},
	{"os_fd_limit", "How many files and connections the process may have open; -1 if there is no limit, or the system does not tell.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.FilesMax) }},
	{"etcd_debugging_mvcc_watcher_total", "Watches of etcd clients on this member.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Watches) }},
	{"etcd_debugging_mvcc_slow_watcher_total", "Watches of etcd clients that catch up with history.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.WatchesBehind) }},
	{"etcd_debugging_mvcc_watch_stream_total", "Streams with watches of etcd clients.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.WatchStreams) }},
	{"etcd_debugging_mvcc_events_total", "Events that this member has sent to watches of etcd clients.", prometheus.CounterValue,
		func(r *Reading) float64 { return float64(r.WatchEvents) }},
	{"okapi_disk_free_bytes", "Bytes that are free on the disk of the data directory; -1 if unknown.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.DiskFree) }},
	{"okapi_disk_reserve_bytes", "Free bytes below which the disk of this member is low; 0 turns that off.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.DiskReserve) }},
	{"okapi_disk_low", "1 if the disk of this member is low, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.DiskLow) }},
	{"okapi_disk_full", "1 if too few members have free disk space, so that writes that need space are refused, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.DiskFull) }},
	{"okapi_state_corrupt", "1 if the last snapshot or backup has found the data in memory corrupt, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.Corrupt) }},
	{"okapi_follow_lag_seconds",
		"Seconds since the followed ZooKeeper or etcd last said that it has sent everything; -1 on members without a connection to one.", prometheus.GaugeValue,
		func(r *Reading) float64 { return r.FollowLag }},
	{"okapi_follow_problem", "1 if this member should get the changes of the followed ZooKeeper or etcd and does not, " +
		"or if the copy may lack writes of a standalone ZooKeeper; 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.FollowProblem) }},
	{"okapi_replaced_zookeeper_runs", "1 if a ZooKeeper that the cluster has replaced runs and may have clients, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.ReplacedRuns) }},
	{"okapi_replaced_etcd_runs", "1 if clients write to an etcd that the cluster has replaced, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.ReplacedEtcdRuns) }},
	{"okapi_follow_differs", "1 if some znodes are not as they are in the followed ZooKeeper, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.FollowDiffers) }},
	{"okapi_state_compared_index",
		"The Raft log entry after which this member last compared its state with that of the voters; 0 if it has not yet.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.ComparedIndex) }},
	{"okapi_last_backup_timestamp_seconds",
		"When this process last sent a complete backup to a client, or brought --backup-to up to " +
			"date, in seconds since 1970; 0 for never.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.LastBackup) }},
	{"okapi_backup_enabled", "1 if this member has --backup-to, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.BackupWanted) }},
	{"okapi_backup_lag_seconds", "Seconds since --backup-to was last up to date; -1 on members that do not make the backups.", prometheus.GaugeValue,
		func(r *Reading) float64 { return r.BackupLag }},
	{"okapi_backup_problem", "1 if this member cannot write files in --backup-to, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.BackupProblem) }},
	{"okapi_backup_prune_failed", "1 if this member cannot remove old files in --backup-to, 0 otherwise. " +
		"That is normal with object locks.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.BackupUnpruned) }},
	{"okapi_backup_verified_timestamp_seconds", "When the newest backup was last verified by a test restore, in seconds since 1970; 0 for never, and " +
		"on members that do not make the backups.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.BackupVerified) }},
	{"okapi_backup_verify_failed", "1 if the last test of the newest backup has failed, 0 otherwise.", prometheus.GaugeValue,
		func(r *Reading) float64 { return oneIf(r.BackupWrong) }},
	{"okapi_tree_size_bytes", "Logical size of the znodes with their history.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.TreeBytes) }},
	{"okapi_tree_quota_bytes", "Limit for the logical size of the znodes; -1 for none.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.TreeQuota) }},
	{"okapi_tree_nodes", "Number of znodes.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Nodes) }},
	{"okapi_sessions", "Number of sessions of ZooKeeper clients in the cluster.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Sessions) }},
	{"okapi_leases", "Number of leases of etcd clients in the cluster.", prometheus.GaugeValue,
		func(r *Reading) float64 { return float64(r.Leases) }},
}

func oneIf(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// CollectFrom calls read whenever metrics are collected, and shows the result. Call it once.
func (m *Metrics) CollectFrom(read func() Reading) {
	w := &readingCollector{read: read, figures: make([]*prometheus.Desc, len(figures))}
	for i, f := range figures {
		w.figures[i] = prometheus.NewDesc(f.name, f.help, nil, nil)
	}
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	w.alarms = desc("etcd_debugging_server_alarms",
		"1 for each active alarm, by member and type.",
		"server_id", "alarm_type")
	w.active = desc("etcd_network_active_peers", "1 for each peer that this member is connected to.", "Local", "Remote")
	w.known = desc("etcd_network_known_peers", "1 for each member of the cluster.", "Local", "Remote")
	w.lost = desc("etcd_network_disconnected_peers_total", "The total number of disconnected peers.", "Local", "Remote")
	w.sent = desc("etcd_network_peer_sent_bytes_total", "Bytes sent to a peer, without Raft snapshots.", "To")
	w.received = desc("etcd_network_peer_received_bytes_total", "Bytes received from a peer, without Raft snapshots.", "From")
	w.sendFailures = desc("etcd_network_peer_sent_failures_total", "Messages to a peer that were dropped.", "To")
	w.receiveFailures = desc("etcd_network_peer_received_failures_total", "Connections from a peer that broke.", "From")
	w.used = desc("okapi_limit_used", "Connections, sessions, leases or watches in use, by the flag that limits them. A watch with a long path "+
		"counts as several.", "flag")
	w.most = desc("okapi_limit_max", "The limit that the flag sets.", "flag")
	w.ends = desc("okapi_certificate_expiry_timestamp_seconds",
		"When the certificate of a port (etcd, zookeeper or peers) expires, in seconds since 1970.", "port")
	for i, s := range []struct{ what, help string }{
		{"watch_stream_duration", "Time to send events to a watch, or to several that get the same events. Sampled."},
		{"watch_stream_duration_per_event", "Time to send events to watches, per event. Sampled."},
		{"control_stream_duration", "Time to send the response to a watch request. Sampled."},
		{"progress_duration", "Time to send a progress notification. Sampled."},
	} {
		w.sends[i] = desc("etcd_debugging_server_watch_send_loop_"+s.what+"_seconds", s.help)
	}
	w.took = desc("okapi_zookeeper_request_duration_seconds",
		"Latency of ZooKeeper requests, by kind: read or write. The four-letter word srst resets it.", "kind")
	m.registry.MustRegister(w)
}

// readingCollector is the collector for CollectFrom.
type readingCollector struct {
	read    func() Reading
	figures []*prometheus.Desc

	alarms, active, known, lost                   *prometheus.Desc
	sent, received, sendFailures, receiveFailures *prometheus.Desc
	used, most, ends, took                        *prometheus.Desc
	sends                                         [4]*prometheus.Desc
}

// Describe implements prometheus.Collector.
func (w *readingCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range w.figures {
		to <- d
	}
	for _, d := range append(w.sends[:], w.alarms, w.active, w.known, w.lost, w.sent,
		w.received, w.sendFailures, w.receiveFailures, w.used, w.most, w.ends, w.took) {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (w *readingCollector) Collect(to chan<- prometheus.Metric) {
	r := w.read()
	for i := range figures {
		to <- prometheus.MustNewConstMetric(w.figures[i], figures[i].kind, figures[i].value(&r))
	}
	for _, a := range r.Alarms {
		to <- prometheus.MustNewConstMetric(w.alarms, prometheus.GaugeValue, 1, memberLabel(a.Member), a.Type)
	}
	w.collectClients(&r, to)
	local := memberLabel(r.MemberID)
	to <- prometheus.MustNewConstMetric(w.known, prometheus.GaugeValue, 1, local, local) // etcd does this too.
	for i := range r.Peers {
		p := &r.Peers[i]
		id := memberLabel(p.ID)
		to <- prometheus.MustNewConstMetric(w.active, prometheus.GaugeValue, oneIf(p.Linked), local, id)
		to <- prometheus.MustNewConstMetric(w.known, prometheus.GaugeValue, 1, local, id)
		to <- prometheus.MustNewConstMetric(w.lost, prometheus.CounterValue, float64(p.Losses), local, id)
		to <- prometheus.MustNewConstMetric(w.sent, prometheus.CounterValue, float64(p.BytesSent), id)
		to <- prometheus.MustNewConstMetric(w.received, prometheus.CounterValue, float64(p.BytesReceived), id)
		to <- prometheus.MustNewConstMetric(w.sendFailures, prometheus.CounterValue, float64(p.SendFailures), id)
		to <- prometheus.MustNewConstMetric(w.receiveFailures, prometheus.CounterValue, float64(p.ReceiveFailures), id)
	}
}

// collectClients shows the requests of clients, and how much of the limits is used.
func (w *readingCollector) collectClients(r *Reading, to chan<- prometheus.Metric) {
	for _, l := range r.Limits {
		to <- prometheus.MustNewConstMetric(w.used, prometheus.GaugeValue, float64(l.Used), l.Flag)
		to <- prometheus.MustNewConstMetric(w.most, prometheus.GaugeValue, float64(l.Max), l.Flag)
	}
	for _, c := range r.Certificates {
		to <- prometheus.MustNewConstMetric(w.ends, prometheus.GaugeValue, float64(c.Ends.Unix()), c.Port)
	}
	for _, kind := range []struct {
		name string
		took *Summary
	}{{"read", r.ZooKeeperReads}, {"write", r.ZooKeeperWrites}} {
		if kind.took != nil {
			count, buckets := kind.took.histogram()
			to <- prometheus.MustNewConstHistogram(w.took, count, kind.took.Total().Seconds(), buckets, kind.name)
		}
	}
	if s := r.WatchSends; s != nil {
		for i, took := range []*Summary{&s.Events, &s.Event, &s.Answers, &s.Progress} {
			count, buckets := took.histogram()
			to <- prometheus.MustNewConstHistogram(w.sends[i], count, took.Total().Seconds(), buckets)
		}
	}
}
