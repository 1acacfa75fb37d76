package conformance

import (
	"crypto/x509/pkix"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestFollowEtcdUsers follows an etcd that wants certificates and logins. Its users can log in at okapi with the
// passwords that they have there, also with one that was changed meanwhile.
func TestFollowEtcdUsers(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	authority := harness.NewAuthority(t)
	source := harness.NewEtcd(t, tools)
	authority.SecureClients(source)
	source.Start()
	source.WaitReady()
	count, from := 0, func(line string) {
		t.Helper()
		if answer := tools.RunEtcdctl(t, source, "second\n", strings.Fields(line)...); answer.Failed() {
			t.Fatalf("etcdctl %s: %v", line, answer)
		}
	}
	for _, line := range []string{
		"put a/1 one", "put b/1 two", "user add root:secret", "user grant-role root root", "role add reader", "role grant-permission reader read a/ b",
		"role add gone", "user add ann:first", "user grant-role ann reader", "user grant-role ann gone", "user add bob --no-password", "auth enable",
	} {
		from(line)
	}
	client := authority.Issue(pkix.Name{CommonName: "okapi"})
	cluster := harness.NewCluster(t, tools, 1, "--follow-etcd", "https://"+source.Client, "--follow-etcd-cacert", authority.Cert,
		"--follow-etcd-cert", client.Cert, "--follow-etcd-key", client.Key, "--follow-etcd-user", "root:secret")
	cluster.Start()
	to := cluster.Members[0]
	okapi := console{t, to, &count}
	waittest.Eventually(t, "okapi follows", func() string {
		answer := tools.RunOkapi(t, "follow", "status", "--endpoints", to.Client, "--user", "root:secret")
		if !strings.Contains(answer.Out, "equal at revision") {
			return answer.String()
		}
		return ""
	})
	okapi.wantEtcd("a/1\none", "get", "a/1", "--user", "ann:first")
	okapi.etcdFails("user name is empty", "get", "a/1")
	okapi.etcdFails("permission denied", "get", "b/1", "--user", "ann:first")
	trial{Cluster: cluster, t: t, login: asRoot}.want("serves its clients without it", "follow finish etcd --dry-run")
	from("--user root:secret role delete gone")
	from("--user root:secret role grant-permission reader readwrite b/ c")
	from("--user root:secret user delete bob")
	from("--user root:secret user passwd ann --interactive=false")
	var answer harness.Answer
	waittest.Eventually(t, "okapi takes over", func() string {
		if answer = tools.RunOkapi(t, "follow", "finish", "etcd", "--endpoints", to.Client, "--user", "root:secret"); answer.Failed() {
			return answer.String()
		}
		return ""
	})
	t.Log(answer.Out)
	okapi.wantEtcd("b/1\ntwo", "get", "b/1", "--user", "ann:second")
	okapi.etcdFails("authentication failed", "get", "a/1", "--user", "ann:first")
	okapi.wantEtcd("User: ann\nRoles: reader", "user", "get", "ann", "--user", "root:secret")
	okapi.wantEtcd("ann\nroot", "user", "list", "--user", "root:secret")
}

func newOldEtcds(t *testing.T, prepare ...func(*harness.Member)) (servers []*harness.Member, endpoints []string) {
	t.Helper()
	harness.RequireClients(t, tools)
	program, err := exec.CommandContext(t.Context(), "../../dev/conda-program", "etcd", "3.4.16", "etcd").Output()
	if err != nil {
		t.Skipf("skipped: there is no etcd 3.4, which micromamba brings: %v", err)
	}
	return newEtcds(t, append(prepare, func(m *harness.Member) {
		m.Program = strings.TrimSpace(string(program))
		harness.Set(m, "--bcrypt-cost", "4")
		harness.Set(m, "--snapshot-count", "1000")
	})...)
}

// A server that restarts after a rollback does not apply the writes that the alarm has refused.
func TestMoveFromOldEtcdAndRestartIt(t *testing.T) {
	servers, endpoints := newOldEtcds(t)
	o := startTrial(t, 1, "--follow-etcd", strings.Join(endpoints, ","))
	o.want("belong to this cluster now", "follow finish")
	kv := pb.NewKVClient(etcdAt(t, endpoints...).ActiveConnection())
	for range 1100 { // The etcd takes a Raft snapshot.
		if _, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("refused")}); err == nil {
			t.Fatal("the replaced etcd takes a write")
		}
	}
	o.await("The etcd has all keys", "follow undo")
	last := etcdAt(t, endpoints[2])
	succeed(t, errorOf(last.Get(t.Context(), "refused")))
	succeed(t, errorOf(pb.NewMaintenanceClient(last.ActiveConnection()).Hash(t.Context(), &pb.HashRequest{}))) // It commits its database.
	servers[2].Kill()
	servers[2].Start()
	servers[2].WaitReady()
	if got, err := last.Get(t.Context(), "refused"); err != nil || got.Count > 0 {
		t.Errorf("got %v, %v; want no key", got, err)
	}
}

