package etcd

import (
	"bufio"
	"context"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestCallsEndInTime checks that without a majority each call that needs one ends after the request timeout, although
// its client would wait forever.
func TestCallsEndInTime(t *testing.T) {
	const limit = 3 * time.Second
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, func(o *Options) { o.RequestTimeout = limit })
		s.grant(t, 1, 60)
		s.replica.set(func() { s.replica.hold, s.replica.holding = make(chan struct{}), make(chan struct{}, 1000) })
		members, upkeep, users := pb.NewClusterClient(s.conn), pb.NewMaintenanceClient(s.conn), pb.NewAuthClient(s.conn)
		for name, call := range map[string]func(ctx context.Context) error{
			"put": func(ctx context.Context) error { _, err := s.kv.Put(ctx, &pb.PutRequest{Key: []byte("k")}); return err },
			"get": func(ctx context.Context) error {
				_, err := s.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k")})
				return err
			},
			"list": func(ctx context.Context) error {
				_, err := s.kv.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte{0}})
				return err
			},
			"grant": func(ctx context.Context) error {
				_, err := s.lease.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 9})
				return err
			},
			"time left": func(ctx context.Context) error {
				_, err := s.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: 1})
				return err
			},
			"keep alive": func(ctx context.Context) error { return keepAlive(ctx, s.lease, 1) },
			"members": func(ctx context.Context) error {
				_, err := members.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
				return err
			},
			"add member": func(ctx context.Context) error {
				_, err := members.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{"http://a:1"}})
				return err
			},
			"alarms": func(ctx context.Context) error { _, err := upkeep.Alarm(ctx, &pb.AlarmRequest{}); return err },
			"login": func(ctx context.Context) error {
				_, err := users.Authenticate(ctx, &pb.AuthenticateRequest{Name: "a", Password: "b"})
				return err
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			began := time.Now()
			err := call(ctx)
			if took := time.Since(began); took < limit || took > limit+limit/2 {
				t.Errorf("%s took %v, want %v", name, took, limit)
			}
			sameStatus(t, name, err, codes.Unavailable, "etcdserver: request timed out")
			cancel()
		}
		_, err := upkeep.MoveLeader(t.Context(), &pb.MoveLeaderRequest{TargetID: 4})
		sameStatus(t, "move leader", err, codes.Unknown, "etcdserver: request timed out, leader transfer took too long")
	})
}

// TestPings checks that the server pings a silent client, and ends its connection if there is no answer. It also ends
// the connection of a client that pings too often.
func TestPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, func(o *Options) {
			o.KeepaliveMinTime, o.KeepaliveInterval, o.KeepaliveTimeout = time.Minute, 10*time.Minute, 40*time.Minute
		})
		conn, err := s.listener.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, http2.ClientPreface)
		frames, began, pinged := http2.NewFramer(conn, conn), time.Now(), time.Duration(0)
		_ = frames.WriteSettings()
		for {
			f, err := frames.ReadFrame()
			if err != nil {
				break
			}
			if _, is := f.(*http2.PingFrame); is {
				pinged = time.Since(began)
			}
		}
		// The interval of the server's checks is added to both.
		if ended := time.Since(began); pinged < 10*time.Minute || pinged > 30*time.Minute || ended < pinged+40*time.Minute || ended > pinged+80*time.Minute {
			t.Errorf("pinged after %v, ended after %v", pinged, ended)
		}

		busy := s.dial(t, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second, Timeout: time.Minute}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		watch, err := pb.NewWatchClient(busy).Watch(ctx)
		if err == nil {
			_, err = watch.Recv()
		}
		if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "too_many_pings") {
			t.Errorf("a client that pings every 30 s where 60 s are allowed: %v", err)
		}
	})
}

// TestMetadataIsBounded checks that a client is told how much metadata a call may have.
func TestMetadataIsBounded(t *testing.T) {
	s := serve(t, nil)
	get := &pb.RangeRequest{Key: []byte("k")}
	if _, err := s.kv.Range(t.Context(), get); err != nil { // The settings have arrived.
		t.Fatal(err)
	}
	for size, want := range map[int]codes.Code{900 << 10: codes.OK, 1100 << 10: codes.Internal} {
		_, err := s.kv.Range(metadata.AppendToOutgoingContext(t.Context(), "x", strings.Repeat("x", size)), get)
		if got := status.Code(err); got != want {
			t.Errorf("%d bytes of metadata: %v, want %v", size, err, want)
		}
	}
}

