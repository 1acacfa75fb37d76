package etcd

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

const sharingWatches = 100

// refusingServer creates all watches of its first stream, and then breaks it. It refuses them when they resume.
type refusingServer struct {
	etcdserverpb.UnimplementedWatchServer
	reason  error
	streams atomic.Int64
}

// Watch implements etcdserverpb.WatchServer.
func (s *refusingServer) Watch(stream etcdserverpb.Watch_WatchServer) error {
	isFirst := s.streams.Add(1) == 1
	for id := range int64(sharingWatches) {
		answer := &etcdserverpb.WatchResponse{Header: &etcdserverpb.ResponseHeader{}, WatchId: id, Created: true}
		if !isFirst { // It does not wait for the requests, so that the refusals come close together.
			answer.WatchId, answer.Canceled, answer.CancelReason = clientv3.InvalidWatchID, true, s.reason.Error()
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

// watchingStore returns a Store that can only watch.
func watchingStore(t *testing.T, watches etcdserverpb.WatchServer) *Store {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	etcdserverpb.RegisterWatchServer(server, watches)
	go func() { _ = server.Serve(listener) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	config := store.Config{Servers: []string{listener.Addr().String()}, TTL: time.Minute}
	s := &Store{ctx: ctx, config: config, contact: store.NewContact[*link](config)}
	if s.client, err = s.newClient(); err != nil {
		t.Fatal(err)
	}
	s.contact.Connected(ctx, &link{})
	t.Cleanup(func() {
		if cancel(); !t.Failed() { // Otherwise it hangs.
			_ = s.client.Close()
		}
		server.Stop()
	})
	return s
}

// Watches that share a stream resume, and the server refuses them. Each one must learn that.
func TestRefusalEndsAllWatches(t *testing.T) {
	for name, reason := range map[string]error{"token": rpctypes.ErrGRPCInvalidAuthToken, "permission": rpctypes.ErrGRPCPermissionDenied} {
		t.Run(name, func(t *testing.T) {
			s := watchingStore(t, &refusingServer{reason: reason})
			var watching sync.WaitGroup
			for range sharingWatches {
				watch := s.client.Watch(s.ctx, "key")
				watching.Go(func() {
					select {
					case answer := <-watch:
						if !endsWithAny(answer.Err(), reason) {
							t.Errorf("a watch ends with %v", answer.Err())
						}
					case <-s.ctx.Done():
						t.Error("a watch stays silent")
					}
				})
			}
			watching.Wait()
		})
	}
}

// selectiveServer refuses watches of the key "closed". Others get one event, with the revision at which they start.
type selectiveServer struct {
	etcdserverpb.UnimplementedWatchServer
	// latest is the stream of the last watch that it has created.
	latest atomic.Pointer[etcdserverpb.Watch_WatchServer]
}

func (s *selectiveServer) sendEvent(revision int64) {
	events := []*clientv3.Event{{Kv: &mvccpb.KeyValue{ModRevision: revision}}}
	_ = (*s.latest.Load()).Send(&etcdserverpb.WatchResponse{Header: &etcdserverpb.ResponseHeader{}, Events: events})
}

// Watch implements etcdserverpb.WatchServer.
func (s *selectiveServer) Watch(stream etcdserverpb.Watch_WatchServer) error {
	for {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		header := &etcdserverpb.ResponseHeader{}
		switch create := request.GetCreateRequest(); string(create.GetKey()) {
		case "closed":
			reason := rpctypes.ErrGRPCPermissionDenied.Error()
			_ = stream.Send(&etcdserverpb.WatchResponse{Header: header, WatchId: clientv3.InvalidWatchID, Created: true, Canceled: true, CancelReason: reason})
		case "open":
			s.latest.Store(&stream)
			_ = stream.Send(&etcdserverpb.WatchResponse{Header: header, Created: true})
			s.sendEvent(create.StartRevision)
		}
	}
}

// A watch goes on at its revision if another one of its stream is refused. Later refusals leave it alone.
func TestWatchOutlivesRefusalOfAnother(t *testing.T) {
	server := &selectiveServer{}
	s := watchingStore(t, server)
	var seen []int64
	err := s.follow(s.ctx, "open", 6, func(events []*clientv3.Event) bool {
		if seen = append(seen, events[0].Kv.ModRevision); len(seen) == 3 {
			return false
		}
		if err := s.follow(s.ctx, "closed", 6, nil); !errors.Is(err, store.ErrPermission) || !isRefusal(err) {
			t.Errorf("the refused watch ends with %v", err)
		}
		if len(seen) == 2 {
			server.sendEvent(20)
		}
		return true
	})
	if err != nil || !slices.Equal(seen, []int64{7, 8, 20}) {
		t.Errorf("the other watch has seen %v, and ends with %v", seen, err)
	}
}
