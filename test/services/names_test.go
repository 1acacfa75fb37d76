package services

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/test/harness"
)

// leasedPut returns a function that writes keys with one lease.
func leasedPut(t *testing.T, etcd *clientv3.Client) func(key, value string) {
	lease, err := etcd.Grant(t.Context(), 3600)
	must(t, err)
	return func(key, value string) {
		_, err := etcd.Put(t.Context(), key, value, clientv3.WithLease(lease.ID))
		must(t, err)
	}
}

func broker(ip string) string { return `{"host":"` + ip + `","port":9092}` }

// wantBody checks that the answer to a list, or its error, contains a text.
func wantBody(t *testing.T, m *harness.Member, path, want string) {
	t.Helper()
	if body, problem := call(t, m, "GET", path); !strings.Contains(string(body)+problem, want) {
		t.Errorf("%s: %s%s, want %s", path, body, problem, want)
	}
}

func servicesTable(t *testing.T, m *harness.Member) string {
	return tools.RunOkapi(t, "services", "--endpoints", m.Client).Out
}

func TestRootsAreSeparateServices(t *testing.T) {
	t.Parallel()
	const live, test = "192.0.2.1:9092*100 192.0.2.1", "192.0.2.2:9092*100 192.0.2.2"
	m := startCluster(t, 1).Members[0]
	dns, etcd := resolverOf(t, m), dialEtcd(t, m)
	put := leasedPut(t, etcd)
	put("/zk/live/brokers/ids/1", broker("192.0.2.1"))
	awaitDNS(t, dns, "kafka", live)

	put("/zk/test/brokers/ids/1", broker("192.0.2.2"))
	awaitDNS(t, dns, "kafka--test", test)
	awaitDNS(t, dns, "kafka--live", live)
	awaitDNS(t, dns, "kafka", "")
	wantBody(t, m, "kafka", "such as /live and /test")
	wantBody(t, m, "kafka?root=/test", `"dns_label":"kafka--test","instances":[{"name":"/test/brokers/ids/1"`)
	if table := servicesTable(t, m); !regexp.MustCompile(`192.0.2.1.* /live .*\n.*192.0.2.2.* /test `).MatchString(table) {
		t.Errorf("%s\nwant each broker with its root", table)
	}

	_, err := etcd.Delete(t.Context(), "/zk/live/brokers/ids/1")
	must(t, err)
	wantBody(t, m, "kafka", `"other_roots":["/test"],"dns_label":"kafka","instances":[]`)
	awaitDNS(t, dns, "kafka--live", "") // It was removed on purpose, so DNS keeps no last list.

	put("/zk/brokers/ids/1", broker("192.0.2.3"))
	awaitDNS(t, dns, "kafka", "192.0.2.3:9092*100 192.0.2.3")
}

func TestOnlyListedRootsCount(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, tools, 1, "--listen-dns", "127.0.0.1:0", "--log-level", "info", "--service-roots", "/live,key:svc/")
	c.Start()
	m := c.Members[0]
	put := leasedPut(t, dialEtcd(t, m))
	put("kafka/x", `{"Op":0,"Addr":"192.0.2.66:1"}`)
	put("/zk/live2/brokers/ids/1", broker("192.0.2.66"))
	put("/zk/live/brokers/ids/1", broker("192.0.2.1"))
	put("svc/users/x", `{"Op":0,"Addr":"192.0.2.2:1"}`)
	awaitDNS(t, resolverOf(t, m), "kafka", "192.0.2.1:9092*100 192.0.2.1")
	if _, problem := call(t, m, "PUT", "web/instances/a?ttl=1h"); !strings.Contains(problem, "--service-roots") {
		t.Errorf("a registration that no list would show: %q, want a refusal", problem)
	}
	if table := servicesTable(t, m); strings.Contains(table, "192.0.2.66") || !strings.Contains(table, "svc/users") {
		t.Errorf("%s\nwant only the services in the listed roots", table)
	}
}

func TestPatroniRolesHaveNames(t *testing.T) {
	t.Parallel()
	const a, b = "192.0.2.1:5432*100 192.0.2.1", "192.0.2.2:5432*100 192.0.2.2"
	m := startCluster(t, 1).Members[0]
	dns, etcd := resolverOf(t, m), dialEtcd(t, m)
	put := leasedPut(t, etcd)
	member := func(n int, fields string) {
		put(fmt.Sprint("/service/main/members/", n), fmt.Sprintf(`{"conn_url":"postgres://192.0.2.%d:5432/postgres","state":"running",%s}`, n, fields))
	}
	member(3, `"role":"replica","tags":{"noloadbalance":true}`)
	member(2, `"role":"replica"`)
	member(1, `"role":"master"`)
	put("/service/main/leader", "1")
	awaitDNS(t, dns, "main-primary", a)
	awaitDNS(t, dns, "main-replica", b)

	member(2, `"role":"primary"`) // The old primary still claims its role.
	put("/service/main/leader", "2")
	awaitDNS(t, dns, "main-primary", b)
	awaitDNS(t, dns, "main-replica", "")

	_, err := etcd.Delete(t.Context(), "/service/main/members/2")
	must(t, err)
	awaitDNS(t, dns, "main-primary", "")
}

func TestSkyDNSRecordHasItsWholeName(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1).Members[0]
	dns, put := resolverOf(t, m), leasedPut(t, dialEtcd(t, m))
	put("/skydns/test/shop/www", `{"host":"192.0.2.1"}`)
	put("/skydns/test/shop/mail", `{"host":"192.0.2.2"}`)
	awaitDNS(t, dns, "shop-test", "192.0.2.1 192.0.2.2")
	awaitDNS(t, dns, "www-shop-test", "192.0.2.1")
	if table := servicesTable(t, m); !strings.Contains(table, "www.shop.test") {
		t.Errorf("%s\nwant the whole name", table)
	}
}
