package replica

import "time"

// SinceConfirmed returns the time since a leader with a quorum last confirmed a report of this member. Before the first
// confirmation it is the time since the start.
func (r *Replica) SinceConfirmed() time.Duration {
	return time.Duration(r.monotonicMS()-max(r.Status().ConfirmedMS, 0)) * time.Millisecond
}
