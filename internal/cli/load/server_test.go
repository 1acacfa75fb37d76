package load

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// store is a server of etcd's API that stores values. It calls before for each request.
type store struct {
	etcdserverpb.UnimplementedKVServer
	values sync.Map
	asked  atomic.Int64
	before func(n int64) error // n is the number of the request
	mu     sync.Mutex
	conns  []net.Conn
	net.Listener
}

// Accept stores the connections for cut.
func (s *store) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.conns = append(s.conns, c)
	}
	return c, err
}

// cut closes all connections.
func (s *store) cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		c.Close()
	}
	s.conns = nil
}

func (s *store) Put(_ context.Context, r *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	s.values.Store(string(r.Key), r.Value)
	return &etcdserverpb.PutResponse{Header: &etcdserverpb.ResponseHeader{Revision: 1}}, s.before(s.asked.Add(1))
}

func (s *store) Range(_ context.Context, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	answer := &etcdserverpb.RangeResponse{Header: &etcdserverpb.ResponseHeader{Revision: 1}}
	if value, known := s.values.Load(string(r.Key)); known {
		answer.Kvs = append(answer.Kvs, &mvccpb.KeyValue{Key: r.Key, Value: value.([]byte)})
	}
	return answer, s.before(s.asked.Add(1))
}

