package conformance

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// zookeeperFiles makes the test data of internal/interop/zkfile:
//
//	cd test && go test ./conformance -run TestBackupFromZooKeeper -zookeeper-files ../../internal/interop/zkfile/testdata
var zookeeperFiles = flag.String("zookeeper-files", "", "an empty folder for files of the real ZooKeeper, and for what it shows of them")

// TestBackupFromZooKeeper kills a real ZooKeeper again and again, starts a cluster of okapi with its files each time,
// and compares the data with what the ZooKeeper shows after its own restart. At the end a client continues its session
// at okapi.
func TestBackupFromZooKeeper(t *testing.T) {
	harness.RequireClients(t, tools)
	from := harness.NewZooKeeper(t, harness.RequireJars(t), "-Dzookeeper.snapCount=100", "-Dzookeeper.preAllocSize=4")
	last := harness.NewCluster(t, tools, 1, harness.LikeZooKeeper...)
	start := func(compression string) {
		from.WrapWith("env", "JAVA_TOOL_OPTIONS=-Dzookeeper.snapshot.compression.method="+compression)
		from.Start()
		from.WaitReady()
	}
	rounds := []struct {
		compression, snapshot string
		write                 func(t *testing.T, from *harness.Member, session *zk.Conn)
		to                    *harness.Cluster
	}{
		{"gz", ".gz", writeZnodes, harness.NewCluster(t, tools, 1, harness.LikeZooKeeper...)},
		{"snappy", ".snappy", writeZnodes, harness.NewCluster(t, tools, 1, harness.LikeZooKeeper...)},
		{"", "", killWhileWriting, last}, // with snapshots from meanwhile
	}
	start(rounds[0].compression)
	session := connectZK(t, from.ZooKeeper, last.Members[0].ZooKeeper)
	for i, round := range rounds {
		waittest.Eventually(t, "the session is back", func() string {
			_, _, err := session.Exists("/")
			return message(err)
		})
		round.write(t, from, session)
		from.Kill()
		files := filepath.Join(t.TempDir(), "files")
		if err := os.CopyFS(files, os.DirFS(from.DataDir)); err != nil {
			t.Fatal(err)
		}
		start(rounds[(i+1)%len(rounds)].compression)
		reader := connectZK(t, from.ZooKeeper)
		want := describeZnodes(t, reader)
		if i == 1 && *zookeeperFiles != "" {
			saveFiles(t, files, want)
		}

		to := round.to.Members[0]
		answer := tools.RunOkapi(t, append([]string{"snapshot", "restore", files}, to.Args()[1:]...)...)
		if answer.Failed() || !strings.Contains(answer.Out, round.snapshot+"\nreplayed ") || strings.Contains(answer.Out, "checksum") {
			t.Fatalf("okapi snapshot restore: %v", answer)
		}
		t.Logf("%s", answer.Out)
		round.to.Start()
		restored := connectZK(t, to.ZooKeeper)
		if diff := cmp.Diff(want, describeZnodes(t, restored)); diff != "" {
			t.Errorf("round %d (-ZooKeeper +okapi):\n%s", i, diff)
		}
		if want, got := createNext(t, reader), createNext(t, restored); got != want {
			t.Errorf("round %d: the next sequential node is %s, want %s", i, got, want)
		}
		if round.to != last {
			to.Kill()
		}
	}
	id := session.SessionID()
	from.Kill()
	waittest.Eventually(t, "the session goes on", func() string {
		_, stat, err := session.Get("/1/ephemeral")
		if err != nil || stat.EphemeralOwner != id || session.SessionID() != id || session.Server() != last.Members[0].ZooKeeper {
			return fmt.Sprintf("session %x at %s, was %x: %+v, %v", session.SessionID(), session.Server(), id, stat, err)
		}
		return ""
	})
}

// TestBackupFromEnsemble starts three members, each with the files of another server of an ensemble that has changed
// its leader.
func TestBackupFromEnsemble(t *testing.T) {
	harness.RequireClients(t, tools)
	from := harness.NewEnsemble(t, harness.RequireJars(t), 3, "-Dzookeeper.extendedTypesEnabled=true")
	from.Start()
	first := from.Members[0]
	writeZnodes(t, first, connectZK(t, first.ZooKeeper))
	for _, m := range from.Members {
		if m.Mode() == "leader" {
			m.Kill()
			m.Start() // as a follower
			break
		}
	}
	from.Start()
	reader := connectZK(t, first.ZooKeeper)
	createNext(t, reader)
	want := describeZnodes(t, reader)
	waittest.Eventually(t, "all servers are at one zxid", func() string {
		at := map[string]bool{}
		for _, m := range from.Members {
			answer, _ := m.FourLetters("srvr")
			_, after, _ := strings.Cut(answer, "Zxid: ")
			zxid, _, _ := strings.Cut(after, "\n")
			at[zxid] = true
		}
		if len(at) > 1 {
			return fmt.Sprint(at)
		}
		return ""
	})
	from.Kill()
	to := harness.NewCluster(t, tools, 3, harness.LikeZooKeeper...)
	for i, m := range from.Members {
		answer := tools.RunOkapi(t, append([]string{"snapshot", "restore", m.DataDir}, to.Members[i].Args()[1:]...)...)
		if answer.Failed() {
			t.Fatalf("okapi snapshot restore: %v", answer)
		}
	}
	to.Start()
	if diff := cmp.Diff(want, describeZnodes(t, connectZK(t, to.Members[2].ZooKeeper))); diff != "" {
		t.Errorf("(-ZooKeeper +okapi):\n%s", diff)
	}
}

