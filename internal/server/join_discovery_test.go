package server

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/dns/dnsmessage"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/discovery"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// seeker is a member that must find the others.
type seeker struct {
	client, peer string
	flags        []string
	network      listen.Network
	log          *servertest.Log
	ready        greeting
	ended        chan error
	stop         func() error
	tap          logTap
}

// logTap calls a function with each line of a log, before the member goes on.
type logTap struct {
	atomic.Pointer[func(line string)]
}

func (l *logTap) Write(line []byte) (int, error) {
	if see := l.Load(); see != nil {
		(*see)(string(line))
	}
	return len(line), nil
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
	s.log, s.ready = new(servertest.Log), make(greeting, 1)
	ended := make(chan error, 1)
	s.ended = ended
	go func() {
		ended <- RunOn(ctx, s.network, cfg, slog.New(slog.NewTextHandler(io.MultiWriter(s.log, &s.tap), nil)), s.ready)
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
		first.log.Wait(t, "etcdctl put /_etcd/registry/t/_config/size 3")
		setSize("two")
		first.log.Wait(t, "set it to the number of members")
		setSize("2")
		first.log.Wait(t, "1 of 2 members are there")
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

// A member that was interrupted when it had an identity but no data finds the others again.
func TestDiscoverAfterInterruption(t *testing.T) {
	simulate(t, func(t *testing.T) {
		z := serveZone(t)
		alone := seek(t, "n1", "127.0.0.1", "discovery-srv=example.test")
		_, text, _ := net.SplitHostPort(alone.peer)
		number, _ := strconv.ParseUint(text, 10, 16)
		z.set("_etcd-server._tcp.example.test.", &net.SRV{Target: "n1.example.test.", Port: uint16(number)})
		cfg := load(t, alone.flags...)
		_, err := boot.Start(t.Context(), optionsFor(fullFS{vfs.OS(), cluster.SnapshotFolder}, cfg, networkOf(t)))
		if !vfs.IsNoSpace(err) || !fileExists(filepath.Join(cfg.DataDir, cluster.IdentityFile)) {
			t.Fatalf("the start was not interrupted after it had stored its identity: %v", err)
		}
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
		first.log.Wait(t, "_etcd-server-blue._tcp.example.test")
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

// TestDiscoveryTokenIsClusterToken: members that find each other by a token have the same ids as in etcd, where the
// token is part of the ids.
func TestDiscoveryTokenIsClusterToken(t *testing.T) {
	t.Parallel()
	registry := freeAddress(t)
	flags := []string{"data-dir=" + t.TempDir(), "listen-zookeeper=", "listen-client-urls=http://" + registry, "listen-peer-urls=http://" + freeAddress(t)}
	runMember(t, registry, flags, func(conn *grpc.ClientConn) {
		if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("/_etcd/registry/blue/_config/size"), Value: []byte("1")}); err != nil {
			t.Fatal(err)
		}
		cfg := load(t, "name=n1", "listen-peer-urls=http://127.0.0.1:1", "initial-cluster-token=another", "discovery-token=blue", "discovery-endpoints=http://"+registry)
		if err := join.Discover(t.Context(), &cfg, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		if got := cfg.InitialClusterToken; got != "blue" {
			t.Errorf("the cluster has the token %q, want that of the discovery", got)
		}
		if all := cfg.InitialCluster; len(all) != 1 || all[0].Name != "n1" {
			t.Errorf("the members are %v, want n1", all)
		}
	})
}
