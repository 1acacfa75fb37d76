package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/goleak"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestMain fails if goroutines are left when all tests have ended.
func TestMain(m *testing.M) {
	effort.Parallel(16)
	debug.SetGCPercent(400) // The heap is small and mostly garbage, so the default collects all the time.
	// The first lookup of a name makes channels for all later ones. They must not belong to a bubble of synctest.
	_, _ = net.LookupHost("localhost")
	goleak.VerifyTestMain(m)
}

// freeAddress returns an address at which nothing listens. The test owns the port until it ends: no other test gets it
// while the same UDP port is taken, and nothing else here uses UDP.
func freeAddress(t *testing.T) string {
	t.Helper()
	if n := simulationOf(t); n != nil {
		return n.FreeAddress()
	}
	// The system uses ports above 32768 for outgoing connections. So none of these takes the port of a member that is
	// down for a moment.
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 10_000+rand.IntN(22_000))
		mark, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { mark.Close() })
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			return address
		}
	}
	t.Fatal("there are no free ports on 127.0.0.1")
	return ""
}

// load returns the configuration of a single member, from flags of the form "name=value".
func load(t testing.TB, flags ...string) config.Config {
	t.Helper()
	given := map[string]string{}
	for _, f := range flags {
		name, value, _ := strings.Cut(f, "=")
		given[name] = value
	}
	cfg, err := config.Load(config.Inputs{
		Flags: given, ReadFile: os.ReadFile,
	})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// assembled returns a member that has founded a cluster with all of --initial-cluster, and does not run. more returns
// commands for its state, from the ids of the members in the order of their names. It may be nil.
func assembled(t testing.TB, cfg config.Config, more func(ids []uint64) []command.Command) *member {
	t.Helper()
	return withMemory(t, cfg, clock.NewManual(time.Unix(1_700_000_000, 0)), func(m *member) error {
		named := slices.SortedFunc(slices.Values(m.founding.Members), func(a, b state.Member) int { return strings.Compare(a.Name, b.Name) })
		var ids []uint64
		for i := range named {
			ids = append(ids, named[i].ID)
		}
		all := []command.Command{&command.Bootstrap{Settings: settings(cfg), Founders: m.founding.Names()}, &command.SetLevel{Level: command.LevelClickHouse}}
		if more != nil {
			all = append(all, more(ids)...)
		}
		for _, c := range all {
			index, _ := m.disk.Machine.Index()
			out := state.Output{}
			m.disk.Machine.Apply(&state.Entry{Index: index + 1, Term: 2, Batch: command.Batch{Time: 1_700_000_000_000, Proposals: []command.Proposal{{Command: c}}}}, &out, nil)
			if out.Results[0].Code != state.OK {
				return fmt.Errorf("%T: %v", c, out.Results[0].Code)
			}
		}
		return nil
	})
}

// running returns a member that founds a cluster, and runs until the test ends. It could serve clients, but has no
// ports.
func running(t *testing.T, flags ...string) *member {
	t.Helper()
	cfg := load(t, append(flags, "data-dir="+filepath.Join(t.TempDir(), "none"), "name=n1", "listen-peer-urls=http://127.0.0.1:3")...)
	m := withMemory(t, cfg, clock.Real{}, func(*member) error { return nil })
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- m.run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("told to stop, it ended with %v", err)
		}
	})
	waittest.Until(t, "the member publishes itself", func() bool {
		if len(ended) > 0 {
			t.Fatal("it ended instead of serving")
		}
		return m.self().Name != ""
	})
	await(t, m.replica.Serving())
	return m
}

// withMemory returns a member with an own cluster, whose data are in memory. fill may change its state before it is
// built.
func withMemory(t testing.TB, cfg config.Config, now clock.Clock, fill func(m *member) error) *member {
	t.Helper()
	founding, err := cluster.DeriveFounding(foundingFlags(cfg))
	if err != nil {
		t.Fatal(err)
	}
	self := cluster.FounderDirectory{Member: founding.Self.ID, Directory: 5}
	m := &member{
		cfg: cfg, log: slog.New(slog.DiscardHandler), out: io.Discard, clock: now, directory: cluster.Directory{FS: vfs.NewMem(1), Path: cfg.DataDir}, founding: founding, started: time.Unix(1_600_000_000, 0),
		identity: cluster.Identity{ClusterID: 77, MemberID: self.Member, Directory: self.Directory, Name: cfg.Name, MadeBy: Version},
		agreed:   cluster.Acceptor{Derived: founding.ClusterID, Self: self, Value: cluster.FoundingValue{Cluster: 77, Founders: []cluster.FounderDirectory{self}}, Agreed: true},
	}
	m.network, m.ports.peer = networkOf(t), listen(t, "127.0.0.1:0")
	t.Cleanup(func() {
		if m.disk != nil {
			_ = m.disk.Log.Close() // A member that has run has closed it.
		}
		m.close()
	})
	if err := start(t.Context(), cfg.DataDir, m.makeBudget, m.makeDirectory, m.openDisk, func() error { return fill(m) }, m.count, m.build); err != nil {
		t.Fatal(err)
	}
	return m
}

