package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Embedded is a member that runs in the background of another program, such as a test. It starts and stops as Run
// does, and leaves the memory settings of the process alone. Its methods are safe for concurrent use.
//
// A member that has its own process has a nil Embedded. The unexported methods accept that.
type Embedded struct {
	// Joining is closed when the settings and the data directory are accepted. The member may then have to wait for
	// other members. Listening is closed when its ports are open, Ready when it serves clients, and Done when it has
	// stopped. A member that cannot start may close only Done.
	Joining, Listening, Ready, Done <-chan struct{}
	// Failed gets the error with which the member ends, if there is one. Its buffer holds that error. The caller
	// may close it after Stop.
	Failed chan error

	opts                      EmbedOptions
	joining, listening, ready func() // each closes its channel
	stop                      context.CancelFunc
	running                   *group
	addresses                 atomic.Pointer[Addresses]
	serving                   atomic.Pointer[member]
}

// EmbedOptions replace parts of the machine. The zero value replaces nothing.
type EmbedOptions struct {
	// Memory has the data in place of the disk. The configuration must come from ConfigInMemory then.
	Memory *vfs.Mem
	// ClockOffset is the time that Embedded.Advance has skipped. It belongs to the data: pass the same one after a
	// restart.
	ClockOffset *clock.Offset
}

// Addresses are the addresses at which a member listens.
type Addresses struct {
	// Clients has one for each of --listen-client-urls, in their order.
	Clients []net.Addr
	// ZooKeeper has one for each of --listen-zookeeper, in their order.
	ZooKeeper []net.Addr
	// Peer is that of the first of --listen-peer-urls.
	Peer net.Addr
	// Nacos, NacosGRPC, Consul and Eureka are nil without their flags.
	Nacos, NacosGRPC, Consul, Eureka net.Addr
}

// Embed starts a member, and returns at once. The caller must call Stop.
func Embed(cfg config.Config, log *slog.Logger, o EmbedOptions) *Embedded {
	ctx, stop := context.WithCancel(context.Background())
	e := &Embedded{Failed: make(chan error, 1), opts: o, stop: stop}
	e.running = newGroup(func(err error) { e.Failed <- err })
	var done func()
	e.Joining, e.joining = newEvent()
	e.Listening, e.listening = newEvent()
	e.Ready, e.ready = newEvent()
	e.Done, done = newEvent()
	e.running.run(func() error {
		defer done()
		err := run(ctx, cfg, log, io.Discard, environment{clockOffset: e.opts.ClockOffset, embedded: e})
		if ctx.Err() != nil && errors.Is(err, context.Canceled) {
			return nil
		}
		return err
	})
	return e
}

// newEvent returns a channel, and a function that closes it. The function may be called again.
func newEvent() (<-chan struct{}, func()) {
	c := make(chan struct{})
	return c, sync.OnceFunc(func() { close(c) })
}

// Addresses returns where the member listens. It returns nil before Listening is closed.
func (e *Embedded) Addresses() *Addresses { return e.addresses.Load() }

// IDs returns the id of the member and that of its leader. Both are 0 before Ready is closed.
func (e *Embedded) IDs() (self, leader uint64) {
	m := e.serving.Load()
	if m == nil {
		return 0, 0
	}
	return m.Identity.MemberID, m.replica.Status().Leader
}

// Stop stops the member, and waits until it has. It returns the error with which the member has ended, if there was
// one. It may be called again.
func (e *Embedded) Stop() error {
	e.stop()
	return e.running.wait()
}

func (e *Embedded) inMemory() bool { return e != nil && e.opts.Memory != nil }

func (e *Embedded) fileSystem(disk vfs.FS) vfs.FS {
	if e.inMemory() {
		return e.opts.Memory
	}
	return disk
}

func (e *Embedded) noteJoining() {
	if e != nil {
		e.joining()
	}
}

// noteListening publishes the addresses of a member that has opened its ports. If the member would advertise port 0 to
// clients, it advertises the port that it has got.
func (e *Embedded) noteListening(m *member) {
	if e == nil {
		return
	}
	a := &Addresses{Peer: m.Ports.Peer.Addr()}
	if m.Ports.NacosHTTP != nil {
		a.Nacos, a.NacosGRPC = m.Ports.NacosHTTP.Addr(), m.Ports.NacosGRPC.Addr()
	}
	if m.Ports.Consul != nil {
		a.Consul = m.Ports.Consul.Addr()
	}
	if m.Ports.Eureka != nil {
		a.Eureka = m.Ports.Eureka.Addr()
	}
	for _, l := range m.Ports.ZooKeeper {
		a.ZooKeeper = append(a.ZooKeeper, l.Addr())
	}
	plain, secure := m.Ports.Clients, m.Ports.SecureClients
	advertise := slices.Clone(m.Config.AdvertiseClientURLs)
	for _, u := range m.Config.ListenClientURLs {
		next, scheme := &plain, "http://"
		if config.IsSecure(u) {
			next, scheme = &secure, "https://"
		}
		address := (*next)[0].Addr()
		a.Clients, *next = append(a.Clients, address), (*next)[1:]
		if i := slices.Index(advertise, u); i >= 0 && strings.HasSuffix(u, ":0") && address.Network() == "tcp" {
			advertise[i] = scheme + reachable(address)
		}
	}
	m.Config.AdvertiseClientURLs = advertise
	e.addresses.Store(a)
	e.listening()
}

func (e *Embedded) noteReady(m *member) {
	if e != nil {
		e.serving.Store(m)
		e.ready()
	}
}
