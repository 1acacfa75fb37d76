package api

import "time"

// Rates has the load of one member in the last hour, or since its start.
type Rates struct {
	// StepMS is the time between two samples.
	StepMS int64 `json:"step_ms"`
	// Samples are in the order of their times.
	Samples []RateSample `json:"samples"`
}

// RateSample is the load of a member in one step.
type RateSample struct {
	// Time is the end of the step.
	Time time.Time `json:"time"`
	// Reads and Writes are the requests a second of this member's own clients.
	Reads  float64 `json:"reads"`
	Writes float64 `json:"writes"`
	// WriteP50MS and WriteP99MS are percentiles of how long these writes took. They are 0 if there was no write.
	WriteP50MS float64 `json:"write_p50_ms,omitempty"`
	WriteP99MS float64 `json:"write_p99_ms,omitempty"`
	// SyncMS is the mean time of a write to the log on the disk. It is 0 if there was none.
	SyncMS float64 `json:"sync_ms,omitempty"`
	// Clients is the number of connections of ZooKeeper and etcd clients.
	Clients int `json:"clients"`
	// Leader is the leader that the member knew, or 0.
	Leader ID `json:"leader,omitzero"`
	// Unlinked are the members to which this one had no connection.
	Unlinked []ID `json:"unlinked,omitempty"`
	// BehindMS is that of Following, or of FollowingEtcd if that is higher. Only a leader that follows has it.
	BehindMS int64 `json:"behind_ms,omitempty"`
}
