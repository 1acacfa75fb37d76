package conformance

import (
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/okapi-kv/okapi/test/harness"
)

// The network delivers each write of a rollback once more, after clients have gone on.
func TestWayBackIgnoresItsLateWrites(t *testing.T) {
	harness.RequireEtcd(t, tools)
	etcds, _ := newEtcds(t)
	there, ctx := etcdClient(t, etcds[0]), t.Context()
	address, txns := recordTxns(t, there.ActiveConnection())
	succeed(t, errorOf(there.Put(ctx, "lock", "first")), errorOf(there.Put(ctx, "gone", "first")))
	o := startTrial(t, 1, "--follow-etcd", "http://"+address)
	o.await("belong to this cluster now", "follow finish")
	here := etcdClient(t, o.Members...)
	succeed(t, errorOf(here.Put(ctx, "key", "1")), errorOf(here.Put(ctx, "key", "2")), errorOf(here.Put(ctx, "gone", "2")),
		errorOf(here.Delete(ctx, "lock")))
	many := make([]clientv3.Op, 100)
	for i := range many {
		many[i] = clientv3.OpPut(fmt.Sprintf("many/%02d", i), "1")
	}
	succeed(t, errorOf(here.Txn(ctx).Then(many...).Commit()), errorOf(here.Delete(ctx, "many/", clientv3.WithRange("many/63"))))
	o.await("The etcd has all keys", "follow undo")
	succeed(t, errorOf(there.Put(ctx, "key", "new")), errorOf(there.Put(ctx, "lock", "new")))
	last, err := there.Delete(ctx, "gone")
	if succeed(t, err); len(txns) < 6 {
		t.Fatalf("%d writes were recorded, want 6", len(txns))
	}
	for i := range len(txns) {
		var late pb.TxnResponse
		if succeed(t, there.ActiveConnection().Invoke(ctx, txnMethod, <-txns, &late)); late.Header.Revision != last.Header.Revision {
			t.Fatalf("the etcd has taken write %d again", i)
		}
	}
}

const txnMethod = "/etcdserverpb.KV/Txn"

// recordTxns starts a proxy for an etcd.
func recordTxns(t *testing.T, etcd *grpc.ClientConn) (address string, txns chan *emptypb.Empty) {
	txns = make(chan *emptypb.Empty, 100)
	return etcdProxy{txns: txns, onAnswer: func(string) {}}.start(t, etcd), txns
}

// etcdProxy passes calls to an etcd. An Empty keeps the fields that it does not know.
type etcdProxy struct {
	txns     chan *emptypb.Empty // may be nil
	onAnswer func(method string)
	// refuse ends a call before its request reaches the etcd. It may be nil.
	refuse func(method string, request []byte) bool
}

func (p etcdProxy) refuses(method string, m *emptypb.Empty) bool {
	return p.refuse != nil && p.refuse(method, m.ProtoReflect().GetUnknown())
}

func (p etcdProxy) start(t *testing.T, etcd *grpc.ClientConn) (address string) {
	proxy := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, in grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(in)
		login := metadata.MD{"token": metadata.ValueFromIncomingContext(in.Context(), "token")}
		out, err := etcd.NewStream(metadata.NewOutgoingContext(in.Context(), login), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
		if err != nil {
			return err
		}
		go func() {
			for m := new(emptypb.Empty); in.RecvMsg(m) == nil && !p.refuses(method, m) && out.SendMsg(m) == nil; m = new(emptypb.Empty) {
				if method == txnMethod && p.txns != nil {
					p.txns <- m
				}
			}
			_ = out.CloseSend()
		}()
		for m := new(emptypb.Empty); err == nil; {
			if err = out.RecvMsg(m); err == nil {
				p.onAnswer(method)
				err = in.SendMsg(m)
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}))
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	succeed(t, err)
	go func() { _ = proxy.Serve(listener) }()
	t.Cleanup(proxy.Stop)
	return listener.Addr().String()
}
