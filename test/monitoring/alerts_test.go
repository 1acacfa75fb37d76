package monitoring

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// tools holds the server; TestMain sets it once.
var tools harness.Tools

func TestMain(m *testing.M) {
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		tools, err = harness.PrepareOracle(dir)
		return err
	}))
}

// nothing is for time that passes without work.
func nothing() {}

// TestMembers lets members work, changes their leader, and kills them one after the other.
func TestMembers(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	p := watch(t, c.Members...)
	var all []*clients
	for _, m := range c.Members {
		all = append(all, dial(t, m))
	}
	p.pass(20, func() {
		for _, client := range all {
			client.work(10)
		}
	})
	p.want("a healthy cluster at work")

	for i := range 6 {
		moveLeader(t, all[0].etcd, c.Others(c.Leader())[i%2])
		p.step(time.Minute)
	}
	p.want("a leader that is moved again and again", "OkapiLeaderChanges")
	p.pass(20, nothing)
	p.want("twenty minutes later")

	others := c.Others(c.Leader())
	others[0].Kill()
	shows(t, c.Leader(), "okapi_voters_present 2")
	p.pass(12, nothing)
	p.want("one of three members killed", "OkapiMemberDown: "+others[0].Name, "OkapiQuorumAtRisk")
	others[1].Kill()
	last := c.Others(others[0])
	last = slices.DeleteFunc(last, func(m *harness.Member) bool { return !m.Running() })
	shows(t, last[0], "etcd_server_has_leader 0")
	p.pass(6, nothing)
	p.want("two of three members killed", "OkapiMemberDown: "+others[1].Name, "OkapiNoLeader")
	c.Kill()
	p.pass(6, nothing)
	p.want("all members killed", "OkapiMemberDown", "OkapiNoLeader")
	last[0].Start()
	shows(t, last[0], "okapi_serves_clients 0")
	p.pass(12, nothing)
	p.want("one of them started again", "OkapiMemberDown", "OkapiNoLeader", "OkapiMemberWaits: "+last[0].Name)
}

// shows waits until a member's metrics have a line.
func shows(t *testing.T, m *harness.Member, line string) {
	t.Helper()
	waittest.Eventually(t, m.Name+" shows "+line, func() string {
		text, err := harness.Metrics(m)
		if err != nil || !strings.Contains(text, "\n"+line+"\n") {
			return fmt.Sprintf("it does not (%v)", err)
		}
		return ""
	})
}

// moveLeader makes a member the leader.
func moveLeader(t *testing.T, client *clientv3.Client, to *harness.Member) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	status, err := client.Status(ctx, "http://"+to.Client)
	must(t, err)
	members, err := client.MemberList(ctx)
	must(t, err)
	for _, m := range members.Members {
		if m.ID != status.Leader {
			continue
		}
		leader, err := clientv3.New(clientv3.Config{Endpoints: m.ClientURLs})
		must(t, err)
		defer leader.Close()
		_, err = leader.MoveLeader(ctx, status.Header.MemberId)
		must(t, err)
		return
	}
	t.Fatal("there is no leader to be moved")
}

