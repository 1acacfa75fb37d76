package etcd

import (
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// TestWhoAsks checks that the member knows the client's address on each way. X-Forwarded-For counts only from a trusted
// proxy.
func TestWhoAsks(t *testing.T) {
	for want, proxies := range map[string]auth.Proxies{"127.0.0.1": nil, "10.9.9.9": {netip.MustParsePrefix("127.0.0.0/8")}} {
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		metrics := telemetry.NewMetrics(telemetry.Labels{})
		serve(t, func(o *Options) {
			o.Listeners, o.Proxies, o.Metrics, o.V2, o.Gateway = append(o.Listeners, port), proxies, metrics, true, true
		})
		conn, err := grpc.NewClient(port.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		send := func(method, path, body string) {
			r, err := http.NewRequestWithContext(t.Context(), method, "http://"+port.Addr().String()+path, strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("X-Forwarded-For", "10.9.9.9")
			r.Header.Set("Grpc-Metadata-X-Forwarded-For", "10.8.8.8") // which the gateway passes on
			if status, body := answered(t, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, r); status >= http.StatusBadRequest {
				t.Fatalf("%s: %d %s", path, status, body)
			}
		}
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-forwarded-for", "10.9.9.9")
		for name, ask := range map[string]func(){
			"a direct call":    func() { _, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")}) },
			"a call":           func() { _, err = pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{}) },
			"the JSON gateway": func() { send(http.MethodPost, "/v3/kv/put", `{"key":"aw=="}`) },
			"version 2":        func() { send(http.MethodGet, "/v2/members", "") },
		} {
			look := metrics.Traffic.Begin()
			ask()
			metrics.Traffic.End(look)
			if err != nil {
				t.Fatal(err)
			}
			clients := slices.Collect(maps.Keys(look.Clients))
			if len(clients) != 1 || clients[0].Name != want {
				t.Errorf("%s: the clients are %v, want %s", name, clients, want)
			}
		}
	}
}
