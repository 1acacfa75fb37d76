package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

func TestCallsAreCounted(t *testing.T) {
	s := serve(t, nil)
	ctx := context.Background()
	put, empty := &pb.PutRequest{Key: []byte("k"), Value: []byte("v")}, &pb.PutRequest{}
	if _, err := s.kv.Put(ctx, put); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := s.kv.Put(ctx, empty); err == nil {
			t.Fatal("a put without a key succeeded")
		}
	}
	s.replica.set(func() { s.replica.status.LeaderID = 0 })
	if _, err := s.kv.Put(metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader), put); err == nil {
		t.Fatal("a put that wants a leader succeeded without one")
	}
	s.replica.set(func() { s.replica.status.LeaderID = 3 })
	r := &pb.RangeRequest{Key: []byte("k")}
	if _, err := readStream(ctx, s.kv, r); err != nil {
		t.Fatal(err)
	}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	if _, err := s.kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{get, get}}); err != nil {
		t.Fatal(err)
	}
	_, _, metrics := s.fetch(t, "GET", "/metrics")
	kv := func(name, method, kind, rest string) string {
		return fmt.Sprintf(`grpc_server_%s{%sgrpc_method="%s",grpc_service="etcdserverpb.KV",grpc_type="%s"}`, name, rest, method, kind)
	}
	for line, want := range map[string]string{
		kv("started_total", "Put", "unary", ""):                                         "4",
		kv("msg_received_total", "Put", "unary", ""):                                    "4",
		kv("msg_sent_total", "Put", "unary", ""):                                        "1",
		kv("handled_total", "Put", "unary", `grpc_code="OK",`):                          "1",
		kv("handled_total", "Put", "unary", `grpc_code="InvalidArgument",`):             "2",
		kv("handled_total", "Put", "unary", `grpc_code="Unavailable",`):                 "1",
		kv("handled_total", "Put", "unary", `grpc_code="DataLoss",`):                    "0",
		kv("started_total", "RangeStream", "server_stream", ""):                         "1",
		kv("msg_received_total", "RangeStream", "server_stream", ""):                    "1",
		kv("msg_sent_total", "RangeStream", "server_stream", ""):                        "1",
		kv("handled_total", "RangeStream", "server_stream", `grpc_code="OK",`):          "1",
		kv("started_total", "Compact", "unary", ""):                                     "0",
		"etcd_mvcc_range_total":                                                         "3",
		`etcd_server_client_requests_total{client_api_version="unknown",type="unary"}`:  "5",
		`etcd_server_client_requests_total{client_api_version="unknown",type="stream"}`: "1",
		`etcd_server_request_duration_seconds_count{success="true",type="Put"}`:         "1",
		`etcd_server_request_duration_seconds_count{success="false",type="Put"}`:        "3",
		"etcd_mvcc_txn_total":        "1",
		"etcd_server_health_success": "0",
		`grpc_server_started_total{grpc_method="Watch",grpc_service="grpc.health.v1.Health",grpc_type="server_stream"}`: "0",
	} {
		if !strings.Contains(metrics, "\n"+line+" "+want+"\n") {
			t.Errorf("/metrics lacks %s %s", line, want)
		}
	}
	if strings.Contains(metrics, "etcd_network_client_grpc_sent_bytes_total 0\n") {
		t.Error("no bytes were sent")
	}
}

