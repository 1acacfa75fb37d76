package discovery

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// registry is a cluster with nothing but keys. If it has a user, a request needs a token, which counts only once. The
// tests in internal/server use a real one.
type registry struct {
	pb.UnimplementedKVServer
	pb.UnimplementedAuthServer

	mu     sync.Mutex
	keys   []*mvccpb.KeyValue
	user   string
	tokens int    // issued so far
	looks  int    // the number of lists of members that were asked for
	late   string // a member that registers when the third list is asked for; empty for none
}

func (r *registry) admit(ctx context.Context) error {
	md, _ := metadata.FromIncomingContext(ctx)
	if r.user != "" && !slices.Equal(md.Get("token"), []string{fmt.Sprint(r.tokens)}) {
		return status.Error(codes.Unauthenticated, "etcdserver: invalid auth token")
	}
	return nil
}

func (r *registry) Authenticate(_ context.Context, a *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if a.Name+":"+a.Password != r.user {
		return nil, status.Error(codes.InvalidArgument, "etcdserver: authentication failed, invalid user ID or password")
	}
	r.tokens++
	return &pb.AuthenticateResponse{Token: fmt.Sprint(r.tokens)}, nil
}

func (r *registry) Put(ctx context.Context, p *pb.PutRequest) (*pb.PutResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.admit(ctx); err != nil {
		return nil, err
	}
	r.keys = append(r.keys, &mvccpb.KeyValue{Key: p.Key, Value: p.Value, CreateRevision: int64(len(r.keys) + 2)})
	return new(pb.PutResponse), nil
}

func (r *registry) Range(ctx context.Context, q *pb.RangeRequest) (*pb.RangeResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.admit(ctx); err != nil {
		return nil, err
	}
	if strings.HasSuffix(string(q.Key), "/members/") {
		if r.looks++; r.looks == 3 && r.late != "" {
			r.keys = append(r.keys, &mvccpb.KeyValue{Key: append(q.Key, 'z'), Value: []byte(r.late), CreateRevision: 99})
		}
	}
	out := new(pb.RangeResponse)
	for _, kv := range r.keys {
		if bytes.Equal(kv.Key, q.Key) || bytes.Compare(kv.Key, q.Key) >= 0 && bytes.Compare(kv.Key, q.RangeEnd) < 0 {
			out.Kvs = append(out.Kvs, kv)
		}
	}
	slices.SortFunc(out.Kvs, func(a, b *mvccpb.KeyValue) int {
		if q.SortTarget == pb.RangeRequest_CREATE && q.SortOrder == pb.RangeRequest_ASCEND {
			return cmp.Compare(a.CreateRevision, b.CreateRevision)
		}
		return bytes.Compare(a.Key, b.Key)
	})
	return out, nil
}

// serve opens a port for a registry with keys, key=value each.
func serve(t *testing.T, r *registry, keys ...string) (address string) {
	t.Helper()
	return serveWith(t, nil, r, keys...)
}

