package replica

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// firstCommandBytes is the largest command that members below feature level 3 accept. If a larger one were in the log
// and could not reach them, they would get nothing after it either.
const firstCommandBytes = transport.FrameBytesMaxV1 - consensus.OverheadBytes

// maxBytes returns how large a command may be. A followed server has its own limits for clients, and may delete any
// number of keys at once.
func (r *Replica) maxBytes(cmd command.Command) int {
	switch cmd.(type) {
	case *command.Replay, *command.ReplayKeys:
		return max(r.opts.MaxCommandBytes, r.opts.MaxCopiedBytes)
	}
	return r.opts.MaxCommandBytes
}

// accepts tells whether a command of that size may be proposed: whether this member accepts it, and all members from
// each other.
func (r *Replica) accepts(size, limit int) bool {
	switch {
	case size > limit:
		return false
	case size <= firstCommandBytes:
		return true
	}
	level := uint64(0)
	r.store.Read(func(v state.View) { level = v.Level() })
	return level >= command.LevelLongHistory
}
