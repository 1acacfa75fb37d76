package apply

import (
	"io"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// SnapshotBytes returns the size that a snapshot would have. It stops as soon as that is above a limit.
func SnapshotBytes(store *Store, limit int64) int64 {
	sink := &countingSink{left: limit}
	store.Export(func(state.View, *raftpb.ConfState) (state.Sink, func(error)) { return sink, func(error) {} })
	return limit - sink.left
}

type countingSink struct{ left int64 }

// recordHeaderBytes is about what a file adds to a record.
const recordHeaderBytes = 4

// Record implements state.Sink.
func (s *countingSink) Record(_ uint8, data []byte) error {
	if s.left -= int64(recordHeaderBytes + len(data)); s.left < 0 {
		return io.ErrShortWrite
	}
	return nil
}
