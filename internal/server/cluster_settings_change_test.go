package server

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// diary stores the log of a member.
type diary struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (d *diary) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.text.Write(p)
}

func (d *diary) has(text string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Contains(d.text.String(), text)
}

// trio is a cluster of three members in this process. They can be restarted with other flags.
type trio struct {
	t       *testing.T
	flags   [3][]string
	clients [3]string
	log     [3]*diary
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
	c.log[i] = &diary{}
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
				waittest.Until(t, fmt.Sprintf("n%d warns: %s", i+1, want), func() bool { return c.log[i].has(want) })
				if got := c.quota(i); got != before {
					t.Fatalf("order %v: the quota is %d when %d of three members name another one", order, got, n+1)
				}
			}
			for i := range c.flags {
				waittest.Until(t, fmt.Sprintf("n%d has a quota of %d", i+1, after), func() bool { return c.quota(i) == after })
				want := fmt.Sprintf("setting=--quota-backend-bytes value=%s former=%s", config.Bytes(after), config.Bytes(before))
				waittest.Until(t, fmt.Sprintf("n%d says: %s", i+1, want), func() bool { return c.log[i].has(want) })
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
			log := &diary{}
			ctx, stop := context.WithCancel(t.Context())
			ready, ended := make(greeting, 1), make(chan error, 1)
			cfg := load(t, append(flags, c.flag)...)
			go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.NewTextHandler(log, nil)), ready) }()
			select {
			case <-ready:
			case err := <-ended:
				t.Fatalf("--%s: it ended instead of serving: %v", c.flag, err)
			}
			if !log.has(c.warning) || log.has("--tree-prefix") != (c.warning != "") {
				t.Errorf("--%s: want %q in its log:\n%s", c.flag, c.warning, log.text.String())
			}
			stop()
			<-ended
		}
	})
}

// TestDisputedSettingIsLoggedOnce: a member whose value of a setting is not used says so once, with the values of all
// voters. It also says when a setting of the cluster has changed.
func TestDisputedSettingIsLoggedOnce(t *testing.T) {
	flags := []string{"data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4,n3=http://127.0.0.1:5"}
	m := assembled(t, load(t, append(flags, "quota-backend-bytes=1GiB", "tree-history=1h")...), func(ids []uint64) []command.Command {
		return []command.Command{&command.Declare{ID: ids[1], Settings: []command.SettingValue{{Setting: command.SettingQuotaBytes, Value: 2 << 30}}}, &command.Declare{ID: ids[2]}}
	})
	log := new(diary)
	m.log, m.cfg = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})), load(t, append(flags, "quota-backend-bytes=3GiB", "tree-history=1h", "tree-prefix=/x")...)
	m.files.open(m)
	for range 2 {
		m.files.logSettings(m)
	}
	m.files.settings.TreeHistory = 60_000
	m.files.logSettings(m)
	want := `level=WARN msg="this member's --tree-prefix is ignored: the prefix cannot change after the cluster is founded" here=/x cluster=/zk
level=WARN msg="this member's value of a setting is not used yet: the cluster keeps its value until all voters that set it have the same one" setting=--quota-backend-bytes here=3GiB cluster=1GiB named="n1: unknown yet, n2: 2GiB, n3: not set"
level=INFO msg="a setting of the cluster has changed: all voters that set it have the same value now" setting=--tree-history value=1h0m0s former=1m0s
`
	if diff := cmp.Diff(want, log.text.String()); diff != "" {
		t.Errorf("the log (-want +got):\n%s", diff)
	}
}

// TestForeignServers: the list of servers in a file is ignored if the cluster has other numbers, or other addresses for
// these numbers.
func TestForeignServers(t *testing.T) {
	const first, second = "zoo1:2888:3888", "zoo2:2888:3888"
	m := assembled(t, ensemble(t, "1", first, second), func(ids []uint64) []command.Command {
		return []command.Command{&command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{Action: command.SetPeerURLs, ID: ids[1], PeerURLs: []string{"http://zoo2:2888"}}}}}
	})
	for _, c := range []struct {
		number, first, second string
		foreign               bool
		servers               int
		says                  string
	}{
		{"1", first, second, false, 2, ""}, {"2", first, second, true, 0, "the cluster knows this server by another number\" here=2 cluster=1"},
		{"1", second, "zoo3:2888:3888", true, 2, "one of them has the address of another server of the cluster"},
	} {
		log := new(diary)
		m.cfg, m.log = ensemble(t, c.number, c.first, c.second), slog.New(slog.NewTextHandler(log, nil))
		m.files.open(m)
		if m.files.foreign != c.foreign || len(m.files.declared.Servers) != c.servers || m.files.edited || !log.has(c.says) || (log.text.Len() > 0) != c.foreign {
			t.Errorf("%+v: the list is foreign: %v, and has %d servers; the log says\n%s", c, m.files.foreign, len(m.files.declared.Servers), log.text.String())
		}
	}
}

// TestDeclaration: a member declares the settings that its flags set, in any unit, and no others.
func TestDeclaration(t *testing.T) {
	value := func(s command.Setting, v int64) command.SettingValue {
		return command.SettingValue{Setting: s, Value: v}
	}
	for _, c := range []struct {
		flags []string
		want  []command.SettingValue
	}{
		{nil, nil},
		{[]string{"quota-backend-bytes=0", "tree-quota-bytes=0", "tree-prefix=/a"}, nil},
		{[]string{"quota-backend-bytes=-1", "tree-quota-bytes=2GiB", "tree-history=10m"}, []command.SettingValue{
			value(command.SettingTreeHistory, 600_000), value(command.SettingQuotaBytes, 0), value(command.SettingTreeQuotaBytes, 2<<30),
		}},
	} {
		got := declaration(load(t, c.flags...), 7)
		// For settings that do not depend on the machine, the default counts as a value.
		want := append(c.want, value(command.SettingEnforceQuota, 0), value(command.SettingSkipACL, 0))
		if diff := cmp.Diff(command.Declare{ID: 7, Settings: want}, got); diff != "" {
			t.Errorf("%q (-want +got):\n%s", c.flags, diff)
		}
	}
}

// TestDeclaredServers: a zoo.cfg declares its list of servers, in the order of their numbers.
func TestDeclaredServers(t *testing.T) {
	files := map[string]string{
		"zoo.cfg": "dataDir=/nowhere\nclientPort=2181\nserver.10=zk10:2888:3888:observer\nserver.2=zk2:2888:3888;2181\nserver.1=0.0.0.0:2888:3888\n", "/nowhere/myid": "2\n",
	}
	cfg, err := config.LoadZooKeeper("zoo.cfg", nil, func(name string) ([]byte, error) { return []byte(files[name]), nil })
	if err != nil {
		t.Fatal(err)
	}
	want := []command.Server{{Number: 1, PeerURLs: []string{"http://0.0.0.0:2888"}}, {Number: 2, PeerURLs: []string{"http://zk2:2888"}}, {Number: 10, PeerURLs: []string{"http://zk10:2888"}, Role: command.Observer}}
	if diff := cmp.Diff(want, declaration(cfg, 7).Servers); diff != "" {
		t.Errorf("servers (-want +got):\n%s", diff)
	}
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
