package services

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var instanceCount = flag.Int("instances", 200, "how many instances register at once in TestManyInstances")

// list is the part of a list of instances that the tests look at.
type list struct {
	Instances []struct{ Status string }
	Stale     bool
	AgeMS     int64 `json:"age_ms"`
}

// stream is a stream of lists, as lines of JSON.
type stream struct {
	*json.Decoder
	lists int
}

func watch(t testing.TB, m *harness.Member, name string) *stream {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	request, _ := http.NewRequestWithContext(ctx, "GET", serviceURL(m, name+"?watch=true"), nil)
	answer, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { answer.Body.Close() })
	return &stream{Decoder: json.NewDecoder(answer.Body)}
}

// await reads until a list has a number of instances, and is stale or not.
func (s *stream) await(t testing.TB, instances int, stale bool) {
	t.Helper()
	for {
		var l list
		if err := s.Decode(&l); err != nil {
			t.Fatalf("wait for %d instances, stale: %v: %v", instances, stale, err)
		}
		if s.lists++; len(l.Instances) == instances && l.Stale == stale {
			return
		}
	}
}

func dialEtcd(t *testing.T, m *harness.Member) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + m.Client}, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestLifeOfInstances: DNS follows health and removal at once, but keeps a last instance that expires without notice.
func TestLifeOfInstances(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1).Members[0]
	dns, etcd := resolverOf(t, m), dialEtcd(t, m)
	send(t, m, "PUT", "web/instances/a?ttl=1h&port=8080&weight=5")
	send(t, m, "PUT", "web/instances/b?ttl=1h&address=[fd00::2]:80")
	awaitDNS(t, dns, "web", "127.0.0.1:8080*5 fd00::2:80*100 127.0.0.1 fd00::2")
	send(t, m, "PUT", "web/instances/a?status=draining")
	awaitDNS(t, dns, "web", "fd00::2:80*100 fd00::2")
	send(t, m, "DELETE", "web/instances/b")
	awaitDNS(t, dns, "web", "")
	send(t, m, "DELETE", "web/instances/a")

	waittest.Eventually(t, "DNS has the instance", func() string {
		send(t, m, "PUT", "job/instances/a?ttl=2s")
		return differs(lookUp(t, dns, "job"), "127.0.0.1")
	})
	watch(t, m, "job").await(t, 0, false)
	if leases, err := etcd.Leases(t.Context()); err != nil || len(leases.Leases) > 0 {
		t.Errorf("leases %v (%v), want none", leases, err)
	}
	waittest.Eventually(t, "DNS has the last list", func() string {
		got := lookUp(t, dns, "job")
		if metrics, _ := harness.Metrics(m); !strings.Contains(metrics, `okapi_dns_queries_total{result="last_list",transport="udp",type="A"}`) {
			return "the metrics have no such answer"
		}
		return differs(got, "127.0.0.1")
	})
}

// TestWithoutQuorum: a member that is alone goes on with lists, streams and DNS, also after a restart. Its stream ends
// when it stops.
func TestWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	m, s := c.Members[0], watch(t, c.Members[0], "web")
	send(t, c.Members[1], "PUT", "web/instances/a?ttl=1h&address=192.0.2.1:80")
	s.await(t, 1, false)
	c.Members[1].Kill()
	c.Members[2].Kill()
	s.await(t, 1, true)
	var l list
	if body, problem := call(t, m, "GET", "web"); json.Unmarshal(body, &l) != nil || !l.Stale || l.AgeMS < 3000 || len(l.Instances) != 1 {
		t.Errorf("%s%s, want one instance, stale for 3 s or more", body, problem)
	}
	awaitDNS(t, resolverOf(t, m), "web", "192.0.2.1:80*100 192.0.2.1")
	m.Terminate()
	m.Start()
	send(t, m, "GET", "web")
	s = watch(t, m, "web")
	s.await(t, 1, true)
	awaitDNS(t, resolverOf(t, m), "web", "192.0.2.1:80*100 192.0.2.1")
	c.Members[1].Start()
	s.await(t, 1, false)
	m.Terminate()
	var err error
	for err == nil {
		err = s.Decode(&l)
	}
	if !errors.Is(err, io.EOF) {
		t.Errorf("the stream has ended with %v, want EOF", err)
	}
}