// serveWith is serve with options for the server.
func serveWith(t *testing.T, options []grpc.ServerOption, r *registry, keys ...string) (address string) {
	t.Helper()
	for _, text := range keys {
		key, value, _ := strings.Cut(text, "=")
		r.keys = append(r.keys, &mvccpb.KeyValue{Key: []byte("/_etcd/registry/" + key), Value: []byte(value), CreateRevision: int64(len(r.keys) + 2)})
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(options...)
	pb.RegisterKVServer(s, r)
	pb.RegisterAuthServer(s, r)
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	t.Cleanup(func() { s.Stop(); <-ended })
	return l.Addr().String()
}

// TestLook: what a member finds out at a registry, and what it writes there.
func TestLook(t *testing.T) {
	for name, c := range map[string]struct {
		keys string
		self string
		want string // the members, or the reason to wait
		has  int    // keys afterwards
	}{
		"no size":            {"", "n1=u", "set it with etcdctl put /_etcd/registry/t/_config/size 3", 0},
		"another token":      {"tt/_config/size=1", "n1=u", "the number of members is not set", 1},
		"no number":          {"t/_config/size=two", "n1=u", `_config/size is "two"`, 1},
		"no members":         {"t/_config/size=0", "n1=u", `_config/size is "0"`, 1},
		"the first":          {"t/_config/size=2", "n1=u", "1 of 2 members are there", 2},
		"one is missing":     {"t/_config/size=2 t/members/a=n1=u", "n1=u", "1 of 2 members are there", 2},
		"all are there":      {"t/_config/size=2 t/members/b=n2=v t/members/a=n1=u", "n1=u", "n2=v n1=u", 3},
		"too many have come": {"t/_config/size=2 t/members/a=n1=u t/members/c=n3=w t/members/b=n2=v", "n1=u", "n1=u n3=w", 4},
		"full":               {"t/_config/size=1 t/members/b=n2=v", "n1=u", ErrFull.Error(), 2},
		"came too late":      {"t/_config/size=1 t/members/b=n2=v t/members/a=n1=u", "n1=u", ErrFull.Error(), 3},
		"looks alone":        {"t/_config/size=1 t/members/b=n2=v", "", "n2=v", 2},
		"looks too early":    {"t/_config/size=2 t/members/b=n2=v", "", "1 of 2 members are there", 2},
		"members of others":  {"t/_config/size=2 t/membersx/b=n2=v t0/members/a=x", "n1=u", "1 of 2 members are there", 4},
	} {
		t.Run(name, func(t *testing.T) {
			at := new(registry)
			r := Registry{Endpoints: []string{serve(t, at, strings.Fields(c.keys)...)}, Token: "t", RequestTimeout: time.Minute, DialTimeout: time.Minute}
			if err := r.open(); err != nil {
				t.Fatal(err)
			}
			defer r.close()
			all, waits := r.check(t.Context(), 0xa, c.self)
			got := strings.Join(all, " ")
			if waits != nil {
				got = waits.Error()
			}
			if !strings.Contains(got, c.want) || waits == nil && got != c.want || len(at.keys) != c.has || errors.Is(waits, ErrFull) != (c.want == ErrFull.Error()) {
				t.Errorf("%q, want %q; there are %d keys, want %d", got, c.want, len(at.keys), c.has)
			}
		})
	}
}

// TestJoin: a member uses the next endpoint if one does not answer, logs in again when its token is no longer valid,
// and registers once. It logs an unchanged reason for waiting once.
func TestJoin(t *testing.T) {
	at := &registry{user: "ann:pw", late: "n2=http://h:2"}
	good := serve(t, at, "t/_config/size=2")
	var log strings.Builder
	r := Registry{
		Endpoints: []string{porttest.FreeAddress(t), "http://" + good + "/"}, Token: "t", User: "ann", Password: "pw", RequestTimeout: time.Minute, DialTimeout: waittest.Deadline,
		Log: slog.New(slog.NewTextHandler(&log, nil)), token: "old",
	}
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Deadline) // so that a member that waits in vain fails
	defer cancel()
	all, err := r.Join(ctx, 0xa, "n1=http://h:1")
	if want := []string{"n1=http://h:1", "n2=http://h:2"}; err != nil || !slices.Equal(all, want) || len(at.keys) != 3 || string(at.keys[1].Key) != "/_etcd/registry/t/members/a" {
		t.Errorf("%v, %v, want %v; the registry has %v", all, err, want, at.keys)
	}
	if at.tokens != 1 || len(r.conns) != 0 {
		t.Errorf("it has logged in %d times, and has %d connections open, want 1 and 0", at.tokens, len(r.conns))
	}
	if lines := strings.Count(log.String(), "\n"); lines != 1 || !strings.Contains(log.String(), `level=WARN msg="this member waits for the others of its new cluster" reason="1 of 2 members are there"`) {
		t.Errorf("the log has %d lines, want 1:\n%s", lines, &log)
	}
	cancel()
	if _, err := r.Join(ctx, 0xb, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("a member that is told to stop: %v", err)
	}
}

// TestReasonNamesEndpoint: if no endpoint answers, or the login fails, the reason names the last endpoint that was
// asked.
func TestReasonNamesEndpoint(t *testing.T) {
	first, second := porttest.FreeAddress(t), porttest.FreeAddress(t)
	closed := serve(t, &registry{user: "ann:pw"})
	for _, c := range []struct {
		endpoints []string
		want      string
	}{
		{[]string{first, "http://" + second}, "ask " + second + " of --discovery-endpoints: log in as --discovery-user: rpc error: code = Unavailable"},
		{[]string{first, closed}, "ask " + closed + " of --discovery-endpoints: log in as --discovery-user: rpc error: code = InvalidArgument"},
	} {
		r := Registry{Endpoints: c.endpoints, Token: "t", User: "ann", Password: "wrong", RequestTimeout: time.Minute, DialTimeout: time.Minute}
		if err := r.open(); err != nil {
			t.Fatal(err)
		}
		defer r.close()
		if _, reason := r.check(t.Context(), 0xa, ""); reason == nil || !strings.HasPrefix(reason.Error(), c.want) {
			t.Errorf("%q: %v, want %s", c.endpoints, reason, c.want)
		}
	}
}

