package conformance

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// A rollback is refused until each revocation is repeated at the etcd. Wider permissions at okapi do not count.
func TestWayBackRefusesRevokedAccess(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "user add gone:pw", "user add ann:old", "role add app", "role add ops", "user grant-role ann app",
		"user grant-role ann ops", "role grant-permission app read a", "role grant-permission app read b")
	o := followWithLogins(t, 1, etcd)
	o.await("belong to this cluster now", "follow finish")
	at := o.Members[0]
	runEtcdctl(t, at, asRoot+"role grant-permission app readwrite a", asRoot+"put a written-here")
	succeed(t, errorOf((&sweep{trial: o, secure: true}).etcdClient(o.Members).UserChangePassword(t.Context(), "ann", "new")))
	runEtcdctl(t, etcd, asRoot+"role add unrelated")
	o.want(`Only the etcd has the old password of "ann".`, "follow undo")
	if answer := tools.RunEtcdctl(t, etcd, "new\n", "--user", "root:secret", "user", "passwd", "ann", "--interactive=false"); answer.Failed() {
		t.Fatal(answer)
	}
	for _, tt := range []struct{ line, want string }{
		{"user delete gone", `the user "gone"`},
		{"user revoke-role ann ops", `the role "ops" of "ann"`},
		{"role revoke-permission app b", `permissions of the role "app"`},
	} {
		runEtcdctl(t, at, asRoot+tt.line)
		o.want("Only the etcd has "+tt.want+".", "follow undo")
		runEtcdctl(t, etcd, asRoot+tt.line)
	}
	o.await("The etcd has all keys", "follow undo")
	awaitEtcdctl(t, at, "written-here", "--user ann:new get a")
}

// If snapshots fail, the list of users is enough, unless a password has changed at okapi. Clients of okapi wait only
// if the users of the etcd have changed. Meanwhile okapi takes no change of users, which it would undo.
func TestWayBackWithoutUsersSnapshot(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "user add ann:old")
	var isBroken atomic.Bool
	proxy := *etcd
	proxy.Client = etcdProxy{onAnswer: func(string) {}, refuse: func(method string, _ []byte) bool {
		return method == pb.Maintenance_Snapshot_FullMethodName && isBroken.Load()
	}}.start(t, etcdClient(t, etcd).ActiveConnection())
	o := followWithLogins(t, 1, &proxy)
	o.await("belong to this cluster now", "follow finish")
	at := o.Members[0]

	isBroken.Store(true)
	runEtcdctl(t, at, asRoot+"user add late:pw")
	o.await("The etcd has all keys", "follow undo")
	o.want(`Warning: The rollback removes the users and roles that only okapi has. Add them at the etcd if you need them: user "late".`, "follow undo")
	awaitEtcdctl(t, at, "OK", asRoot+"put a forwarded")
	console{t, at, new(int)}.wantEtcd("ann\nroot", strings.Fields(asRoot+"user list")...)

	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, etcd, asRoot+"role add unrelated")
	loggedIn := (&sweep{trial: o, secure: true}).etcdClient(o.Members)
	succeed(t, errorOf(loggedIn.UserList(t.Context())))
	o.await("Warning: A snapshot of the etcd has failed, so clients of okapi wait for its passwords", "follow undo")
	if _, err := loggedIn.UserDelete(t.Context(), "ann"); err == nil || !strings.Contains(err.Error(), "change them there") {
		t.Fatalf("a deletion before the users are copied: %v, want a refusal", err)
	}

	isBroken.Store(false)
	at.Kill() // It would wait a minute for the next snapshot.
	at.Start()
	o.await("belong to this cluster now", "follow finish")
	succeed(t, errorOf((&sweep{trial: o, secure: true}).etcdClient(o.Members).UserChangePassword(t.Context(), "ann", "new")))
	isBroken.Store(true)
	o.want("read the etcd's users from a snapshot", "follow undo")
}

