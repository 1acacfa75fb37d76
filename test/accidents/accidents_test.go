// Package accidents loses, swaps and rolls back the disks of a cluster, at okapi and at the real etcd and ZooKeeper.
package accidents

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var tools harness.Tools

func TestMain(m *testing.M) {
	effort.Parallel(4)
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		tools, err = harness.PrepareOracle(dir)
		return err
	}))
}

const (
	// key is a key or a znode. It is written after the copies are made.
	key = "/acknowledged"
	// watchTime is how long clients look for a member that serves without the key.
	watchTime = 8 * time.Second
)

// accident changes the disks of the first members of three. The last one keeps running, and has the key.
type accident struct {
	name    string
	victims int
	// rollBack puts back older copies. Otherwise the disks are empty.
	rollBack bool
	// grown says that the cluster began with the first member alone. A zoo.cfg would have the new list.
	grown bool
	// swap exchanges the disks of two victims. late puts the right disks in place while the victims run on empty ones.
	swap, late bool
}

// TestAccidents runs each accident at all four servers. okapi must never serve without the key. With -v, the test prints
// what the peers do.
func TestAccidents(t *testing.T) {
	for _, a := range []accident{
		{name: "one disk lost", victims: 1},
		{name: "two disks lost", victims: 2},
		{name: "one rolled back", victims: 1, rollBack: true},
		{name: "two rolled back", victims: 2, rollBack: true},
		{name: "first of a grown cluster lost", victims: 1, grown: true},
		{name: "two swapped", victims: 2, swap: true},
		{name: "two of a grown cluster swapped", victims: 2, grown: true, swap: true},
		{name: "one mounted late", victims: 1, late: true},
	} {
		for _, server := range []string{"okapi etcd", "etcd", "okapi zookeeper", "zookeeper"} {
			if a.grown && strings.HasSuffix(server, "zookeeper") {
				continue
			}
			t.Run(a.name+"/"+server, func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, server)
				a.happen(t, c)
				with, without := watch(t, c)
				t.Logf("%d members serve the key, %d serve without it", len(with), len(without))
				if !strings.HasPrefix(server, "okapi") {
					return
				}
				if len(without) > 0 {
					t.Errorf("members serve without an acknowledged write: %v", without)
				}
				if a.victims == 1 {
					awaitKey(t, c.Members[2])
				}
			})
		}
	}
}

func newCluster(t *testing.T, server string) *harness.Cluster {
	if strings.HasSuffix(server, "zookeeper") {
		c := harness.NewEnsemble(t, harness.RequireJars(t), 3)
		for _, m := range c.Members {
			if server != "zookeeper" {
				harness.ReplaceByOkapi(m, tools)
			}
		}
		return c
	}
	harness.RequireEtcd(t, tools)
	c := harness.NewCluster(t, tools, 3, "--strict-reconfig-check=false")
	harness.ReplaceByEtcd(c, tools)
	for _, m := range c.Members {
		if server != "etcd" {
			m.Program = tools.Okapi
			harness.UseEtcdCommand(m)
		}
	}
	return c
}

func (a accident) happen(t *testing.T, c *harness.Cluster) {
	if a.grown {
		grow(t, c)
	}
	c.Start()
	victims := c.Members[:a.victims]
	for _, m := range victims {
		older := m.DataDir + ".older"
		if a.rollBack {
			m.Kill()
			must(t, harness.CopyData(older, m.DataDir))
			continue
		}
		must(t, os.Mkdir(older, 0o700))
		if m.Client == "" {
			must(t, os.Link(filepath.Join(m.DataDir, "myid"), filepath.Join(older, "myid")))
		}
	}
	c.Start()
	waittest.Until(t, "the key is written", func() bool { return write(t, c.Members[2]) == nil })
	awaitKey(t, c.Members[2])
	for _, m := range victims {
		m.Kill()
		must(t, os.Rename(m.DataDir, m.DataDir+".latest"))
	}
	time.Sleep(3 * time.Second) // A member without a quorum notices that. Either way, it has the key.
	for i, m := range victims {
		disk := m.DataDir + ".older"
		if a.swap {
			disk = victims[1-i].DataDir + ".latest"
		}
		if a.swap && m.Client == "" { // The machine keeps its myid.
			must(t, os.Remove(filepath.Join(disk, "myid")))
			must(t, os.Rename(filepath.Join(m.DataDir+".older", "myid"), filepath.Join(disk, "myid")))
		}
		must(t, os.Rename(disk, m.DataDir))
		m.Start()
		if a.late {
			time.Sleep(3 * time.Second)
			must(t, os.Rename(m.DataDir, disk))
			must(t, os.Rename(m.DataDir+".latest", m.DataDir))
		}
	}
}

