package api

import "time"

// Status is the status of a member, and of the cluster as far as the member knows.
type Status struct {
	// Time is the time of the member's clock.
	Time    time.Time     `json:"time"`
	Member  MemberStatus  `json:"member"`
	Cluster ClusterStatus `json:"cluster"`
	// Forwards is as in Members.
	Forwards bool `json:"forwards,omitempty"`
}

// MemberStatus is what a member knows about itself.
type MemberStatus struct {
	ID      ID        `json:"id"`
	Name    string    `json:"name"`
	Version string    `json:"version"`
	Started time.Time `json:"started"`
	// WaitsFor says why no clients are served yet, as text for people. It is empty if clients are served.
	WaitsFor string `json:"waits_for,omitempty"`
	// Rivals names the servers that may have client data of another cluster, and have this member in their list.
	Rivals []string `json:"rivals,omitempty"`
	// Incomplete says why a ZooKeeper or an etcd does not say all of this, and which setting helps, as text for people.
	// It is empty for members of okapi.
	Incomplete string `json:"incomplete,omitempty"`
	// Understands is the highest feature level that the member's version supports.
	Understands uint64 `json:"understands"`
	// Committed and Applied are indexes of the log, as far as the member knows.
	Committed uint64 `json:"committed"`
	Applied   uint64 `json:"applied"`
	// Compared is the result of the last comparison of the member's data with the others. It is empty if there was
	// none. Reloads is how often the member has fetched the data of another one, because its own were wrong.
	Compared string `json:"compared,omitempty"`
	Reloads  int    `json:"reloads,omitempty"`

	Disk   DiskStatus   `json:"disk"`
	Memory MemoryStatus `json:"memory"`
	// EtcdClients and ZooKeeperClients are numbers of connections. An etcd does not say it: EtcdClients is -1.
	EtcdClients      int `json:"etcd_clients"`
	ZooKeeperClients int `json:"zookeeper_clients"`
	// Limits are the limits of settings, and how much of them is used. OpenFiles is a limit of the system.
	Limits       []Limit       `json:"limits,omitempty"`
	Certificates []Certificate `json:"certificates,omitempty"`
	// Corrupt says that the data in the member's memory do not match their digest. It writes no snapshots or backups.
	Corrupt bool `json:"corrupt,omitempty"`
	// LastBackup is when this member last sent a complete backup. It is zero if it has not sent one since its start.
	LastBackup time.Time `json:"last_backup,omitzero"`
	// Backup is nil if the member has no --backup-to.
	Backup *BackupStatus `json:"backup,omitempty"`
	// Following says which ZooKeeper the cluster follows. Only the leader knows whether there is a problem.
	Following *Following `json:"following,omitempty"`
	// ServerLine is the line for this member in the zoo.cfg of a ZooKeeper's server that follows the cluster as an
	// observer. It is empty if none can.
	ServerLine string     `json:"server_line,omitempty"`
	Links      []Link     `json:"links,omitempty"`
	Listeners  []Listener `json:"doors,omitempty"`
	// Settings are the settings, by flag, that each member has for itself but that should be the same on all members.
	Settings map[string]string `json:"settings,omitempty"`
}

// BackupStatus is the status of the backups that members make by themselves.
type BackupStatus struct {
	// To is the member's --backup-to.
	To string `json:"to"`
	// Encrypts says that it has --backup-key-file. SetupProblem is why it cannot use that file or the place.
	Encrypts     bool   `json:"encrypts,omitempty"`
	SetupProblem string `json:"setup_problem,omitempty"`
	// Active says that this member makes the backups, because it leads. The other fields are set only then.
	Active bool `json:"active"`
	// Series is the folder of this cluster's backups. It is empty until the place has answered.
	Series string `json:"series,omitempty"`
	// LagMS is how long ago the backups last had everything.
	LagMS int64 `json:"lag_ms,omitempty"`
	// Verified is when a member last restored them and found them right; zero for never.
	Verified time.Time `json:"verified,omitzero"`
	// Problem is why files cannot be written, and VerifyProblem why the last test has failed.
	Problem       string `json:"problem,omitempty"`
	VerifyProblem string `json:"verify_problem,omitempty"`
	// PruneProblem is why old files cannot be removed.
	PruneProblem string `json:"prune_problem,omitempty"`
}

