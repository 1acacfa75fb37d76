package etcd

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// noOpening is the servingWait of a member that serves clients.
func noOpening() *servingWait {
	opened := make(chan struct{})
	close(opened)
	return &servingWait{opened: opened}
}

// A member that does not serve yet says why when its health is checked, and gives no reason to restart it. Its clients
// wait.
func TestOpening(t *testing.T) {
	opened := make(chan struct{})
	s := serve(t, func(o *Options) {
		o.Serving, o.NotServingReason = opened, func() string { return "there is no leader" }
		o.Gateway = true
	})
	asks := func(path string, wantStatus int, wantBody string) {
		t.Helper()
		if status, _, body := s.fetch(t, "GET", path); status != wantStatus || body != wantBody {
			t.Errorf("%s: got %d %q, want %d %q", path, status, body, wantStatus, wantBody)
		}
	}
	put := func(timeout time.Duration) codes.Code {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := s.kv.Put(ctx, &pb.PutRequest{Key: []byte("k")})
		return status.Code(err)
	}
	asks("/health", 503, `{"health":"false","reason":"NOT SERVING YET: there is no leader"}`+"\n")
	asks("/readyz", 503, "[-]serving failed: there is no leader\n")
	asks("/livez", 200, "ok\n")
	// Patroni tries again after code 14. Whether a space follows the comma depends on the program's hash.
	if status, _, body := s.fetch(t, "GET", "/v3/kv/range"); status != 503 ||
		strings.ReplaceAll(body, `, "`, `,"`) != `{"code":14,"message":"okapi: there is no leader"}` {
		t.Errorf("/v3/kv/range: got %d %q", status, body)
	}
	if code := put(50 * time.Millisecond); code != codes.DeadlineExceeded {
		t.Errorf("a put before clients are let in ends with %v", code)
	}
	close(opened)
	asks("/health", 200, `{"health":"true","reason":""}`)
	asks("/readyz", 200, "ok\n")
	if code := put(time.Minute); code != codes.OK {
		t.Errorf("a put afterwards ends with %v", code)
	}
}

// Without a leader, calls wait for one. They get the reason when their time ends, by their own deadline or by the
// server's.
func TestCallsWaitForTheOpening(t *testing.T) {
	opened := make(chan struct{})
	lead := func(r Replica, by uint64) { r.(*fakeReplica).set(func() { r.(*fakeReplica).status.LeaderID = by }) }
	s := serve(t, func(o *Options) {
		lead(o.Replica, 0)
		o.Serving, o.NotServingReason = opened, func() string { return "this member is catching up" }
		o.ElectionTimeout, o.RequestTimeout = 10*time.Millisecond, 50*time.Millisecond
	})
	put := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err := s.kv.Put(ctx, &pb.PutRequest{Key: []byte("k")}, grpc.WaitForReady(true))
		return err
	}
	sameStatus(t, "a put", put(time.Minute), codes.Unavailable, "etcdserver: no leader")
	healthy := func(want healthpb.HealthCheckResponse_ServingStatus) {
		t.Helper()
		if got, err := healthpb.NewHealthClient(s.dial(t)).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil || got.Status != want {
			t.Errorf("the health service says %v, %v, want %v", got, err, want)
		}
	}
	healthy(healthpb.HealthCheckResponse_NOT_SERVING)
	lead(s.replica, 3)
	sameStatus(t, "a put, with a leader", put(time.Minute), codes.Unavailable, "okapi: this member is catching up")
	close(opened)
	if err := put(time.Minute); err != nil {
		t.Errorf("a put after the opening: %v", err)
	}
	healthy(healthpb.HealthCheckResponse_SERVING)
}

// A client that watches the health of a member is told when it starts to serve.
func TestWatchHealthWhileOpening(t *testing.T) {
	opened := make(chan struct{})
	s := serve(t, func(o *Options) {
		o.Replica.(*fakeReplica).status.LeaderID = 0
		o.Serving, o.NotServingReason, o.ElectionTimeout = opened, func() string { return "" }, time.Millisecond
	})
	watch, err := healthpb.NewHealthClient(s.dial(t)).Watch(t.Context(), &healthpb.HealthCheckRequest{}, grpc.WaitForReady(true))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []healthpb.HealthCheckResponse_ServingStatus{healthpb.HealthCheckResponse_NOT_SERVING, healthpb.HealthCheckResponse_SERVING} {
		if got, err := watch.Recv(); err != nil || got.Status != want {
			t.Fatalf("the watch says %v, %v, want %v", got, err, want)
		}
		if want == healthpb.HealthCheckResponse_NOT_SERVING {
			close(opened)
		}
	}
}