// greeting is a channel for the first line that a member prints when it is ready.
type greeting chan string

func (g greeting) Write(p []byte) (int, error) {
	select {
	case g <- string(p):
	default: // Only the first line matters.
	}
	return len(p), nil
}

// TestRun starts and stops a member twice in one directory. Nothing is left running.
func TestRun(t *testing.T) {
	t.Parallel()
	zooKeeper, commands := freeAddress(t), freeAddress(t)
	flags := []string{
		"data-dir=" + t.TempDir() + "/a/b", "listen-zookeeper=" + zooKeeper, "listen-zookeeper-admin=" + commands, "listen-client-urls=http://" + freeAddress(t),
		"listen-peer-urls=http://" + freeAddress(t),
	}
	log := slog.New(slog.DiscardHandler)
	for range 2 {
		ctx, stop := context.WithCancel(t.Context())
		ready, ended := make(greeting, 1), make(chan error, 1)
		cfg := load(t, flags...)
		go func() { ended <- Run(ctx, cfg, log, ready) }()
		select {
		case text := <-ready:
			if !strings.HasPrefix(text, "okapi "+Version+" is ready: member default") {
				t.Errorf("it greets with %q", text)
			}
		case err := <-ended:
			t.Fatalf("it ended instead of serving: %v", err)
		}
		if got := ask(t, zooKeeper, "isro"); got != "rw" {
			t.Errorf("isro says %q", got)
		}
		if got := ask(t, commands, "GET /commands/monitor HTTP/1.0\r\n\r\n"); !strings.Contains(got, `"server_state" : "standalone"`) {
			t.Errorf("the AdminServer says %q", got)
		}
		stop()
		if err := <-ended; err != nil {
			t.Errorf("told to stop, it ended with %v", err)
		}
	}
}

// etcd clients can use a unix socket, even if a killed process has left its file there.
func TestSocket(t *testing.T) {
	t.Parallel()
	path := t.TempDir() + "/okapi.sock"
	left, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	left.SetUnlinkOnClose(false)
	if _, err := openSocket(path); err == nil || !strings.Contains(err.Error(), "is in use") {
		t.Errorf("a socket that somebody listens at: %v", err)
	}
	left.Close()
	flags := []string{
		"data-dir=" + t.TempDir(), "name=n1", "listen-client-urls=unix://" + path, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t),
	}
	runMember(t, "unix:"+path, flags, func(conn *grpc.ClientConn) {
		if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a")}); err != nil {
			t.Error(err)
		}
	})
}

// TestPortForBoth: a port that is listed with and without TLS is opened once.
func TestPortForBoth(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	p, err := Network{}.openPorts(config.Config{
		ListenZooKeeper: []string{address}, ListenSecureZooKeeper: []string{address, "127.0.0.1:0"}, ListenPeerURLs: []string{"http://127.0.0.1:0", "https://127.0.0.1:0"},
	}, nil)
	defer p.close()
	if err != nil || len(p.secureZooKeeper) != 2 || p.secureZooKeeper[1] != p.zooKeeper[0] {
		t.Errorf("%v: the ports are %v in clear text and %v with TLS", err, p.zooKeeper, p.secureZooKeeper)
	}
}

// ask sends a four-letter word.
func ask(t *testing.T, address, word string) string {
	t.Helper()
	conn, err := dial(t, address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, word); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(answer)
}

