package telemetry

import "github.com/prometheus/client_golang/prometheus"

// appliedMetrics count the results of applied commands.
type appliedMetrics struct {
	// Puts, Deletes and Ranges count successful operations of etcd's API, including those in txns. Txns counts the
	// requests with more than one operation. Every member counts the puts and deletes that it applies, and the ranges
	// that it answers.
	Puts, Deletes, Ranges, Txns prometheus.Counter
	// PutBytes is the total size of the keys and values of all puts.
	PutBytes prometheus.Gauge
	// Apply observes the seconds of applying an entry. SlowApplies counts the slow ones.
	Apply       prometheus.Observer
	SlowApplies prometheus.Counter
	// Compaction observes the milliseconds of applying an entry with a compaction. CompactedAt is the time of the last
	// one, in seconds since 1970.
	Compaction  prometheus.Observer
	CompactedAt prometheus.Gauge
	// LeasesGranted, LeasesRevoked and LeasesExpired count leases. LeasesExpired also counts sessions. LeaseTTLs
	// observes the TTLs of granted leases, in seconds.
	LeasesGranted, LeasesRevoked, LeasesExpired prometheus.Counter
	LeaseTTLs                                   prometheus.Observer
	// LearnersPromoted counts learners that became voters.
	LearnersPromoted prometheus.Counter
	// Expirations counts leases, sessions and znodes that have expired.
	Expirations prometheus.Counter
}

func newAppliedMetrics(f factory) appliedMetrics {
	return appliedMetrics{
		Puts: f.counterTwice("etcd_mvcc_put_total", "etcd_debugging_mvcc_put_total", "Puts of etcd clients that this member has applied, "+
			"including those in txns."),
		Deletes: f.counterTwice("etcd_mvcc_delete_total", "etcd_debugging_mvcc_delete_total", "Deletes of etcd clients that this member has "+
			"applied, including those in txns. Expiry is not counted."),
		Ranges: f.counterTwice("etcd_mvcc_range_total", "etcd_debugging_mvcc_range_total", "Ranges that this member has served, and those in txns "+
			"that it has applied."),
		Txns:     f.counterTwice("etcd_mvcc_txn_total", "etcd_debugging_mvcc_txn_total", "Txns with more than one operation."),
		PutBytes: f.gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Size of the keys and values of all puts that this member has applied."),
		Apply: f.histogramVec("etcd_server_apply_duration_seconds",
			"Time to apply a Raft log entry with all its commands (op batch), once it is committed.",
			0.0001, 20, "version", "op", "success").WithLabelValues("v3", "batch", "true"),
		SlowApplies: f.counter("etcd_server_slow_apply_total", "Raft log entries that took longer than --warning-apply-duration to apply."),
		Compaction: f.histogram("etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
			"Time to apply a Raft log entry with a compaction. Memory is freed later.", 100, 14),
		CompactedAt: f.gauge("etcd_debugging_mvcc_db_compaction_last",
			"When this member last applied a compaction, in seconds since 1970; 0 if it has not since its start."),
		LeasesGranted: f.counter("etcd_debugging_lease_granted_total", "Leases that were granted."),
		LeasesRevoked: f.counter("etcd_debugging_lease_revoked_total", "Leases that clients have revoked."),
		LeasesExpired: f.counterTwice("etcd_debugging_server_lease_expired_total",
			"etcd_server_lease_expired_total", "Leases, and sessions of ZooKeeper clients, that have expired."),
		LeaseTTLs:        f.histogram("etcd_debugging_lease_ttl_total", "TTLs of the leases that were granted, in seconds.", 1, 24),
		LearnersPromoted: f.counter("etcd_server_learner_promote_successes", "Promotions to voter, including automatic ones. Every member counts them."),
		Expirations:      f.counter("etcd_debugging_store_expires_total", "Leases, sessions, containers and TTL nodes that have expired."),
	}
}
