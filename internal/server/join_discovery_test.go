package server

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/dns/dnsmessage"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/discovery"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// seeker is a member that must find the others.
type seeker struct {
	client, peer string
	flags        []string
	network      Network
	log          *lines
	ready        greeting
	ended        chan error
	stop         func() error
}

// seek prepares a member with this name, which the others reach at a host.
func seek(t *testing.T, name, host string, more ...string) *seeker {
	s := &seeker{client: freeAddress(t), peer: freeAddress(t), network: networkOf(t)}
	_, port, _ := net.SplitHostPort(s.peer)
	s.flags = append([]string{
		"name=" + name, "data-dir=" + t.TempDir(), "listen-zookeeper=", "listen-client-urls=http://" + s.client, "listen-peer-urls=http://" + s.peer,
		"initial-advertise-peer-urls=http://" + net.JoinHostPort(host, port), "election-timeout=500", "heartbeat-interval=50",
	}, more...)
	return s
}

// start starts the member, possibly again, with more flags.
func (s *seeker) start(t *testing.T, more ...string) {
	s.run(t, load(t, append(slices.Clone(s.flags), more...)...))
}

// run is start with a whole configuration.
func (s *seeker) run(t *testing.T, cfg config.Config) {
	ctx, cancel := context.WithCancel(t.Context())
	s.log, s.ready = new(lines), make(greeting, 1)
	ended := make(chan error, 1)
	s.ended = ended
	go func() {
		ended <- RunOn(ctx, s.network, cfg, slog.New(slog.NewTextHandler(s.log, nil)), s.ready)
		close(ended)
	}()
	s.stop = sync.OnceValue(func() error { cancel(); return errors.Join(<-ended, <-ended) }) // the result, and the close
	t.Cleanup(func() { _ = s.stop() })
}

// membersAt returns the name and the peer URLs of each member, in order.
func membersAt(t *testing.T, client string) (all []string) {
	t.Helper()
	conn := dialEtcd(t, client)
	defer conn.Close()
	list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.Members {
		all = append(all, m.Name+" "+strings.Join(m.PeerURLs, ","))
	}
	slices.Sort(all)
	return all
}

// Members find each other at another cluster, as one of its users, when the number of members is set there. A member
// that comes too late gets an error, and one with data does not ask there.
func TestDiscoverByToken(t *testing.T) {
	t.Parallel()
	registry, silent := freeAddress(t), freeAddress(t)
	flags := []string{"data-dir=" + t.TempDir(), "listen-zookeeper=", "listen-client-urls=http://" + registry, "listen-peer-urls=http://" + freeAddress(t), "bcrypt-cost=4"}
	found := []string{"discovery-token=t", "discovery-endpoints=http://" + silent + "," + registry, "discovery-user=root:secret"}
	first, second, third := seek(t, "n1", "127.0.0.1"), seek(t, "n2", "127.0.0.1"), seek(t, "n3", "127.0.0.1")
	runMember(t, registry, flags, func(conn *grpc.ClientConn) {
		users := pb.NewAuthClient(conn)
		_, err := users.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: "root", Password: "secret"})
		_, err2 := users.UserGrantRole(t.Context(), &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
		_, err3 := users.AuthEnable(t.Context(), &pb.AuthEnableRequest{})
		root, err4 := users.Authenticate(t.Context(), &pb.AuthenticateRequest{Name: "root", Password: "secret"})
		if err := errors.Join(err, err2, err3, err4); err != nil {
			t.Fatal(err)
		}
		setSize := func(size string) {
			ctx := metadata.AppendToOutgoingContext(t.Context(), "token", root.Token)
			if _, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("/_etcd/registry/t/_config/size"), Value: []byte(size)}); err != nil {
				t.Fatal(err)
			}
		}
		first.start(t, found...)
		first.log.wait(t, "etcdctl put /_etcd/registry/t/_config/size 3")
		setSize("two")
		first.log.wait(t, "set it to the number of members")
		setSize("2")
		first.log.wait(t, "1 of 2 members are there")
		second.start(t, found...)
		await(t, first.ready)
		await(t, second.ready)
		third.start(t, found...)
		if err := await(t, third.ended); !errors.Is(err, discovery.ErrFull) || !strings.Contains(err.Error(), "--discovery-token t") {
			t.Errorf("a third member of two ends with %v", err)
		}
	})
	if got, want := membersAt(t, second.client), []string{"n1 http://" + first.peer, "n2 http://" + second.peer}; !slices.Equal(got, want) {
		t.Errorf("the members are %q, want %q", got, want)
	}
	if err := first.stop(); err != nil {
		t.Error(err)
	}
	first.start(t, found...) // The registry is gone.
	await(t, first.ready)
}

