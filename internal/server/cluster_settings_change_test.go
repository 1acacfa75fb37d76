package server

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// trio is a cluster of three members in this process. They can be restarted with other flags.
type trio struct {
	t       *testing.T
	flags   [3][]string
	clients [3]string
	log     [3]*servertest.Log
	stop    [3]func()
}

func newTrio(t *testing.T) *trio {
	c := &trio{t: t}
	var initial []string
	for i := range c.flags {
		c.clients[i] = freeAddress(t)
		peer := "http://" + freeAddress(t)
		initial = append(initial, fmt.Sprintf("n%d=%s", i+1, peer))
		c.flags[i] = []string{
			fmt.Sprintf("name=n%d", i+1), "data-dir=" + t.TempDir(), "listen-client-urls=http://" + c.clients[i],
			"listen-peer-urls=" + peer, "listen-zookeeper=", "heartbeat-interval=20", "election-timeout=400",
		}
	}
	for i := range c.flags {
		c.flags[i] = append(c.flags[i], "initial-cluster="+strings.Join(initial, ","))
	}
	return c
}

// start starts a member with more flags, and returns a function that waits until it serves.
func (c *trio) start(i int, more ...string) (await func()) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(greeting, 1), make(chan error, 1)
	cfg := load(c.t, append(more, c.flags[i]...)...)
	c.log[i] = &servertest.Log{}
	log := slog.New(slog.NewTextHandler(c.log[i], nil))
	go func() { ended <- RunOn(ctx, networkOf(c.t), cfg, log, ready) }()
	c.stop[i] = func() {
		cancel()
		if err := <-ended; err != nil {
			c.t.Errorf("told to stop, n%d ended with %v", i+1, err)
		}
	}
	return func() {
		c.t.Helper()
		select {
		case <-ready:
		case err := <-ended:
			ended <- nil
			c.t.Fatalf("with %q, n%d ended instead of serving: %v", more, i+1, err)
		}
	}
}

// quota returns the quota of the cluster, as a member reports it.
func (c *trio) quota(i int) int64 {
	c.t.Helper()
	conn := dialEtcd(c.t, c.clients[i])
	defer conn.Close()
	status, err := pb.NewMaintenanceClient(conn).Status(c.t.Context(), &pb.StatusRequest{})
	if err != nil {
		c.t.Fatal(err)
	}
	return status.GetDbSizeQuota()
}

// TestRaisedQuota: three members are restarted one by one with another quota, in several orders. None refuses to start,
// and each logs the values of the others. The quota changes when the last one declares it.
func TestRaisedQuota(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newTrio(t)
		var awaits []func()
		for i := range c.flags {
			awaits = append(awaits, c.start(i, "quota-backend-bytes=1GiB"))
		}
		defer func() {
			for _, stop := range c.stop {
				stop()
			}
		}()
		for _, await := range awaits {
			await()
		}
		before := int64(1 << 30)
		for round, order := range [][3]int{{0, 1, 2}, {2, 0, 1}, {1, 2, 0}} {
			after := int64(2+round) << 30
			for n, i := range order {
				c.stop[i]()
				c.start(i, fmt.Sprint("quota-backend-bytes=", after))()
				if n == len(order)-1 {
					break
				}
				want := fmt.Sprintf("setting=--quota-backend-bytes here=%s cluster=%s", config.Bytes(after), config.Bytes(before))
				waittest.Until(t, fmt.Sprintf("n%d warns: %s", i+1, want), func() bool { return c.log[i].Has(want) })
				if got := c.quota(i); got != before {
					t.Fatalf("order %v: the quota is %d when %d of three members name another one", order, got, n+1)
				}
			}
			for i := range c.flags {
				waittest.Until(t, fmt.Sprintf("n%d has a quota of %d", i+1, after), func() bool { return c.quota(i) == after })
				want := fmt.Sprintf("setting=--quota-backend-bytes value=%s former=%s", config.Bytes(after), config.Bytes(before))
				waittest.Until(t, fmt.Sprintf("n%d says: %s", i+1, want), func() bool { return c.log[i].Has(want) })
			}
			before = after
		}
	})
}

// TestKeptPrefix: a cluster keeps the prefix from its founding, and a member with another --tree-prefix logs that. The
// default does not count as a value.
func TestKeptPrefix(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		address := freeAddress(t)
		flags := []string{"data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}
		for _, c := range []struct{ flag, warning string }{
			{"tree-prefix=/tree", ""}, {"name=default", ""}, {"tree-prefix=", `here="\"\"" cluster=/tree`}, {"tree-prefix=/zk", "here=/zk cluster=/tree"},
		} {
			log := &servertest.Log{}
			ctx, stop := context.WithCancel(t.Context())
			ready, ended := make(greeting, 1), make(chan error, 1)
			cfg := load(t, append(flags, c.flag)...)
			go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.NewTextHandler(log, nil)), ready) }()
			select {
			case <-ready:
			case err := <-ended:
				t.Fatalf("--%s: it ended instead of serving: %v", c.flag, err)
			}
			if !log.Has(c.warning) || log.Has("--tree-prefix") != (c.warning != "") {
				t.Errorf("--%s: want %q in its log:\n%s", c.flag, c.warning, log.String())
			}
			stop()
			<-ended
		}
	})
}

// TestListEditedEarly: a list of servers counts as new if it was changed before the cluster got the first one.
func TestListEditedEarly(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := newZooServers(t, 3)
		for _, servers := range []int{2, 3} {
			first, one, stopOne := e.run(1, servers)
			second, two, stopTwo := e.run(2, servers)
			if servers == 2 {
				await(t, one)
				await(t, two)
			} else {
				waittest.Until(t, "a server logs the new list", func() bool {
					return strings.Contains(first.String()+second.String(), "most servers have a new list of servers in their files")
				})
			}
			stopOne()
			stopTwo()
		}
	})
}