// TestBackToZooKeeper starts an ensemble of real ZooKeepers with the data of a member of okapi. They must have
// everything that okapi showed.
func TestBackToZooKeeper(t *testing.T) {
	harness.RequireClients(t, tools)
	to := harness.NewEnsemble(t, harness.RequireJars(t), 3, "-Dzookeeper.extendedTypesEnabled=true")
	c := harness.NewCluster(t, tools, 1, harness.LikeZooKeeper...)
	c.Start()
	from := c.Members[0]
	writeZnodes(t, from, connectZK(t, from.ZooKeeper))
	want := describeZnodes(t, connectZK(t, from.ZooKeeper))
	from.Kill()
	for _, m := range to.Members {
		answer := tools.RunOkapi(t, "snapshot", "export", from.DataDir, m.DataDir)
		if answer.Failed() || !strings.Contains(answer.Out, " 16 znodes and 2 sessions") {
			t.Fatalf("okapi snapshot export: %v", answer)
		}
	}
	to.Start()
	after := connectZK(t, to.Members[2].ZooKeeper)
	if diff := cmp.Diff(want, describeZnodes(t, after)); diff != "" {
		t.Errorf("(-okapi +ZooKeeper):\n%s", diff)
	}
	if name := createNext(t, after); name != "/1/container/n-0000000004" {
		t.Errorf("the next sequential node is %s", name)
	}
}

// connectZK opens a session that may read what writeZnodes creates.
func connectZK(t *testing.T, servers ...string) *zk.Conn {
	t.Helper()
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		c, err := net.DialTimeout(network, address, timeout)
		return impatient{c}, err
	}
	c, _, err := zk.Connect(servers, time.Minute, zk.WithLogger(quiet{}), zk.WithDialer(dial))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	// The client gives up a request if its first attempt to connect takes too long.
	waittest.Eventually(t, "authenticate", func() string {
		return message(c.AddAuth("digest", []byte("ann:secret")))
	})
	return c
}

// message returns the text of an error, or "" for none.
func message(err error) string {
	if err != nil {
		return err.Error()
	}
	return ""
}

// impatient is a connection whose reads fail after answerMax. A ZooKeeper (3.9.5) that is starting accepts some
// connections and never answers them, and the client would wait for ten times its timeout.
type impatient struct{ net.Conn }

// answerMax is more than the time between two pings of connectZK's sessions, and less than their timeout.
const answerMax = 20 * time.Second

func (c impatient) SetReadDeadline(at time.Time) error {
	if most := time.Now().Add(answerMax); at.After(most) {
		at = most
	}
	return c.Conn.SetReadDeadline(at)
}

