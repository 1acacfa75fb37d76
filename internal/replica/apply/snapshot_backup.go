package apply

import (
	"bufio"
	"errors"
	"io"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
)

// backupBuffer holds the beginning of a backup. That is written while the state is locked, and must not wait for a
// disk.
const backupBuffer = 1 << 20

// WriteBackup writes the whole state to out as a snapshot. The store goes on applying meanwhile.
func WriteBackup(out io.Writer, store *Store) (err error) {
	buffer := bufio.NewWriterSize(out, backupBuffer)
	store.Export(func(v state.View, conf *raftpb.ConfState) (state.Sink, func(error)) {
		meta := SnapshotMeta(v, conf)
		meta.Cluster = store.Cluster
		e, begun := snapshot.NewEncoder(buffer, meta)
		if begun != nil {
			return failedSink{begun}, func(error) { err = begun }
		}
		e.FrameBytes = v.Bounds().RecordBytes
		return e, func(exported error) {
			if err = exported; err == nil {
				err = errors.Join(e.Finish(), buffer.Flush())
			}
		}
	})
	return err
}

// failedSink is a sink that accepts nothing.
type failedSink struct{ error }

// Record implements state.Sink.
func (f failedSink) Record(uint8, []byte) error { return f.error }