// Authentication is enabled after the cutover. A rollback is refused until the etcd has it too.
func TestWayBackRefusesOpenEtcd(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a 1")
	o := startTrial(t, 1, "--follow-etcd", etcd.Client, "--follow-etcd-user", "root:secret")
	o.await("belong to this cluster now", "follow finish")
	enable := []string{"user add root:secret", "user grant-role root root", "auth enable"}
	runEtcdctl(t, o.Members[0], append(enable, asRoot+"put secret hidden")...)
	o.login = asRoot
	o.want("is off at the etcd, where anybody could read", "follow undo")
	console{t, etcd, new(int)}.wantEtcd("", "get", "secret")

	runEtcdctl(t, etcd, enable...)
	o.await("The etcd has all keys", "follow undo")
	if answer := o.run("follow undo"); answer.Failed() || strings.Contains(answer.Out, "Warning: Authentication") {
		t.Errorf("got %v, want no warning while both sides have authentication on", answer)
	}
	awaitEtcdctl(t, etcd, "hidden", asRoot+"get secret")
}

// okapi has followed an open etcd with logins of its own. It can go back, with a warning for each command that asks.
func TestWayBackWarnsOfOpenEtcd(t *testing.T) {
	t.Parallel()
	const warning = "Authentication is on at okapi, and off at the etcd."
	o := startTrial(t, 1, "--follow-etcd", startEtcdWith(t, "put a 1").Client)
	o.Terminate()
	harness.Set(o.Members[0], "--root-password", "secret")
	o.login = asRoot
	o.Start()
	awaitEtcdctl(t, o.Members[0], "user name is empty", "get a")
	o.await("belong to this cluster now", "follow finish")
	o.await("Warning: "+warning, "follow undo")
	o.want(warning, "follow undo -o json")
}

// okapi could not copy a root with another kind of login, and would stop following.
func TestWayBackRefusesOtherKindOfRoot(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "user add root --no-password", "user grant-role root root", "user add ann:pw", "user grant-role ann root", "auth enable")
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--follow-etcd", etcd.Client, "--follow-etcd-user", "ann:pw"), t: t, login: "--user ann:pw"}
	o.Start()
	o.await("belong to this cluster now", "follow finish")
	recreate := func(side *harness.Member, root string) {
		runEtcdctl(t, side, o.login+" auth disable", "user delete root", "user add "+root, "user grant-role root root", "auth enable")
	}
	recreate(o.Members[0], "root:pw")
	o.want("--no-password on one side only", "follow undo")
	recreate(o.Members[0], "root --no-password")
	recreate(etcd, "root:pw")
	o.await("--no-password on one side only", "follow undo")
}

// Each server of etcd 3.4 has its own hashes. After another one leads, only a changed password prevents a rollback.
func TestMoveFromOldEtcdComparesPasswords(t *testing.T) {
	servers, _ := newOldEtcds(t)
	runEtcdctl(t, servers[0], "user add ann:old")
	o := followWithLogins(t, 1, servers...)
	for _, m := range servers { // One of them is the leader.
		o.await("belong to this cluster now", "follow finish")
		m.Kill()
		m.Start()
		o.await("The etcd has all keys", "follow undo")
	}
	o.await("belong to this cluster now", "follow finish")
	succeed(t, errorOf((&sweep{trial: o, secure: true}).etcdClient(o.Members).UserChangePassword(t.Context(), "ann", "new")))
	o.await(`Only the etcd has the old password of "ann".`, "follow undo")
}

// The hashes of the cutover are those of etcd's leader. A changed password prevents a rollback without it too.
func TestMoveFromOldEtcdComparesPasswordsOfOtherServers(t *testing.T) {
	servers, _ := newOldEtcds(t)
	runEtcdctl(t, servers[0], "user add ann:old")
	o := followWithLogins(t, 1, servers...)
	o.await("belong to this cluster now", "follow finish")
	succeed(t, errorOf((&sweep{trial: o, secure: true}).etcdClient(o.Members).UserChangePassword(t.Context(), "ann", "new")))

	lost := slices.Index(servers, etcdLeader(t, servers))
	status, err := etcdClient(t, servers[lost]).Status(t.Context(), servers[lost].Client)
	succeed(t, err)
	servers[lost].Kill()
	servers = slices.Delete(servers, lost, lost+1)
	awaitEtcdctl(t, servers[0], "removed", fmt.Sprintf("%smember remove %x", asRoot, status.Header.MemberId))
	o.Terminate()
	harness.Set(o.Members[0], "--follow-etcd", "http://"+servers[0].Client+",http://"+servers[1].Client)
	o.Start()
	o.await(`Only the etcd has the old password of "ann".`, "follow undo")
}

