package conformance

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var followMinutes = flag.Int("follow.minutes", 0, "how long TestFollowZooKeeper kills leaders at least")

// followState is what okapi follow status says.
type followState struct{ Phase, Zxid, Differs, Server string }

func followStatus(t *testing.T, at *harness.Member) (now followState) {
	t.Helper()
	answer := tools.RunOkapi(t, "follow", "status", "--json", "--endpoints", at.Client)
	if err := json.Unmarshal([]byte(answer.Out), &now); err != nil {
		t.Logf("okapi follow status: %v, %v", answer, err)
	}
	return now
}

// writeUntil makes changes of every kind at an ensemble until stop is closed. Many of them are refused.
func writeUntil(t *testing.T, stop chan struct{}, number uint64, servers ...string) {
	c, _, err := zk.Connect(servers, 10*time.Second, zk.WithLogger(quiet{}))
	if err != nil {
		t.Error(err)
		return
	}
	defer c.Close()
	r, open := rand.New(rand.NewPCG(number, 1)), zk.WorldACL(zk.PermAll)
	for {
		select {
		case <-stop:
			return
		default:
		}
		path := fmt.Sprintf("/load-%d", r.IntN(60))
		switch r.IntN(6) { // The ensemble refuses many of these requests: that is a part of the load.
		case 0:
			_, _ = c.Create(path, []byte("x"), 0, open)
		case 1:
			_, _ = c.Create(path+"/e-", nil, zk.FlagEphemeral|zk.FlagSequence, open)
		case 2:
			_, _ = c.Set(path, []byte(fmt.Sprint(r.Uint64())), -1)
		case 3:
			_ = c.Delete(path, -1)
		case 4:
			_, _ = c.SetACL(path, open, -1)
		default:
			_, _ = c.Multi(&zk.CreateRequest{Path: path, Acl: open}, &zk.SetDataRequest{Path: path, Data: []byte("m"), Version: 0}, &zk.CheckVersionRequest{Path: "/", Version: int32(r.IntN(2)) - 1})
		}
	}
}

// writeThroughCopy writes at a member of okapi, by ZooKeeper's client and by okapi's tools. The ZooKeeper that it
// follows gets the changes.
func writeThroughCopy(t *testing.T, at *harness.Member, source *zk.Conn) {
	t.Helper()
	here, open := connectZK(t, at.ZooKeeper), zk.WorldACL(zk.PermAll)
	want := func(what, path, value string) {
		t.Helper()
		if _, err := source.Sync(path); err != nil { // Its server may be behind the leader.
			t.Fatal(err)
		}
		if data, _, err := source.Get(path); err != nil || string(data) != value {
			t.Errorf("%s: the ZooKeeper has %q at %s, %v; want %q", what, data, path, err, value)
		}
	}
	path, err := here.Create("/through-", []byte("1"), zk.FlagEphemeral|zk.FlagSequence, open)
	if err != nil {
		t.Fatal(err)
	}
	stat, err := here.Set(path, []byte("2"), 0)
	if err != nil || stat.Version != 1 || stat.EphemeralOwner != here.SessionID() {
		t.Errorf("set: %+v, %v", stat, err)
	}
	want("a client of okapi", path, "2")
	if _, err := here.Set(path, nil, 0); !errors.Is(err, zk.ErrBadVersion) {
		t.Errorf("a set with an old version: %v", err)
	}
	if r, err := here.Multi(&zk.CreateRequest{Path: "/multi", Acl: open}, &zk.DeleteRequest{Path: "/none", Version: -1}); !errors.Is(err, zk.ErrNoNode) {
		t.Errorf("a multi that fails: %v, %v", r, err)
	}
	for i := range 20 {
		value := fmt.Sprint(i)
		if _, err := source.Set(path, []byte(value), -1); err != nil {
			t.Fatal(err)
		}
		if _, err := here.Sync(path); err != nil {
			t.Fatal(err)
		}
		if data, _, err := here.Get(path); err != nil || string(data) != value {
			t.Fatalf("after a sync, a client of okapi reads %q, %v; want %s", data, err, value)
		}
	}
	okapi := func(args ...string) {
		t.Helper()
		if answer := tools.RunOkapi(t, append(args, "--endpoints", at.Client)...); answer.Failed() {
			t.Errorf("okapi %v: %v", args, answer)
		}
	}
	okapi("put", "/tool/deep/a", "first")
	want("okapi put", "/tool/deep/a", "first")
	okapi("put", "/tool/deep/a", "second")
	time.Sleep(time.Second) // moments have a resolution of a second
	moment := time.Now().UTC().Format(time.RFC3339Nano)
	time.Sleep(time.Second)
	okapi("rm", "-r", "/tool", "--yes")
	succeed(t, errorOf(source.Sync("/")))
	if is, _, err := source.Exists("/tool"); is || err != nil {
		t.Errorf("after okapi rm, the ZooKeeper still has the znode: %v", err)
	}
	okapi("restore", "-r", "/tool", "--at", moment, "--yes")
	want("okapi restore", "/tool/deep/a", "second")
}

