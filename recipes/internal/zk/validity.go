package zk

import (
	"sync"
	"time"
)

// validity computes the time before which a session cannot expire.
//
// Idea: only the leader ends sessions, one timeout after it last heard of them. A reply from a follower proves nothing
// about the leader. But a follower reports its active sessions every half tick, and a timeout is at least two ticks. So
// when a write commits, the leader knows of each request that came a quarter of a timeout before that write. It learns
// of a handshake at once.
//
// Invariants: all times are those of sending, which are earlier than those at which a server has counted a request.
// until never goes back.
//
// Why not simpler: counting from the last reply, as Curator does, leaves two holders when a follower is cut off from
// its leader and goes on answering pings.
type validity struct {
	mu      sync.Mutex
	timeout time.Duration
	// reported is the last request that the leader knows of if the next write commits. recent has later requests of the
	// current connection, oldest first.
	reported time.Time
	recent   []time.Time
	// confirmed is when the last write that has committed was sent.
	confirmed, until time.Time
}

// connected notes a handshake that a server has accepted.
func (v *validity) connected(sent time.Time, timeout time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.timeout, v.reported, v.recent = timeout, sent, nil
}

// answered notes a request that has got its reply.
func (v *validity) answered(sent time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for len(v.recent) > 0 && sent.Sub(v.recent[0]) >= v.timeout/4 {
		v.reported, v.recent = v.recent[0], v.recent[1:]
	}
	if n := len(v.recent); n == 0 || sent.Sub(v.recent[n-1]) >= v.timeout/32 {
		v.recent = append(v.recent, sent)
	}
}

// committed notes that the request of the last call of answered was a write.
func (v *validity) committed(sent time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.confirmed = sent
	margin := v.timeout / 20 // for clocks that run at different speeds, and for timers that fire late
	if until := v.reported.Add(v.timeout - margin); until.After(v.until) {
		v.until = until
	}
}

// current returns when the last write was sent, the time before which the session cannot expire, and its timeout.
func (v *validity) current() (confirmed, until time.Time, timeout time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.confirmed, v.until, v.timeout
}