// writeZnodes makes changes of every kind below a znode, /1 or /2.
func writeZnodes(t *testing.T, from *harness.Member, session *zk.Conn) {
	t.Helper()
	open := zk.WorldACL(zk.PermAll)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	refused := func(want, err error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	root := "/1"
	exists, _, err := session.Exists(root)
	must(exists, err)
	if exists {
		root = "/2"
		must(session.Set("/1/multi", []byte("of the second round"), -1))
	}
	must(session.Create(root, nil, 0, open))
	must(session.Create(root+"/data", []byte("\x00\xffB"), 0, open))
	must(session.Set(root+"/data", []byte("new"), 0))
	must(session.Set(root+"/data", []byte("newer"), 1))
	must(session.Create(root+"/ephemeral", []byte("x"), zk.FlagEphemeral, open))
	must(session.CreateContainer(root+"/container", nil, zk.FlagContainer, open))
	must(session.Create(root+"/container/ä €", []byte{}, 0, open))
	must(session.CreateTTL(root+"/ttl", nil, zk.FlagTTL, open, time.Hour))
	for range 3 {
		must(session.Create(root+"/container/n-", nil, zk.FlagSequence, open))
	}
	must(nil, session.Delete(root+"/container/n-0000000002", -1))

	must(session.Create(root+"/private", []byte("1"), 0, zk.DigestACL(zk.PermAll, "ann", "secret")))
	must(session.SetACL(root+"/data", append(zk.DigestACL(zk.PermAdmin, "ann", "secret"), zk.WorldACL(zk.PermRead)...), 0))
	must(session.Create("/zookeeper/quota"+root, nil, 0, open))
	must(session.Create("/zookeeper/quota"+root+"/zookeeper_limits", []byte("count=3,bytes=-1"), 0, open))
	must(session.Create("/zookeeper/quota"+root+"/zookeeper_stats", []byte("count=0,bytes=0"), 0, open))

	must(session.Multi(
		&zk.CreateRequest{Path: root + "/multi", Data: []byte("1"), Acl: open}, &zk.SetDataRequest{Path: root + "/multi", Data: []byte("2"), Version: 0},
		&zk.CheckVersionRequest{Path: root, Version: 0}, &zk.DeleteRequest{Path: root + "/private", Version: 0},
	))
	_, err = session.Multi(&zk.CreateRequest{Path: root + "/undone", Acl: open}, &zk.DeleteRequest{Path: root + "/none", Version: 0})
	refused(zk.ErrNoNode, err)
	_, err = session.Create(root+"/multi", nil, 0, open)
	refused(zk.ErrNodeExists, err)
	refused(zk.ErrNotEmpty, session.Delete(root, -1))

	other := connectZK(t, from.ZooKeeper)
	must(other.Create(root+"/gone", nil, zk.FlagEphemeral, open))
	other.Close() // and the node goes
}

// killWhileWriting kills the ZooKeeper during many changes.
func killWhileWriting(t *testing.T, from *harness.Member, _ *zk.Conn) {
	t.Helper()
	writer := connectZK(t, from.ZooKeeper)
	var clients sync.WaitGroup
	enough := make(chan struct{}, 8)
	for i := range cap(enough) {
		clients.Go(func() {
			parent := fmt.Sprintf("/2/parent%d", i%3)
			for n := 0; ; n++ {
				_, err := writer.Create(parent, nil, 0, zk.WorldACL(zk.PermAll))
				if err == nil || errors.Is(err, zk.ErrNodeExists) {
					_, err = writer.Create(parent+"/n", []byte("data"), zk.FlagSequence, zk.WorldACL(zk.PermAll))
				}
				if err == nil {
					_, err = writer.Set(parent, fmt.Append(nil, n), -1)
				}
				if n%5 == 4 { // the parent too goes now and then, and comes again
					children, _, _ := writer.Children(parent)
					for _, name := range children {
						_ = writer.Delete(parent+"/"+name, -1) // others may have been quicker
					}
					_ = writer.Delete(parent, -1)
				}
				if n == 50 {
					enough <- struct{}{}
				}
				if errors.Is(err, zk.ErrConnectionClosed) || errors.Is(err, zk.ErrClosing) {
					return
				}
			}
		})
	}
	for range cap(enough) {
		<-enough
	}
	from.Kill()
	writer.Close() // so that nothing is sent to the next process
	clients.Wait()
}

// createNext makes a sequential node and returns its name.
func createNext(t *testing.T, c *zk.Conn) string {
	t.Helper()
	name, err := c.Create("/1/container/n-", nil, zk.FlagSequence, zk.WorldACL(zk.PermAll))
	if err != nil {
		t.Fatal(err)
	}
	return name
}

// describeZnodes returns everything that a client can find out about all znodes, one a line: path, data, access list,
// and the Stat in the order of its record. It leaves out the configuration, which is different for each server.
func describeZnodes(t *testing.T, c *zk.Conn) (lines []string) {
	t.Helper()
	var describe func(path string)
	describe = func(path string) {
		data, s, err := c.Get(path)
		if err != nil {
			t.Fatalf("get %s: %v", path, err)
		}
		list, _, err := c.GetACL(path)
		if err != nil {
			t.Fatalf("get the access list of %s: %v", path, err)
		}
		lines = append(lines, fmt.Sprintf("%s %q %v %v", path, data, list, []any{
			s.Czxid, s.Mzxid, s.Ctime, s.Mtime, s.Version, s.Cversion, s.Aversion, s.EphemeralOwner, s.DataLength, s.NumChildren, s.Pzxid,
		}))
		children, _, err := c.Children(path)
		if err != nil {
			t.Fatalf("list %s: %v", path, err)
		}
		slices.Sort(children)
		for _, name := range children {
			if below := strings.TrimSuffix(path, "/") + "/" + name; below != "/zookeeper/config" && below != counted {
				describe(below)
			}
		}
	}
	describe("/")
	return lines
}

// saveFiles saves the files of a ZooKeeper, and the znodes that it shows for them.
func saveFiles(t *testing.T, files string, znodes []string) {
	t.Helper()
	if err := os.CopyFS(*zookeeperFiles, os.DirFS(files)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(*zookeeperFiles, "znodes"), []byte(strings.Join(znodes, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}
