package zk

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// tell returns the answer to a word as over HTTP.
func (d *testServer) tell(word string) string {
	d.t.Helper()
	var out strings.Builder
	if err := d.server.WriteWord(d.t.Context(), word, func(piece []byte) error { out.Write(piece); return nil }); err != nil {
		d.t.Fatalf("%s: %v", word, err)
	}
	return out.String()
}

// TestMonitorOfABusyServer gives each figure of mntr that is 0 on a quiet server another value.
func TestMonitorOfABusyServer(t *testing.T) {
	options := everyWord()
	options.MaxConnections, options.ElectionTimeout = 3, time.Second
	options.Elections, options.Snapshots, options.Loads = &telemetry.Summary{}, &telemetry.Summary{}, &telemetry.Summary{}
	options.Elections.Add(2 * time.Second)
	options.Snapshots.Add(3 * time.Second)
	options.Loads.Add(4 * time.Second)
	options.LogSyncs = &telemetry.Summary{}
	options.LogSyncs.Add(900 * time.Millisecond)
	options.LogSyncs.Add(2 * time.Second)
	insideLocally(t, options, func(d *testServer) {
		d.replica.set(func() { d.replica.role, d.replica.full = RoleLeader, true })
		d.dial()
		d.pass(10500 * time.Millisecond) // It never says what it wants.
		refused := d.login()
		refused.sendAs(jute.XidAuth, jute.OpAuth, &jute.AuthPacket{Scheme: "none"})
		refused.recv()
		refused.wantClosed()
		reads := d.login()
		if answer := reads.back(d); answer.SessionID != reads.session {
			t.Errorf("the session is %#x on a new connection, was %#x", answer.SessionID, reads.session)
		}
		writes := d.login()
		writes.want(0, jute.OpCreate, ephemeral("/e"))
		d.login()
		more := d.dial()
		more.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(nil))
		more.wantClosed()
		synctest.Wait() // until it is no longer counted
		reads.want(0, jute.OpExists, watched("/e"))
		writes.want(0, jute.OpExists, watched("/e"))
		d.write("/e")
		d.replica.set(func() { d.replica.syncs = make(chan struct{}) })
		writes.send(jute.OpSync, &jute.PathRequest{Path: "/e"})
		synctest.Wait()
		got := d.tell("mntr")
		for _, line := range []string{
			"num_alive_connections\t3", "connection_rejected\t1", "auth_failed_count\t1", "connection_request_count\t5", "revalidate_count\t1", "connection_revalidate_count\t1", "connection_drop_count\t1", "fsync_threshold_exceed_count\t1", "pending_syncs\t1", "sessionless_connections_expired\t1",
			"global_sessions\t1", "local_sessions\t3", "ephemerals_count\t1", "disk_low\t0", "disk_full\t1", "leader_uptime\t9500", "looking_count\t1",
			"cnt_node_changed_watch_count\t1", "sum_node_changed_watch_count\t2",
			"sum_election_time\t2000", "sum_snapshottime\t3000", "sum_dbinittime\t4000", "sum_startup_snap_load_time\t4000",
		} {
			if !strings.Contains(got, "\nzk_"+line+"\n") {
				t.Errorf("mntr lacks %q", line)
			}
		}
		if t.Failed() {
			t.Log(got)
		}
	})
}

