package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/test/harness"
)

// okapi forwards as root. A client must get no more than its own permissions by that.
func TestFollowEtcdKeepsPermissions(t *testing.T) {
	etcd := startEtcdWith(t, "user add app:pw", "role add app", "user grant-role app app",
		"role grant-permission app read a", "role grant-permission app readwrite own")
	at := followWithLogins(t, 1, etcd).Members[0]
	lease := strings.Fields(tools.RunEtcdctl(t, at, "", "lease", "grant", "600", "--user", "root:secret").Out)[1]
	runEtcdctl(t, at, "--user root:secret put a kept --lease "+lease, "--user app:pw put own 1")
	for _, line := range []string{
		"put a 2", "put new 1", "del a", "del own --from-key", "compact 2", "txn",
		"lease revoke " + lease, "lease keep-alive --once " + lease, "put own 2 --lease " + lease,
	} {
		const txn = "\nput own 2\n\ndel a\n\n"
		if answer := tools.RunEtcdctl(t, at, txn, strings.Fields("--user app:pw "+line)...); !strings.Contains(answer.String(), "permission denied") {
			t.Errorf("%s: %v", line, answer)
		}
	}
	console{t, etcd, new(int)}.wantEtcd("a\nkept\nown\n1", "get", "a", "--from-key", "--user", "root:secret")
}

// A copy that lags lacks keys of a lease. That must not open the lease to other users.
func TestFollowEtcdStaleCopyKeepsLeasesClosed(t *testing.T) {
	etcd := startEtcdWith(t, "user add app:pw", "role add app", "user grant-role app app", "role grant-permission app readwrite own")
	o := followWithLogins(t, 1, etcd)
	app, err := clientv3.New(clientv3.Config{Endpoints: []string{o.Members[0].Client}, Username: "app", Password: "pw"})
	succeed(t, err)
	defer app.Close()
	lease, err := app.Grant(t.Context(), 600)
	succeed(t, err)
	runEtcdctl(t, etcd, asRoot+"put /zk/stops-the-copy 1", fmt.Sprintf("%sput lock held --lease %x", asRoot, lease.ID))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	var requests sync.WaitGroup // Both time out, whether they are sent or not.
	requests.Go(func() { _, _ = app.Txn(ctx).Then(clientv3.OpPut("own", "1", clientv3.WithLease(lease.ID))).Commit() })
	requests.Go(func() { _, _ = app.Revoke(ctx, lease.ID) })
	requests.Wait()
	console{t, etcd, new(int)}.wantEtcd("lock\nheld", "get", "lock", "--from-key", "--user", "root:secret")
}

// A revocation deletes the znodes of the lease, so it needs their ACL's permission.
func TestFollowEtcdRevocationKeepsACL(t *testing.T) {
	o := startTrial(t, 1, "--follow-etcd", startEtcdWith(t).Client)
	at := o.Members[0]
	owner, lease := connectZK(t, at.ZooKeeper), strings.Fields(tools.RunEtcdctl(t, at, "", "lease", "grant", "600").Out)[1]
	succeed(t, errorOf(createAt(owner, "/a")))
	runEtcdctl(t, at, "put /zk/a/b kept --lease "+lease)
	succeed(t, errorOf(owner.SetACL("/a", zk.WorldACL(zk.PermAll&^zk.PermDelete), -1)))
	console{t, at, new(int)}.etcdFails("permission denied", "lease", "revoke", lease)
	o.want("kept", "get /a/b")
	succeed(t, errorOf(owner.SetACL("/a", zk.WorldACL(zk.PermAll), -1)))
	runEtcdctl(t, at, "lease revoke "+lease)
	o.await("does not exist", "get /a/b")
}

// The ACLs of the ZooKeeper apply to forwarded writes, even to those of okapi's root.
func TestFollowKeepsACLs(t *testing.T) {
	server := startEnsemble(t, 1).Members[0]
	there := connectZK(t, server.ZooKeeper)
	succeed(t, errorOf(there.Create("/closed", nil, 0, append(zk.DigestACL(zk.PermAll, "app", "pw"), zk.WorldACL(zk.PermRead)...))))
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--follow-zookeeper", server.Peer, "--root-password", "secret"), t: t, login: asRoot}
	o.Start()
	o.await("equal at", "follow status")
	here := connectZK(t, o.Members[0].ZooKeeper)
	for i, err := range []error{
		errorOf(here.Set("/closed", nil, -1)), errorOf(createAt(here, "/closed/a")),
		errorOf(here.SetACL("/closed", zk.WorldACL(zk.PermAll), -1)), errorOf(here.Multi(&zk.SetDataRequest{Path: "/closed", Version: -1})),
	} {
		if !errors.Is(err, zk.ErrNoAuth) {
			t.Errorf("write %d: %v", i, err)
		}
	}
	if answer := tools.RunOkapi(t, append(o.args("lock /l"), "--", "true")...); !strings.Contains(answer.Messages, "cannot be locked") {
		t.Errorf("okapi lock: %v", answer)
	}
	o.want("--zookeeper-user", "put /closed refused")
	o.run("put /closed allowed --zookeeper-user app:pw")
	if value, stat, err := there.Get("/closed"); err != nil || string(value) != "allowed" || stat.Version != 1 {
		t.Errorf("the ZooKeeper has %q, %+v, %v", value, stat, err)
	}
}
