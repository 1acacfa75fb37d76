package registry_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes/registry"
)

var outageTime = flag.Duration("outage.time", 5*time.Second, "how long all servers are gone in TestOutage")

// A site is a service with the instances a and b, and a client that calls them.
type site struct {
	backend
	options *registry.Options
	client  *registry.Registry
	a       *registry.Registration
	traffic *traffic
}

// newSites makes a site on each backend. All share one cache directory.
func newSites(t *testing.T, backends []backend) []*site {
	options := &registry.Options{CacheDir: t.TempDir()}
	var sites []*site
	for _, b := range backends {
		s := &site{backend: b, options: options, client: open(t, b.url, shortTTL, options)}
		s.a = s.add(t, "a")
		s.add(t, "b")
		waitFor(t, s.client, "web", registry.FromServers, "a b")
		s.traffic = startTraffic(t, b.name, s.client, "web")
		sites = append(sites, s)
	}
	for _, s := range sites {
		s.traffic.waitForCalls("a", "b")
	}
	waittest.Eventually(t, "a cache file for each backend", func() string {
		if files, _ := filepath.Glob(filepath.Join(options.CacheDir, "*.list")); len(files) != len(sites) {
			return fmt.Sprint("files ", files)
		}
		return ""
	})
	return sites
}

func (s *site) add(t *testing.T, id string) *registry.Registration {
	in, _ := serve(t, id)
	return register(t, open(t, s.url, shortTTL, nil), "web", in, nil)
}

// Calls go on while all servers are gone, also those of a client that starts in that time. Afterwards all is current,
// and no program has called Register again.
func TestOutage(t *testing.T) {
	backends, servers := startBackends(t, 3)
	sites := newSites(t, backends)

	// The last member of okapi runs without a quorum at first.
	kill(servers[:len(servers)-1])
	for _, s := range sites {
		waitFor(t, s.client, "web", registry.FromMemory, "a b")
		s.traffic.waitForCalls("a", "b")
	}
	kill(servers)
	over := time.After(*outageTime)

	var late []*site
	for _, s := range sites {
		l := &site{backend: s.backend, client: open(t, s.url, shortTTL, s.options)}
		l.traffic = startTraffic(t, s.name+", started without servers", l.client, "web")
		late = append(late, l)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		if err := s.a.Update(ctx, func(in *registry.Instance) { in.Weight = 200 }); err == nil {
			t.Errorf("%s: Update succeeded without servers", s.name)
		}
		cancel()
	}
	<-over
	for i, l := range late {
		l.traffic.waitForCalls("a", "b")
		fromFile := waitFor(t, l.client, "web", registry.FromFile, "a b")
		fromMemory := waitFor(t, sites[i].client, "web", registry.FromMemory, "a b")
		if fromFile.Age < *outageTime || fromMemory.Age < *outageTime {
			t.Errorf("%s: ages %v and %v, want at least %v", l.name, fromFile.Age, fromMemory.Age, *outageTime)
		}
		if fromFile.Instances[0].Address != fromMemory.Instances[0].Address {
			t.Errorf("%s: the file has %v, want %v", l.name, fromFile.Instances, fromMemory.Instances)
		}
	}

	start(servers)
	started := time.Now()
	all := append(sites, late...)
	for _, s := range all {
		waitFor(t, s.client, "web", registry.FromServers, "a*200 b")
	}
	t.Logf("all lists were current %v after the servers were back", time.Since(started).Round(100*time.Millisecond))

	// The entries must also outlive the sessions from before the outage.
	for _, s := range sites {
		crash(t, s.url, "marker", 1, shortTTL)
	}
	for _, s := range sites {
		waitUntilEmpty(t, s.url, "marker")
		s.add(t, "c")
	}
	for _, s := range all {
		waitFor(t, s.client, "web", registry.FromServers, "a*200 b c")
		s.traffic.waitForCalls("a", "b", "c")
		s.traffic.stop()
		t.Logf("%s: %d calls, with the servers gone for %v", s.traffic.name, s.traffic.calls, *outageTime)
	}
}

func waitUntilEmpty(t *testing.T, url, service string) {
	t.Helper()
	for members, err := range openClient(t, url, longTTL).Group("/services/" + service).Watch(limited(t)) {
		if err == nil && len(members) == 0 {
			return
		}
	}
	t.Fatalf("%s: the entries of %s do not expire", url, service)
}

// Servers come back empty. Calls go on, and the entries are written again.
func TestDataLost(t *testing.T) {
	backends, servers := startBackends(t, 1)
	sites := newSites(t, backends)
	kill(servers)
	for _, m := range servers {
		if err := os.RemoveAll(m.DataDir); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range sites {
		waitFor(t, s.client, "web", registry.FromMemory, "a b")
	}
	start(servers)
	for _, s := range sites {
		s.add(t, "c")
		waitFor(t, open(t, s.url, longTTL, nil), "web", registry.FromServers, "a b c")
		waitFor(t, s.client, "web", registry.FromServers, "a b c")
		s.traffic.waitForCalls("a", "b", "c")
	}
}