// TestConnectionsOfClients: an operator sees the clients of a member and their identities, without secrets.
func TestConnectionsOfClients(t *testing.T) {
	inside(t, everyWord(), func(d *testServer) {
		d.pass(time.Second)
		since, c := time.Now(), d.login()
		d.dial() // It has no session.
		c.sendAs(jute.XidAuth, jute.OpAuth, &jute.AuthPacket{Scheme: "digest", Auth: []byte("ann:secret")})
		c.recv()
		c.sendAs(jute.XidAuth, jute.OpAuth, &jute.AuthPacket{Scheme: "ip"}) // It has that anyway.
		if r := c.recv(); r.Err != jute.CodeOK {
			t.Errorf("authentication by address answers %d", r.Err)
		}
		c.watch(jute.OpExists, watched("/a"))
		c.watch(jute.OpExists, watched("/b"))
		d.pass(time.Second)
		want := []Connection{{Session: c.session, Since: since, Watches: 2, Identities: []string{"digest:ann"}}}
		got := d.server.Connections()
		if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.AddrPort{})); diff != "" {
			t.Error(diff)
		}
		if u := d.server.Usage(); u.Connections != 2 || u.Watches != 2 || u.Reads.Count() != 2 || u.Writes.Count() != 1 {
			t.Errorf("%d connections, %d watches, %d reads, %d writes", u.Connections, u.Watches, u.Reads.Count(), u.Writes.Count())
		}
		// The word cons can ask for clients with TLS, or without.
		if secure, clear := d.tell("cons1"), d.tell("cons0"); secure != "\n" || clear != d.tell("cons") || !strings.Contains(clear, fmt.Sprintf("sid=0x%x", uint64(c.session))) {
			t.Errorf("cons with TLS: %q; without: %q", secure, clear)
		}
	})
	names := namesOf([]command.Identity{{Scheme: "ip", ID: "::1"}, {Scheme: command.SchemeAnySASL, ID: "all"}, {Scheme: "sasl", ID: "bob"}, {Scheme: "super"}})
	if diff := cmp.Diff([]string{"sasl:bob", "super"}, names); diff != "" {
		t.Error(diff)
	}
}

// atPort is a listener with the address of a TCP port.
type atPort struct {
	*pipes
	port int
}

func (a atPort) Addr() net.Addr { return &net.TCPAddr{Port: a.port} }

// outside makes a server that does not run.
func outside(change func(o *Options)) *Server {
	r := newReplica()
	o := Options{
		Listeners: []net.Listener{atPort{newPipes(), 2181}}, Replica: r, Publisher: r, Clock: clock.Real{}, Random: bytes.NewReader(nil), Logger: slog.New(slog.DiscardHandler),
	}
	if change != nil {
		change(&o)
	}
	return New(o)
}

