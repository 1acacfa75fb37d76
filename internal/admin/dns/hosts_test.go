package dns

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// fakeResolver has the addresses of each host, separated by blanks. It never answers for a host that it lacks.
type fakeResolver struct {
	mu      sync.Mutex
	hosts   map[string]string
	lookups int
}

func (f *fakeResolver) LookupNetIP(ctx context.Context, _, host string) (ips []netip.Addr, _ error) {
	f.mu.Lock()
	f.lookups++
	text, known := f.hosts[host]
	f.mu.Unlock()
	if !known {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	time.Sleep(time.Millisecond)
	if text == "" {
		return nil, &net.DNSError{IsNotFound: true}
	}
	for ip := range strings.FieldsSeq(text) {
		ips = append(ips, netip.MustParseAddr(ip))
	}
	return ips, nil
}

func (f *fakeResolver) wantLookups(t *testing.T, want int) {
	t.Helper()
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lookups != want {
		t.Errorf("%d lookups, want %d", f.lookups, want)
	}
}

// newResolvingServer returns a server with the given instances of web, and one instance of plain.
func newResolvingServer(t *testing.T, hosts map[string]string, all ...api.Instance) (*Server, *fakeResolver) {
	s, _ := newServer(map[string][]api.Instance{"web": all, "plain": many(1)})
	resolver := &fakeResolver{hosts: hosts}
	s.hosts = newHostCache(resolver, slog.New(slog.DiscardHandler))
	go s.hosts.serve(t.Context())
	return s, resolver
}

// ask passes a query for A records to the server, as a reader of a UDP port does.
func ask(t *testing.T, s *Server, name string) <-chan *reply {
	q, replies := query(name, typeA, 0), make(chan *reply, 1)
	packed, _ := q.Pack()
	s.serveDatagram(t.Context(), packed, public, new(sync.WaitGroup), func(r *reply) { replies <- r })
	clear(packed) // The reader uses its buffer again.
	return replies
}

func TestHostNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts := map[string]string{"a.example.": "10.0.0.1 ::ffff:10.0.0.2 fd00::1", "short": "10.0.0.2 10.0.0.3 127.0.1.1 0.0.0.0", "gone.example.": ""}
		s, resolver := newResolvingServer(t, hosts, up("10.0.0.1"), up("a.example"), up("short:80"), up("gone.example"), up(web))
		want(t, s, "a.example.", typeA, "Refused")
		resolver.wantLookups(t, 0)
		if r := <-ask(t, s, web); r.counts[answers] != 3 {
			t.Errorf("the first answer has %d records, want 3", r.counts[answers])
		}
		want(t, s, web, typeA, "10.0.0.1 10.0.0.2 10.0.0.3")
		want(t, s, web, typeAAAA, "fd00::1")
		want(t, s, web, typeSRV, "+short.=10.0.0.2 +short.=10.0.0.3 short.:80*100")
		want(t, s, "a.example.", typeA, "Refused")
		time.Sleep(time.Hour)
		resolver.wantLookups(t, 3)
	})
}

func TestHostNameChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "a.example."
		s, resolver := newResolvingServer(t, nil, up(name))
		for _, step := range []struct {
			hosts map[string]string
			after time.Duration
			want  string
		}{
			{map[string]string{name: "10.0.0.1"}, 0, "10.0.0.1"},
			{map[string]string{name: "10.0.0.2"}, hostRefresh, "10.0.0.1"}, // This query starts the lookup.
			{map[string]string{name: "10.0.0.2"}, time.Second, "10.0.0.2"},
			{map[string]string{name: ""}, hostOverdue, "alias:" + name},
			{map[string]string{name: "10.0.0.3"}, hostOverdue, "10.0.0.3"},
			{nil, hostKeep / 3, "10.0.0.3"},
			{nil, hostKeep / 3, "10.0.0.3"},
			{nil, hostKeep / 3, "alias:" + name},
		} {
			time.Sleep(step.after)
			resolver.mu.Lock()
			resolver.hosts = step.hosts
			resolver.mu.Unlock()
			<-ask(t, s, web)
			want(t, s, web, typeA, step.want)
		}
	})
}

func TestSilentNameServerDelaysNoOtherQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, resolver := newResolvingServer(t, nil, up("a.example"))
		for i := range waitingMax {
			if len(ask(t, s, web)) > 0 || len(ask(t, s, "plain"+suffix)) == 0 {
				t.Fatalf("query %d: want that web waits, and plain does not", i)
			}
		}
		if len(ask(t, s, web)) == 0 {
			t.Error("a query above the limit waits")
		}
		time.Sleep(lookupWait)
		if resolver.wantLookups(t, 1); len(s.waiting) > 0 || len(ask(t, s, web)) == 0 {
			t.Errorf("queries still wait after %v", lookupWait)
		}
	})
}

func TestHostCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, resolver := newResolvingServer(t, nil)
		for i := range hostsMax + 1 {
			s.hosts.get(fmt.Sprintf("h%d.example.", i))
		}
		resolver.wantLookups(t, lookupsMax)
		time.Sleep(time.Hour)
		resolver.wantLookups(t, hostsMax)
		s.hosts.get("later.example.")
		resolver.wantLookups(t, hostsMax+1)
	})
}
