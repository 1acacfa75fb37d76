package dns

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// hostCache has the addresses of the host names of instances. It is safe for concurrent use.
//
// A query gets what the cache has, and queues a lookup if that is due. It waits only for a name without a recent
// result. So the number of lookups does not grow with the number of queries, and nothing runs while nobody asks.
type hostCache struct {
	resolver Resolver
	log      *slog.Logger
	queue    chan *host // never full: it has each element of byName at most once

	mu            sync.Mutex
	byName        map[string]*host
	swept, warned time.Time
}

// Resolver looks up the addresses of a host name. net.Resolver implements it.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

type host struct {
	name string
	ips  []netip.Addr
	// queued and ended are of the last lookup, and answered is of the last one that a name server has answered.
	queued, ended, answered time.Time
	done                    chan struct{} // closed when the lookup ends; nil between lookups
}

const (
	// hostsMax limits the cache. Further names have no addresses.
	hostsMax         = 10_000
	hostAddressesMax = 32
	lookupsMax       = 64 // at a time
	// lookupTimeout lets the resolver reach the third name server of resolv.conf.
	lookupTimeout = 12 * time.Second
	// lookupWait is how long queries wait for a lookup. HAProxy repeats a query after a second.
	lookupWait = 800 * time.Millisecond
	// A result is looked up again after hostRefresh. After hostOverdue, queries wait for that.
	hostRefresh = 10 * time.Second
	hostOverdue = 30 * time.Second
	// hostKeep is how long addresses outlast a failure of the name servers, and how long an unused name stays.
	hostKeep  = 5 * time.Minute
	warnPause = time.Minute
)

var errTooManyHosts = errors.New("the cache of host names is full")

func newHostCache(resolver Resolver, log *slog.Logger) *hostCache {
	return &hostCache{resolver: resolver, log: log, queue: make(chan *host, hostsMax), byName: map[string]*host{}}
}

// serve makes the lookups until ctx ends.
func (c *hostCache) serve(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	running := make(chan struct{}, lookupsMax)
	for {
		select {
		case <-ctx.Done():
			return
		case h := <-c.queue:
			running <- struct{}{}
			all.Go(func() {
				if ips, err := c.lookUp(ctx, h.name); ctx.Err() == nil {
					c.store(h, ips, err)
				}
				<-running
			})
		}
	}
}

// get returns the known addresses of a name, which the caller must not change. If a lookup is worth waiting for,
// pending is closed at its end.
func (c *hostCache) get(name string) (ips []netip.Addr, pending <-chan struct{}) {
	if c.resolver == nil {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if now.Sub(c.swept) >= hostRefresh {
		maps.DeleteFunc(c.byName, func(_ string, h *host) bool { return h.done == nil && now.Sub(h.ended) >= hostKeep })
		c.swept = now
	}
	h := c.byName[name]
	if h == nil {
		if len(c.byName) >= hostsMax {
			c.maybeWarnLocked(name, errTooManyHosts)
			return nil, nil
		}
		h = &host{name: name}
		c.byName[name] = h
	}
	if h.done == nil && now.Sub(h.ended) >= hostRefresh {
		h.queued, h.done = now, make(chan struct{})
		c.queue <- h
	}
	if now.Sub(h.ended) >= hostOverdue && now.Sub(h.queued) < lookupWait {
		pending = h.done
	}
	if now.Sub(h.answered) >= hostKeep {
		return nil, pending
	}
	return h.ips, pending
}

func (c *hostCache) lookUp(ctx context.Context, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if label, rest, _ := strings.Cut(name, "."); rest == "" {
		name = label // A short name needs /etc/hosts or the search domains.
	}
	found, err := c.resolver.LookupNetIP(ctx, "ip", name)
	var ips []netip.Addr
	for _, ip := range found {
		if ip = ip.Unmap(); !ip.IsUnspecified() && ip.Zone() == "" {
			ips = append(ips, ip)
		}
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	ips = slices.Compact(ips)
	return slices.Clone(ips[:min(len(ips), hostAddressesMax)]), err
}

func (c *hostCache) store(h *host, ips []netip.Addr, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(h.done)
	h.ended, h.done = time.Now(), nil
	if cause, is := errors.AsType[*net.DNSError](err); err == nil || is && cause.IsNotFound {
		h.ips, h.answered = ips, h.ended
	}
	if err != nil {
		c.maybeWarnLocked(h.name, err)
	}
}

func (c *hostCache) maybeWarnLocked(name string, err error) {
	if time.Since(c.warned) >= warnPause {
		c.warned = time.Now()
		c.log.Warn("cannot resolve the host name of an instance; check this member's name servers, or register an IP address", "host", name, "error", err)
	}
}

// awaitLookups waits until the lookups have ended, but at most for lookupWait.
func awaitLookups(ctx context.Context, pending []<-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	for _, done := range pending {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}