// etcd 3.4 does not tell that a user was deleted after the rollback has checked them.
func TestMoveFromOldEtcdCopiesUsersAfterRollback(t *testing.T) {
	servers, _ := newOldEtcds(t)
	runEtcdctl(t, servers[0], "user add gone:pw")
	proxies, stall := make([]*harness.Member, len(servers)), newTxnStall(t)
	for i, m := range servers {
		proxies[i] = stall.before(m)
	}
	o := followWithLogins(t, 1, proxies...)
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], asRoot+"put a 2")

	stall.during(func() { o.run("follow undo") }, func() { runEtcdctl(t, servers[0], asRoot+"user delete gone") })
	o.await("equal at", "follow status")
	awaitEtcdctl(t, o.Members[0], "authentication failed", "--user gone:pw get a")
}

// txnStall holds the answers of an etcd to okapi's transactions.
type txnStall struct {
	t                  *testing.T
	isArmed, isStalled atomic.Bool
	release            chan struct{}
}

func newTxnStall(t *testing.T) *txnStall { return &txnStall{t: t, release: make(chan struct{})} }

// before returns the etcd with the address of a proxy.
func (s *txnStall) before(etcd *harness.Member) *harness.Member {
	proxy := *etcd
	proxy.Client = etcdProxy{onAnswer: func(method string) {
		if method == txnMethod && s.isArmed.Load() {
			s.isStalled.Store(true)
			select {
			case <-s.release:
			case <-s.t.Context().Done():
			}
		}
	}}.start(s.t, etcdClient(s.t, etcd).ActiveConnection())
	return &proxy
}

// during runs command, and calls meanwhile at its first transaction.
func (s *txnStall) during(command, meanwhile func()) {
	s.isArmed.Store(true)
	var running sync.WaitGroup
	running.Go(command)
	waittest.Until(s.t, "the etcd gets a change", s.isStalled.Load)
	meanwhile()
	close(s.release)
	running.Wait()
}

// A user is deleted while the etcd gets the keys. The rollback fails, and the next one has all writes.
func TestWayBackRefusesUserDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "user add gone:pw")
	stall := newTxnStall(t)
	o := followWithLogins(t, 1, stall.before(etcd))
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], asRoot+"put a 2")

	stall.during(func() {
		if answer := o.run("follow undo"); !strings.Contains(answer.Messages, `Only the etcd has the user "gone".`) {
			t.Errorf("the rollback: %v\nwant a refusal", answer)
		}
	}, func() { runEtcdctl(t, o.Members[0], asRoot+"user delete gone") })
	runEtcdctl(t, o.Members[0], asRoot+"put a written-later")
	runEtcdctl(t, etcd, asRoot+"user delete gone")
	o.await("The etcd has all keys", "follow undo")
	awaitEtcdctl(t, etcd, "written-later", asRoot+"get a")
}

// Users can change at okapi while the etcd catches up.
func TestWayBackWarnsOfLateUser(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t)
	var onTxn atomic.Pointer[func()]
	proxy := *etcd
	proxy.Client = etcdProxy{onAnswer: func(method string) {
		if method == pb.KV_Txn_FullMethodName {
			if do := onTxn.Swap(nil); do != nil {
				(*do)()
			}
		}
	}}.start(t, etcdClient(t, etcd).ActiveConnection())
	o := followWithLogins(t, 1, &proxy)
	o.await("belong to this cluster now", "follow finish")
	client := (&sweep{trial: o, secure: true}).etcdClient(o.Members)
	for range 300 {
		succeed(t, errorOf(client.Put(t.Context(), "a", "2")))
	}
	onTxn.Store(new(func() {
		if _, err := client.UserAdd(t.Context(), "late", "pw"); err != nil {
			t.Error(err)
		}
	}))
	o.await("The etcd has all keys", "follow undo")
	o.want(`if you need them: user "late".`, "follow undo")
}