// TestLimits brings a member near its limits and quotas, and then beyond them.
func TestLimits(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, tools, 1, "--max-leases", "10", "--zookeeper-max-client-cnxns", "3", "--quota-backend-bytes", "100000", "--tree-quota-bytes", "100000")
	c.Start()
	m := c.Members[0]
	p, client := watch(t, m), dial(t, m)
	p.pass(2, func() { client.work(1) })
	p.want("a member with low limits")

	for range 10 {
		_, err := client.etcd.Grant(t.Context(), 3600)
		must(t, err)
	}
	p.pass(16, func() {
		for range 5 { // The client has one connection, and one of the others may still be closing.
			refused(t, m)
		}
	})
	p.want("as many leases as there may be, and too many connections", "OkapiLimitNear: max-leases", "OkapiClientsRefused")

	grow := func(share int64) {
		for size(t, m, "etcd_mvcc_db_total_size_in_bytes") < 1000*share {
			_, err := client.etcd.Put(t.Context(), "large", strings.Repeat("x", 1000))
			must(t, err)
		}
		for i := 0; size(t, m, "okapi_tree_size_bytes") < 1000*share; i++ {
			_, err := client.zooKeeper.Create(fmt.Sprintf("/large-%d-%d", share, i), make([]byte, 1000), 0, zk.WorldACL(zk.PermAll))
			must(t, err)
		}
	}
	grow(92)
	p.pass(12, nothing)
	p.want("92 % of both quotas", "OkapiLimitNear", "OkapiQuotaNear: keys", "OkapiQuotaNear: znodes")
	for err := error(nil); err == nil; {
		_, err = client.etcd.Put(t.Context(), "large", strings.Repeat("x", 1000))
	}
	for err, i := error(nil), 0; err == nil; i++ {
		_, err = client.zooKeeper.Create(fmt.Sprintf("/last-%d", i), make([]byte, 100), 0, zk.WorldACL(zk.PermAll))
	}
	p.pass(3, nothing)
	p.want("both quotas reached", "OkapiLimitNear", "OkapiQuotaNear", "OkapiQuotaReached: keys", "OkapiQuotaReached: znodes")
}

// refused opens more connections of ZooKeeper clients than one address may have.
func refused(t *testing.T, m *harness.Member) {
	t.Helper()
	login := make([]byte, 4+45) // A connection counts as a client when it asks for a session.
	login[3], login[18], login[31] = 45, 0x27, 16
	var all []net.Conn
	for range 4 {
		conn, err := net.Dial("tcp", m.ZooKeeper)
		must(t, err)
		defer conn.Close()
		_, err = conn.Write(login)
		must(t, err)
		all = append(all, conn)
	}
	for _, conn := range all {
		_, _ = conn.Read(login) // the answer, or the end of a refused one
	}
}

// size returns a metric without labels.
func size(t *testing.T, m *harness.Member, name string) int64 {
	t.Helper()
	text, err := harness.Metrics(m)
	must(t, err)
	for ls, v := range samples(t, text) {
		if ls.Get("__name__") == name {
			return int64(v)
		}
	}
	t.Fatalf("%s has no %s", m.Name, name)
	return 0
}

// TestCalendar lets a certificate and a backup get old.
func TestCalendar(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, tools, 1)
	m := c.Members[0]
	c.Start()
	p := watch(t, m)
	p.step(time.Minute)
	p.want("no backup, and nobody who makes any")
	if answer := tools.RunOkapi(t, "snapshot", "save", t.TempDir()+"/backup", "--endpoints", "http://"+m.Client); answer.Failed() {
		t.Fatal(answer)
	}
	p.step(time.Minute)
	p.step(47 * time.Hour)
	p.want("a backup of yesterday")
	p.step(2 * time.Hour)
	p.step(2 * time.Hour)
	p.want("a backup of the day before", "OkapiBackupOld")
	m.Kill()

	harness.NewAuthority(t).SecureClients(m) // Its certificates are valid for an hour.
	c.Start()
	p = watch(t, m)
	p.step(time.Minute)
	p.want("a certificate of an hour", "OkapiCertificateExpired")
	p.step(2 * time.Hour)
	p.want("the same an hour later", "OkapiCertificateExpired", "OkapiCertificateExpires")
}

