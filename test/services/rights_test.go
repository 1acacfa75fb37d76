package services

import (
	"net/http"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/test/harness"
)

// startWithUser starts a member with authentication. The user ann has one right for one prefix.
func startWithUser(t *testing.T, prefix string, right clientv3.PermissionType) (m, root, ann *harness.Member) {
	m = harness.NewCluster(t, tools, 1, "--listen-dns", "127.0.0.1:0", "--root-password", "pw", "--dns-user", "ann").Members[0]
	m.Start()
	m.WaitReady()
	etcd := logIn(t, m, "root")
	_, err := etcd.RoleAdd(t.Context(), "team")
	must(t, err)
	_, err = etcd.RoleGrantPermission(t.Context(), "team", prefix, clientv3.GetPrefixRangeEnd(prefix), right)
	must(t, err)
	_, err = etcd.UserAdd(t.Context(), "ann", "pw")
	must(t, err)
	_, err = etcd.UserGrantRole(t.Context(), "ann", "team")
	must(t, err)
	root, ann = new(*m), new(*m)
	root.Client, ann.Client = "root:pw@"+m.Client, "ann:pw@"+m.Client
	return m, root, ann
}

func logIn(t *testing.T, m *harness.Member, user string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + m.Client}, Username: user, Password: "pw", Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// A service that the user of DNS may not read does not make a name ambiguous.
func TestUserOfDNSChoosesTheRoot(t *testing.T) {
	t.Parallel()
	m, root, _ := startWithUser(t, "/zk/live/", clientv3.PermissionType(clientv3.PermRead))
	put := leasedPut(t, logIn(t, m, "root"))
	put("/zk/live/brokers/ids/1", broker("192.0.2.1"))
	put("/zk/test/brokers/ids/1", broker("192.0.2.2"))
	wantBody(t, root, "kafka", "409")
	awaitDNS(t, resolverOf(t, m), "kafka", "192.0.2.1:9092*100 192.0.2.1")
}

// TestReaderCannotRenew: a heartbeat needs the right to write.
func TestReaderCannotRenew(t *testing.T) {
	t.Parallel()
	_, root, ann := startWithUser(t, "/zk/services/", clientv3.PermissionType(clientv3.PermRead))
	send(t, root, "PUT", "pay/instances/a?ttl=1h&address=192.0.2.1")
	if body, problem := call(t, ann, "PUT", "pay/instances/a?ttl=1h"); !strings.HasPrefix(problem, "403") {
		t.Errorf("%s%s, want 403", body, problem)
	}
}

func TestFieldsInAForm(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1).Members[0]
	request, err := http.NewRequest("PUT", "http://"+m.Client+"/okapi/v1/services/web/instances/a?ttl=1h", strings.NewReader("address=192.0.2.1:80&zone=eu"))
	must(t, err)
	answer, err := http.DefaultClient.Do(request)
	must(t, err)
	must(t, answer.Body.Close())
	if body, _ := call(t, m, "GET", "web"); !strings.Contains(string(body), "192.0.2.1:80") {
		t.Errorf("after %s the list is %s", answer.Status, body)
	}
}
