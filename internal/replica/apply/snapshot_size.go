package apply

import (
	"io"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// SnapshotFits reports whether a snapshot would have at most the given size. It encodes no more than that.
func SnapshotFits(store *Store, bytes int64) (fits bool) {
	store.Export(func(state.View, *raftpb.ConfState) (state.Sink, func(error)) {
		return &countingSink{left: bytes}, func(err error) { fits = err == nil }
	})
	return fits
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
