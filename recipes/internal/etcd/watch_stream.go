package etcd

import (
	"context"
	"crypto/rand"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// codeRefusedWatch is the code with which all watches of a stream end if the server has refused one of them.
const codeRefusedWatch = codes.Aborted

// failOnRefusedWatch returns an interceptor that makes a stream fail if the server refuses one of its watches.
//
// etcd's client can deadlock if the server refuses several, as it does when they resume with an expired token or
// without their permission. One of them then never ends, and Close waits for it. An error of the stream ends them all.
func failOnRefusedWatch() grpc.StreamClientInterceptor {
	return func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		stream, err := open(ctx, desc, conn, method, options...)
		if err != nil || method != etcdserverpb.Watch_Watch_FullMethodName {
			return stream, err
		}
		return watchStream{stream}, nil
	}
}

type watchStream struct{ grpc.ClientStream }

// RecvMsg implements grpc.ClientStream.
func (s watchStream) RecvMsg(message any) error {
	if err := s.ClientStream.RecvMsg(message); err != nil {
		return err
	}
	if r, is := message.(*etcdserverpb.WatchResponse); is && r.Created && r.Canceled {
		return status.Error(codeRefusedWatch, r.CancelReason)
	}
	return nil
}

// withOwnStream returns a context for a watch that shares no stream. etcd's client groups watches by their metadata.
func withOwnStream(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "watch-stream", rand.Text())
}
