// Package recipes_test runs each recipe at okapi, at the real ZooKeeper and at the real etcd. A proxy between client
// and server makes the faults.
package recipes_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/test/harness"
)

var (
	tools  harness.Tools
	shared *harness.SharedServers

	okapi = sync.OnceValue(func() *harness.Member {
		c := harness.NewCluster(shared, tools, 1, "--zookeeper-tick-time", "500", "--zookeeper-max-session-timeout", "60000", "--zookeeper-max-client-cnxns", "0",
			"--reap-interval", "200ms")
		c.Start()
		return c.Members[0]
	})
	realEtcd      = sync.OnceValue(func() *harness.Member { return started(harness.NewEtcd(shared, tools)) })
	realZooKeeper = sync.OnceValue(func() *harness.Member {
		jars, _ := harness.Jars() // RequireJars has checked them.
		m := harness.NewZooKeeper(shared, jars, "-Dznode.container.checkIntervalMs=200")
		harness.Configure(m, "tickTime=500", "maxClientCnxns=0", "maxSessionTimeout=60000")
		return started(m)
	})
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "24") // Most tests wait for a TTL.
	os.Exit(harness.Run(m, func(dir string, l *harness.SharedServers) (err error) {
		shared = l
		tools, err = harness.PrepareOracle(dir)
		return err
	}))
}

func started(m *harness.Member) *harness.Member {
	m.Start()
	m.WaitReady()
	return m
}

// patience is longer than anything takes that works.
const patience = waittest.Deadline

// shortTTL is for clients that a test cuts off.
const shortTTL = 3 * time.Second

// site is a server, a layout, and a prefix that no other test uses.
type site struct {
	t                       *testing.T
	ctx                     context.Context
	scheme, address, prefix string
	layout                  recipes.Layout
}

var prefixes atomic.Int64

// everywhere runs a test at each server with each layout.
func everywhere(t *testing.T, test func(*testing.T, site)) {
	t.Parallel()
	for _, name := range []string{"okapi,Curator", "okapi,Kazoo", "okapi,etcd", "okapi,etcd,znodes", "ZooKeeper,Curator", "etcd"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newSite(t, name))
		})
	}
}

func newSite(t *testing.T, name string) site {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	s := site{t: t, ctx: ctx, scheme: "zk", prefix: fmt.Sprint("/test", prefixes.Add(1))}
	switch name {
	case "okapi,Curator":
		s.address = okapi().ZooKeeper
	case "okapi,Kazoo":
		s.address, s.layout = okapi().ZooKeeper, recipes.Kazoo
	case "okapi,etcd":
		s.scheme, s.address = "etcd", okapi().Client
	case "okapi,etcd,znodes":
		s.scheme, s.address, s.prefix = "etcd", okapi().Client, "/zk"+s.prefix
	case "ZooKeeper,Curator":
		harness.RequireJars(t)
		s.address = realZooKeeper().ZooKeeper
	case "etcd":
		harness.RequireEtcd(t, tools)
		s.scheme, s.address = "etcd", realEtcd().Client
	}
	return s
}

// client returns a client whose TTL is so long that a busy machine does not end its holds.
func (s site) client(options ...recipes.Option) *recipes.Client {
	s.t.Helper()
	options = append([]recipes.Option{recipes.WithLayout(s.layout), recipes.WithTTL(30 * time.Second)}, options...)
	c := must(recipes.Open(s.scheme+"://"+s.address+s.prefix, options...))
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

// proxied returns a client that talks through a proxy.
func (s site) proxied(options ...recipes.Option) (*recipes.Client, *proxy) {
	p := newProxy(s.t, s.address)
	s.address = p.listener.Addr().String()
	return s.client(options...), p
}

// await waits for a result of another goroutine.
func await[T any](s site, from <-chan T) T {
	s.t.Helper()
	select {
	case result := <-from:
		return result
	case <-s.ctx.Done():
		s.t.Fatal("no result came")
		panic("not reached")
	}
}

// later calls f in another goroutine.
func later[T any](f func() (T, error)) <-chan result[T] {
	to := make(chan result[T], 1)
	go func() {
		value, err := f()
		to <- result[T]{value, err}
	}()
	return to
}

type result[T any] struct {
	value T
	err   error
}

func (r result[T]) get(t *testing.T) T {
	t.Helper()
	ok(t, r.err)
	return r.value
}

// blocks fails the test unless a call is still waiting when its context ends.
func blocks[T any](s site, call func(context.Context) (T, error)) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, 150*time.Millisecond)
	defer cancel()
	_, err := call(ctx)
	wantError(s.t, err, context.DeadlineExceeded)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

func wantText(t *testing.T, got error, want string) {
	t.Helper()
	if got == nil || !strings.Contains(got.Error(), want) {
		t.Fatalf("got the error %v, want one with %q", got, want)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
