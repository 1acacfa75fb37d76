package etcd

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

const sharingWatches = 100

// expiringServer creates all watches of its first stream, and then breaks it. It refuses their token when they resume.
type expiringServer struct {
	etcdserverpb.UnimplementedWatchServer
	streams atomic.Int64
}

// Watch implements etcdserverpb.WatchServer.
func (s *expiringServer) Watch(stream etcdserverpb.Watch_WatchServer) error {
	isFirst := s.streams.Add(1) == 1
	for id := range int64(sharingWatches) {
		answer := &etcdserverpb.WatchResponse{Header: &etcdserverpb.ResponseHeader{}, WatchId: id, Created: true}
		if !isFirst { // It does not wait for the requests, so that the refusals come close together.
			answer.WatchId, answer.Canceled, answer.CancelReason = clientv3.InvalidWatchID, true, rpctypes.ErrGRPCInvalidAuthToken.Error()
		} else if _, err := stream.Recv(); err != nil {
			return err
		}
		if err := stream.Send(answer); err != nil {
			return err
		}
	}
	if !isFirst {
		<-stream.Context().Done()
	}
	return status.Error(codes.Unavailable, "the server stops")
}

// Watches that share a stream resume after their token has expired. Each one must learn that.
func TestRefusedTokenEndsAllWatches(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	etcdserverpb.RegisterWatchServer(server, &expiringServer{})
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	config := store.Config{Servers: []string{listener.Addr().String()}, TTL: time.Minute}
	s := &Store{ctx: ctx, config: config, contact: store.NewContact[*link](config)}
	client, err := s.newClient()
	if err != nil {
		t.Fatal(err)
	}
	var watching sync.WaitGroup
	for range sharingWatches {
		watch := client.Watch(ctx, "key")
		watching.Go(func() {
			select {
			case answer := <-watch:
				if !isTokenError(answer.Err()) {
					t.Errorf("a watch ends with %v", answer.Err())
				}
			case <-ctx.Done():
				t.Error("a watch stays silent")
			}
		})
	}
	if watching.Wait(); !t.Failed() { // Otherwise it hangs.
		_ = client.Close()
	}
}