// TestGoLibraries: DNS has a serverset and an endpoint of etcd's naming package, and that package reads an instance
// that was registered over HTTP.
func TestGoLibraries(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1).Members[0]
	dns, etcd := resolverOf(t, m), dialEtcd(t, m)

	conn, _, err := zk.Connect([]string{m.ZooKeeper}, 40*time.Second, zk.WithLogInfo(false))
	must(t, err)
	defer conn.Close()
	_, err = conn.Create("/search", nil, 0, zk.WorldACL(zk.PermAll))
	must(t, err)
	member := `{"serviceEndpoint":{"host":"192.0.2.40","port":9090},"additionalEndpoints":{},"status":"ALIVE"}`
	_, err = conn.Create("/search/member_", []byte(member), zk.FlagEphemeralSequential, zk.WorldACL(zk.PermAll))
	must(t, err)
	awaitDNS(t, dns, "search", "192.0.2.40:9090*100 192.0.2.40")

	lease, err := etcd.Grant(t.Context(), 3600)
	must(t, err)
	users, err := endpoints.NewManager(etcd, "svc/users")
	must(t, err)
	must(t, users.AddEndpoint(t.Context(), "svc/users/1", endpoints.Endpoint{Addr: "192.0.2.50:50051"}, clientv3.WithLease(lease.ID)))
	awaitDNS(t, dns, "svc-users", "192.0.2.50:50051*100 192.0.2.50")

	send(t, m, "PUT", "web/instances/a?ttl=1h&address=192.0.2.1:80&metadata.k=v")
	web, err := endpoints.NewManager(etcd, "/zk/services/web")
	must(t, err)
	all, err := web.List(t.Context())
	if got, want := fmt.Sprint(all), "map[/zk/services/web/a:{192.0.2.1:80 map[k:v]}]"; err != nil || got != want {
		t.Errorf("%s (%v), want %s", got, err, want)
	}
}

// TestManyInstances registers instances at once, and logs how long it takes until a stream has them all.
func TestManyInstances(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1).Members[0]
	s, numbers := watch(t, m, "web"), make([]int, *instanceCount)
	for i := range numbers {
		numbers[i] = i
	}
	registerAll := func() time.Duration {
		var all sync.WaitGroup
		began := time.Now()
		for part := range slices.Chunk(numbers, len(numbers)/64+1) {
			all.Go(func() {
				for _, i := range part {
					if _, problem := call(t, m, "PUT", fmt.Sprintf("web/instances/%d?ttl=1h&address=10.0.%d.%d:80", i, i/256, i%256)); problem != "" {
						t.Error(problem)
					}
				}
			})
		}
		if all.Wait(); t.Failed() {
			t.FailNow()
		}
		return time.Since(began).Round(time.Millisecond)
	}
	began := time.Now()
	registered := registerAll()
	s.await(t, len(numbers), false)
	seen := time.Since(began).Round(time.Millisecond)
	t.Logf("%d instances: registered in %v, all in the stream after %v and %d lists; renewed in %v", len(numbers), registered, seen, s.lists, registerAll())
	dns := resolverOf(t, m)
	waittest.Eventually(t, "DNS has them", func() string {
		ips, err := dns.LookupNetIP(t.Context(), "ip4", "web"+domain)
		if len(ips) < min(len(numbers), 4000) { // No more fit into a message.
			return fmt.Sprintf("%d addresses (%v)", len(ips), err)
		}
		return ""
	})
}

// TestDNSUser: with authentication on, DNS has instances only if it has a user.
func TestDNSUser(t *testing.T) {
	t.Parallel()
	m := harness.NewCluster(t, tools, 1, "--listen-dns", "127.0.0.1:0", "--root-password", "pw", "--dns-user", "root").Members[0]
	m.Start()
	m.WaitReady()
	root := *m
	root.Client = "root:pw@" + m.Client
	send(t, &root, "PUT", "web/instances/a?ttl=1h&address=192.0.2.1")
	awaitDNS(t, resolverOf(t, m), "web", "192.0.2.1")
	m.Terminate()
	harness.Set(m, "--dns-user", "")
	m.Start()
	m.WaitReady()
	send(t, &root, "PUT", "web/instances/a?status=up")
	_, err := resolverOf(t, m).LookupHost(t.Context(), "web"+domain)
	if failure, is := errors.AsType[*net.DNSError](err); !is || !failure.IsNotFound {
		t.Errorf("without a user: %v, want no such host", err)
	}
}
