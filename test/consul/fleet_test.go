//go:build linux

package consul

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var outage = flag.Duration("outage", pastLease, "how long TestFleet goes without a quorum")

const (
	// Each protocol has fleetSize instances. Of Consul's, those of the first host have HTTP checks.
	fleetSize, hostSize = 1000, 50
	leaseTime, beatTime = 30 * time.Second, 10 * time.Second
	// pastLease is long enough for an election, and then for a lease to end.
	pastLease = 40 * time.Second
)

// protocol has what differs between Consul and Eureka.
type protocol struct {
	addresses map[*harness.Member]string
	// list is the request for the healthy instances.
	list string
	// requests returns those of the instance with a number. beat is empty if it sends none.
	requests func(n int) (register, beat string)
}

func (p *protocol) at(m *harness.Member) string { return token + "@" + p.addresses[m] }

// instanceID matches the IDs in a list of either protocol.
var instanceID = regexp.MustCompile(`instance-\d+`)

func countInstances(list response) int {
	return len(slices.Compact(slices.Sorted(slices.Values(instanceID.FindAllString(list.body, -1)))))
}

func consulRequests(n int, target string) (register, beat string) {
	check := fmt.Sprintf(`"HTTP":%q,"Interval":"%v","Timeout":"1m"`, target, beatTime)
	if n >= hostSize {
		check, beat = fmt.Sprintf(`"TTL":"%v","Status":"passing"`, leaseTime), fmt.Sprint("PUT /v1/agent/check/pass/service:instance-", n)
	}
	const form = `PUT /v1/agent/service/register {"Name":"web","ID":"instance-%d","Port":%d,"Check":{%s,"DeregisterCriticalServiceAfter":"1m"}}`
	return fmt.Sprintf(form, n, 1+n, check), beat
}

func eurekaRequests(n int) (register, beat string) {
	const form = `POST /eureka/apps/SHOP {"instance":{"app":"SHOP","instanceId":"instance-%d","hostName":"a","ipAddr":"192.0.2.1","status":"UP",
		"port":{"$":%d,"@enabled":"true"},"dataCenterInfo":{"name":"MyOwn"},"leaseInfo":{"durationInSecs":%v}}}`
	return fmt.Sprintf(form, n, 1+n, leaseTime.Seconds()), fmt.Sprint("PUT /eureka/apps/SHOP/instance-", n)
}

// fleet is a cluster with instances that register once.
type fleet struct {
	*cluster
	protocols []*protocol
	reader    host
	clients   sync.WaitGroup
}

func TestFleet(t *testing.T) {
	t.Parallel()
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer target.Close()
	f := &fleet{cluster: startCluster(t), reader: newHost(t, node)}
	f.protocols = []*protocol{
		{f.consul, "GET /v1/health/service/web?passing", func(n int) (string, string) { return consulRequests(n, target.URL) }},
		{f.eureka, "GET /eureka/apps/SHOP", eurekaRequests},
	}
	ctx, stop := context.WithCancel(t.Context())
	defer f.clients.Wait()
	defer stop()
	f.startClients(ctx, t)
	t.Run("killed leader", f.withoutChange(f.killLeader))
	t.Run("rolling restart", f.withoutChange(f.restartEach))
	t.Run("no quorum", f.withoutChange(f.loseQuorum))

	// All this would also hold if the faults had stopped expiry and checks.
	stop()
	target.Close()
	f.awaitCount(t, 0)
}

func (f *fleet) startClients(ctx context.Context, t *testing.T) {
	for i := range fleetSize / hostSize {
		h := newHost(t, fmt.Sprintf("127.0.%d.1", i))
		h.Timeout = beatTime
		for n := i * hostSize; n < (i+1)*hostSize; n++ {
			for _, p := range f.protocols {
				f.clients.Go(func() { f.runInstance(ctx, t, h, p, n) })
			}
		}
	}
	f.awaitCount(t, fleetSize)
	for _, m := range f.Members {
		for _, p := range f.protocols {
			f.clients.Go(func() { f.runReader(ctx, t, p, m) })
		}
	}
}

