package tool

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// TestTop shows what a client asks a member for.
func TestTop(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	endpoint := serveMember(t)
	conn, err := grpc.NewClient("unix:"+strings.TrimPrefix(endpoint, "unix://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			_, _ = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("busy")}) // the last one is cut off
		}
	}()
	defer func() { stop(); <-ended }()
	// On a busy machine, no request may end while top looks.
	look := func(format, nothing string) (out string) {
		for out = nothing; strings.Contains(out, nothing); {
			if out, err = okapi(t, endpoint, "top", "-n", "1", "--interval", "500ms", "-o", format); err != nil {
				t.Fatal(err)
			}
		}
		return out
	}
	if out := look("table", "No client has asked"); !strings.Contains(out, "\nPut ") || !strings.Contains(out, "\nkey:busy ") {
		t.Errorf("the table lacks the requests\n%s", out)
	}
	out := look("json", `"requests": null`)
	var all api.Traffic
	if err := json.Unmarshal([]byte(out), &all); err != nil || all.Seconds < 0.5 || !slices.ContainsFunc(all.Requests, func(one api.Tally) bool { return one.Name == "Put" && one.Count > 0 && one.TotalMS > 0 }) || len(all.Slowest) == 0 {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := okapi(t, endpoint, "top", "-n", "1", "--interval", "1h"); err == nil || !strings.Contains(err.Error(), "want a time span up to 1m") {
		t.Errorf("an hour: %v\n%s", err, out)
	}
}
