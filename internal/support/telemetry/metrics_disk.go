package telemetry

import "github.com/prometheus/client_golang/prometheus"

// diskMetrics measure the disk, and other slow work of a member.
type diskMetrics struct {
	// LogWrite observes the seconds of assembling a batch for the log, LogSync those of writing and syncing it.
	LogWrite, LogSync prometheus.Observer
	// LogSyncs has the values of LogSync, and Snapshots those of SnapshotWritten. They are for readers inside the
	// program.
	LogSyncs, Snapshots *Summary
	// LatestSyncs has the latest values of LogSync.
	LatestSyncs *Latest
	// Durable observes the seconds from when the log gets entries until they are on the disk.
	Durable prometheus.Observer
	// SnapshotWritten observes the seconds until a snapshot of the state is on the disk, SnapshotStored those for a
	// snapshot from another member.
	SnapshotWritten, SnapshotStored prometheus.Observer
	// Installing is 1 while a snapshot from another member replaces the state.
	Installing prometheus.Gauge
	// Backup observes the seconds of sending a backup to a client.
	Backup prometheus.Observer
	// Defragment observes the seconds of etcd's call Defragment. Defragmenting is the number of these calls that are
	// running.
	Defragment    prometheus.Observer
	Defragmenting prometheus.Gauge
}

func newDiskMetrics(f factory) diskMetrics {
	syncs, latest, snapshots := &Summary{}, &Latest{}, &Summary{}
	return diskMetrics{
		LogWrite: f.histogram("etcd_disk_wal_write_duration_seconds",
			"Time to encode a batch of the Raft log in memory. The disk gets it with the sync.", 0.001, 14),
		LogSync: observers{
			f.histogram("etcd_disk_wal_fsync_duration_seconds", "Time to write and fsync a batch of the Raft log.", 0.001, 14),
			syncs, latest,
		},
		LogSyncs: syncs, LatestSyncs: latest, Snapshots: snapshots,
		Durable: f.histogram("etcd_disk_backend_commit_duration_seconds",
			"Time until a write is durable in this member's Raft log, including the wait for earlier writes. "+
				"Unlike etcd, okapi has no database file.", 0.001, 14),
		SnapshotWritten: observers{
			f.histogram("etcd_debugging_snap_save_total_duration_seconds", "Time until a Raft snapshot is on the disk.", 0.001, 14),
			f.histogram("etcd_snap_fsync_duration_seconds",
				"The same as etcd_debugging_snap_save_total_duration_seconds: its sync is measured with the writing.", 0.001, 14),
			snapshots,
		},
		SnapshotStored: observers{
			f.histogram("etcd_snap_db_save_total_duration_seconds", "Time until a snapshot that another member sends is on the disk.", 0.1, 10),
			f.histogram("etcd_snap_db_fsync_duration_seconds",
				"The same as etcd_snap_db_save_total_duration_seconds: its sync is measured with the writing.", 0.001, 14),
		},
		Installing: f.gauge("etcd_server_snapshot_apply_in_progress_total",
			"1 while the snapshot of another member replaces this one's state, 0 otherwise."),
		Backup:        f.histogram("etcd_disk_backend_snapshot_duration_seconds", "Time to write a backup for an etcd client and to send it.", 0.01, 17),
		Defragment:    f.histogram("etcd_disk_backend_defrag_duration_seconds", "Time of Defragment, which gives free memory back to the system.", 0.1, 13),
		Defragmenting: f.gauge("etcd_disk_defrag_inflight", "Calls of Defragment that are in progress."),
	}
}
