package etcd

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// slowly requests a range and does not read the answer.
func (r *running) slowly(ctx context.Context, t *testing.T, conn *grpc.ClientConn) grpc.ClientStream {
	t.Helper()
	s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, pb.KV_Range_FullMethodName)
	if err == nil {
		err = s.SendMsg(&pb.RangeRequest{Key: []byte("k")})
	}
	if err == nil {
		err = s.CloseSend()
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The unread answers of a client are limited. Small answers still pass, also on the same connection, and in the end
// everything is answered.
func TestUnreadAnswersAreBounded(t *testing.T) {
	const asked, valueBytes, unreadBytesMax = 64, 1 << 20, 4 << 20
	s := serve(t, nil)
	value := make([]byte, valueBytes)
	for _, key := range []string{"k", "small"} {
		if _, err := s.kv.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Value: value}); err != nil {
			t.Fatal(err)
		}
		value = nil
	}
	conn := s.dial(t, grpc.WithInitialWindowSize(64<<10)) // fixed, however fast the connection is
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	var streams []grpc.ClientStream
	for range asked {
		streams = append(streams, s.slowly(ctx, t, conn))
	}
	if _, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("small")}); err != nil {
		t.Errorf("a small answer: %v", err)
	}
	if sent := gathered(t, s.server.options.Metrics, "etcd_network_client_grpc_sent_bytes_total"); sent > unreadBytesMax {
		t.Errorf("%v bytes were made for a client that reads nothing, want %d at most", sent, unreadBytesMax)
	}
	answered := make(chan error, asked)
	for _, stream := range streams {
		go func() { answered <- stream.RecvMsg(new(pb.RangeResponse)) }()
	}
	for range asked {
		if err := <-answered; err != nil {
			t.Errorf("a slow reader's answer: %v", err)
		}
	}
}

// An answer that waits for the send budget is not kept, because it may have old versions that nothing else needs. Later
// the client gets the current value.
func TestUnreadAnswersAreForgotten(t *testing.T) {
	const asked, valueBytes, keptMax = 32, 1 << 20, 5 // four in the budget, and one on its way
	s := serve(t, nil)
	put := func(key string, value []byte) {
		t.Helper()
		if _, err := s.kv.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	put("k", make([]byte, valueBytes))
	conn := s.dial(t, grpc.WithInitialWindowSize(64<<10))
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	var streams []grpc.ClientStream
	for range asked {
		streams = append(streams, s.slowly(ctx, t, conn))
	}
	// the others were carried out before
	if _, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("small")}); err != nil {
		t.Fatal(err)
	}
	put("k", []byte("new"))
	old := 0
	for _, stream := range streams {
		r := new(pb.RangeResponse)
		if err := stream.RecvMsg(r); err != nil {
			t.Fatal(err)
		}
		if value := r.GetKvs()[0].GetValue(); len(value) == valueBytes {
			old++
		} else if string(value) != "new" || r.GetHeader().GetRevision() != r.GetKvs()[0].GetModRevision() {
			t.Errorf("a slow reader got %q at revision %d", value, r.GetHeader().GetRevision())
		}
	}
	if old > keptMax {
		t.Errorf("%d old values were kept for a client that reads nothing, want %d at most", old, keptMax)
	}
}
