package registry_test

import (
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/test/harness"
)

func TestEntries(t *testing.T) {
	backends, _ := startBackends(t, 1)
	// The cases mostly wait, so all run at once.
	var wg sync.WaitGroup
	for _, b := range backends {
		for name, test := range map[string]func(*testing.T, backend){
			"deleted by hand": deletedByHand, "quick restart": quickRestart, "check and leave": checkAndLeave, "other writers": otherWriters,
			"replaced at once": replacedAtOnce, "left unseen": leftUnseen,
		} {
			wg.Go(func() { t.Run(b.name+"/"+name, func(t *testing.T) { test(t, b) }) })
		}
	}
	wg.Wait()

	t.Run("both protocols", func(t *testing.T) {
		asZooKeeper, asEtcd := open(t, backends[0].url, longTTL, nil), open(t, backends[1].url+"/zk", longTTL, nil)
		register(t, asZooKeeper, "both", registry.Instance{ID: "a", Address: "127.0.0.1:1"}, nil)
		register(t, asEtcd, "both", registry.Instance{ID: "b", Address: "127.0.0.1:2"}, nil)
		waitFor(t, asZooKeeper, "both", registry.FromServers, "a b")
		waitFor(t, asEtcd, "both", registry.FromServers, "a b")
	})
}

func deletedByHand(t *testing.T, b backend) {
	r := open(t, b.url, longTTL, nil)
	in, _ := serve(t, "a")
	register(t, r, "deleted", in, nil)
	traffic := startTraffic(t, b.name, r, "deleted")
	group, stock := openClient(t, b.url, longTTL).Group("/services/deleted"), newStockClient(t, b)
	for range 2 {
		traffic.waitForCalls("a")
		stock.delete("/services/deleted/a")
		waittest.Eventually(t, "the entry is back", func() string {
			if members, err := group.Members(limited(t)); len(members) != 1 {
				return fmt.Sprint(members, err)
			}
			return ""
		})
	}
	waitFor(t, r, "deleted", registry.FromServers, "a")
	traffic.waitForCalls("a")
}

// A process with the instances 0 and 1 crashes, and only 0 comes back. Its entry must not end with the old session.
func quickRestart(t *testing.T, b backend) {
	client := openClient(t, b.url, longTTL)
	r := open(t, b.url, longTTL, nil)
	crash(t, b.url, "restarted", 2, shortTTL)
	register(t, r, "restarted", registry.Instance{ID: "0", Address: "127.0.0.1:2", Weight: 7}, nil)
	var first *recipes.Member
	for members, err := range client.Group("/services/restarted").Watch(limited(t)) {
		if err != nil {
			continue
		}
		if len(members) == 0 || members[0].ID != "0" || first != nil && members[0].Revision != first.Revision {
			t.Fatalf("members %+v, want the new entry unchanged", members)
		}
		if first = &members[0]; len(members) == 1 {
			waitFor(t, r, "restarted", registry.FromServers, "0*7")
			return
		}
	}
	t.Fatal("the entry of the crashed instance stays")
}

// Register does not wait for the end of the old session, which still has the instance 1.
func replacedAtOnce(t *testing.T, b backend) {
	crash(t, b.url, "replaced", 2, longTTL)
	r := open(t, b.url, longTTL, nil)
	register(t, r, "replaced", registry.Instance{ID: "0", Address: "127.0.0.1:2", Weight: 7}, nil)
	waitFor(t, r, "replaced", registry.FromServers, "0*7 1")
}

