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

// noteTraffic reports an answered call to the traffic view and the log.
func noteTraffic(ctx context.Context, t *telemetry.Traffic, method string, e requestAnswer, took time.Duration) {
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
	t.Note(r)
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