// TestHTTPClientsAreLimited checks that a client loses its connection if it does not complete its request, or sends
// none for long.
func TestHTTPClientsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, func(o *Options) { o.HandshakeTimeout = 7 * time.Second })
		for said, want := range map[string]time.Duration{
			"GET /version HTTP/1.1\r\nHost: a":         7 * time.Second,
			"GET /version HTTP/1.1\r\nHost: a\r\n\r\n": 2 * time.Minute,
		} {
			conn, err := s.listener.Dial()
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			_, _ = io.WriteString(conn, said)
			in := bufio.NewReader(conn)
			if answer, err := http.ReadResponse(in, nil); err == nil {
				_, _ = io.Copy(io.Discard, answer.Body)
			}
			_, _ = io.Copy(io.Discard, in)
			if took := time.Since(began); took != want {
				t.Errorf("behind %q the connection ends after %v, want %v", said, took, want)
			}
			conn.Close()
		}

		// Above the limit, a client gets one answer.
		full := serve(t, func(o *Options) { o.MaxConnections = 1 })
		if _, err := full.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("k")}); err != nil {
			t.Fatal(err)
		}
		conn, err := full.listener.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		began := time.Now()
		_, _ = io.WriteString(conn, "GET /health HTTP/1.1\r\nHost: a\r\n\r\n")
		answer, err := io.ReadAll(conn)
		if err != nil || !strings.Contains(string(answer), `"health":"true"`) || time.Since(began) != 0 {
			t.Errorf("a probe above the bound gets %q, %v, and its connection ends after %v", answer, err, time.Since(began))
		}
	})
}

// TestDefaults compares the defaults with etcd's (server/embed/config.go).
func TestDefaults(t *testing.T) {
	f := newFakeReplica()
	defer f.die()
	o := Options{Listeners: []net.Listener{newScripted()}, Replica: f, Authenticator: deskAt(f), Leases: f, Maintenance: f}.withDefaults()
	for name, c := range map[string]struct{ got, want any }{
		"max-request-bytes": {o.MaxRequestBytes, 1536 << 10}, "max-txn-ops": {o.MaxTxnOps, 128}, "max-concurrent-streams": {o.MaxConcurrentStreams, uint32(math.MaxUint32)},
		"grpc-keepalive-min-time": {o.KeepaliveMinTime, 5 * time.Second}, "grpc-keepalive-interval": {o.KeepaliveInterval, 2 * time.Hour}, "grpc-keepalive-timeout": {o.KeepaliveTimeout, 20 * time.Second},
		"max-learners": {o.MaxLearners, 1}, "election-timeout": {o.ElectionTimeout, time.Second}, "watch-progress-notify-interval": {o.WatchProgressInterval, 10 * time.Minute},
		"request timeout": {o.RequestTimeout, 7 * time.Second}, "least TTL of leases": {o.MinLeaseTTL, int64(2)}, "handshake timeout": {o.HandshakeTimeout, 10 * time.Second},
		"drain timeout": {o.DrainTimeout, 5 * time.Second}, "connections": {o.MaxConnections, 65536}, "watches of a stream": {o.MaxWatchesPerStream, 100_000},
	} {
		if c.got != c.want {
			t.Errorf("%s is %v, want %v", name, c.got, c.want)
		}
	}
}

// TestUsage counts what clients use: a connection with two watches on one stream, which get one event each.
func TestUsage(t *testing.T) {
	s := serve(t, nil)
	w := s.watch(t)
	w.created(watchKey("k"))
	w.created(watchKey("k"))
	s.apply(t, put1("k", "1"))
	for range 2 {
		if _, err := w.stream.Recv(); err != nil {
			t.Fatal(err)
		}
	}
	if u := s.server.Usage(); u.Connections != 1 || u.Watches != 2 || u.WatchStreams != 1 || u.WatchesBehind != 0 || u.WatchEvents != 2 || u.WatchSends == nil {
		t.Errorf("%+v", u)
	}
	// Both events were in one frame, and still count as two messages.
	const sent = "\ngrpc_server_msg_sent_total{grpc_method=\"Watch\",grpc_service=\"etcdserverpb.Watch\",grpc_type=\"bidi_stream\"} 4\n"
	waittest.Until(t, "the messages are counted", func() bool {
		_, _, metrics := s.fetch(t, "GET", "/metrics")
		return strings.Contains(metrics, sent)
	})
}

// TestReasonComesInTime checks a call to a member that does not serve yet. It must end a little before the client's
// deadline, with the reason.
func TestReasonComesInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, func(o *Options) {
			o.Replica.(*fakeReplica).status.LeaderID = 0
			o.Serving, o.NotServingReason, o.RequestTimeout = make(chan struct{}), func() string { return "" }, time.Hour
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := s.kv.Put(ctx, &pb.PutRequest{Key: []byte("k")})
		sameStatus(t, "put", err, codes.Unavailable, "etcdserver: no leader")
	})
}