// The alarm turns off the permissions of etcd 3.4. okapi says so, and does not copy a user that a stranger has added.
func TestMoveFromOldEtcd(t *testing.T) {
	servers, _ := newOldEtcds(t)
	o := followWithLogins(t, 1, servers...)
	o.want("lets anybody change its users", "follow finish")
	o.await("anybody can add users", "status")
	for _, line := range []string{"user add stranger:x", "user delete stranger"} {
		runEtcdctl(t, servers[0], line)
		o.await("have changed since the cutover", "follow undo")
		o.want("compares the source", "follow resume")
	}
	o.await("The etcd has all keys", "follow undo")

	o.await("belong to this cluster now", "follow finish")
	o.Terminate()
	servers[0].Signal(syscall.SIGSTOP)
	o.Start()
	o.await("anybody can add users", "status")
	servers[0].Kill()
	o.await("Start it", "follow undo")
	// It checks permissions again, unless it replays the alarm. Then the next user is only at the others.
	waittest.Until(t, "the first server wants logins", func() bool {
		servers[0].Start()
		if strings.Contains(tools.RunEtcdctl(t, servers[0], "", "user", "list").String(), "user name is empty") {
			return true
		}
		time.Sleep(time.Second) // It commits its database.
		servers[0].Kill()
		return false
	})
	waittest.Until(t, "a stranger adds a user", func() bool {
		return strings.Contains(tools.RunEtcdctl(t, servers[1], "", "user", "add", "second:x").String(), "already exists")
	})
	runEtcdctl(t, o.Members[0], asRoot+"auth disable")
	o.login = ""
	o.await("have different users", "follow undo")
	o.Terminate()
	harness.Set(o.Members[0], "--follow-etcd", "http://"+servers[0].Client)
	o.Start()
	o.await("at each server", "follow undo")
}

func followWithLogins(t *testing.T, members int, servers ...*harness.Member) trial {
	runEtcdctl(t, servers[0], "put a 1", "user add root:secret", "user grant-role root root", "auth enable")
	var urls []string
	for _, m := range servers {
		urls = append(urls, "http://"+m.Client)
	}
	flags := []string{"--follow-etcd", strings.Join(urls, ","), "--follow-etcd-user", "root:secret"}
	o := trial{Cluster: harness.NewCluster(t, tools, members, flags...), t: t, login: asRoot}
	o.Start()
	o.await("equal at", "follow status")
	return o
}

// The leader cannot log in, so nobody knows whether a user still exists. The other members only renew leases.
func TestFollowEtcdNeedsCheckedUsers(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	etcd := harness.NewEtcd(t, tools)
	etcd.Start()
	etcd.WaitReady()
	o := followWithLogins(t, 3, etcd)
	here := (&sweep{trial: o, secure: true}).etcdClient(o.Members[1:2])
	lease, err := here.Grant(t.Context(), 600)
	succeed(t, err)
	renewals, err := pb.NewLeaseClient(here.ActiveConnection()).LeaseKeepAlive(t.Context()) // A later stream needs a login.
	succeed(t, err)
	blind := o.Members[0]
	blind.Terminate()
	harness.Set(blind, "--follow-etcd-user", "root:wrong")
	blind.Start()
	waittest.Until(t, "the leader cannot follow", func() bool {
		o.run("member move-leader " + blind.Name)
		return strings.Contains(o.run("follow status").Out, "authentication failed")
	})
	succeed(t, renewals.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease.ID)}), errorOf(renewals.Recv()))
	_ = putAt(t, here)("unchecked") // It gets no answer in any case.
	if answer := tools.RunEtcdctl(t, etcd, "", strings.Fields(asRoot+"get unchecked")...); answer.Failed() || strings.Contains(answer.Out, "unchecked") {
		t.Errorf("the etcd: %v", answer)
	}
}

// An etcd 3.4 takes a watch at its compacted revision, and leaves out the deletions of that revision.
func TestMoveFromOldEtcdCompactedAtDeletion(t *testing.T) {
	servers, endpoints := newOldEtcds(t)
	runEtcdctl(t, servers[0], "put a 1", "put b 1", "del a", "compact --physical 4")
	o := startTrial(t, 1, "--follow-etcd", strings.Join(endpoints, ","))
	o.Terminate()
	runEtcdctl(t, servers[0], "del b", "compact --physical 5", "put c 1")
	o.Start()
	o.await("does not exist", "get key:b")
}

// To the etcd, okapi's certificate is a login. So its reads do not show that others need one.
func TestMoveFromOldEtcdWithCertificate(t *testing.T) {
	authority := harness.NewAuthority(t)
	servers, _ := newOldEtcds(t, authority.SecureClients)
	own := authority.Issue(pkix.Name{CommonName: "root"})
	o := startTrial(t, 1, "--follow-etcd", "https://"+servers[0].Client, "--follow-etcd-cacert", authority.Cert,
		"--follow-etcd-cert", own.Cert, "--follow-etcd-key", own.Key, "--follow-etcd-user", "root:secret")
	runEtcdctl(t, servers[0], "put a 1", "user add root:secret", "user grant-role root root", "auth enable")
	o.await("--user", "get key:a")
	o.login = asRoot
	o.want("lets anybody change its users", "follow finish")
}

// The first copy is the only snapshot, although roles change while okapi watches, and okapi restarts.
func TestFollowEtcdRolesNeedNoSnapshot(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1")
	o := startTrial(t, 1, "--follow-etcd", "http://"+etcd.Client)
	addRole := func(name string) {
		runEtcdctl(t, etcd, "role add "+name)
		awaitEtcdctl(t, o.Members[0], name, "role list")
	}
	addRole("readers")
	addRole("writers")
	o.Terminate()
	o.Start()
	addRole("admins")
	if got := strings.Count(harness.Log(etcd), `"sending database snapshot to client"`); got != 1 {
		t.Errorf("the etcd has sent %d snapshots, want 1", got)
	}
}