// TestDiscoveryTLS: each setting about TLS turns it on for the endpoints. Files that cannot be used are errors.
func TestDiscoveryTLS(t *testing.T) {
	i := newIssuer(t)
	cert, key := i.issue(t, "member", time.Now().Add(time.Hour))
	authorities, junk := filepath.Join(i.dir, "ca.pem"), writeIn(t, "junk")
	type result struct {
		TLS, Any, Authorities bool
		Certificates          int
	}
	for name, c := range map[string]struct {
		cfg  config.Config
		want result
		err  string
	}{
		"clear text":      {config.Config{DiscoveryEndpoints: []string{"http://a:1", "b:1"}, DiscoveryInsecureTransport: true}, result{}, ""},
		"one with https":  {config.Config{DiscoveryEndpoints: []string{"http://a:1", "https://b:1"}, DiscoveryInsecureTransport: true}, result{TLS: true}, ""},
		"no clear text":   {config.Config{}, result{TLS: true}, ""},
		"any certificate": {config.Config{DiscoveryInsecureTransport: true, DiscoverySkipVerify: true}, result{TLS: true, Any: true}, ""},
		"own authorities": {config.Config{DiscoveryInsecureTransport: true, DiscoveryCAFile: authorities}, result{TLS: true, Authorities: true}, ""},
		"own certificate": {config.Config{DiscoveryInsecureTransport: true, DiscoveryCertFile: cert, DiscoveryKeyFile: key}, result{TLS: true, Certificates: 1}, ""},
		"no authorities":  {config.Config{DiscoveryCAFile: junk}, result{}, "--discovery-cacert " + junk + " holds no certificate in PEM form"},
		"no file":         {config.Config{DiscoveryCAFile: "none.pem"}, result{}, "--discovery-cacert: open none.pem: no such file or directory"},
		"a spoilt key":    {config.Config{DiscoveryCertFile: cert, DiscoveryKeyFile: junk}, result{}, "--discovery-cert " + cert + " and --discovery-key " + junk + " cannot be used: "},
	} {
		got, err := discoveryTLS(&c.cfg)
		if err != nil || c.err != "" {
			if err == nil || !strings.HasPrefix(err.Error(), c.err) {
				t.Errorf("%s: %v, want %s", name, err, c.err)
			}
			continue
		}
		var is result
		if got != nil {
			is = result{true, got.InsecureSkipVerify, got.RootCAs != nil, len(got.Certificates)}
		}
		if is != c.want {
			t.Errorf("%s: %+v, want %+v", name, is, c.want)
		}
	}
}

// TestRegistered: members that have registered need different names.
func TestRegistered(t *testing.T) {
	got, err := registered([]string{"n2=http://b:1", "n1=http://a:2,n1=http://a:1"})
	if diff := cmp.Diff([]config.Member{{Name: "n2", PeerURLs: []string{"http://b:1"}}, {Name: "n1", PeerURLs: []string{"http://a:1", "http://a:2"}}}, got); diff != "" || err != nil {
		t.Errorf("%v, members (-want +got):\n%s", err, diff)
	}
	for text, want := range map[string]string{"n1=http://a:1 n1=http://b:1": "two members have the --name n1", "n1": "without a name"} {
		if got, err := registered(strings.Fields(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, %v; want %s", text, got, err, want)
		}
	}
}

// srv is a resolver with the records of one service. Each host has its own name as its address.
type srv map[string][]*net.SRV

func (r srv) LookupSRV(_ context.Context, service, _, name string) (string, []*net.SRV, error) {
	return "", r[service+" "+name], nil
}

func (srv) LookupHost(_ context.Context, host string) ([]string, error) { return []string{host}, nil }

// TestMembersInDNS: this member has its own name, and the others have their addresses. With https, the records have
// another name.
func TestMembersInDNS(t *testing.T) {
	records := []*net.SRV{{Target: "n3.x.", Port: 1}, {Target: "N1.x.", Port: 1}, {Target: "n2.x.", Port: 1}, {Target: "n1.x.", Port: 2}}
	for scheme, service := range map[string]string{"http://": "etcd-server-blue x", "https://": "etcd-server-ssl-blue x"} {
		cfg := config.Config{Name: "me", InitialAdvertisePeerURLs: []string{scheme + "n1.x:1", scheme + "n1.x:2"}, DiscoverySRV: "x", DiscoverySRVName: "blue"}
		got, err := membersInDNS(t.Context(), srv{service: records}, &cfg)
		want := []config.Member{{Name: "n2.x:1", PeerURLs: []string{scheme + "n2.x:1"}}, {Name: "n3.x:1", PeerURLs: []string{scheme + "n3.x:1"}}, {Name: "me", PeerURLs: []string{scheme + "n1.x:1", scheme + "n1.x:2"}}}
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v, members (-want +got):\n%s", scheme, err, diff)
		}
		cfg.InitialAdvertisePeerURLs = []string{scheme + "n4.x:1"}
		if _, err := membersInDNS(t.Context(), srv{service: records}, &cfg); !errors.Is(err, errNotInDNS) {
			t.Errorf("%s, a member without a record: %v", scheme, err)
		}
	}
}

