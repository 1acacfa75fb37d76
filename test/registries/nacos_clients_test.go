//go:build linux

package registries

import (
	"crypto/md5"
	"fmt"
	"net/http"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// scenario has one client of each library. Its parts use different names, so each can run alone.
type scenario struct {
	*cluster
	clients []*driver
}

func TestClients(t *testing.T) {
	s := scenario{cluster: startCluster(t, 1)}
	for _, library := range []string{java3, java2, java1, python, golang} {
		s.clients = append(s.clients, s.startDriver(t, library))
	}
	t.Run("discovery", s.discovery)
	t.Run("batch", s.each(s.batch))
	t.Run("persistent", s.each(s.persistent))
	t.Run("configuration", s.each(s.configuration))
	t.Run("listeners", s.listeners)
	t.Run("namespace and group", s.each(s.namespace))
	t.Run("wrong password", s.each(s.wrongPassword))
	t.Run("killed", s.killed)
}

func (s scenario) each(test func(*testing.T, *driver)) func(*testing.T) {
	return func(t *testing.T) {
		for _, d := range s.clients {
			t.Run(d.library, func(t *testing.T) { test(t, d) })
		}
	}
}

// discovery: all clients and DNS see the instances of all protocols, and subscribers get each change.
func (s scenario) discovery(t *testing.T) {
	const ofCurl, ofGoZero = "192.0.2.1 80 0.500 us-1 true true true by=curl", "192.0.2.2 81 1.000 DEFAULT true true true"
	want := []string{ofCurl, ofGoZero}
	for i, d := range s.clients {
		d.do(t, "subscribe", "web")
		d.do(t, "register", "web", instance(i, 1))
		want = append(want, instance(i, 1))
	}
	s.curl(t, "ttl=1h&address=192.0.2.1:80&weight=50&zone=us-1&metadata.by=curl")
	etcd := s.dialEtcd(t)
	lease, err := etcd.Grant(t.Context(), 3600)
	must(t, err)
	_, err = etcd.Put(t.Context(), fmt.Sprintf("web/%d", lease.ID), "192.0.2.2:81", clientv3.WithLease(lease.ID))
	must(t, err)
	s.awaitEverywhere(t, want)

	s.curl(t, "status=draining")
	request(t, s.Members[0], "PUT", "ns/instance?serviceName=web&ip=10.1.0.1&port=8080&clusterName=eu-1&enabled=false", http.StatusOK)
	s.awaitEverywhere(t, without(want, ofCurl, instance(0, 1)))

	for i, d := range s.clients {
		d.do(t, "deregister", "web", instance(i, 1))
	}
	s.awaitEverywhere(t, []string{ofGoZero})
}

func (s scenario) curl(t *testing.T, query string) {
	t.Helper()
	run(t, s.machine, "curl", "-fsS", "-u", user+":"+password, "-X", "PUT", s.Members[0].Client+"/okapi/v1/services/web/instances/a?"+query)
}

func (s scenario) awaitEverywhere(t *testing.T, want []string) {
	t.Helper()
	for _, d := range s.clients {
		d.awaitEvent(t, "web", want...)
		d.awaitList(t, "web", want...)
	}
	waittest.Eventually(t, "DNS has the instances", func() string { return differs(s.lookUp(t, "web"), addressesOf(want)) })
}

// batch: a batch replaces the one before. 1.x has no batches.
func (scenario) batch(t *testing.T, d *driver) {
	if d.library == java1 {
		return
	}
	service, unhealthy := "batch-"+d.library, strings.Replace(instance(0, 3), "true", "false", 1)
	d.do(t, "batch", service, instance(0, 1), instance(0, 2))
	d.awaitList(t, service, instance(0, 1), instance(0, 2))
	d.do(t, "batch", service, instance(0, 2), unhealthy)
	d.awaitList(t, service, instance(0, 2), unhealthy)
}

func (scenario) persistent(t *testing.T, d *driver) {
	service := "db-" + d.library
	d.do(t, "register", service, persistent(0, 1))
	d.do(t, "register", service, persistent(0, 2))
	d.awaitList(t, service, persistent(0, 1), persistent(0, 2))
	d.do(t, "deregister", service, persistent(0, 1))
	d.awaitList(t, service, persistent(0, 2))
}

func (s scenario) configuration(t *testing.T, d *driver) {
	const content = `name: "支付" & <a+b> \ 100%`
	name, sum := d.library+".yaml", fmt.Sprintf("%x", md5.Sum([]byte(content)))
	d.expect(t, "", "get", name)
	d.do(t, "publish", name, content)
	d.expect(t, content, "get", name)
	s.expectZnode(t, "/nacos/public/DEFAULT_GROUP/"+name, content)
	if d.library != java1 { // It has no CAS.
		d.do(t, "cas", name, "second", sum)
		d.expectRefusal(t, "cas", name, "third", sum)
		d.expect(t, "second", "get", name)
	}
	d.do(t, "remove", name)
	d.expect(t, "", "get", name)
}

func (s scenario) expectZnode(t *testing.T, znode, want string) {
	t.Helper()
	if got := strings.TrimSpace(s.okapi(t, "get", znode)); got != want {
		t.Errorf("%s has %q, want %q", znode, got, want)
	}
}

// listeners get the changes of okapi's commands, however they spell the default namespace.
func (s scenario) listeners(t *testing.T) {
	const name, znode = "shared.yaml", "/nacos/public/DEFAULT_GROUP/shared.yaml"
	awaitAll := func(content ...string) {
		t.Helper()
		for _, d := range s.clients {
			d.awaitEvent(t, name, content...)
		}
	}
	for _, d := range s.clients {
		d.do(t, "listen", name)
	}
	s.clients[0].do(t, "publish", name, "good: 好")
	awaitAll("good: 好")
	good, err := s.dialEtcd(t).Get(t.Context(), "/zk"+znode)
	must(t, err)
	s.okapi(t, "put", znode, "bad")
	awaitAll("bad")
	s.okapi(t, "restore", znode, "--rev", fmt.Sprint(good.Header.Revision), "--yes")
	awaitAll("good: 好")
	s.okapi(t, "rm", znode)
	awaitAll()
}

// namespace: an equal name in another namespace or group is another service or configuration.
func (s scenario) namespace(t *testing.T, d *driver) {
	m, group := s.Members[0], d.library
	for _, elsewhere := range []string{"namespaceId=dev", "groupName=" + group} {
		request(t, m, "POST", "ns/instance?serviceName=pay&ip=192.0.2.3&port=80&ephemeral=false&"+elsewhere, http.StatusOK)
	}
	d.do(t, "connect", s.servers, user, password, "dev", group)
	d.do(t, "register", "pay", instance(0, 1))
	d.do(t, "subscribe", "pay")
	d.awaitList(t, "pay", instance(0, 1))
	d.expect(t, "pay", "services", "-")
	if table, want := s.okapi(t, "services"), "dev@@"+group+"@@pay"; !strings.Contains(table, want) {
		t.Errorf("%s\nwant the service %s", table, want)
	}
	request(t, m, "PUT", "ns/instance?serviceName=pay&ip=10.1.0.1&port=8080&clusterName=eu-1&weight=3&namespaceId=dev&groupName="+group, http.StatusOK)
	d.awaitEvent(t, "pay", strings.Replace(instance(0, 1), "2.125", "3.000", 1))

	d.do(t, "listen", "pay.yaml")
	d.do(t, "publish", "pay.yaml", group)
	d.awaitEvent(t, "pay.yaml", group)
	s.expectZnode(t, "/nacos/dev/"+group+"/pay.yaml", group)
}

func (s scenario) wrongPassword(t *testing.T, d *driver) {
	const znode = "/nacos/public/DEFAULT_GROUP/private"
	s.okapi(t, "put", znode, "hidden")
	d.do(t, "connect", s.servers, user, "wrong", "", defaultGroup)
	d.expectRefusal(t, "register", "private", instance(0, 1))
	d.expectRefusal(t, "publish", "private", "changed")
	d.expectRefusal(t, "get", "private")
	s.expectZnode(t, znode, "hidden")
	if got := listAt(t, s.Members[0], "private"); got != nil {
		t.Errorf("%v is registered, want nothing", got)
	}
}

// killed: only persistent instances outlive their client.
func (s scenario) killed(t *testing.T) {
	var all, lasting []string
	observer := s.startDriver(t, golang)
	observer.do(t, "subscribe", "job")
	for i, d := range s.clients {
		d.do(t, "connect", s.servers, user, password, "", defaultGroup)
		d.do(t, "register", "job", persistent(i, 1))
		d.do(t, "register", "job", instance(i, 2))
		all, lasting = append(all, persistent(i, 1), instance(i, 2)), append(lasting, persistent(i, 1))
	}
	observer.awaitEvent(t, "job", all...)
	for _, d := range s.clients {
		must(t, d.Kill())
	}
	observer.awaitEvent(t, "job", lasting...)
}

// TestDubbo: a consumer finds its provider by application. That needs naming, and a mapping in the configuration.
func TestDubbo(t *testing.T) {
	const libraries, providers = "nacos-dubbo", "../services/providers"
	c := startCluster(t, 1)
	classes := harness.CompileJava(t, libraries, "-sourcepath", providers, providers+"/org/acme/DubboProvider.java", "drivers/org/acme/DubboConsumer.java")
	registry := "nacos://" + c.servers + "?username=" + user + "&password=" + password
	provider := harness.StartProcess(t, c.machine, classes.Command(t, libraries, quietJava, "org.acme.DubboProvider", registry, "20880"))
	for _, service := range []string{"pay", "providers-org-acme-pay-1-0"} {
		provider.Await(t, func() string { return differs(c.lookUp(t, service), []string{hostOf(c.machine)}) })
	}
	const byApplication = "-Ddubbo.application.service-discovery.migration=FORCE_APPLICATION"
	consumer := harness.StartProcess(t, c.machine, classes.Command(t, libraries, quietJava, byApplication, "org.acme.DubboConsumer", registry))
	consumer.AwaitLine(t, "paid order 7")
}