// TestEndpointsWithTLS: an endpoint with https uses TLS, and so does one without a scheme if TLS is set.
func TestEndpointsWithTLS(t *testing.T) {
	own := certtest.Sign(t, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}, nil)
	secure := serveWith(t, []grpc.ServerOption{grpc.Creds(credentials.NewServerTLSFromCert(&own))}, new(registry), "t/_config/size=1", "t/members/a=n1=u")
	clear := serve(t, new(registry), "t/_config/size=1", "t/members/a=n1=u")
	roots := certtest.Pool(own)
	for endpoint, with := range map[string]*tls.Config{
		"https://" + secure: {RootCAs: roots, MinVersion: tls.VersionTLS12}, secure: {RootCAs: roots, MinVersion: tls.VersionTLS12}, "http://" + clear: {RootCAs: roots, MinVersion: tls.VersionTLS12}, clear: nil,
	} {
		r := Registry{Endpoints: []string{endpoint}, Token: "t", TLS: with, RequestTimeout: time.Minute, DialTimeout: time.Minute}
		if err := r.open(); err != nil {
			t.Fatal(err)
		}
		defer r.close()
		if all, reason := r.check(t.Context(), 0xa, ""); reason != nil || !slices.Equal(all, []string{"n1=u"}) {
			t.Errorf("%s, TLS set %v: %q, %v", endpoint, with != nil, all, reason)
		}
	}
}

// names is a Resolver.
type names map[string][]string

func (n names) LookupHost(_ context.Context, host string) ([]string, error) {
	if n[host] == nil {
		return nil, errors.New("no such host")
	}
	return n[host], nil
}

func (n names) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	if asked := "_" + service + "._" + proto + "." + name; n[asked] == nil {
		return "", nil, errors.New("no such records: " + asked)
	}
	return "", []*net.SRV{{Target: "N1.example.com.", Port: 2380}}, nil
}

// TestRecords: the records have etcd's names.
func TestRecords(t *testing.T) {
	for q, want := range map[Query]string{
		{Service: Members, Domain: "example.com"}:                             "_etcd-server._tcp.example.com",
		{Service: Members, Secure: true, Domain: "example.com"}:               "_etcd-server-ssl._tcp.example.com",
		{Service: Members, Name: "blue", Domain: "example.com"}:               "_etcd-server-blue._tcp.example.com",
		{Service: Members, Name: "blue", Secure: true, Domain: "example.com"}: "_etcd-server-ssl-blue._tcp.example.com",
		{Service: Clients, Domain: "example.com"}:                             "_etcd-client._tcp.example.com",
	} {
		found, err := Records(t.Context(), names{want: {""}}, q)
		if err != nil || q.String() != want || Address(found[0]) != "n1.example.com:2380" {
			t.Errorf("%+v is %v, want %s: %v, %v", q, q, want, found, err)
		}
	}
	if _, err := Records(t.Context(), names{}, Query{Service: Members, Domain: "x"}); err == nil || !strings.Contains(err.Error(), "look up the SRV records _etcd-server._tcp.x") {
		t.Errorf("no records: %v", err)
	}
}

// TestSame: two addresses are the same if one machine is behind both, at one port.
func TestSame(t *testing.T) {
	dns := names{"a": {"10.0.0.1"}, "b": {"10.0.0.2", "10.0.0.1"}, "c": {"10.0.0.3"}, "10.0.0.1": {"10.0.0.1"}}
	got := map[string]bool{}
	want := map[string]bool{"a:1 A:1": true, "a:1 b:1": true, "a:1 b:2": false, "a:1 c:1": false, "10.0.0.1:1 b:1": true, "x:1 X:1": true, "x:1 a:1": false, "a a:1": false}
	for pair := range want {
		one, other, _ := strings.Cut(pair, " ")
		got[pair] = SameAddress(t.Context(), dns, one, other)
	}
	if diff := gocmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestDeadEndpointIsNotFlooded: a member pauses between its connections to an endpoint that does not answer.
func TestDeadEndpointIsNotFlooded(t *testing.T) {
	dead, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	if err := dead.SetDeadline(time.Now().Add(waittest.Deadline)); err != nil {
		t.Fatal(err)
	}
	r := Registry{Endpoints: []string{dead.Addr().String()}, RequestTimeout: time.Minute, DialTimeout: time.Minute, Log: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithCancel(t.Context())
	var member sync.WaitGroup
	defer member.Wait()
	defer dead.Close()
	defer cancel()
	began := time.Now()
	member.Go(func() { _, _ = r.Join(ctx, 0xa, "") })
	const pauses, pause = 2, 100 * time.Millisecond
	for range pauses + 1 {
		conn, err := dead.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	}
	if took := time.Since(began); took < pauses*pause { // A busy machine only makes it longer.
		t.Errorf("%d connections within %v, want %v between them", pauses+1, took, pause)
	}
}