// TestFollowing follows a real ZooKeeper, stops it, takes over from it, and starts it again with a client.
func TestFollowing(t *testing.T) {
	t.Parallel()
	source := harness.NewEnsemble(t, harness.RequireJars(t), 1)
	harness.Configure(source.Members[0], "standaloneEnabled=false") // Otherwise it does not listen for other servers.
	source.Start()
	c := harness.NewCluster(t, tools, 1, "--follow-zookeeper", source.Members[0].Peer)
	c.Start()
	m := c.Members[0]
	p := watch(t, m)
	follow := func(command, want string) {
		t.Helper()
		waittest.Eventually(t, "okapi follow "+command, func() string {
			if answer := tools.RunOkapi(t, "follow", command, "--endpoints", m.Client); !strings.Contains(answer.String(), want) {
				return answer.String()
			}
			return ""
		})
	}
	follow("status", "equal")
	p.pass(7, nothing)
	p.want("a ZooKeeper that okapi follows")
	source.Members[0].Signal(syscall.SIGTERM)
	_ = source.Members[0].WaitEnd() // Java ends with a status that names the signal.
	shows(t, m, "okapi_follow_problem 1")
	p.pass(7, nothing)
	p.want("a ZooKeeper that has stopped", "OkapiFollowBehind")
	follow("finish", "belong to this cluster")
	follow("status", "has replaced")
	shows(t, m, "okapi_follow_problem 0")
	p.pass(1, nothing)
	p.want("okapi has taken over")
	source.Start()
	client, _, err := zk.Connect([]string{source.Members[0].ZooKeeper}, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	shows(t, m, "okapi_replaced_zookeeper_runs 1")
	p.pass(1, nothing)
	p.want("the replaced ZooKeeper runs again", "OkapiReplacedZooKeeperRuns")
}

// TestFollowingEtcd follows a real etcd, stops it for a while, takes over from it, and writes there again.
func TestFollowingEtcd(t *testing.T) {
	t.Parallel()
	harness.RequireEtcd(t, tools)
	source := harness.NewEtcd(t, tools)
	source.Start()
	source.WaitReady()
	c := harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+source.Client)
	c.Start()
	m := c.Members[0]
	p := watch(t, m)
	follow := func(command, want string) {
		t.Helper()
		waittest.Eventually(t, "okapi follow "+command, func() string {
			if answer := tools.RunOkapi(t, "follow", command, "--endpoints", m.Client); !strings.Contains(answer.String(), want) {
				return answer.String()
			}
			return ""
		})
	}
	follow("status", "equal")
	p.pass(7, nothing)
	p.want("an etcd that okapi follows")
	source.Kill()
	shows(t, m, "okapi_follow_problem 1")
	p.pass(7, nothing)
	p.want("an etcd that has stopped", "OkapiFollowBehind")
	source.Start()
	follow("status", "equal")
	follow("finish", "belong to this cluster")
	follow("status", "has replaced")
	shows(t, m, "okapi_follow_problem 0")
	old, err := clientv3.New(clientv3.Config{Endpoints: []string{source.Client}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	if _, err := old.AlarmDisarm(t.Context(), &clientv3.AlarmMember{}); err != nil {
		t.Fatal(err)
	}
	if _, err := old.Put(t.Context(), "a", "written at the replaced etcd"); err != nil {
		t.Fatal(err)
	}
	shows(t, m, "okapi_replaced_etcd_runs 1")
	p.pass(1, nothing)
	p.want("clients write to the replaced etcd", "OkapiReplacedEtcdRuns")
}

// TestSlowDisk delays each sync of a member by 0.6 s, and those of another one forever.
func TestSlowDisk(t *testing.T) {
	t.Parallel()
	if err := harness.TrySlowSyncs(); err != nil {
		t.Skip("skipped: no strace that makes syncs slow: ", err)
	}
	c := harness.NewCluster(t, tools, 1)
	c.Start()
	p, client := watch(t, c.Members...), dial(t, c.Members[0])
	client.work(1)
	defer harness.SlowSyncs(c.Members[0], 600*time.Millisecond)()
	p.pass(14, func() { client.work(1) })
	p.want("syncs of 0.6 s", "OkapiDiskSlow", "OkapiRequestsSlow: etcd", "OkapiRequestsSlow: ZooKeeper")
}

// TestHungDisk makes a follower's disk hang, while the others continue.
func TestHungDisk(t *testing.T) {
	t.Parallel()
	if err := harness.TrySlowSyncs(); err != nil {
		t.Skip("skipped: no strace that makes syncs slow: ", err)
	}
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	p, client := watch(t, c.Members...), dial(t, c.Leader())
	hung := c.Others(c.Leader())[0]
	defer harness.SlowSyncs(hung, 10*time.Minute)()
	p.pass(16, func() { client.work(1) })
	p.want("a follower whose disk hangs", "OkapiMemberBehind: "+hung.Name)
}
