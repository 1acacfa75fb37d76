package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// failOnRefusedToken returns an interceptor that makes a watch stream fail if the server refuses its token.
//
// etcd's client can deadlock if the server refuses several watches of one stream, as it does when they resume with an
// expired token. One of them then never ends, and Close waits for it. An error of the stream ends them all.
func failOnRefusedToken() grpc.StreamClientInterceptor {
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
	if r, is := message.(*etcdserverpb.WatchResponse); is && r.Created && r.Canceled && isTokenError(errors.New(r.CancelReason)) {
		return status.Error(codes.Unauthenticated, r.CancelReason)
	}
	return nil
}