// DiskStatus is the status of the disks with a member's data.
type DiskStatus struct {
	// Free is the free space in bytes, or -1 if it is not known. If it is below Reserve, the disk is Low.
	Free    int64 `json:"free"`
	Reserve int64 `json:"reserve"`
	Low     bool  `json:"low,omitempty"`
	Hangs   bool  `json:"hangs,omitempty"`
	// HistorySince is from when on the disk has all changes, and HistoryBytes the size of what was kept for that. It is
	// zero if none are kept.
	HistorySince time.Time `json:"history_since,omitzero"`
	HistoryBytes int64     `json:"history_bytes,omitempty"`
	// Forgets says that files may still have a value that the cluster has forgotten. The member is removing them.
	Forgets bool `json:"forgets,omitempty"`
	// DamagedLog says that the member could not start again. It is replacing a damaged or deleted file.
	DamagedLog bool `json:"damaged_log,omitempty"`
	// SnapshotError says why the member could not write its last Raft snapshot.
	SnapshotError string `json:"snapshot_error,omitempty"`
	// LastCopy says that the member cannot replace lost files. Its memory may have the last copy of the data.
	LastCopy bool `json:"last_copy,omitempty"`
	// Former has the folders with data that the member has replaced. A relative path is in the data directory.
	Former []string `json:"former,omitempty"`
	// Syncs is the number of batches that were written to the log since the member started. One in a hundred took
	// SlowestMS or more.
	Syncs     int64 `json:"syncs"`
	SlowestMS int64 `json:"slowest_ms"`
	// SlowAt is when a sync last took more than half a second. It is zero if none has.
	SlowAt time.Time `json:"slow_at,omitzero"`
	// LatestMS is the median of the latest syncs. It is 0 if there were too few in the last minutes.
	LatestMS int64 `json:"latest_ms"`
}

// MemoryStatus is the memory of a member, in bytes. 0 stands for unknown.
type MemoryStatus struct {
	Used int64 `json:"used"`
	// Max is the limit for the process.
	Max int64 `json:"max"`
	// Swapped is how much the system has moved to a disk.
	Swapped int64 `json:"swapped,omitempty"`
	// Returned is memory that the member has given back and that still counts as its own, because the system joins
	// small pages to huge ones.
	Returned int64 `json:"returned,omitempty"`
}

// OpenFiles is the Flag of the limit of open files, which the system sets.
const OpenFiles = "open files"

// Limit is a limit and how much of it is used.
type Limit struct {
	// Flag is the setting, without dashes.
	Flag string `json:"flag"`
	Used int64  `json:"used"`
	Max  int64  `json:"max"`
}

// Certificate is a certificate that a member uses at a port (etcd, zookeeper or peers), and when it expires.
type Certificate struct {
	Port string    `json:"port"`
	Ends time.Time `json:"ends"`
}

// Link is the connection from a member to another one.
type Link struct {
	To ID   `json:"to"`
	Up bool `json:"up"`
	// RoundTripMS is the time between the last ping and its answer. It is 0 if none was answered.
	RoundTripMS float64 `json:"round_trip_ms"`
}

// Listener is an address where a member listens for clients or other members.
type Listener struct {
	// For is etcd, zookeeper, registry, peers, metrics or observers. It is admin for an AdminServer that gives all its
	// commands to other machines.
	For     string `json:"for"`
	Address string `json:"address"`
	TLS     bool   `json:"tls"`
	// Identified says that clients must have a certificate, or log in.
	Identified bool `json:"identified"`
}

// ClusterStatus is what a member knows about its cluster.
type ClusterStatus struct {
	ID ID `json:"id"`
	// Leader is the id of the leader, or 0 if the member knows none.
	Leader  ID       `json:"leader,omitzero"`
	Members []Member `json:"members"`
	// Level is the feature level.
	Level uint64 `json:"level"`
	// DiskFull says that too few members have free disk space. Writes that need space are refused.
	DiskFull bool    `json:"disk_full,omitempty"`
	Alarms   []Alarm `json:"alarms,omitempty"`
	// Authentication says that etcd clients must log in.
	Authentication bool `json:"authentication"`

	// Keys is -1 if an etcd does not say it, and Sessions if a ZooKeeper does not.
	Keys     int `json:"keys"`
	Nodes    int `json:"znodes"`
	Sessions int `json:"sessions"`
	Leases   int `json:"leases"`
	// Revision is the revision of the newest write to a key. Compacted is the last revision that was compacted, or -1
	// if there is none.
	Revision  int64 `json:"revision"`
	Compacted int64 `json:"compacted"`
	// TreeHistoryMS is how long old versions of znodes are kept.
	TreeHistoryMS int64   `json:"tree_history_ms"`
	Quotas        []Quota `json:"quotas"`
	// Disputes are settings that the voters do not agree about.
	Disputes []Dispute `json:"disputes,omitempty"`
}

// Alarm is an active alarm: NOSPACE or CORRUPT.
type Alarm struct {
	Member ID     `json:"member"`
	Type   string `json:"type"`
}

// Quota is the size of all keys or all znodes and its limit, in bytes.
type Quota struct {
	// For is keys or znodes. Flag is the setting, without dashes.
	For  string `json:"for"`
	Flag string `json:"flag"`
	Used int64  `json:"used"`
	// InUse is the part of Used that has data. An etcd keeps the rest until it is defragmented. okapi has no such rest,
	// and leaves InUse out.
	InUse int64 `json:"in_use,omitempty"`
	// Max is the limit, or -1 if there is none.
	Max int64 `json:"max"`
	// Before is the size at the time Since. That is a day ago, or when the answering member started.
	Before int64     `json:"before"`
	Since  time.Time `json:"since,omitzero"`
}

// Dispute is a setting of the cluster for which some voters want another value.
type Dispute struct {
	Flag  string `json:"flag"`
	Value string `json:"value"`
	// Named has the value that each voter wants, by the name of the voter. Voters that do not set it are missing.
	Named map[string]string `json:"named"`
}