// TestConfOfAnotherServer has the settings that are not those of TestServerWords.
func TestConfOfAnotherServer(t *testing.T) {
	s := outside(func(o *Options) {
		o.Secure, o.TLS = []net.Listener{atPort{newPipes(), 2281}}, &tls.Config{}
		o.MaxConnectionsPerIP, o.TickTimeMS, o.Host = -1, 1000, host{}
		o.Replica.(*replica).role = RoleFollower
	})
	var out strings.Builder
	if err := s.WriteWord(t.Context(), "conf", func(piece []byte) error { out.Write(piece); return nil }); err != nil {
		t.Fatal(err)
	}
	const want = `clientPort=2181
secureClientPort=2281
dataDir=/data/snap
dataDirSize=1000
dataLogDir=/data/wal
dataLogSize=67108864
tickTime=1000
maxClientCnxns=0
minSessionTimeout=2000
maxSessionTimeout=20000
clientPortListenBacklog=-1
serverId=0
peerType=0
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}

// TestDefaults: options that are not set are as in ZooKeeper, or as the documentation of Options says.
func TestDefaults(t *testing.T) {
	o := outside(nil).options
	for name, c := range map[string][2]any{
		"tickTime": {o.TickTimeMS, int32(2000)}, "minSessionTimeout": {o.SessionTimeoutMinMS, int32(4000)}, "maxSessionTimeout": {o.SessionTimeoutMaxMS, int32(40_000)},
		"jute.maxbuffer": {o.MaxFrameBytes, 1048575}, "maxClientCnxns": {o.MaxConnectionsPerIP, 60}, "connections": {o.MaxConnections, 65536},
		"requests": {o.MaxRequests, 1000}, "bytes of requests": {o.MaxRequestBytes, 4 << 20}, "bytes of replies": {o.MaxReplyBytes, 1 << 20}, "bytes of events": {o.MaxEventBytes, 16 << 20},
		"watches of a connection": {o.MaxWatchesPerConnection, 1048576}, "watches": {o.MaxWatches, 4194304}, "sessions": {o.MaxSessions, 1048576},
		"bytes of all requests": {o.MaxServerBytes, int64(256 << 20)}, "bytes of unfinished requests": {o.MaxInputBytes, int64(128 << 20)},
		"handshake": {o.HandshakeTimeout, 10 * time.Second}, "drain": {o.DrainTimeout, 5 * time.Second}, "election": {o.ElectionTimeout, time.Second},
	} {
		if c[0] != c[1] {
			t.Errorf("%s: %v, want %v", name, c[0], c[1])
		}
	}
}

// short is a listener without file descriptors for its first connections.
type short struct {
	*pipes
	failures *int
}

func (s short) Accept() (net.Conn, error) {
	if *s.failures--; *s.failures >= 0 {
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	}
	return s.pipes.Accept()
}

// TestShortageOfDescriptors: the server goes on to accept, at growing intervals of at most a second.
func TestShortageOfDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, failures := newPipes(), 10
		s := outside(func(o *Options) { o.Listeners = []net.Listener{short{l, &failures}} })
		ended := make(chan error, 1)
		began := time.Now()
		go func() { ended <- s.Run(t.Context()) }()
		_, theirs := net.Pipe()
		l.in <- theirs
		if took := time.Since(began); took != 3275*time.Millisecond {
			t.Errorf("a connection is accepted after %v, want 5 + 10 + … + 640 ms and 2 s", took)
		}
		_ = l.Close()
		if err := <-ended; err != nil && !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
}

// TestOperationNames has the names that ZooKeeper's cons shows (org.apache.zookeeper.server.FinalRequestProcessor), and
// those of its clients' methods.
func TestOperationNames(t *testing.T) {
	for op, want := range map[jute.OpCode][2]string{
		jute.OpPing: {"PING", "other"}, jute.OpMulti: {"MULT", "multi"}, jute.OpMultiRead: {"MLTR", "multiRead"},
		jute.OpCreate: {"CREA", "create"}, jute.OpCreate2: {"CREA", "create"}, jute.OpCreateTTL: {"CREA", "create"}, jute.OpCreateContainer: {"CREA", "create"},
		jute.OpDelete: {"DELE", "delete"}, jute.OpSetData: {"SETD", "setData"}, jute.OpSetACL: {"SETA", "setACL"}, jute.OpReconfig: {"RECO", "other"}, jute.OpCloseSession: {"CLOS", "other"},
		jute.OpSync: {"SYNC", "sync"}, jute.OpExists: {"EXIS", "exists"}, jute.OpGetData: {"GETD", "getData"}, jute.OpGetACL: {"GETA", "getACL"},
		jute.OpGetChildren: {"GETC", "getChildren"}, jute.OpGetChildren2: {"GETC", "getChildren"}, jute.OpGetAllChildrenNumber: {"GETACN", "other"}, jute.OpGetEphemerals: {"GETE", "other"},
		jute.OpSetWatches: {"SETW", "watches"}, jute.OpSetWatches2: {"STW2", "watches"}, jute.OpAddWatch: {"ADDW", "watches"}, jute.OpCheckWatches: {"CHKW", "watches"},
		jute.OpRemoveWatches: {"REMW", "watches"}, jute.OpWhoAmI: {"HOMI", "other"}, jute.OpAuth: {"NA", "other"},
	} {
		if got := [2]string{operationOf(op), kindOf(op)}; got != want {
			t.Errorf("opcode %d is %q, want %q", op, got, want)
		}
	}
}

// TestMappedAddress: a port that takes IPv4 and IPv6 shows IPv4 clients in the form of IPv6. Access lists have them in
// their own form.
func TestMappedAddress(t *testing.T) {
	for address, want := range map[string]string{"[::ffff:10.0.0.1]:5": "10.0.0.1", "[fe80::1%eth0]:5": "fe80::1", "10.0.0.1:5": "10.0.0.1"} {
		if got := initialIdentities(netip.MustParseAddrPort(address).Addr()); len(got) != 1 || got[0] != (command.Identity{Scheme: "ip", ID: want}) {
			t.Errorf("%s is %+v, want %s", address, got, want)
		}
	}
}

// TestPingsAreCounted: the load of a member can be told without the pings of idle clients.
func TestPingsAreCounted(t *testing.T) {
	inside(t, everyWord(), func(d *testServer) {
		c := d.login()
		c.watch(jute.OpExists, watched("/a"))
		c.sendAs(jute.XidPing, jute.OpPing, nil)
		c.recv()
		d.pass(time.Second)
		if u := d.server.Usage(); u.Reads.Count() != 2 || u.Pings != 1 {
			t.Errorf("%d reads with %d pings, want 2 with 1", u.Reads.Count(), u.Pings)
		}
	})
}
