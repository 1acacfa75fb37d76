package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"path/filepath"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/console"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk"
)

// awaitServing waits until clients may connect. It returns false if the member must stop.
func (m *member) awaitServing(ctx, core context.Context) bool {
	serving := m.surveyor.cleared
	if m.outvoted() {
		serving = nil
	}
	select {
	case <-serving:
		return m.awaitConfirmed(ctx) && m.publish(ctx, core) && m.enableAuth(ctx, core)
	case <-ctx.Done():
	case <-core.Done():
	}
	return false
}

// awaitConfirmed waits until the leader has first confirmed this member's reports about its sessions. Before that, the
// first request of a ZooKeeper client would end its connection. It returns false if the member must stop.
func (m *member) awaitConfirmed(ctx context.Context) bool {
	return wait.Until(ctx, func() bool { return m.replica.Status().ConfirmedMS >= 0 }) == nil
}

// serveClients serves the ports of clients until ctx or core ends, or a port fails. A client that connects before the
// member serves has to wait, or gets an error, depending on its protocol.
func (m *member) serveClients(ctx, core context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(core, cancel)
	servers := newGroup(func(error) { cancel() })
	opened := make(chan struct{})
	m.usage, m.draining = usage{opened: opened}, ctx.Done()
	if len(m.ports.zooKeeper)+len(m.ports.secureZooKeeper) > 0 {
		server := zk.New(m.zooKeeper(opened))
		m.usage.zooKeeper, m.usage.connections = server.Usage, server.Connections
		m.metrics.ShowMntr(server.Monitor)
		servers.run(func() error { return server.Run(ctx) })
		if l := m.listenForCommands(); l != nil { // before the member says that it is ready
			servers.run(func() error { return m.runCommands(ctx, l, server) })
		}
	}
	if len(m.ports.dnsTCP) > 0 {
		servers.run(func() error { return m.runDNS(ctx, opened) })
	}
	// The etcd server starts last, because from then on there may be requests for metrics.
	if len(m.ports.clients)+len(m.ports.secureClients)+len(m.ports.probes) > 0 {
		server := etcd.New(m.etcd(opened))
		m.usage.etcd = server.Usage
		servers.run(func() error { return server.Run(ctx) })
	}
	servers.run(func() error { return m.runSocket(ctx, opened) })
	if m.awaitServing(ctx, core) {
		close(opened) // before anything says that this member is ready
		m.printReady()
		if err := notifyReady(m.systemdSocket()); err != nil {
			m.log.Warn("cannot tell systemd that this member is ready", "error", err)
		}
		servers.run(func() error { return m.runFiles(ctx) })
		servers.run(func() error { return m.runSampling(ctx) })
	}
	return servers.wait()
}

// signer returns the signer of another program whose tokens etcd users may use. It is nil if there is none.
func (m *member) signer() *auth.Signer {
	options, named := strings.CutPrefix(m.cfg.AuthToken, "jwt")
	if !named {
		return nil
	}
	s, err := auth.NewSigner(options)
	if err != nil {
		m.log.Warn("--auth-token names no key to check tokens of another program with: only tokens of this cluster are accepted", "error", err)
		return nil
	}
	return s
}

// etcd returns the options of the etcd server.
func (m *member) etcd(opened <-chan struct{}) etcd.Options {
	r := m.clusterAdmin()
	authenticator := auth.NewAuthenticator(m.authenticatorOptions(r))
	o := m.adminOptions()
	o.Authenticator, o.Digests, o.Status = authenticator, m.cfg.ZooKeeperDigests(), m.describeToClient
	options := etcd.Options{
		Listeners: m.ports.clients, Secure: m.ports.secureClients, Probes: m.ports.probes, Web: m.ports.web, TLS: m.clientTLS, Serving: opened, NotServingReason: func() string { return replica.NotServingReason(m.replica.Status()) },
		Replica: r, Leases: leases{m.replica.Leases, m.replica.Store(), m.etcdForwarder, m.replica.ReadIndex}, Maintenance: r, Members: r, Authenticator: authenticator, Admin: admin.New(o), Gateway: m.cfg.EnableGRPCGateway, V2: m.cfg.EnableV2, Profiles: m.cfg.EnablePprof, Origins: m.cfg.CORS, Hosts: m.cfg.HostWhitelist, Proxies: m.cfg.Proxies(), Metrics: m.metrics,
		MinLeaseTTL:     minLeaseTTL(m.cfg),
		MaxRequestBytes: int(m.cfg.MaxRequestBytes), MaxTxnOps: int(m.cfg.MaxTxnOps),
		MaxConnections: int(m.cfg.MaxClientConnections), Budget: m.budget, Audit: m.noteAudit,
		KeepaliveMinTime: m.cfg.KeepaliveMinTime, KeepaliveInterval: cmp.Or(m.cfg.KeepaliveInterval, never), KeepaliveTimeout: m.cfg.KeepaliveTimeout,
		MaxConcurrentStreams: uint32(m.cfg.MaxConcurrentStreams), MaxLearners: int(m.cfg.MaxLearners), StrictReconfig: m.cfg.StrictReconfigCheck, MaxWatchesPerStream: int(m.cfg.MaxWatchesPerStream),
		Clock: m.clock, Logger: m.log,
		RequestTimeout: m.requestTimeout(), ElectionTimeout: time.Duration(m.cfg.ElectionTimeoutMS) * time.Millisecond, WatchProgressInterval: m.cfg.WatchProgressInterval,
	}
	if config.HasConsole(&m.cfg) {
		options.Console = console.New(m.describeToConsole)
	}
	return options
}