// A member that was interrupted when it had an identity but no data finds the others again.
func TestDiscoverAfterInterruption(t *testing.T) {
	simulate(t, func(t *testing.T) {
		z := serveZone(t)
		alone := seek(t, "n1", "127.0.0.1", "discovery-srv=example.test")
		_, text, _ := net.SplitHostPort(alone.peer)
		number, _ := strconv.ParseUint(text, 10, 16)
		z.set("_etcd-server._tcp.example.test.", &net.SRV{Target: "n1.example.test.", Port: uint16(number)})
		cfg := load(t, alone.flags...)
		m := &member{cfg: cfg, network: networkOf(t), log: slog.New(slog.DiscardHandler), clock: clock.Real{}, directory: cluster.Directory{FS: vfs.OS(), Path: cfg.DataDir}}
		if err := m.findIdentity(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := m.makeDirectory(); err != nil {
			t.Fatal(err)
		}
		m.close()
		alone.start(t)
		await(t, alone.ready)
	})
}

// zone is a DNS server inside the test.
type zone struct {
	mu      sync.Mutex
	records map[string][]*net.SRV // by name, with a dot at the end
}

// set sets the records of a name.
func (z *zone) set(name string, records ...*net.SRV) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.records[name] = records
}

// answer answers a request. Every host name is that of this machine.
func (z *zone) answer(question []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(question); err != nil {
		return nil, err
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	m.Response, m.Additionals = true, nil
	q := m.Questions[0]
	head := dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class}
	switch q.Type {
	case dnsmessage.TypeA:
		m.Answers = append(m.Answers, dnsmessage.Resource{Header: head, Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}}})
	case dnsmessage.TypeSRV:
		for _, r := range z.records[q.Name.String()] {
			m.Answers = append(m.Answers, dnsmessage.Resource{Header: head, Body: &dnsmessage.SRVResource{Port: r.Port, Target: dnsmessage.MustNewName(r.Target)}})
		}
		if len(m.Answers) == 0 {
			m.RCode = dnsmessage.RCodeNameError
		}
	}
	return m.Pack()
}

// serveZone makes the resolver of this process ask a zone of the test. So the test must not be parallel.
func serveZone(t *testing.T) *zone {
	z := &zone{records: map[string][]*net.SRV{}}
	usual := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go z.serve(server)
		return client, nil
	}}
	t.Cleanup(func() { net.DefaultResolver = usual })
	return z
}

// serve answers one request. As over TCP, each message has its length before it.
func (z *zone) serve(conn net.Conn) {
	defer conn.Close()
	request := make([]byte, 4096)
	n, err := conn.Read(request)
	if err != nil {
		return
	}
	if answer, err := z.answer(request[2:n]); err == nil {
		_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...)) // The client may have gone.
	}
}

// Members find each other by the SRV records of a domain, and wait until the records include them.
func TestDiscoverByDNS(t *testing.T) {
	simulate(t, func(t *testing.T) {
		z := serveZone(t)
		record := func(s *seeker, host string) *net.SRV {
			_, port, _ := net.SplitHostPort(s.peer)
			n, _ := strconv.ParseUint(port, 10, 16)
			return &net.SRV{Target: host + ".", Port: uint16(n)}
		}
		first, second := seek(t, "n1", "n1.example.test"), seek(t, "n2", "127.0.0.1") // Its record has a name.
		one, two := record(first, "n1.example.test"), record(second, "n2.example.test")
		flags := []string{"discovery-srv=example.test", "discovery-srv-name=blue"}
		first.start(t, flags...)
		first.log.wait(t, "_etcd-server-blue._tcp.example.test")
		z.set("_etcd-server-blue._tcp.example.test.", two, one)
		second.start(t, flags...)
		await(t, first.ready)
		await(t, second.ready)
		if got, want := membersAt(t, second.client), []string{"n1 http://n1.example.test:" + port(one), "n2 http://n2.example.test:" + port(two)}; !slices.Equal(got, want) {
			t.Errorf("the members are %q, want %q", got, want)
		}
		// A member with data does not ask DNS.
		z.set("_etcd-server-blue._tcp.example.test.")
		if err := first.stop(); err != nil {
			t.Error(err)
		}
		first.start(t, flags...)
		await(t, first.ready)
	})
}

func port(r *net.SRV) string { return strconv.Itoa(int(r.Port)) }
