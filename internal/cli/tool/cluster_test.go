package tool

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/memnet"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// trio is a cluster of three members in this process, on a network in memory. It is for a bubble of synctest.
type trio struct {
	t       *testing.T
	network memnet.Network
	clients [3]string
	flags   [3]map[string]string
	stops   [3]func()
}

// newTrio starts the members. Commands copy http.DefaultTransport, which is replaced until the test ends. So the test
// must not be parallel.
func newTrio(t *testing.T) *trio {
	c, usual := &trio{t: t}, http.DefaultTransport
	http.DefaultTransport = &http.Transport{DialContext: c.network.Dial}
	t.Cleanup(func() { http.DefaultTransport = usual })
	var initial []string
	for i := range c.flags {
		c.clients[i] = porttest.FreeAddress(t) // boot.Check tries the real port.
		peer := "http://" + porttest.FreeAddress(t)
		initial = append(initial, fmt.Sprintf("n%d=%s", i+1, peer))
		c.flags[i] = map[string]string{
			"name": fmt.Sprintf("n%d", i+1), "data-dir": t.TempDir(), "listen-client-urls": "http://" + c.clients[i], "listen-peer-urls": peer, "listen-zookeeper": "", "disk-reserve": "0",
		}
	}
	for i := range c.flags {
		c.flags[i]["initial-cluster"] = strings.Join(initial, ",")
		c.start(i)
	}
	t.Cleanup(func() {
		for _, stop := range c.stops {
			stop()
		}
	})
	return c
}

func (c *trio) load(i int) config.Config {
	c.t.Helper()
	cfg, err := config.Load(config.Inputs{Flags: c.flags[i], ReadFile: os.ReadFile})
	if err != nil {
		c.t.Fatal(err)
	}
	return cfg
}

// start starts a member, and does not wait until it serves.
func (c *trio) start(i int) {
	c.t.Helper()
	cfg := c.load(i)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	network := listen.Network{Listen: c.network.Listen, Dial: c.network.Dial}
	go func() { ended <- server.RunOn(ctx, network, cfg, slog.New(slog.DiscardHandler), io.Discard) }()
	c.stops[i] = func() {
		cancel()
		if err := <-ended; err != nil {
			c.t.Errorf("n%d ended with %v", i+1, err)
		}
		c.stops[i] = func() {}
	}
}

// shows waits until okapi status has the exit status and prints all texts.
func (c *trio) shows(status int, texts ...string) {
	c.t.Helper()
	waittest.Eventually(c.t, "okapi status shows the state", func() string {
		time.Sleep(time.Second) // Each attempt costs CPU time, and a pause costs none.
		got, out := call(c.t, "status", "--endpoints="+c.clients[0])
		missing := ""
		for _, text := range texts {
			if !strings.Contains(out, text) {
				missing = text
			}
		}
		if got == status && missing == "" {
			return ""
		}
		return fmt.Sprintf("status %d, want %d, and it does not say %q:\n%s", got, status, missing, out)
	})
}

// bubble runs a test that calls commands in a bubble of synctest.
func bubble(t *testing.T, test func(*testing.T)) {
	// The first use of a signal makes channels and a goroutine for all later ones. They must not belong to the bubble.
	_, stop := signal.NotifyContext(t.Context(), endSignals()...)
	stop()
	synctest.Test(t, test)
}

// TestStatusOfMembers: okapi status shows the problems of real members, and none while there is none.
func TestStatusOfMembers(t *testing.T) { bubble(t, testStatusOfMembers) }

func testStatusOfMembers(t *testing.T) {
	c := newTrio(t)
	c.shows(0, "Healthy\n", "n1 ", "n2 ", "n3 ", "leader")

	c.stops[1]()
	expired := certtest.Sign(t, &x509.Certificate{NotAfter: time.Now().Add(-time.Hour)}, nil)
	key, err := x509.MarshalPKCS8PrivateKey(expired.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "both.pem")
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: expired.Leaf.Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := os.WriteFile(file, both, 0o600); err != nil {
		t.Fatal(err)
	}
	for flag, value := range map[string]string{"listen-zookeeper-secure": "127.0.0.1:0", "cert-file": file, "key-file": file, "zookeeper-ssl-client-auth": "none"} {
		c.flags[1][flag] = value
	}
	troubles := []string{"The certificate that n2 shows to ZooKeeper clients has expired"}
	free, err := vfs.Free(vfs.OS(), c.flags[1]["data-dir"])
	if err != nil {
		t.Fatal(err)
	}
	c.flags[1]["disk-reserve"] = fmt.Sprint(free + 1<<30) // With a disk that is half empty, this reserve has no effect.
	found, _ := boot.Check(c.load(1))
	if !slices.ContainsFunc(found, func(f api.Finding) bool { return strings.Contains(f.What, "too small for --disk-reserve") }) {
		troubles = append(troubles, "The disk of n2 is nearly full")
	}
	c.start(1)
	c.shows(7, troubles...)

	conn, err := grpc.NewClient(c.clients[0], grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) { return c.network.Dial(ctx, "tcp", to) }))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := pb.NewMaintenanceClient(conn).Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}); err != nil {
		t.Fatal(err)
	}
	c.shows(7, "Refuses writes that need space for keys\n", "okapi alarm disarm")

	c.stops[2]()
	c.shows(7, "n3 is down or cannot be reached", "One more failure stops the cluster")
	c.stops[1]()
	c.shows(5, "No leader: writes wait\n")
}