// serve starts the server and returns a plan for it.
func (s *store) serve(t *testing.T, workload string) *Plan {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Listener = l
	if s.before == nil {
		s.before = func(int64) error { return nil }
	}
	server := grpc.NewServer()
	etcdserverpb.RegisterKVServer(server, s)
	ended := make(chan error)
	go func() { ended <- server.Serve(s) }()
	t.Cleanup(func() {
		server.Stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	w, found := Find(workload, false)
	if !found {
		t.Fatalf("there is no workload %s", workload)
	}
	return &Plan{
		Load: Load{Targets: []Target{{Network: "tcp", Address: l.Addr().String()}}, Connections: 2, Callers: 10, Requests: 200},
		Data: Data{Prefix: "test/", Keys: 20, ValueBytes: 100, Page: 10, Parents: 1, Draw: Uniform(20)},
		Mix:  []Share{{w, 1}},
	}
}

func (p *Plan) must(t *testing.T) *Result {
	t.Helper()
	r, err := p.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestLargeValues writes values that are larger than the server's window. They come back in many frames.
func TestLargeValues(t *testing.T) {
	var s store
	p := s.serve(t, "put")
	p.ValueBytes, p.Draw, p.Requests = 1<<20, Sequential(p.Keys), 40
	if r := p.must(t); r.All().Count() != 40 {
		t.Fatalf("40 puts came to %v", r.Errors)
	}
	p.Mix[0].Workload, _ = Find("get", false)
	if r := p.must(t); r.All().Count() != 40 {
		t.Errorf("40 gets came to %v", r.Errors)
	}
}

// TestTooLargeValues checks that a request that the server refuses before it has been sent completely does not stop the
// others on the connection.
func TestTooLargeValues(t *testing.T) {
	var s store
	p := s.serve(t, "put")
	p.ValueBytes, p.Requests = 5<<20, 20
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline) // without an answer the request would never end
	defer cancel()
	r, err := p.Run(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if failed, why := r.Failed(); failed != p.Requests || !strings.Contains(why, "larger than max") {
		t.Errorf("%d of %d requests were refused as too large: %v", failed, p.Requests, r.Errors)
	}
}

// TestWrongAnswers checks that wrong answers are errors, and that an error of the server keeps its message, for both
// clients.
func TestWrongAnswers(t *testing.T) {
	for _, stock := range []bool{false, true} {
		wrongAnswers(t, stock)
	}
}

func wrongAnswers(t *testing.T, stock bool) {
	t.Helper()
	var s store
	p := s.serve(t, "put")
	p.Draw = Sequential(p.Keys)
	p.must(t)
	s.values.Store(string(p.addKey(nil, 3)), bytes.Repeat([]byte("x"), p.ValueBytes))
	s.values.Delete(string(p.addKey(nil, 4)))
	s.before = func(n int64) error {
		if n%20 == 0 {
			return status.Error(codes.Unavailable, "100 % busy")
		}
		return nil
	}
	s.asked.Store(0)
	p.Mix[0].Workload, _ = Find("get", false)
	p.Connections, p.Callers = 1, 1
	if stock {
		done, err := p.UseGRPCGo(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer done()
	}
	r := p.must(t)
	for why, want := range map[string]int64{"does not have the value": 10, "is not there": 10, "100 % busy": 10} {
		got := int64(0)
		for text, n := range r.Errors {
			if strings.Contains(text, why) {
				got += n
			}
		}
		if got != want {
			t.Errorf("%d answers were wrong because a key %q, want %d: %v", got, why, want, r.Errors)
		}
	}
	if failed, _ := r.Failed(); r.All().Count()+failed != 200 {
		t.Errorf("%d requests were answered well and %d were not, want 200 together", r.All().Count(), failed)
	}
}

// TestBrokenConnections breaks all connections. Only the pending requests may fail; all others must be made on new
// connections.
func TestBrokenConnections(t *testing.T) {
	var s store
	s.before = func(n int64) error {
		if n == 50 || n == 100 {
			s.cut()
		}
		return nil
	}
	p := s.serve(t, "put")
	r := p.must(t)
	if failed, why := r.Failed(); failed == 0 || failed > 20 || r.All().Count()+failed != 200 || !strings.Contains(why, "the connection broke") {
		t.Errorf("%d requests were answered and %d lost, want at most 20 of 200: %v", r.All().Count(), failed, r.Errors)
	}
}

// TestRate checks that the time of a request begins when it is due, even if it has to wait for a caller, for both
// clients. A request that was due during WarmUp counts if its answer comes later.
func TestRate(t *testing.T) {
	for name, use := range map[string]func(p *Plan) (func(), error){
		"lean":  func(*Plan) (func(), error) { return func() {}, nil },
		"stock": func(p *Plan) (func(), error) { return p.UseGRPCGo(t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			release := make(chan struct{})
			s := store{before: func(int64) error { <-release; return nil }}
			p := s.serve(t, "put")
			p.Callers, p.Requests, p.Rate = 1, 10, 100
			due := time.Duration(p.Requests) * time.Second / time.Duration(p.Rate)
			p.WarmUp = due
			p.Progress = func(_ int64, since time.Duration) {
				select {
				case <-release:
				default:
					if since > 2*due { // all of them have been due for that long
						close(release)
					}
				}
			}
			done, err := use(p)
			if err != nil {
				t.Fatal(err)
			}
			defer done()
			if h := p.must(t).All(); h.Count() != 10 || h.Quantile(0) < due {
				t.Errorf("of %d requests one took %v, but all waited for at least %v", h.Count(), h.Quantile(0), due)
			}
		})
	}
}

// TestMissedRequests checks that requests that no caller was free to make until the end are failures, for both clients.
func TestMissedRequests(t *testing.T) {
	for _, stock := range []bool{false, true} {
		release := make(chan struct{})
		s := store{before: func(int64) error { <-release; return nil }}
		p := s.serve(t, "put")
		p.Callers, p.Requests, p.Rate, p.Time = 1, 0, 100, 300*time.Millisecond
		p.Progress = func(_ int64, since time.Duration) {
			select {
			case <-release:
			default:
				if since > p.Time {
					close(release)
				}
			}
		}
		if stock {
			done, err := p.UseGRPCGo(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer done()
		}
		// On a busy machine, the time may be over before the caller makes its only request.
		if r := p.must(t); r.All().Count() > 1 || int(r.All().Count())+int(r.Errors[errMissed.Error()]) != 30 {
			t.Errorf("of 30 requests, %d are answered: %v", r.All().Count(), r.Errors)
		}
	}
}

// TestReach checks that targets that do not answer are removed, and that there is an error only if none answers.
func TestReach(t *testing.T) {
	var s store
	p := s.serve(t, "put")
	there, gone := p.Targets[0], Target{Network: "tcp", Address: porttest.FreeAddress(t)}
	p.Targets = []Target{gone, there}
	if lost, err := p.DropUnreachable(t.Context()); err != nil || len(lost) != 1 || !strings.Contains(lost[0].Error(), gone.Address) || len(p.Targets) != 1 || p.Targets[0].Address != there.Address {
		t.Errorf("lost %v, %v, and left are %v, want %s", lost, err, p.Targets, there.Address)
	}
	p.Targets = []Target{gone}
	if lost, err := p.DropUnreachable(t.Context()); err == nil || len(lost) > 0 {
		t.Errorf("nobody answers: %v, %v", lost, err)
	}
}

// TestErrorsWithoutLocalPort checks that connections that break for the same reason have the same error text, and that
// the cause stays in the error.
func TestErrorsWithoutLocalPort(t *testing.T) {
	texts := map[string]bool{}
	for port := range 3 {
		err := withoutLocalPort(&net.OpError{Op: "read", Net: "tcp", Source: &net.TCPAddr{Port: 1000 + port}, Addr: &net.TCPAddr{Port: 2379}, Err: os.ErrDeadlineExceeded})
		texts[err.Error()] = errors.Is(err, os.ErrDeadlineExceeded)
	}
	if want := map[string]bool{"read tcp :2379: i/o timeout": true}; !maps.Equal(texts, want) {
		t.Errorf("got %v, want %v", texts, want)
	}
}

// TestStatusError checks that errors have the server's message, and advice if there is any.
func TestStatusError(t *testing.T) {
	for message, want := range map[string]string{
		"": "gRPC status 3", "100 %25 busy": `"100 % busy"`, "etcdserver: user name is empty": `"etcdserver: user name is empty": give a user and a password`,
		"etcdserver: authentication is not enabled": `"etcdserver: authentication is not enabled": leave out the user`,
	} {
		if got := statusError("3", message); got.Error() != want {
			t.Errorf("%q is %q, want %q", message, got, want)
		}
	}
}

// TestGRPCGoConnectsFirst checks that the connections of grpc-go are open before the first request.
func TestGRPCGoConnectsFirst(t *testing.T) {
	var s store
	p := s.serve(t, "put")
	done, err := p.UseGRPCGo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer done()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) != p.Connections {
		t.Errorf("%d connections are open, want %d", len(s.conns), p.Connections)
	}
}