// drawZooKeeper returns the libraries of a ZooKeeper 3.9, or of Debian's 3.8 if effort.Draw is an odd number.
func drawZooKeeper(t *testing.T) (jars string) {
	jars = harness.RequireJars(t)
	if effort.Draw()%2 == 0 {
		return jars
	}
	if _, err := os.Stat(harness.DebianJar); err != nil {
		t.Logf("ZooKeeper 3.9, because Debian's package zookeeper is missing: %v", err)
		return jars
	}
	return harness.DebianJar
}

// killLeaders kills the leaders of the clusters in turn, once each or for followMinutes. okapi must follow again, with
// the same checksum of all znodes.
func killLeaders(t *testing.T, following func(what string), clusters ...*harness.Cluster) {
	t.Helper()
	kills := 0
	for begun := time.Now(); kills < len(clusters) || time.Since(begun) < time.Duration(*followMinutes)*time.Minute; kills++ {
		leader := clusters[kills%len(clusters)].Leader()
		leader.Kill()
		time.Sleep(time.Second)
		leader.Start()
		leader.WaitReady()
		following("okapi follows after the leader " + leader.Name + " was killed")
	}
	t.Logf("%d leaders were killed, and the checksums were equal after each", kills)
}

// TestFollowZooKeeper follows three real ZooKeepers under load, while leaders of both sides are killed. Then okapi
// takes over. A client that holds an ephemeral znode goes on with its session. So do clients of kazoo and Curator,
// which count under a lock all the time.
func TestFollowZooKeeper(t *testing.T) {
	harness.RequireClients(t, tools)
	source := harness.NewEnsemble(t, drawZooKeeper(t), 3)
	source.Start()
	var clients, peers []string
	for _, m := range source.Members {
		clients, peers = append(clients, m.ZooKeeper), append(peers, m.Peer)
	}
	to := harness.NewCluster(t, tools, 3, append([]string{"--follow-zookeeper", strings.Join(peers, ",")}, harness.LikeZooKeeper...)...)
	addresses := append([]string{}, clients...)
	for _, m := range to.Members {
		addresses = append(addresses, m.ZooKeeper)
	}
	counting := startCounting(t, addresses)
	stop := make(chan struct{})
	var load sync.WaitGroup
	for i := range uint64(3) {
		load.Go(func() { writeUntil(t, stop, i, clients...) })
	}
	answer := tools.RunOkapi(t, "follow", "check", strings.Join(peers, ","))
	t.Log(answer.Out)
	if answer.Failed() || !strings.Contains(answer.Out, "leads, and lets okapi follow\n") || !strings.Contains(answer.Out, " is ZooKeeper 3.") || !strings.Contains(answer.Out, ": --zookeeper-max-client-cnxns=0\n") {
		t.Errorf("okapi follow check: %v", answer)
	}
	to.Start()
	following := func(what string) {
		t.Helper()
		waittest.Eventually(t, what, func() string {
			if now := followStatus(t, to.Members[0]); now.Phase != "following" || now.Server == "" || now.Differs != "" {
				return fmt.Sprintf("%+v", now)
			}
			return ""
		})
	}
	following("okapi follows")
	counting.waitCounting(t, connectZK(t, clients...))
	killLeaders(t, following, source, to)
	close(stop)
	load.Wait()
	same := func(at string) string {
		return cmp.Diff(describeZnodes(t, connectZK(t, clients[0])), describeZnodes(t, connectZK(t, at)))
	}
	for _, m := range to.Members {
		waittest.Eventually(t, "a member has all znodes with their Stats", func() string { return same(m.ZooKeeper) })
	}
	writeThroughCopy(t, to.Members[0], connectZK(t, clients[0]))

	owner := connectZK(t, addresses...)
	if _, err := owner.Create("/mine", []byte("1"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	session := owner.SessionID()
	if answer := tools.RunOkapi(t, "follow", "finish", "--endpoints", to.Members[0].Client); !strings.Contains(answer.String(), "still runs") {
		t.Errorf("okapi takes over while the ZooKeeper runs: %v", answer)
	}
	leader := source.Leader()
	began := time.Now()
	for _, m := range append(source.Others(leader), leader) { // the leader last, as the page says
		m.Signal(syscall.SIGTERM)
		_ = m.WaitEnd() // Java ends with a status that names the signal.
	}
	waittest.Eventually(t, "okapi takes over", func() string {
		answer := tools.RunOkapi(t, "follow", "finish", "--endpoints", to.Members[0].Client)
		if answer.Failed() {
			return answer.String()
		}
		if !strings.Contains(answer.Out, " Clients could not write for ") {
			t.Errorf("okapi follow finish: %v", answer)
		}
		t.Log(answer.Out)
		return ""
	})
	waittest.Eventually(t, "the client writes again", func() string {
		_, err := owner.Set("/mine", []byte("2"), -1)
		return message(err)
	})
	t.Logf("clients could write again %v after the first server was stopped", time.Since(began))
	if _, stat, err := owner.Get("/mine"); err != nil || stat.EphemeralOwner != session || owner.SessionID() != session {
		t.Errorf("the client had the session %x and has %x, and its znode belongs to %+v, %v", session, owner.SessionID(), stat, err)
	}
	counting.finish(t)
}