// authenticatorOptions returns the options for the logins of etcd users.
func (m *member) authenticatorOptions(r clusterAdmin) auth.Options {
	return auth.Options{
		Replica: r, Clock: m.clock, TokenTTL: time.Duration(m.cfg.AuthTokenTTL) * time.Second, RequestTimeout: m.requestTimeout(), BcryptCost: int(m.cfg.BcryptCost), Certificates: m.cfg.ClientCertAuth,
		Signer: m.signer(),
		Level: func() (level uint64) {
			r.Read(func(v state.View) { level = v.Level() })
			return level
		},
	}
}

// never is longer than any client stays silent.
const never = 100 * 365 * 24 * time.Hour

// zooKeeper returns the options of the ZooKeeper server.
func (m *member) zooKeeper(opened <-chan struct{}) zk.Options {
	build := Build()
	shortest, longest := m.cfg.SessionTimeoutsMS()
	perAddress := int(m.cfg.ZooKeeperAddressConnections)
	if perAddress == 0 {
		perAddress = -1 // There, 0 means a default.
	}
	return zk.Options{
		Listeners: m.ports.zooKeeper, Secure: m.ports.secureZooKeeper, TLS: m.zooKeeperTLS, Replica: zkReplica{m.replica, m.clusterAdmin(), m.forwarder}, Publisher: m.replica.Store(), Pin: m.replica.Store().Pin(), MemberNumber: m.number,
		Serving: opened, AwaitsCopy: func() bool { return m.replica.Store().Awaited().Znodes }, ElectionTimeout: time.Duration(m.cfg.ElectionTimeoutMS) * time.Millisecond,
		Refusals: telemetry.NewRefusals(m.log, zk.RefusalText, m.clock.Now, m.metrics.ZooKeeperRefused),
		Clock:    m.clock, Random: rand.Reader, Password: m.sessionPassword(), Logger: m.log, Version: zooKeeperVersion + build.Version, Built: host.BuildTime(build.Time),
		FourLetterWords: m.cfg.ZooKeeperWords, Host: m.process(), LogSyncs: m.metrics.LogSyncs, Snapshots: m.metrics.Snapshots, Elections: &m.metrics.Elections, Loads: &m.metrics.Loads, Traffic: &m.metrics.Traffic,
		Digests: m.cfg.ZooKeeperDigests(), SuperSubject: m.cfg.ZooKeeperSuperSubject,
		ReadOnlyMode: m.cfg.ZooKeeperReadOnlyMode && !m.outvoted(), LocalSessions: m.cfg.ZooKeeperLocalSessions, NoEphemerals: !m.cfg.ZooKeeperLocalEphemerals,
		ZxidDigests:     m.zxidDigests,
		SASL:            zk.SASL{Accounts: m.accounts, SuperUsers: m.cfg.ZooKeeperSuperUsers, SharedUser: m.cfg.ZooKeeperAnySASLUser, AllowFailed: m.cfg.ZooKeeperKeepFailed},
		RequiredSchemes: m.cfg.ZooKeeperRequiredSchemes, EnsembleNames: m.cfg.ZooKeeperEnsembleNames,
		TickTimeMS: int32(m.cfg.ZooKeeperTickTimeMS), SessionTimeoutMinMS: int32(shortest), SessionTimeoutMaxMS: int32(longest),
		MaxWatchesPerConnection: int(m.cfg.ZooKeeperConnectionWatches), MaxWatches: int(m.cfg.ZooKeeperWatches), MaxSessions: int(m.cfg.ZooKeeperSessions),
		MaxConnections: int(m.cfg.ZooKeeperConnections), MaxConnectionsPerIP: perAddress, Budget: m.budget, Audit: m.noteRefused, MaxFrameBytes: int(m.cfg.ZooKeeperFrameBytes),
	}
}

// process describes this process to the ZooKeeper server and the admin commands.
func (m *member) process() *host.Process {
	return &host.Process{
		SnapshotFolder: filepath.Join(m.directory.Path, snapshotFolder), LogFolder: filepath.Join(m.directory.Path, logFolder),
		Clock: m.clock,
	}
}