// A sidecar registers and checks two servers. One stops, and one leaves in order.
func checkAndLeave(t *testing.T, b backend) {
	sidecar, r := open(t, b.url, longTTL, nil), open(t, b.url, longTTL, nil)
	ill, stop := serve(t, "ill")
	good, _ := serve(t, "good")
	const interval = 500 * time.Millisecond
	register(t, sidecar, "checked", ill, &registry.RegisterOptions{Check: registry.TCPCheck(ill.Address), CheckInterval: interval})
	reg := register(t, sidecar, "checked", good, &registry.RegisterOptions{Check: registry.HTTPCheck("http://" + good.Address), Grace: time.Hour})
	waitFor(t, r, "checked", registry.FromServers, "good ill")
	stop()
	waitFor(t, r, "checked", registry.FromServers, "good ill=down")

	// Close cuts the grace period short, and the entries are still removed.
	go reg.Leave()
	waitFor(t, r, "checked", registry.FromServers, "good=draining ill=down")
	_ = sidecar.Close() // If the server is slow, the removal goes on in the background.
	waitFor(t, r, "checked", registry.FromServers, "")
}

func otherWriters(t *testing.T, b backend) {
	r, stock := open(t, b.url, longTTL, nil), newStockClient(t, b)
	register(t, r, "mixed", registry.Instance{ID: "own", Address: "127.0.0.1:1"}, nil)
	want := "curator own"
	if stock.etcd != nil {
		manager, _ := endpoints.NewManager(stock.etcd, "/services/mixed")
		if got, err := manager.List(limited(t)); err != nil || got["/services/mixed/own"].Addr != "127.0.0.1:1" {
			t.Errorf("naming/endpoints lists %v (%v), want the own instance", got, err)
		}
		if err := manager.AddEndpoint(limited(t), "/services/mixed/etcd", endpoints.Endpoint{Addr: "127.0.0.1:2"}); err != nil {
			t.Fatal(err)
		}
		want = "curator etcd own"
	}
	stock.create("/services/mixed/bad", "\x00 no JSON")
	stock.create("/services/mixed/curator", `{"name":"mixed","id":"curator","address":"127.0.0.1","port":3,"sslPort":null,"payload":null}`)
	waitFor(t, r, "mixed", registry.FromServers, want)
}

// stockClient changes entries as an operator would.
type stockClient struct {
	t         *testing.T
	zooKeeper *zk.Conn
	etcd      *clientv3.Client
}

func newStockClient(t *testing.T, b backend) *stockClient {
	t.Helper()
	c := &stockClient{t: t}
	var err error
	if strings.HasPrefix(b.url, "zk:") {
		c.zooKeeper, _, err = zk.Connect([]string{b.members[0].ZooKeeper}, longTTL, zk.WithLogger(log.New(io.Discard, "", 0)))
		c.check(err)
		t.Cleanup(c.zooKeeper.Close)
		return c
	}
	c.etcd, err = clientv3.New(clientv3.Config{Endpoints: []string{b.members[0].Client}, Logger: zap.NewNop()})
	c.check(err)
	t.Cleanup(func() { c.etcd.Close() })
	return c
}

func (c *stockClient) create(name, value string) {
	c.t.Helper()
	var err error
	if c.etcd != nil {
		_, err = c.etcd.Put(limited(c.t), name, value)
	} else {
		_, err = c.zooKeeper.Create(name, []byte(value), 0, zk.WorldACL(zk.PermAll))
	}
	c.check(err)
}

func (c *stockClient) delete(name string) {
	c.t.Helper()
	if c.etcd == nil {
		c.check(c.zooKeeper.Delete(name, -1))
		return
	}
	resp, err := c.etcd.Delete(limited(c.t), name)
	c.check(err)
	if resp.Deleted != 1 {
		c.t.Fatalf("%s was not there", name)
	}
}

func (c *stockClient) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// The program in the package's README runs as it is written, except for the address of the server.
func TestReadme(t *testing.T) {
	source := pagetest.Named(t, "../../recipes/registry/README.md", "program")
	cluster := harness.NewCluster(t, tools, 1)
	cluster.Start()
	dir := t.TempDir()
	file, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "example")
	if err := os.WriteFile(file, []byte(strings.Replace(source, "zk://localhost:2181", zooKeeperURL(cluster.Members...), 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-o", program, file).CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	cmd := exec.CommandContext(limited(t), program)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "hello\n" {
		t.Errorf("output %q (%v), want hello", out, err)
	}
}
