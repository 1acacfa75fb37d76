package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// internalWatch is the client of a watch stream inside the server: a call that waits for an event. All responses are
// handled in the goroutine of that call.
type internalWatch struct {
	ctx     context.Context
	wanted  *pb.WatchCreateRequest // nil once it was requested
	onEvent func(*pb.ResponseHeader, *mvccpb.Event) error
}

// errStopWatch ends a watch that has seen enough.
var errStopWatch = errors.New("enough")

// watchEvents calls onEvent for each event of a watch, until it returns an error. That error is returned, except for
// errStopWatch. It also returns nil if events may be missing because they were compacted. So the caller must read the
// state again.
func (r *lockQueues) watchEvents(ctx context.Context, wanted *pb.WatchCreateRequest, onEvent func(*pb.ResponseHeader, *mvccpb.Event) error) error {
	rpc.Release(ctx) // what was read before is no longer needed, and must not delay other answers
	err := r.watch.serve(&internalWatch{ctx: ctx, wanted: wanted, onEvent: onEvent})
	if errors.Is(err, errStopWatch) {
		return nil
	}
	return err
}

// awaitEvent waits for the first event of a watch.
func (r *lockQueues) awaitEvent(ctx context.Context, wanted *pb.WatchCreateRequest) error {
	return r.watchEvents(ctx, wanted, func(*pb.ResponseHeader, *mvccpb.Event) error { return errStopWatch })
}

// Context implements watchClient.
func (f *internalWatch) Context() context.Context { return f.ctx }

// Recv implements watchClient.
func (f *internalWatch) Recv() (*pb.WatchRequest, error) {
	wanted := f.wanted
	if wanted == nil {
		return nil, io.EOF
	}
	f.wanted = nil
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: wanted}}, nil
}

// Send implements watchClient.
func (f *internalWatch) Send(r *pb.WatchResponse) error {
	switch {
	case r.CompactRevision != 0:
		return errStopWatch
	case r.Canceled:
		return rpctypes.Error(status.Error(codes.FailedPrecondition, r.CancelReason))
	}
	for _, event := range r.Events {
		if err := f.onEvent(r.Header, event); err != nil {
			return err
		}
	}
	return nil
}

// SendMsg implements watchClient.
func (f *internalWatch) SendMsg(m any) error {
	if b, many := m.(*rpc.Batch); many {
		return b.Each(f.decode)
	}
	encoded, ok := m.(*wireMessage)
	invariant.Assert(ok, "events are sent as they are encoded for all")
	return f.decode(slices.Concat(encoded.parts...))
}

// decode decodes a response and handles it.
func (f *internalWatch) decode(message []byte) error {
	r := &pb.WatchResponse{}
	if err := proto.Unmarshal(message, r); err != nil {
		return fmt.Errorf("decode events: %w", err)
	}
	return f.Send(r)
}