// Health checks are answered however many clients wait for the member to serve.
func TestManyWaitForTheOpening(t *testing.T) {
	s := serve(t, func(o *Options) {
		o.Serving, o.NotServingReason, o.MaxConnections = make(chan struct{}), func() string { return "there is no leader" }, 3
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for range 10 {
		conn, err := s.listener.DialContext(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Write([]byte(preface)); err != nil {
			t.Fatal(err)
		}
	}
	if status, _, _ := s.fetch(t, "GET", "/livez"); status != 200 {
		t.Errorf("/livez: %d", status)
	}
}

// TestWaitForTheOpeningIsLimited checks how long a call waits for a member that does not serve, and which reason it
// gets. A client that gives up by itself would not get the reason, so the answer comes a little before its deadline.
func TestWaitForTheOpeningIsLimited(t *testing.T) {
	for _, c := range []struct {
		deadline, want time.Duration
		leader         uint64
		code           codes.Code
		text           string
	}{
		{0, 7 * time.Second, 3, codes.Unavailable, "okapi: catching up"},
		{0, 7 * time.Second, 0, codes.Unavailable, "etcdserver: no leader"},
		{5 * time.Second, 4500 * time.Millisecond, 3, codes.Unavailable, "okapi: catching up"},
		{time.Minute, 7 * time.Second, 3, codes.Unavailable, "okapi: catching up"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, ctx, began := newFakeReplica(), t.Context(), time.Now()
			f.status.LeaderID = c.leader
			o := newServingWait(&Options{Replica: f, Serving: make(chan struct{}), NotServingReason: func() string { return "catching up" }, RequestTimeout: 7 * time.Second, Clock: clock.Real{}})
			if c.deadline > 0 {
				limited, cancel := context.WithTimeout(ctx, c.deadline)
				defer cancel()
				ctx = limited
			}
			sameStatus(t, "a call", o.await(ctx, pb.KV_Put_FullMethodName), c.code, c.text)
			if took := time.Since(began); took != c.want {
				t.Errorf("with a deadline of %v, a call waits for %v, want %v", c.deadline, took, c.want)
			}
			if err := o.await(ctx, healthpb.Health_Check_FullMethodName); err != nil || time.Since(began) != c.want {
				t.Errorf("a health check waits, and gets %v", err)
			}
		})
	}
}

// TestReadyWithoutALeader checks when a member that does not serve yet takes calls nevertheless: after two election
// timeouts in a row without a leader. Before that, another member may serve them.
func TestReadyWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeReplica()
		o := newServingWait(&Options{Replica: f, Serving: make(chan struct{}), ElectionTimeout: time.Second, Clock: clock.Real{}})
		ended := make(chan error, 1)
		go func() { ended <- o.runReady(t.Context()) }()
		time.Sleep(500 * time.Millisecond) // of the bubble
		for i, leader := range []uint64{3, 3, 0, 3, 0, 0} {
			f.set(func() { f.status.LeaderID = leader })
			if len(ended) > 0 {
				t.Fatalf("the member takes calls after %d seconds", i)
			}
			time.Sleep(time.Second)
		}
		if <-o.ready; <-ended != nil {
			t.Error("it ends with an error")
		}
	})
}

// TestPagesBeforeTheOpening has the paths that a member answers before it serves, and the reason for all others.
func TestPagesBeforeTheOpening(t *testing.T) {
	opened := make(chan struct{})
	h := untilServing{&servingWait{opened: opened, notServingReason: func() string { return "catching up" }}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })}
	const health, other = `503 {"health":"false","reason":"NOT SERVING YET: catching up"}` + "\n", "503 [-]serving failed: catching up\n"
	for _, serves := range []bool{false, true} {
		for path, want := range map[string]string{
			"/livez": "418 ", "/livez/serializable_read": "418 ", "/metrics": "418 ", "/version": "418 ", "/okapi/v1/status": "418 ", "/health": health, "/readyz": other, "/v3/kv/put": "418 ", "/v3beta/kv/put": "418 ", "/okapi/v1/members": other, "/": other,
		} {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
			if serves {
				want = "418 "
			}
			if got := fmt.Sprint(w.Code, " ", w.Body); got != want {
				t.Errorf("%s, while the member serves: %v: %q, want %q", path, serves, got, want)
			}
		}
		if !serves {
			close(opened)
		}
	}
}
