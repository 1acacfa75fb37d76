//go:build linux

package registries

import (
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/test/harness"
)

var outage = flag.Duration("outage", 30*time.Second, "how long TestFaults goes without a quorum")

const (
	// pastLease is long enough for an election, and then for a lease of 20 s to end.
	pastLease = 30 * time.Second
	// goClients register batchSize instances each.
	goClients, batchSize = 10, 100
)

// fleet is three members, and clients that have registered the service web.
type fleet struct {
	*cluster
	clients     []*driver
	instances   [][]string // by client
	subscribers []*driver
	probes      int
}

func TestFaults(t *testing.T) {
	f := startFleet(t)
	t.Run("killed leader", f.withoutGap(f.killLeader))
	t.Run("rolling restart", f.withoutGap(f.restartEach))
	t.Run("partitioned member", f.withoutGap(f.partition))
	t.Run("no quorum", f.withoutGap(f.loseQuorum))
	t.Run("paused clients", f.pauseClients)
}

func startFleet(t *testing.T) *fleet {
	f := &fleet{cluster: startCluster(t, 3)}
	for i := range goClients {
		var batch []string
		for n := range batchSize {
			batch = append(batch, instance(i, n))
		}
		f.add(t, golang, "batch", batch...)
	}
	for _, library := range []string{java3, java1, python} {
		f.add(t, library, "register", instance(len(f.clients), 1))
	}
	f.subscribers = []*driver{f.clients[0], f.clients[goClients]}
	for _, d := range f.subscribers {
		d.do(t, "subscribe", "web")
		d.awaitEvent(t, "web", f.all()...)
	}
	for _, d := range f.oneOfEach() {
		d.do(t, "subscribe", "probe")
		d.do(t, "listen", "probe.yaml")
	}
	f.checkPushes(t)
	return f
}

func (f *fleet) add(t *testing.T, library, command string, instances ...string) {
	t.Helper()
	d := f.startDriver(t, library)
	d.do(t, append([]string{command, "web"}, instances...)...)
	f.clients, f.instances = append(f.clients, d), append(f.instances, instances)
}

func (f *fleet) all() []string { return slices.Concat(f.instances...) }

// oneOfEach returns the last clients, which have different libraries.
func (f *fleet) oneOfEach() []*driver { return f.clients[goClients-1:] }

// withoutGap checks that a fault removes no instance, however briefly: each entry keeps its create revision, and
// subscribers get only whole lists. Afterwards, subscribers and listeners must still get changes.
func (f *fleet) withoutGap(fault func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		f.Start()
		entries, seen := f.entries(t), map[*driver]int{}
		for _, d := range f.subscribers {
			seen[d] = len(d.reports("web"))
		}
		fault(t)
		f.Start()
		f.checkPushes(t)
		if problem := differs(f.entries(t), entries); problem != "" {
			t.Errorf("entries were removed: %s", problem)
		}
		for _, d := range f.subscribers {
			for _, event := range d.reports("web")[seen[d]:] {
				if problem := d.differs(event, f.all()); problem != "" {
					t.Fatal(problem)
				}
			}
		}
	}
}

