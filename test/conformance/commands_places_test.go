package conformance

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/terminaltest"
	"github.com/okapi-kv/okapi/test/harness"
)

// commandPlace is where okapi's commands change znodes or keys, and a client of the server that owns them.
type commandPlace struct {
	name, endpoint string
	zk             *zk.Conn
	etcd           *clientv3.Client // nil for znodes
	lease          clientv3.LeaseID
	hasNoHistory   bool
}

// startPlaces starts all kinds of servers.
func startPlaces(t *testing.T) (all []commandPlace) {
	t.Helper()
	harness.RequireEtcd(t, tools)
	// ZooKeeper would delete empty containers once a minute, between any two commands of a case.
	zooKeeper, etcd := startEnsemble(t, 1, "-Dznode.container.checkIntervalMs=1000000000").Members[0], harness.NewEtcd(t, tools)
	etcd.Start()
	etcd.WaitReady()
	add := func(name, znodesAt, keysAt string, znodes, keys *harness.Member) {
		client := etcdClient(t, keys)
		lease, err := client.Grant(t.Context(), 3600)
		succeed(t, err)
		all = append(all,
			commandPlace{name: name + "-znodes", endpoint: znodesAt, zk: connectZK(t, znodes.ZooKeeper), hasNoHistory: name == "plain"},
			commandPlace{name: name + "-keys", endpoint: keysAt, etcd: client, lease: lease.ID})
	}
	add("plain", zooKeeper.ZooKeeper, etcd.Client, zooKeeper, etcd)
	for _, prefix := range []string{"/zk", ""} {
		own := harness.NewCluster(t, tools, 1, "--tree-prefix="+prefix)
		own.Start()
		m := own.Members[0]
		add("okapi"+strings.TrimPrefix(prefix, "/"), m.Client, m.Client, m, m)
		ofZnodes := startTrial(t, 1, "--tree-prefix="+prefix, "--follow-zookeeper", zooKeeper.Peer).Members[0]
		ofKeys := startTrial(t, 1, "--tree-prefix="+prefix, "--follow-etcd", "http://"+etcd.Client).Members[0]
		add("follower"+strings.TrimPrefix(prefix, "/"), ofZnodes.Client, ofKeys.Client, zooKeeper, etcd)
	}
	return all
}

// observed is an item as a client sees it.
type observed struct {
	content string // its value and ACL; never empty
	counter int32
	isOwned bool
}

// read returns the items at and below a path. A key has a path as its name too.
func (p *commandPlace) read(t *testing.T, top string) map[string]observed {
	t.Helper()
	all := map[string]observed{}
	if p.etcd != nil {
		found, err := p.etcd.Get(t.Context(), top+"/", clientv3.WithPrefix())
		succeed(t, err)
		for _, kv := range found.Kvs {
			all[string(kv.Key)] = observed{content: fmt.Sprintf("%.20q", kv.Value), isOwned: kv.Lease != 0}
		}
		return all
	}
	for next := []string{top}; len(next) > 0; next = next[1:] {
		value, stat, err := p.zk.Get(next[0])
		acl, _, aclErr := p.zk.GetACL(next[0])
		children, _, childrenErr := p.zk.Children(next[0])
		succeed(t, err, aclErr, childrenErr)
		all[next[0]] = observed{fmt.Sprintf("%.20q %v", value, acl), (stat.Cversion + stat.NumChildren) / 2, stat.EphemeralOwner != 0}
		for _, child := range children {
			next = append(next, path.Join(next[0], child))
		}
	}
	return all
}

// put writes an item. It is no error if a znode cannot be there.
func (p *commandPlace) put(t *testing.T, name, value string, flags int32) (err error) {
	if p.etcd != nil {
		return errorOf(p.etcd.Put(t.Context(), name, value, clientv3.WithLease(p.lease*clientv3.LeaseID(flags&zk.FlagEphemeral))))
	}
	if _, err = p.zk.Create(name, []byte(value), flags, zk.WorldACL(zk.PermAll)); errors.Is(err, zk.ErrNodeExists) {
		_, err = p.zk.Set(name, []byte(value), -1)
	}
	return unlessImpossible(err)
}

func (p *commandPlace) remove(t *testing.T, name string) error {
	if p.etcd != nil {
		return errorOf(p.etcd.Delete(t.Context(), name))
	}
	return unlessImpossible(p.zk.Delete(name, -1))
}

func unlessImpossible(err error) error {
	if errors.Is(err, zk.ErrNoNode) || errors.Is(err, zk.ErrNotEmpty) || errors.Is(err, zk.ErrNoChildrenForEphemerals) {
		return nil
	}
	return err
}

// args returns the arguments of a command line. @ stands before the path of an item.
func (p *commandPlace) args(line string) []string {
	scheme := ""
	if p.etcd != nil {
		scheme = "key:"
	}
	return append(strings.Fields(strings.ReplaceAll(line, "@", scheme)), "--endpoints", p.endpoint)
}

// must runs a command that must succeed, and returns all its output.
func (p *commandPlace) must(t *testing.T, line string) string {
	t.Helper()
	answer := tools.RunOkapi(t, p.args(line)...)
	if answer.Status != 0 {
		t.Fatalf("okapi %s: %v", line, answer)
	}
	return answer.Out + "\n" + answer.Messages
}

// atTerminal runs a command, and returns its output. If it asks, meanwhile runs, the answer is yes, and then runs.
func atTerminal(t *testing.T, args []string, meanwhile func(), then func(*os.Process)) string {
	t.Helper()
	person, program := terminaltest.Open(t)
	cmd := exec.CommandContext(t.Context(), tools.Okapi, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = program, program, program, &syscall.SysProcAttr{Setsid: true}
	succeed(t, cmd.Start(), program.Close())
	var out []byte
	for part := make([]byte, 4096); ; {
		n, err := person.Read(part)
		if out = append(out, part[:n]...); err != nil {
			_ = cmd.Wait() // The output says how it has ended.
			return strings.ReplaceAll(string(out), "\r", "")
		}
		if bytes.HasSuffix(out, []byte("[y/N] ")) {
			meanwhile()
			succeed(t, errorOf(io.WriteString(person, "y\n")))
			then(cmd.Process)
		}
	}
}

// undoIn returns the arguments of the undo that a command has printed; "" for none.
func undoIn(output string) string {
	if found := regexp.MustCompile(`to undo this[^:]*: okapi (.*) --endpoints`).FindStringSubmatch(output); found != nil {
		return found[1]
	}
	return ""
}
