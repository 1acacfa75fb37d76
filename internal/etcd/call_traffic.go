package etcd

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// describeCall describes an answered call for the traffic view and the log.
func describeCall(ctx context.Context, method string, e requestAnswer, took time.Duration) telemetry.Request {
	client := ""
	if origin := originOf(ctx); len(origin) > 0 {
		client = origin[0].ID
	} else if p, known := peer.FromContext(ctx); known && p.Addr != nil { // a unix socket
		client = p.Addr.String()
	}
	_, kind := splitMethod(method)
	r := telemetry.Request{
		Protocol:    telemetry.ProtocolEtcd,
		Kind:        kind,
		Name:        keyOf(e.request),
		Client:      client,
		Took:        took,
		Bytes:       sizeOf(e.request),
		AnswerBytes: sizeOf(e.answer),
	}
	if ranged, is := e.request.(interface{ GetRangeEnd() []byte }); is {
		r.End = string(ranged.GetRangeEnd())
	}
	return r
}

// knownUser returns the user of a call, if that is known without waiting.
func (g *callGuard) knownUser(ctx context.Context) string {
	if !g.authn.On() {
		return ""
	}
	if who, known := g.authn.CallerNow(tokenOf(ctx)); known {
		return who.User
	}
	return g.authn.Certified(commonName(ctx)).User
}

// sizeOf returns the encoded size of a message. For the large answer to a command, it returns a slightly larger
// estimate: encoding it here would delay the applier, and take memory that no budget counts.
func sizeOf(message any) int {
	switch m := message.(type) {
	case *answer:
		if most := m.SizeMax(); most > rpc.SmallBytes {
			return most
		}
		return len(m.encode(nil))
	case *rangeMessage:
		return m.size
	case proto.Message:
		return proto.Size(m)
	}
	return 0
}

// valueBytes returns about how many bytes of values a message has. Unlike sizeOf, it is cheap enough for every call.
func valueBytes(message any) (n int) {
	switch m := message.(type) {
	case *pb.PutRequest:
		return len(m.GetValue())
	case *pb.TxnRequest:
		for _, op := range m.GetSuccess() {
			n += len(op.GetRequestPut().GetValue())
		}
	case *rangeMessage:
		if m != nil {
			return m.size
		}
	}
	return n
}

// keyOf returns the key of a request, or the start of its range. For a txn it is that of the first operation or
// condition.
func keyOf(req any) string {
	switch req := req.(type) {
	case *pb.RangeRequest:
		return string(req.GetKey())
	case *pb.PutRequest:
		return string(req.GetKey())
	case *pb.DeleteRangeRequest:
		return string(req.GetKey())
	case *pb.TxnRequest:
		for _, op := range req.GetSuccess() {
			for _, one := range []interface{ GetKey() []byte }{op.GetRequestPut(), op.GetRequestRange(), op.GetRequestDeleteRange()} {
				if key := one.GetKey(); key != nil {
					return string(key)
				}
			}
		}
		for _, c := range req.GetCompare() {
			return string(c.GetKey())
		}
	}
	return ""
}