// TestFigures makes each kind of call that etcd has metrics for, and a failing one of each.
func TestFigures(t *testing.T) {
	s, ctx := serve(t, nil), t.Context()
	s.grant(t, 1, 60)
	m := pb.NewMaintenanceClient(s.conn)
	for name, call := range map[string]func() error{
		"get": func() error { _, err := s.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k")}); return err },
		"list": func() error {
			_, err := s.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte{0}})
			return err
		},
		"keep alive":   func() error { return keepAlive(ctx, s.lease, 1) },
		"hash":         func() error { _, err := m.Hash(ctx, &pb.HashRequest{}); return err },
		"hash of keys": func() error { _, err := m.HashKV(ctx, &pb.HashKVRequest{}); return err },
		"defragment":   func() error { _, err := m.Defragment(ctx, &pb.DefragmentRequest{}); return err },
		"snapshot":     func() error { _, err := receive(t, s); return err },
	} {
		if err := call(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	for _, end := range []string{"", "l"} {
		if _, err := s.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte(end), Revision: 99}); err == nil {
			t.Fatal("a range in the future succeeded")
		}
	}
	_, _, _ = s.fetch(t, "GET", "/health")
	s.replica.set(func() { s.replica.status.DiskFull = true })
	_, _, _ = s.fetch(t, "GET", "/health")
	_, _, _ = s.fetch(t, "GET", "/health")
	_, _, metrics := s.fetch(t, "GET", "/metrics")
	for line, want := range map[string]int{
		"etcd_mvcc_range_total": 2, `etcd_server_range_duration_seconds_count{success="true"}`: 2, `etcd_server_range_duration_seconds_count{success="false"}`: 2,
		"etcd_debugging_lease_renewed_total": 1, "etcd_mvcc_hash_duration_seconds_count": 1, "etcd_mvcc_hash_rev_duration_seconds_count": 1,
		"etcd_disk_backend_defrag_duration_seconds_count": 1, "etcd_disk_defrag_inflight": 0, "etcd_disk_backend_snapshot_duration_seconds_count": 1,
		"etcd_server_health_success": 1, "etcd_server_health_failures": 2,
	} {
		if !strings.Contains(metrics, fmt.Sprintf("\n%s %d\n", line, want)) {
			t.Errorf("/metrics lacks %s %d", line, want)
		}
	}
}

// The codec counts exactly the bytes that it encodes and decodes.
func TestBytesAreCounted(t *testing.T) {
	m := telemetry.NewMetrics(telemetry.Labels{})
	c := codec{m}
	message := &pb.PutRequest{Key: []byte("key"), Value: []byte("value")}
	_ = c.Size(message)
	data, err := c.Encode(message)
	if err != nil {
		t.Fatal(err)
	}
	got := &pb.PutRequest{}
	if err := c.Decode(data[0], got); err != nil || !proto.Equal(got, message) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, name := range []string{"sent", "received"} {
		if v := gathered(t, m, "etcd_network_client_grpc_"+name+"_bytes_total"); v != float64(proto.Size(message)) {
			t.Errorf("%s %v bytes, want %d", name, v, proto.Size(message))
		}
	}
}

// Calls that are served without a goroutine count their bytes too.
func TestBytesOfDirectCallsAreCounted(t *testing.T) {
	s := serve(t, nil)
	put := &pb.PutRequest{Key: []byte("key"), Value: []byte("value")}
	answer, err := s.kv.Put(t.Context(), put)
	if err != nil {
		t.Fatal(err)
	}
	_, _, metrics := s.fetch(t, "GET", "/metrics")
	for name, size := range map[string]int{"received": proto.Size(put), "sent": proto.Size(answer)} {
		if !strings.Contains(metrics, fmt.Sprintf("\netcd_network_client_grpc_%s_bytes_total %d\n", name, size)) {
			t.Errorf("/metrics does not have %d bytes %s", size, name)
		}
	}
}

// gathered returns the value of a counter without labels.
func gathered(t *testing.T, m *telemetry.Metrics, name string) float64 {
	t.Helper()
	families, err := m.Registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// Counting a call does not allocate.
func TestCountingAllocatesNothing(t *testing.T) {
	m := telemetry.NewMetrics(telemetry.Labels{})
	c := &calls{guard: &callGuard{replica: newFakeReplica(), authn: deskAt(newFakeReplica()), serving: noOpening(), metrics: m, requests: Requests()}, clock: clock.Real{}}
	c.resolve(map[string]grpc.ServiceInfo{
		"etcdserverpb.KV": {Methods: []grpc.MethodInfo{{Name: "Put"}}},
	}, m)
	info := &grpc.UnaryServerInfo{FullMethod: pb.KV_Put_FullMethodName}
	next := func(context.Context, any) (any, error) { return nil, nil }
	ctx := context.Background()
	if n := testing.AllocsPerRun(100, func() { _, _ = c.unary(ctx, nil, info, next) }); n != 0 {
		t.Errorf("%v allocations a call", n)
	}
}

func TestCodeOf(t *testing.T) {
	for _, c := range []struct {
		err  error
		want codes.Code
	}{
		{nil, codes.OK}, {errors.New("x"), codes.Unknown}, {context.Canceled, codes.Canceled},
		{context.DeadlineExceeded, codes.DeadlineExceeded}, {errNotBootstrapped, codes.Unavailable},
		{status.Error(999, "no such code"), codes.Unauthenticated},
	} {
		if got := codeOf(c.err); got != c.want {
			t.Errorf("code of %v is %v, want %v", c.err, got, c.want)
		}
	}
}
