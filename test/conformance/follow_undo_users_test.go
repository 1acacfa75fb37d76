package conformance

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"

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

// A user is deleted while the etcd gets the keys. The rollback fails, and the next one has all writes.
func TestWayBackRefusesUserDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "user add gone:pw")
	var isUndoing, isStalled atomic.Bool
	release := make(chan struct{})
	proxy := *etcd
	proxy.Client = etcdProxy{onAnswer: func(string) {}, refuse: func(method string, _ []byte) bool {
		if method == txnMethod && isUndoing.Load() {
			isStalled.Store(true)
			select {
			case <-release:
			case <-t.Context().Done():
			}
		}
		return false
	}}.start(t, etcdClient(t, etcd).ActiveConnection())
	o := followWithLogins(t, 1, &proxy)
	o.await("belong to this cluster now", "follow finish")
	runEtcdctl(t, o.Members[0], asRoot+"put a 2")

	isUndoing.Store(true)
	var undo sync.WaitGroup
	undo.Go(func() {
		if answer := o.run("follow undo"); !strings.Contains(answer.Messages, `Only the etcd has the user "gone".`) {
			t.Errorf("the rollback: %v\nwant a refusal", answer)
		}
	})
	waittest.Until(t, "the etcd gets a change", isStalled.Load)
	runEtcdctl(t, o.Members[0], asRoot+"user delete gone")
	close(release)
	undo.Wait()
	runEtcdctl(t, o.Members[0], asRoot+"put a written-later")
	runEtcdctl(t, etcd, asRoot+"user delete gone")
	o.await("The etcd has all keys", "follow undo")
	awaitEtcdctl(t, etcd, "written-later", asRoot+"get a")
}
