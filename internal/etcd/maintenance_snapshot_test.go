package etcd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// receive reads a snapshot to its end.
func receive(t *testing.T, s *running) ([]*pb.SnapshotResponse, error) {
	t.Helper()
	stream, err := pb.NewMaintenanceClient(s.conn).Snapshot(t.Context(), &pb.SnapshotRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var parts []*pb.SnapshotResponse
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return parts, nil
		}
		if err != nil {
			return parts, err
		}
		parts = append(parts, part)
	}
}

// A snapshot comes as from etcd: in parts of 32 KiB that say how much is left, and with the hash of all of them.
func TestSnapshot(t *testing.T) {
	s := serve(t, nil)
	for _, size := range []int{0, 4096, 32 << 10, 64<<10 + 4096} {
		file := bytes.Repeat([]byte{byte(size >> 12), 1, 2}, size)[:size]
		s.replica.set(func() { s.replica.backup = file })
		parts, err := receive(t, s)
		if err != nil {
			t.Fatal(err)
		}
		sum := sha256.Sum256(file)
		for left := file; ; left = left[min(len(left), 32<<10):] {
			want := &pb.SnapshotResponse{Version: "3.7.0", Blob: sum[:]}
			if len(left) > 0 {
				want.Blob = left[:min(len(left), 32<<10)]
				want.RemainingBytes = uint64(len(left) - len(want.Blob))
			}
			if len(parts) == 0 {
				t.Fatalf("%d bytes: no more parts, but %d bytes are left", size, len(left))
			}
			same(t, fmt.Sprintf("%d bytes, %d left", size, len(left)), parts[0], want, nil)
			parts = parts[1:]
			if len(left) == 0 {
				break
			}
		}
		if diff := cmp.Diff(0, len(parts)); diff != "" {
			t.Errorf("%d bytes: parts behind the hash: %s", size, diff)
		}
		s.replica.set(func() {
			if !s.replica.backupClosed {
				t.Errorf("%d bytes: the file is still open", size)
			}
		})
	}
}

func TestSnapshotFails(t *testing.T) {
	s := serve(t, nil)
	for _, c := range []struct {
		err  error
		code codes.Code
		text string
	}{
		{fmt.Errorf("/data has 1 byte free: %w", vfs.ErrNoSpace), codes.ResourceExhausted, "okapi: no disk space for a snapshot: /data has 1 byte free: no space left on device"},
		{errors.New("make a database: permission denied"), codes.Internal, "okapi: make a database: permission denied"},
	} {
		s.replica.set(func() { s.replica.backupErr = c.err })
		_, err := receive(t, s)
		sameStatus(t, c.text, err, c.code, c.text)
	}
	s.replica.set(func() { s.replica.backupErr = context.Canceled })
	m := &maintenanceServer{walking: make(chan struct{}, 1), maintenance: s.replica}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := m.backup(gone)
	sameStatus(t, "a client that has gone", err, codes.Canceled, "context canceled")
}

// TestSnapshotOfSlowClient checks that a client which reads nothing keeps the file only for a limited time.
func TestSnapshotOfSlowClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, nil)
		s.replica.set(func() { s.replica.backup = make([]byte, 16<<20) })
		stream, err := pb.NewMaintenanceClient(s.conn).Snapshot(t.Context(), &pb.SnapshotRequest{})
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			wait   time.Duration
			closed bool
		}{{blobTime / 2, false}, {blobTime, true}} {
			time.Sleep(step.wait) // of the bubble
			synctest.Wait()
			s.replica.set(func() {
				if s.replica.backupClosed != step.closed {
					t.Errorf("after %v more the file is closed: %v, want %v", step.wait, s.replica.backupClosed, step.closed)
				}
			})
		}
		for err == nil {
			_, err = stream.Recv()
		}
		if errors.Is(err, io.EOF) {
			t.Error("the client takes a part for the whole")
		}
	})
}
