package gateway

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// answerer is a member that answers with its name, and with the list of members.
type answerer struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedClusterServer
	name    string
	members []*pb.Member
}

func (a *answerer) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if len(r.Key) == 0 {
		return nil, status.Error(codes.InvalidArgument, "key is not provided")
	}
	return &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Key: r.Key, Value: []byte(a.name)}}}, nil
}

func (a *answerer) Watch(stream pb.Watch_WatchServer) error {
	for {
		if _, err := stream.Recv(); err != nil {
			return err
		}
		if err := stream.Send(&pb.WatchResponse{Created: true}); err != nil {
			return err
		}
	}
}

func (a *answerer) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Members: a.members}, nil
}

// serveAnswers starts an answerer.
func serveAnswers(t *testing.T, a *answerer, options ...grpc.ServerOption) (address string) {
	l := listen(t)
	s := grpc.NewServer(options...)
	pb.RegisterKVServer(s, a)
	pb.RegisterWatchServer(s, a)
	pb.RegisterClusterServer(s, a)
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) }) // The test notices if it does not serve.
	t.Cleanup(func() { s.Stop(); serving.Wait() })
	return l.Addr().String()
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// unreachable returns an address that refuses connections until the test ends. The port is in use by a client, so that
// no other server gets it.
func unreachable(t *testing.T) string {
	t.Helper()
	l := listen(t)
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn.LocalAddr().String()
}

// journal is a log that can be read while it is written.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) has(text string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Contains(j.text.String(), text)
}

// TestProxy: calls, errors and streams work through a proxy in both directions, with and without TLS on both sides. The
// proxy also learns of other members.
func TestProxy(t *testing.T) {
	own := certtest.Sign(t, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}, nil)
	for name, secured := range map[string]bool{"clear": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Cleanup(func() { goleak.VerifyNone(t) })
			var server, client *tls.Config
			var options []grpc.ServerOption
			if secured {
				server, client = &tls.Config{Certificates: []tls.Certificate{own}}, &tls.Config{RootCAs: certtest.Pool(own)}
				options = append(options, grpc.Creds(credentials.NewTLS(server.Clone())))
			}
			second := serveAnswers(t, &answerer{name: "n2"}, options...)
			learner := &pb.Member{Name: "n3", IsLearner: true, ClientURLs: []string{"http://127.0.0.1:1"}}
			first := serveAnswers(t, &answerer{name: "n1", members: []*pb.Member{{Name: "n2", ClientURLs: []string{"http://" + second}}, learner}}, options...)
			log := new(journal)
			logger := slog.New(slog.NewTextHandler(log, nil))
			l := listen(t)
			p := &Proxy{Listener: l, Endpoints: &Endpoints{Log: logger, RetryDelay: time.Hour}, Server: server, Client: client, Log: logger, SyncInterval: 10 * time.Millisecond}
			p.Endpoints.Set([]Endpoint{{Address: first}})
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- p.Run(ctx) }()
			callThrough(t, l.Addr().String(), client)
			waittest.Until(t, "the proxy knows the second member", func() bool { return log.has("endpoints=" + second) })
			if !log.has("endpoints=" + second + "\n") {
				t.Error("clients are sent to a learner, which refuses most calls")
			}
			stop()
			if err := <-ended; err != nil {
				t.Errorf("told to stop, it ended with %v", err)
			}
		})
	}
}

// callThrough makes calls of all kinds.
func callThrough(t *testing.T, address string, secured *tls.Config) {
	t.Helper()
	creds := insecure.NewCredentials()
	if secured != nil {
		creds = credentials.NewTLS(secured)
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(creds))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	key := []byte(strings.Repeat("k", 1<<20))
	got, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: key})
	if err != nil || len(got.Kvs) != 1 || !bytes.Equal(got.Kvs[0].Key, key) {
		t.Errorf("a call gets %d keys, %v", len(got.GetKvs()), err)
	}
	for i := range 200 { // The proxy must not send headers before it knows whether they end the answer.
		if _, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{}); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "key is not provided") {
			t.Fatalf("wrong call %d gets %v", i, err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	watch, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 { // Each answer comes before the next request.
		if err := watch.Send(&pb.WatchRequest{}); err != nil {
			t.Fatal(err)
		}
		if r, err := watch.Recv(); err != nil || !r.Created {
			t.Fatalf("answer %d of a stream: %v, %v", i, r, err)
		}
	}
}

// TestProxyLosesMember: a stream ends when its member dies, even if the client sends nothing. Otherwise a watch would
// never continue at another member.
func TestProxyLosesMember(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	logger := slog.New(slog.DiscardHandler)
	endpoints := func(address string) *Endpoints {
		e := &Endpoints{Log: logger}
		e.Set([]Endpoint{{Address: address}})
		return e
	}
	connections, l := listen(t), listen(t)
	g := &Gateway{Listener: connections, Endpoints: endpoints(serveAnswers(t, &answerer{})), Log: logger}
	p := &Proxy{Listener: l, Endpoints: endpoints(connections.Addr().String()), Log: logger}
	alive, die := context.WithCancel(t.Context())
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Run(alive) }) // The test notices if it does not serve.
	serving.Go(func() { _ = p.Run(ctx) })
	defer func() { die(); stop(); serving.Wait() }()
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	limited, cancel := context.WithTimeout(t.Context(), waittest.Deadline)
	defer cancel()
	watch, err := pb.NewWatchClient(conn).Watch(limited)
	if err != nil {
		t.Fatal(err)
	}
	if err := watch.Send(&pb.WatchRequest{}); err != nil {
		t.Fatal(err)
	}
	if _, err := watch.Recv(); err != nil {
		t.Fatal(err)
	}
	die()
	// For these codes, etcd's clients try again.
	if _, err := watch.Recv(); status.Code(err) != codes.Internal && status.Code(err) != codes.Unavailable {
		t.Errorf("the member is gone, and the stream gets %v", err)
	}
}

// TestProxyWithoutMembers: if no member can be reached, clients of gRPC and of HTTP/1.1 get an error in their own form.
func TestProxyWithoutMembers(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	l := listen(t)
	logger := slog.New(slog.DiscardHandler)
	p := &Proxy{Listener: l, Endpoints: &Endpoints{Log: logger}, Log: logger}
	p.Endpoints.Set([]Endpoint{{Address: unreachable(t)}})
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://" + l.Addr().String() + "/proxy/health")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, answer.Body) // There is no body.
	answer.Body.Close()
	if answer.StatusCode != http.StatusBadGateway {
		t.Errorf("without members it answers %s", answer.Status)
	}
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{}); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "no member answers this proxy") {
		t.Errorf("without members a call gets %v", err)
	}
	stop()
	if err := <-ended; err != nil {
		t.Errorf("told to stop, it ended with %v", err)
	}
}
