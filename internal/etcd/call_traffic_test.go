package etcd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// TestKeyOf checks which key the traffic view shows for a request.
func TestKeyOf(t *testing.T) {
	key := []byte("k")
	reads := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
	for _, c := range []struct {
		request any
		want    string
	}{
		{&pb.RangeRequest{Key: key}, "k"},
		{&pb.PutRequest{Key: key}, "k"},
		{&pb.DeleteRangeRequest{Key: key}, "k"},
		{&pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("c")}}, Success: []*pb.RequestOp{reads}}, "k"},
		{&pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}}, "k"},
		{&pb.LeaseGrantRequest{}, ""},
	} {
		if got := keyOf(c.request); got != c.want {
			t.Errorf("%v is about %q, want %q", c.request, got, c.want)
		}
	}
}

// A slow write that fails in a handler has no answer. It is logged too.
func TestSlowFailureIsLogged(t *testing.T) {
	var log lockedLog
	metrics := telemetry.NewMetrics(telemetry.Labels{})
	metrics.Traffic.LogSlow(-1, slog.New(slog.NewTextHandler(&log, nil)), time.Now)
	s := serve(t, func(o *Options) { o.Metrics = metrics })
	future := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k"), Revision: 1000}}}
	if _, err := s.kv.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{future}}); err == nil {
		t.Fatal("a revision of the future is read")
	}
	if got := log.text(); !regexp.MustCompile("method=Txn key=k .*answer_bytes=0 ").MatchString(got) {
		t.Errorf("the log has %q", got)
	}
}

// Slow calls are logged, however they were served: with their key, and without values.
func TestSlowCallsAreLogged(t *testing.T) {
	var log lockedLog
	now := time.Unix(1_700_000_000, 0)
	metrics := telemetry.NewMetrics(telemetry.Labels{})
	metrics.Traffic.LogSlow(-1, slog.New(slog.NewTextHandler(&log, nil)), func() time.Time { now = now.Add(time.Minute); return now })
	s := serve(t, func(o *Options) { o.Metrics = metrics })
	ctx := context.Background()
	put := &pb.PutRequest{Key: []byte("k"), Value: []byte("secret")}
	if _, err := s.kv.Put(ctx, put); err != nil {
		t.Fatal(err)
	}
	get := &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("z")}
	found, err := s.kv.Range(ctx, get)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(log.text(), "\n")
	for i, want := range []string{
		fmt.Sprintf("method=Put key=k took=[^ ]+ request_bytes=%d answer_bytes=[1-9]", proto.Size(put)),
		fmt.Sprintf("method=Range key=a range_end=z took=[^ ]+ request_bytes=%d answer_bytes=%d ", proto.Size(get), proto.Size(found)),
	} {
		if !regexp.MustCompile(want).MatchString(lines[i]) || strings.Contains(lines[i], "secret") {
			t.Errorf("line %d is %q, want %s", i, lines[i], want)
		}
	}
}

// The size of a large answer is found without encoding it again: the applier reports it for each slow call.
func TestSizeOfLargeAnswer(t *testing.T) {
	txn := &state.TxnResult{Responses: []any{&state.RangeResult{KVs: make([]state.KeyValue, 100)}}, Revisions: []int64{1}}
	for i := range txn.Responses[0].(*state.RangeResult).KVs {
		txn.Responses[0].(*state.RangeResult).KVs[i].Value = make([]byte, 1<<10)
	}
	answer := &answer{body: txn}
	size, whole := 0, len(answer.encode(nil))
	if n := testing.AllocsPerRun(10, func() { size = sizeOf(answer) }); n > 0 || size < whole || size > whole*11/10 {
		t.Errorf("an answer of %d bytes is said to have %d, with %v allocations", whole, size, n)
	}
}

// lockedLog collects the log.
type lockedLog struct {
	mu    sync.Mutex
	lines strings.Builder
}

// Write implements io.Writer.
func (l *lockedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.Write(b)
}

func (l *lockedLog) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.String()
}

// TestTrafficOfACall checks everything that the traffic view gets of a call.
func TestTrafficOfACall(t *testing.T) {
	socket := &net.UnixAddr{Name: "/run/okapi.sock", Net: "unix"}
	from := func(p *peer.Peer) context.Context { return peer.NewContext(t.Context(), p) }
	get := &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("b")}
	for _, c := range []struct {
		ctx     context.Context
		request any
		want    telemetry.Request
	}{
		{from(&peer.Peer{Addr: socket, AuthInfo: &client{origin: auth.Origin("10.0.0.1:5")}}), get, telemetry.Request{Client: "10.0.0.1", Name: "a", End: "b", Bytes: proto.Size(get)}},
		{from(&peer.Peer{Addr: socket}), get, telemetry.Request{Client: socket.Name, Name: "a", End: "b", Bytes: proto.Size(get)}},
		{from(&peer.Peer{}), &pb.CompactionRequest{}, telemetry.Request{}},
		{t.Context(), &pb.PutRequest{Key: []byte("a")}, telemetry.Request{Name: "a", Bytes: 3}},
	} {
		var traffic telemetry.Traffic
		sample := traffic.Begin()
		traffic.Note(describeCall(c.ctx, pb.KV_Range_FullMethodName, requestAnswer{c.request, &pb.PutResponse{Header: at(2)}}, time.Second))
		traffic.End(sample)
		c.want.Protocol, c.want.Kind, c.want.Took, c.want.AnswerBytes = telemetry.ProtocolEtcd, "Range", time.Second, proto.Size(&pb.PutResponse{Header: at(2)})
		if diff := cmp.Diff([]telemetry.Request{c.want}, sample.Slowest); diff != "" {
			t.Errorf("%v (-want +got):\n%s", c.request, diff)
		}
	}
}
