package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/goleak"
)

// TestProxyPassesRequests: a member gets the path without the proxy's prefix, the host that the client has used, and
// the address of the client.
func TestProxyPassesRequests(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	members, clients, logger := listen(t), listen(t), slog.New(slog.DiscardHandler)
	member := &http.Server{Protocols: protocols(true), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, strings.Join([]string{r.Method, r.URL.Path, r.URL.RawQuery, r.Host, r.Header.Get("X-Forwarded-For")}, " "))
	})}
	p := &Proxy{Listener: clients, Endpoints: &Endpoints{Log: logger}, Log: logger}
	p.Endpoints.Set([]Endpoint{{Address: members.Addr().String()}})
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = member.Serve(members) }) // The test notices if it does not serve.
	serving.Go(func() { _ = p.Run(ctx) })
	defer func() { stop(); member.Close(); serving.Wait() }()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for path, want := range map[string]string{"/proxy/health?a=b": "/health a=b", "/v3/kv/range": "/v3/kv/range "} {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+clients.Addr().String()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "etcd.example"
		r.Header.Set("X-Forwarded-For", "10.9.9.9") // Any client could claim this.
		answer, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if want = "GET " + want + " etcd.example 127.0.0.1"; err != nil || string(got) != want {
			t.Errorf("%s comes as %q, %v; want %q", path, got, err, want)
		}
	}
}

// TestEndpointsOfMembers: clients are sent only to members that have started and serve clients over the network.
func TestEndpointsOfMembers(t *testing.T) {
	got := Addresses(endpointsOf([]*pb.Member{
		{Name: "n1", ClientURLs: []string{"http://a:1", "unix:///run/okapi.sock", "https://a:2"}},
		{ClientURLs: []string{"http://b:1"}},
		{Name: "n3", ClientURLs: []string{"http://c:1"}, IsLearner: true},
		{Name: "n4", ClientURLs: []string{"http://d:1"}},
	}))
	if want := "a:1,a:2,d:1"; got != want {
		t.Errorf("clients are sent to %s, want %s", got, want)
	}
}

// outOfFiles is a listener whose process has no free file descriptor, once.
type outOfFiles struct {
	net.Listener
	failed bool
}

func (l *outOfFiles) Accept() (net.Conn, error) {
	if !l.failed {
		l.failed = true
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

// TestGatewayGoesOn: after a connection could not be accepted, the gateway accepts the next one. The log says when a
// member cannot be reached any more, and when it can be reached again.
func TestGatewayGoesOn(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	log, l := new(journal), listen(t)
	logger := slog.New(slog.NewTextHandler(log, nil))
	address := echo(t, "n1")
	e := &Endpoints{Log: logger}
	e.Set([]Endpoint{{Address: address}})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- (&Gateway{Listener: &outOfFiles{Listener: l}, Endpoints: e, Log: logger}).Run(ctx) }()
	for range 2 {
		e.note(address, io.ErrUnexpectedEOF)
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); err != nil || string(got) != "n1 " {
			t.Errorf("the client gets %q, %v", got, err)
		}
		conn.Close()
	}
	if stop(); <-ended != nil {
		t.Error("told to stop, it ended with an error")
	}
	for _, want := range []string{"a member cannot be reached", "a member can be reached again"} {
		if n := strings.Count(log.text.String(), want); n != 2 {
			t.Errorf("the log has %q %d times, want 2:\n%s", want, n, log.text.String())
		}
	}
}

// TestDialGivesUp: a client that goes away says nothing about the member, and without members there is an error.
func TestDialGivesUp(t *testing.T) {
	e := &Endpoints{RetryDelay: time.Hour, Log: slog.New(slog.DiscardHandler)}
	if _, _, err := e.Dial(t.Context()); err == nil || err.Error() != "connect to a member: there are no endpoints" {
		t.Errorf("without members: %v", err)
	}
	there := echo(t, "n1")
	e.Set([]Endpoint{{Address: there}})
	gone, leave := context.WithCancel(t.Context())
	leave()
	if _, _, err := e.Dial(gone); !errors.Is(err, context.Canceled) || len(e.failed) > 0 {
		t.Errorf("the client has gone: %v, and %v rest", err, e.failed)
	}
	e.note(there, io.ErrUnexpectedEOF)
	conn, address, err := e.Dial(t.Context())
	if err != nil || address != there || len(e.failed) > 0 {
		t.Fatalf("connected to %q, %v; %v rest", address, err, e.failed)
	}
	conn.Close()
}

// TestSetReportsChanges: only another list is a change.
func TestSetReportsChanges(t *testing.T) {
	e := new(Endpoints)
	for i, want := range []bool{true, false, true} {
		if got := e.Set([]Endpoint{{Address: "a", Priority: uint16(i / 2)}}); got != want {
			t.Errorf("list %d is a change: %v, want %v", i, got, want)
		}
	}
}

// TestProxyDistrustsMember: if the certificate of a member is not valid, the log says so, and clients get an error.
func TestProxyDistrustsMember(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	member := httptest.NewUnstartedServer(nil)
	member.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	member.StartTLS()
	defer member.Close()
	log, clients := new(journal), listen(t)
	logger := slog.New(slog.NewTextHandler(log, nil))
	p := &Proxy{Listener: clients, Endpoints: &Endpoints{Log: logger}, Client: &tls.Config{}, Log: logger}
	p.Endpoints.Set([]Endpoint{{Address: member.Listener.Addr().String()}})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://" + clients.Addr().String() + "/health")
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if want := `level=WARN msg="a member cannot be used: check its certificate and those of this proxy" endpoint=` + member.Listener.Addr().String(); answer.StatusCode != http.StatusBadGateway || !log.has(want) {
		t.Errorf("it answers %s; the log has %s, want %s", answer.Status, log.text.String(), want)
	}
	if stop(); <-ended != nil {
		t.Error("told to stop, it ended with an error")
	}
}
