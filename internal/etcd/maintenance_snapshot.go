package etcd

import (
	"bufio"
	"context"
	"crypto/sha256"
	"io"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Backup is a database file of etcd's, with the data that an etcd in the place of this member would have.
type Backup interface {
	io.WriterTo
	io.Closer
	// Size is the number of bytes that WriteTo writes.
	Size() int64
}

const (
	// blobBytes is the size of the parts in which a snapshot is sent, as in etcd.
	blobBytes = 32 << 10
	// blobTime is how long a client may take to read one part. Until it has read all, the server keeps a file as large
	// as all data.
	blobTime = time.Minute
)

// Snapshot implements etcdserverpb.MaintenanceServer. It sends the file in parts, and then its SHA-256, which shows
// that the file is complete. The data is that of this member alone, so it works without a leader.
//
// The file is written before the first part is sent. So a slow client costs disk space, but keeps no history in memory.
func (m *maintenanceServer) Snapshot(_ *pb.SnapshotRequest, stream pb.Maintenance_SnapshotServer) error {
	began := m.clock.Now()
	backup, err := m.backup(stream.Context())
	if err != nil {
		return err
	}
	defer backup.Close()
	w := &blobWriter{stream: stream, left: backup.Size(), timeout: time.AfterFunc(blobTime, func() { rpc.ResetUnread(stream.Context()) })}
	defer w.timeout.Stop()
	sum := sha256.New()
	parts := bufio.NewWriterSize(w, blobBytes)
	if _, err := backup.WriteTo(io.MultiWriter(parts, sum)); err != nil {
		return err
	}
	if err := parts.Flush(); err != nil {
		return err
	}
	if _, err = w.Write(sum.Sum(nil)); err == nil {
		m.metrics.Backup.Observe(sinceSeconds(m.clock, began))
	}
	return err
}

// backup writes the file, after waiting until no other call walks over all keys.
func (m *maintenanceServer) backup(ctx context.Context) (Backup, error) {
	if err := m.beginWalk(ctx); err != nil {
		return nil, err
	}
	defer m.endWalk()
	backup, err := m.maintenance.Backup(ctx)
	switch {
	case err == nil:
		return backup, nil
	case ctx.Err() != nil:
		return nil, status.FromContextError(ctx.Err()).Err()
	case vfs.IsNoSpace(err):
		return nil, status.Error(codes.ResourceExhausted, "okapi: no disk space for a snapshot: "+err.Error())
	default:
		return nil, status.Error(codes.Internal, "okapi: "+err.Error())
	}
}

// blobWriter sends written bytes as messages.
type blobWriter struct {
	stream  pb.Maintenance_SnapshotServer
	left    int64       // bytes of the file that were not sent
	timeout *time.Timer // ends the call if the client stops reading
}

// Write implements io.Writer.
func (w *blobWriter) Write(b []byte) (int, error) {
	for blob := range slices.Chunk(b, blobBytes) {
		w.left = max(0, w.left-int64(len(blob)))
		err := w.stream.Send(&pb.SnapshotResponse{RemainingBytes: uint64(w.left), Blob: blob, Version: StorageVersion})
		if err != nil {
			return 0, err
		}
		w.timeout.Reset(blobTime)
	}
	return len(b), nil
}
