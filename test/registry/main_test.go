// Package registry_test runs the package recipes/registry with real servers: okapi through both protocols, etcd and
// ZooKeeper.
package registry_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/recipes/registry/grpcresolver"
	"github.com/okapi-kv/okapi/test/harness"
)

const (
	// shortTTL is the shortest session that ZooKeeper grants. longTTL does not expire on a busy machine.
	shortTTL, longTTL = 4 * time.Second, 40 * time.Second
	// patience is the time limit for what must succeed.
	patience = waittest.Deadline
)

var tools harness.Tools

func TestMain(m *testing.M) {
	if os.Getenv(envChild) != "" {
		runChild(os.Args[1:])
		return
	}
	grpcresolver.RegisterBalancer()
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		tools, err = harness.PrepareOracle(dir)
		return err
	}))
}

// A backend is one way to reach some servers.
type backend struct {
	name, url string
	members   []*harness.Member
}

func zooKeeperURL(members ...*harness.Member) string {
	var hosts []string
	for _, m := range members {
		hosts = append(hosts, m.ZooKeeper)
	}
	return "zk://" + strings.Join(hosts, ",")
}

func etcdURL(members ...*harness.Member) string {
	var hosts []string
	for _, m := range members {
		hosts = append(hosts, m.Client)
	}
	return "etcd://" + strings.Join(hosts, ",")
}

// startBackends starts okapi with n members, an etcd and a ZooKeeper. The backends do not see each other's entries.
func startBackends(t *testing.T, n int) (backends []backend, servers []*harness.Member) {
	harness.RequireEtcd(t, tools)
	zooKeeper, etcd := harness.NewZooKeeper(t, harness.RequireJars(t)), harness.NewEtcd(t, tools)
	okapi := harness.NewCluster(t, tools, n, "--zookeeper-max-client-cnxns", "0", "--log-level", "info").Members
	servers = append([]*harness.Member{zooKeeper, etcd}, okapi...)
	start(servers)
	return []backend{
		{"okapi as ZooKeeper", zooKeeperURL(okapi...), okapi},
		{"okapi as etcd", etcdURL(okapi...), okapi},
		{"ZooKeeper", zooKeeperURL(zooKeeper), servers[:1]},
		{"etcd", etcdURL(etcd), servers[1:2]},
	}, servers
}

func start(servers []*harness.Member) {
	for _, m := range servers {
		m.Start()
	}
	for _, m := range servers {
		m.WaitReady()
	}
}

func kill(servers []*harness.Member) {
	for _, m := range servers {
		m.Kill()
	}
}

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func openClient(t *testing.T, url string, ttl time.Duration) *recipes.Client {
	t.Helper()
	client, err := recipes.Open(url, recipes.WithTTL(ttl))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// open returns a Registry with a client of its own.
func open(t *testing.T, url string, ttl time.Duration, opts *registry.Options) *registry.Registry {
	t.Helper()
	r := registry.New(openClient(t, url, ttl), opts)
	t.Cleanup(func() { r.Close() })
	return r
}

func register(t *testing.T, r *registry.Registry, service string, in registry.Instance, opts *registry.RegisterOptions) *registry.Registration {
	t.Helper()
	reg, err := r.Register(limited(t), service, in, opts)
	if err != nil {
		t.Fatal(err)
	}
	return reg
}

// waitFor waits until the list has this source and these instances. An instance is its ID, with "=status" unless it is
// up, and "*weight" unless that is 100.
func waitFor(t *testing.T, r *registry.Registry, service string, source registry.Source, want string) registry.List {
	t.Helper()
	got := "no list"
	for list, err := range r.Watch(limited(t), service) {
		if err != nil {
			t.Fatalf("%s, want %q from %s: %v", got, want, source, err)
		}
		var words []string
		for _, in := range list.Instances {
			words = append(words, strings.TrimSuffix(in.ID+"="+string(in.Status), "=up")+strings.TrimSuffix(fmt.Sprint("*", in.Weight), "*100"))
		}
		if strings.Join(words, " ") == want && list.Source == source {
			return list
		}
		got = fmt.Sprintf("%q from %s", words, list.Source)
	}
	return registry.List{}
}