// grow starts the first member alone, and adds the others, as kubeadm does.
func grow(t *testing.T, c *harness.Cluster) {
	var list []string
	state := "new"
	for i, m := range c.Members {
		url := "http://" + m.Peer
		if i > 0 {
			state = "existing"
			must(t, withEtcd(t, c.Members[0], func(_ context.Context, client *clientv3.Client) error {
				_, err := client.MemberAdd(t.Context(), []string{url})
				return err
			}))
		}
		list = append(list, m.Name+"="+url)
		m.Join("--initial-advertise-peer-urls", url, "--initial-cluster", strings.Join(list, ","), "--initial-cluster-state", state)
		m.Start()
		m.WaitReady()
	}
}

// watch returns the names of the members that answer with the key, and of those that answer without it.
func watch(t *testing.T, c *harness.Cluster) (with, without map[string]bool) {
	with, without = map[string]bool{}, map[string]bool{}
	for end := time.Now().Add(watchTime); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, m := range c.Members {
			switch has, err := read(t, m); {
			case err != nil:
			case has:
				with[m.Name] = true
			default:
				without[m.Name] = true
			}
		}
	}
	return with, without
}

func awaitKey(t *testing.T, m *harness.Member) {
	waittest.Until(t, m.Name+" serves the key", func() bool {
		has, err := read(t, m)
		return has && err == nil
	})
}

func write(t *testing.T, m *harness.Member) error {
	if m.Client == "" {
		return withZooKeeper(t, m, func(conn *zk.Conn) error {
			if _, err := conn.Create(key, nil, 0, zk.WorldACL(zk.PermAll)); !errors.Is(err, zk.ErrNodeExists) {
				return err
			}
			return nil
		})
	}
	return withEtcd(t, m, func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Put(ctx, key, "")
		return err
	})
}

// read is linearizable. At ZooKeeper, the new session is a write that comes first.
func read(t *testing.T, m *harness.Member) (has bool, err error) {
	if m.Client == "" {
		err = withZooKeeper(t, m, func(conn *zk.Conn) (err error) {
			has, _, err = conn.Exists(key)
			return err
		})
		return has, err
	}
	err = withEtcd(t, m, func(ctx context.Context, client *clientv3.Client) error {
		got, err := client.Get(ctx, key)
		has = err == nil && got.Count > 0
		return err
	})
	return has, err
}

// withEtcd gives a new client one second.
func withEtcd(t *testing.T, m *harness.Member, use func(context.Context, *clientv3.Client) error) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Client}, Logger: zap.NewNop()})
	must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	return use(ctx, client)
}

// withZooKeeper gives a new client one second to get a session.
func withZooKeeper(t *testing.T, m *harness.Member, use func(*zk.Conn) error) error {
	conn, events, err := zk.Connect([]string{m.ZooKeeper}, 10*time.Second, zk.WithLogger(zap.NewStdLog(zap.NewNop())))
	must(t, err)
	defer conn.Close()
	for late := time.After(time.Second); ; {
		select {
		case event := <-events:
			if event.State == zk.StateHasSession {
				return use(conn)
			}
		case <-late:
			return zk.ErrNoServer
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
