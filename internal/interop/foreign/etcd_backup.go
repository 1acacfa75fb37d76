package foreign

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net/http"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
)

// backup implements admin.ForeignBackup. The backup is the same file as that of etcdctl snapshot save. It ends with its
// checksum, which is checked when the file is read.
func (e *etcd) backup(ctx context.Context, to io.Writer, begin func(bytes int64, alone bool)) error {
	conn, err := e.connection(ctx)
	if err != nil {
		return apiError(err, api.Name{})
	}
	// After this read, the server has all that was acknowledged before.
	read := conn.Request(ctx, func(ctx context.Context) error {
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
		return err
	})
	ctx, cancel := context.WithCancel(conn.LocalContext(ctx))
	defer cancel()
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})
	for first := true; err == nil; first = false {
		var part *pb.SnapshotResponse
		if part, err = stream.Recv(); errors.Is(err, io.EOF) {
			return nil
		}
		if first && err == nil {
			begin(int64(part.RemainingBytes)+int64(len(part.Blob))+sha256.Size, read != nil)
		}
		if err == nil {
			_, err = to.Write(part.Blob)
		}
	}
	if isError(err, rpctypes.ErrGRPCPermissionDenied) {
		return admin.Refuse(http.StatusForbidden, api.CodePermissionDenied, "only a user with the role root may do this: give --user name:password")
	}
	return apiError(err, api.Name{})
}