// TestRequireHistory: a member that has finished its first start must have its log and its snapshots.
func TestRequireHistory(t *testing.T) {
	mem := vfs.NewMem(1)
	d := cluster.Directory{FS: mem, Path: "/data"}
	write := func(name string) {
		t.Helper()
		if err := mem.WriteFile("/data/"+name, []byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	want := func(when, text string) {
		t.Helper()
		err := requireHistory(d)
		if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, want %q", when, err, text)
		}
	}
	if err := d.Create(cluster.Identity{ClusterID: 1, MemberID: 2, Name: "n", MadeBy: "1", Directory: 3}); err != nil {
		t.Fatal(err)
	}
	want("not finished", "")
	if err := d.Finish(); err != nil {
		t.Fatal(err)
	}
	want("finished, and empty", "/data has lost its log (no file in /data/wal): restore")
	for _, folder := range []string{"wal", "snap"} {
		if err := mem.MkdirAll("/data/" + folder); err != nil {
			t.Fatal(err)
		}
	}
	write("wal/lock")
	want("a lock is no log", "has lost its log")
	write("wal/0000000000000001.wal")
	write("snap/0000000000000001-0000000000000001.snap.tmp")
	want("half a snapshot is none", "has lost its snapshots")
	write("snap/0000000000000001-0000000000000001.snap")
	want("both", "")
}

// TestJoinedListeners: the joined listener accepts from both listeners, and ends with Close.
func TestJoinedListeners(t *testing.T) {
	var parts [2]net.Listener
	for i := range parts {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		parts[i] = l
	}
	j := joinListeners(joinListeners(nil, parts[0]), parts[1])
	for _, l := range parts {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := j.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if server.RemoteAddr().String() != client.LocalAddr().String() {
			t.Errorf("accepted %v, want %v", server.RemoteAddr(), client.LocalAddr())
		}
		client.Close()
		server.Close()
	}
	if err := j.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	if conn, err := j.Accept(); err == nil {
		t.Errorf("accepted %v after the end", conn.RemoteAddr())
	}
}

// TestNewMemberID: a member that is added again in the second in which it was removed gets another id.
func TestNewMemberID(t *testing.T) {
	urls, now := []string{"http://a:1"}, time.Unix(1_700_000_000, 0)
	first := newMemberID(state.Membership{}, "t", urls, now)
	second := newMemberID(state.Membership{Removed: []uint64{first}}, "t", urls, now)
	third := newMemberID(state.Membership{Members: []state.Member{{ID: second}}, Removed: []uint64{first}}, "t", urls, now)
	if first == second || second == third || first == third {
		t.Errorf("ids %x, %x and %x, want three", first, second, third)
	}
}

// flaky fails once to accept, as if there were no free descriptor.
type flaky struct {
	net.Listener
	failed sync.Once
}

func (f *flaky) Accept() (conn net.Conn, err error) {
	f.failed.Do(func() { err = syscall.EMFILE })
	if err != nil {
		return nil, err
	}
	return f.Listener.Accept()
}

// A joined listener continues after an error that passes.
func TestJoinedListenersGoOn(t *testing.T) {
	var parts [2]net.Listener
	for i := range parts {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		parts[i] = &flaky{Listener: l}
	}
	j := joinListeners(parts[0], parts[1])
	defer j.Close()
	defer time.AfterFunc(waittest.Deadline, func() { j.Close() }).Stop() // Only a failing test waits for it.
	for range parts {
		if _, err := j.Accept(); !errors.Is(err, syscall.EMFILE) {
			t.Fatalf("accept: %v, want the error of the listener", err)
		}
	}
	for _, l := range parts {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := j.Accept()
		if err != nil {
			t.Fatal(err)
		}
		server.Close()
	}
}

// If one port cannot be opened, all others are closed, and the result is empty.
func TestOpenPortsOrNone(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	free := freeAddress(t)
	p, err := Network{}.openPorts(load(t, "listen-client-urls=http://"+free, "listen-zookeeper="+taken.Addr().String()), nil)
	if err == nil || p.clients != nil {
		t.Errorf("opened %v, %v", p, err)
	}
	l, err := net.Listen("tcp", free)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}

// A member that must stop while it asks others for its id does not wait for their answers.
func TestStopWhileJoining(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		if conn, err := silent.Accept(); err == nil {
			defer conn.Close()
			stop()
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	peer, dir := "http://"+freeAddress(t), t.TempDir()+"/data"
	err = Run(ctx, load(t, "data-dir="+dir, "name=n1", "initial-cluster-state=existing", "listen-peer-urls="+peer,
		"initial-cluster=n1="+peer+",n2=http://"+silent.Addr().String()), slog.New(slog.DiscardHandler), io.Discard)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("it ended with %v", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it has left a data directory: %v", err)
	}
}
