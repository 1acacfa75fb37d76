package etcd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// tally counts and logs refused clients.
type tally struct {
	*telemetry.Refusals
	n int
}

func newTally(log io.Writer) *tally {
	t := new(tally)
	t.Refusals = telemetry.NewRefusals(slog.New(slog.NewTextHandler(log, nil)), "refused", time.Now, func(telemetry.Cause) { t.n++ })
	return t
}

// A gRPC client above the connection limit is closed after its first bytes. A connection that ends makes space for one
// other, however often it is closed. The log has one line a minute.
func TestConnectionsAreBounded(t *testing.T) {
	var log bytes.Buffer
	counted := newTally(&log)
	bubble(t, func(t *testing.T, f *front, l *scripted) {
		f.clients, f.refusals = budget.New(budget.Options{}).Connections.Port(1), counted.Refusals
		dial := func() net.Conn {
			client, server := net.Pipe()
			l.conns <- server
			go io.WriteString(client, preface)
			synctest.Wait()
			return client
		}
		wantRefused := func() {
			t.Helper()
			if _, err := dial().Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("a connection too many ends with %v, want EOF", err)
			}
		}
		dial()
		conn, err := f.grpc.Accept()
		if err != nil {
			t.Fatal(err)
		}
		wantRefused()
		wantRefused()
		if n := strings.Count(log.String(), "\n"); n != 1 {
			t.Errorf("%d lines in the log, want 1:\n%s", n, log.String())
		}
		conn.Close()
		conn.Close()
		dial()
		if conn, err = f.grpc.Accept(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // of the bubble
		wantRefused()
		if n := strings.Count(log.String(), "\n"); n != 2 || !strings.Contains(log.String(), "refused=2\n") {
			t.Errorf("%d lines in the log, want 2, of which the last counts both that were refused since:\n%s", n, log.String())
		}
		if got := counted.n; got != 3 {
			t.Errorf("%d are counted, want 3", got)
		}
		conn.Close()
		if n := f.clients.Clients(); n != 0 {
			t.Errorf("%d connections count after all have ended", n)
		}
	})
}

// A gRPC client that is refused takes the member for unreachable, and gets through when there is space.
func TestClientAboveTheBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, func(o *Options) { o.MaxConnections = 1 })
		get := &pb.RangeRequest{Key: []byte("k")}
		if _, err := s.kv.Range(context.Background(), get); err != nil {
			t.Fatal(err)
		}
		second := s.dial(t)
		if _, err := pb.NewKVClient(second).Range(context.Background(), get); status.Code(err) != codes.Unavailable {
			t.Errorf("a client too many gets %v, want %v", err, codes.Unavailable)
		}
		for path, want := range map[string]int{"/version": 503, "/v3/kv/range": 503, "/livez": 200, "/readyz": 200, "/health": 200, "/metrics": 200} {
			got, _, body := s.fetch(t, "GET", path)
			if reason := body == tooManyClients+"\n"; got != want || reason != (want == 503) {
				t.Errorf("%s above the bound: status %d, want %d; %q", path, got, want, body)
			}
		}
		s.conn.Close()
		if _, err := pb.NewKVClient(second).Range(context.Background(), get, grpc.WaitForReady(true)); err != nil {
			t.Errorf("after the first has gone: %v", err)
		}
	})
}