// runInstance registers, and then sends heartbeats. After a temporary error it tries the other members.
func (f *fleet) runInstance(ctx context.Context, t *testing.T, h host, p *protocol, n int) {
	request, beat := p.requests(n)
	for delay := beatTime * time.Duration(n) / fleetSize; request != "" && pause(ctx, delay); delay = beatTime {
		for try := range f.Members {
			r := h.send(ctx, p.at(f.Members[(n+try)%len(f.Members)]), request)
			if r.isTemporary() {
				continue
			}
			if r.status > http.StatusNoContent {
				t.Errorf("%s: %s", request, r)
				return
			}
			request = beat
			break
		}
	}
}

func (r response) isTemporary() bool {
	return r.status == 0 || r.status == http.StatusInternalServerError || r.status == http.StatusServiceUnavailable
}

// runReader checks each list that it gets. It asks a stopped member often, to get its first list.
func (f *fleet) runReader(ctx context.Context, t *testing.T, p *protocol, m *harness.Member) {
	for delay := time.Duration(0); pause(ctx, delay); {
		r := f.reader.send(ctx, p.at(m), p.list)
		if delay = 2 * time.Second; r.isTemporary() {
			delay = 20 * time.Millisecond
		} else if n := countInstances(r); n != fleetSize && ctx.Err() == nil {
			t.Errorf("%s at %s has %d instances, want %d: %s", p.list, m.Name, n, fleetSize, r)
			return
		}
	}
}

// miscount describes a list of a running member that does not have so many instances. It returns "" if there is none.
func (f *fleet) miscount(t *testing.T, want int) string {
	for _, m := range f.Members {
		if !m.Running() {
			continue
		}
		for _, p := range f.protocols {
			if r := f.reader.send(t.Context(), p.at(m), p.list); r.isTemporary() || countInstances(r) != want {
				return fmt.Sprintf("%s at %s has %d instances, want %d: %s", p.list, m.Name, countInstances(r), want, r)
			}
		}
	}
	return ""
}

func (f *fleet) awaitCount(t *testing.T, want int) {
	t.Helper()
	waittest.Eventually(t, "all lists are right", func() string {
		pause(t.Context(), time.Second) // The lists are large.
		return f.miscount(t, want)
	})
}

// observe requires an answer from each running member, again and again.
func (f *fleet) observe(t *testing.T, span time.Duration) {
	t.Helper()
	for start := time.Now(); time.Since(start) < span; pause(t.Context(), 4*time.Second) {
		if problem := f.miscount(t, fleetSize); problem != "" {
			t.Fatalf("after %v, %s", time.Since(start), problem)
		}
	}
}

// withoutChange checks that a fault writes no entry. So no instance was critical or gone between two lists.
func (f *fleet) withoutChange(fault func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		f.Start()
		before, err := f.dialEtcd(t).Get(t.Context(), "/zk/services")
		must(t, err)
		fault(t)
		f.observe(t, pastLease)
		changed, err := f.dialEtcd(t).Get(t.Context(), "/zk/services/", clientv3.WithPrefix(), clientv3.WithMinModRev(before.Header.Revision+1))
		if must(t, err); len(changed.Kvs) > 0 {
			t.Errorf("%d entries have changed, such as %s", len(changed.Kvs), changed.Kvs[0].Value)
		}
	}
}

func (f *fleet) killLeader(*testing.T) { f.Leader().Kill() }

func (f *fleet) restartEach(t *testing.T) {
	for _, m := range f.Members {
		m.Terminate()
		f.Start()
		f.observe(t, time.Second)
	}
}

func (f *fleet) loseQuorum(t *testing.T) {
	last := f.Leader()
	for _, m := range f.Others(last) {
		m.Kill()
	}
	f.observe(t, *outage)
	for _, p := range f.protocols {
		register, _ := p.requests(fleetSize)
		if r := f.reader.send(t.Context(), p.at(last), register); r.status == 0 || !r.isTemporary() {
			t.Errorf("%s: %s, want 500 or 503", register, r)
		}
	}
	f.Start()
}
