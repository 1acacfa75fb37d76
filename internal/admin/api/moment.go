package api

// Moment is a moment in the past. The zero Moment is now. Only one of the fields is set.
type Moment struct {
	// Revision is a revision of etcd, and means the state right after it.
	Revision int64 `json:"rev,omitempty"`
	// At is a time for ParseTime.
	At string `json:"at,omitempty"`
	// Before is the number of a Change, and means the state right before its command.
	Before uint64 `json:"before,omitempty"`
}
