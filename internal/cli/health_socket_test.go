package cli

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
)

// serveSocket serves HTTP at a unix socket until the test ends.
func serveSocket(t *testing.T, socket string, handler http.HandlerFunc) {
	t.Helper()
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
}

// memberWithSocket starts a member of three that answers only at its admin socket. It returns its data directory, and
// its status, which a test may change.
func memberWithSocket(t *testing.T) (dataDir string, status *api.Status) {
	t.Helper()
	dataDir = t.TempDir()
	status = &api.Status{Member: api.MemberStatus{ID: 1}, Cluster: api.ClusterStatus{
		Leader: 1, Members: []api.Member{{ID: 1, Role: "voter"}, {ID: 2, Role: "voter"}, {ID: 3, Role: "voter"}},
	}}
	serveSocket(t, filepath.Join(dataDir, "okapi.sock"), func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/okapi/v1/status" {
			http.NotFound(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(status) // The client notices an error.
	})
	return dataDir, status
}

// TestHealthAtSocket: a server whose ports all need TLS is asked at its admin socket, and so is one whose AdminServer
// has lost its port to another program. The modes are those of the four-letter word srvr.
func TestHealthAtSocket(t *testing.T) {
	stranger := httptest.NewServer(http.NotFoundHandler())
	defer stranger.Close()
	dataDir, status := memberWithSocket(t)
	const nobody = "127.0.0.1:1"
	for name, cfg := range map[string]config.Config{
		"ZooKeeper clients use TLS": {ListenSecureZooKeeper: []string{nobody}},
		"AdminServer with TLS":      {ListenZooKeeperAdmin: nobody, AdminServer: config.AdminServer{TLS: config.AdminTLS}},
		"AdminServer without port":  {ListenZooKeeperAdmin: strings.TrimPrefix(stranger.URL, "http://"), AdminServer: config.AdminServer{Path: "/commands"}},
	} {
		cfg.DataDir = dataDir
		if mode, err := health(cfg); err != nil || mode != "leader" {
			t.Errorf("%s: %q, %v, want leader", name, mode, err)
		}
	}
	cfg := config.Config{DataDir: dataDir, ListenSecureZooKeeper: []string{"127.0.0.1:2281"}}
	var out strings.Builder
	if err := zkServerStatus(cfg, &out); err != nil || out.String() != "Client port found: 2281. Client address: localhost. Client SSL: true.\nMode: leader\n" {
		t.Errorf("zkServer.sh status: %v\n%s", err, out.String())
	}
	for _, c := range []struct {
		change func()
		want   string // the mode, or the error
	}{
		{func() { status.Cluster.Leader = 2 }, "follower"},
		{func() { status.Cluster.Members[0].Role = "observer" }, "observer"},
		{func() { status.Member.WaitsFor = "it is catching up" }, "it is catching up"},
		{func() { status.Member.WaitsFor, status.Cluster.Leader = "", 0 }, tool.NoLeader},
		{func() { cfg.ZooKeeperReadOnlyMode = true }, "read-only"},
		{func() { status.Cluster.Leader, status.Cluster.Members = 1, status.Cluster.Members[:1] }, "standalone"},
	} {
		c.change()
		got, err := health(cfg)
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

// TestHealthWithoutCertificate: if the port for etcd clients refuses the certificate of the server, the admin socket
// says whether the server is ready.
func TestHealthWithoutCertificate(t *testing.T) {
	port := httptest.NewUnstartedServer(http.NotFoundHandler())
	port.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	port.StartTLS()
	defer port.Close()
	dataDir, status := memberWithSocket(t)
	cfg := config.Config{DataDir: dataDir, ListenClientURLs: []string{port.URL}}
	if mode, err := health(cfg); err != nil || mode != "ready" {
		t.Errorf("%q, %v, want ready", mode, err)
	}
	status.Cluster.Alarms = []api.Alarm{{Member: 2, Type: "CORRUPT"}}
	if mode, err := health(cfg); err == nil {
		t.Errorf("data differ: %q, want an error", mode)
	}
	status.Cluster.Alarms, status.Cluster.Members[0].Role = nil, "learner"
	if mode, err := health(cfg); err == nil {
		t.Errorf("a learner: %q, want an error", mode)
	}
}

// TestHealthAtUnixURL: the first URL for etcd clients may be a unix socket.
func TestHealthAtUnixURL(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "clients")
	serveSocket(t, socket, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			http.NotFound(w, r)
		}
	})
	if mode, err := health(config.Config{ListenClientURLs: []string{"unix://" + socket, "http://127.0.0.1:1"}}); err != nil || mode != "ready" {
		t.Errorf("%q, %v, want ready", mode, err)
	}
}

// TestCertificateRefused: a refusal counts in each form in which a client may see it. A port that is closed is none.
func TestCertificateRefused(t *testing.T) {
	for cause, want := range map[error]bool{
		&net.OpError{Op: "remote error", Err: io.EOF}: true, net.ErrClosed: true, &net.OpError{Op: "write", Err: syscall.EPIPE}: true,
		&net.OpError{Op: "read", Err: syscall.ECONNRESET}: true, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}: false,
	} {
		if got := isCertificateRefused(&url.Error{Op: "Get", Err: cause}); got != want {
			t.Errorf("%v: %v, want %v", cause, got, want)
		}
	}
}