// entries returns the key and the create revision of each instance.
func (f *fleet) entries(t *testing.T) (all []string) {
	t.Helper()
	found, err := f.dialEtcd(t).Get(t.Context(), "/zk/services/web/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	must(t, err)
	for _, kv := range found.Kvs {
		all = append(all, fmt.Sprintf("%s %d", kv.Key, kv.CreateRevision))
	}
	if len(all) != len(f.all()) {
		t.Errorf("%d entries, want %d", len(all), len(f.all()))
	}
	return all
}

// checkPushes waits until each library gets changes. Python's client has a lease that outlasts pastLease, but it
// registers again before it subscribes again.
func (f *fleet) checkPushes(t *testing.T) {
	t.Helper()
	f.probes++
	f.clients[0].do(t, "register", "probe", instance(0, f.probes))
	f.okapi(t, "put", "/nacos/public/DEFAULT_GROUP/probe.yaml", t.Name())
	for _, d := range f.oneOfEach() {
		d.awaitEvent(t, "probe", instance(0, f.probes))
		d.awaitEvent(t, "probe.yaml", t.Name())
	}
}

// observe checks the list of each running member, again and again.
func (f *fleet) observe(t *testing.T, span time.Duration) {
	t.Helper()
	want, ticks := addressesOf(f.all()), time.Tick(3*time.Second)
	for start := time.Now(); time.Since(start) < span; <-ticks {
		for _, m := range f.Members {
			if !m.Running() {
				continue
			}
			if problem := differs(listAt(t, m, "web"), want); problem != "" {
				t.Fatalf("after %v, %s lists %s", time.Since(start), m.Name, problem)
			}
		}
	}
}

func (f *fleet) killLeader(t *testing.T) {
	leader := f.Leader()
	t.Logf("the leader has %d connections", connections(t, leader))
	leader.Kill()
	f.observe(t, pastLease)
}

func (f *fleet) restartEach(t *testing.T) {
	for _, m := range f.Members {
		m.Terminate()
		f.Start()
		f.observe(t, time.Second)
	}
	f.observe(t, pastLease)
}

func (f *fleet) partition(t *testing.T) {
	_, heal := f.cutOffBusiest(t)
	defer heal()
	f.observe(t, pastLease)
}

// cutOffBusiest separates the member with the most clients from its peers. The clients still reach it.
func (c *cluster) cutOffBusiest(t *testing.T) (m *harness.Member, heal func()) {
	m = slices.MaxFunc(c.Members, func(a, b *harness.Member) int { return connections(t, a) - connections(t, b) })
	t.Logf("%s is a %s with %d connections", m.Name, m.Mode(), connections(t, m))
	route := func(verb string) {
		for _, peer := range c.Others(m) {
			run(t, m, "ip", "route", verb, "blackhole", hostOf(peer))
		}
	}
	route("add")
	return m, func() { route("del") }
}

// connections counts the gRPC connections of a member.
func connections(t *testing.T, m *harness.Member) int {
	return strings.Count(run(t, m, "ss", "-Htn", "state", "established", "sport = :9848"), "\n")
}

func (f *fleet) loseQuorum(t *testing.T) {
	last := f.Leader()
	for _, m := range f.Others(last) {
		m.Kill()
	}
	f.observe(t, *outage)
	request(t, last, "POST", "ns/instance?serviceName=late&ip=192.0.2.1&port=80", http.StatusServiceUnavailable)
	newcomer := f.startDriver(t, golang) // It has no token and no cache.
	newcomer.awaitList(t, "web", f.all()...)
	must(t, newcomer.Kill())
	f.Start()
	f.observe(t, pastLease)
}

func (f *fleet) pauseClients(t *testing.T) {
	f.Start()
	signal := func(s syscall.Signal) {
		for _, d := range f.oneOfEach() {
			must(t, d.Signal(s))
		}
	}
	signal(syscall.SIGSTOP)
	f.clients[0].awaitEvent(t, "web", slices.Concat(f.instances[:goClients-1]...)...)
	signal(syscall.SIGCONT)
	f.clients[0].awaitEvent(t, "web", f.all()...)
	f.checkPushes(t)
}

// TestPythonMoves: this client ignores the request to move, and registers again only every 30 s. In TestFaults it may
// be at another member than the partitioned one.
func TestPythonMoves(t *testing.T) {
	t.Parallel()
	f := &fleet{cluster: startCluster(t, 3)}
	f.add(t, python, "register", instance(0, 1))
	d, entries := f.clients[0], f.entries(t)
	d.do(t, "subscribe", "probe")
	m, heal := f.cutOffBusiest(t)
	f.observe(t, pastLease)
	request(t, f.Others(m)[0], "POST", "ns/instance?serviceName=probe&ip=192.0.2.1&port=80&ephemeral=false", http.StatusOK)
	d.awaitEvent(t, "probe", "192.0.2.1 80 1.000 DEFAULT true true false")
	heal()
	if problem := differs(f.entries(t), entries); problem != "" {
		t.Errorf("the entry was removed: %s", problem)
	}
}
