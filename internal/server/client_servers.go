package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/console"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk"
)

// awaitServing waits until clients may connect. It returns false if the member must stop.
func (m *member) awaitServing(ctx, core context.Context) bool {
	serving := m.upkeep.Cleared()
	if m.outvoted() {
		serving = nil
	}
	select {
	case <-serving:
		return m.awaitConfirmed(ctx) && m.upkeep.Publish(ctx, core) && m.enableAuth(ctx, core)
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
	m.catalog, m.listing = m.newCatalog(), make(chan struct{})
	startListing := sync.OnceFunc(func() { close(m.listing) })
	servers.run(func() error { return m.runCatalog(ctx, startListing) })
	if len(m.Ports.ZooKeeper)+len(m.Ports.SecureZooKeeper) > 0 {
		server := zk.New(m.zooKeeper(opened))
		m.usage.zooKeeper, m.usage.connections, m.usage.disconnect = server.Usage, server.Connections, server.Disconnect
		m.metrics.ShowMntr(server.Monitor)
		servers.run(func() error { return server.Run(ctx) })
		if l := m.listenForCommands(); l != nil { // before the member says that it is ready
			servers.run(func() error { return m.runCommands(ctx, l, server) })
		}
	} else if m.Config.ListenZooKeeperAdmin != "" {
		m.Log.Warn("ZooKeeper's AdminServer is off, because there is no port for ZooKeeper clients")
	}
	if len(m.Ports.DNSOverTCP) > 0 {
		servers.run(func() error { return m.runDNS(ctx) })
	}
	etcdOptions := m.etcd(opened)
	m.runRegistries(ctx, servers, etcdOptions)
	// The etcd server starts last, because from then on there may be requests for metrics.
	if len(m.Ports.Clients)+len(m.Ports.SecureClients)+len(m.Ports.Probes) > 0 {
		server := etcd.New(etcdOptions)
		m.usage.etcd = server.Usage
		servers.run(func() error { return server.Run(ctx) })
	}
	if l := m.listenAtSocket(); l != nil { // before the member says that it is ready
		servers.run(func() error { return m.runSocket(ctx, l, opened) })
	}
	servers.run(func() error { return admin.RunPeers(ctx, m.transport.ListenAPI(), m.adminOptions()) })
	if m.awaitServing(ctx, core) {
		_, unsubscribe := m.replica.Store().Subscribe(m.clientEvents.NoteCommand) // Earlier commands are replayed.
		defer unsubscribe()
		startListing()
		close(opened) // before anything says that this member is ready
		m.printReady(m.upkeep.TreePrefix())
		if err := notifyReady(m.systemdSocket()); err != nil {
			m.Log.Warn("cannot tell systemd that this member is ready", "error", err)
		}
		servers.run(func() error { return m.upkeep.RunFiles(ctx) })
		servers.run(func() error { return m.runSampling(ctx) })
	}
	return servers.wait()
}

// signer returns the signer of another program whose tokens etcd users may use. It is nil if there is none.
func (m *member) signer() *auth.Signer {
	options, named := strings.CutPrefix(m.Config.AuthToken, "jwt")
	if !named {
		return nil
	}
	s, err := auth.NewSigner(options)
	if err != nil {
		m.Log.Warn("--auth-token names no key to check tokens of another program with: only tokens of this cluster are accepted", "error", err)
		return nil
	}
	return s
}

// etcd returns the options of the etcd server.
func (m *member) etcd(opened <-chan struct{}) etcd.Options {
	r := m.clusterAdmin()
	authenticator := auth.NewAuthenticator(m.authenticatorOptions(r))
	o := m.adminOptions()
	o.Authenticator, o.Digests, o.Status = authenticator, m.Config.ZooKeeperDigests(), m.describeToClient
	options := etcd.Options{
		Listeners:             m.Ports.Clients,
		Secure:                m.Ports.SecureClients,
		Probes:                m.Ports.Probes,
		Web:                   m.Ports.Web,
		TLS:                   m.TLS.Etcd,
		Serving:               opened,
		Listing:               m.listing,
		NotServingReason:      func() string { return replica.NotServingReason(m.replica.Status()) },
		Replica:               r,
		Leases:                leases{m.replica.Leases, m.replica.Store(), m.etcdForwarder, m.replica.ReadIndex},
		IsStalled:             m.isCopyStalled,
		Maintenance:           r,
		Members:               r,
		Authenticator:         authenticator,
		Admin:                 admin.New(o),
		Gateway:               m.Config.EnableGRPCGateway,
		V2:                    m.Config.EnableV2,
		Profiles:              m.Config.EnablePprof,
		Origins:               m.Config.CORS,
		Hosts:                 m.Config.HostWhitelist,
		Proxies:               m.Config.Proxies(),
		Metrics:               m.metrics,
		MinLeaseTTL:           minLeaseTTL(m.Config),
		MaxRequestBytes:       int(m.Config.MaxRequestBytes),
		MaxTxnOps:             int(m.Config.MaxTxnOps),
		MaxConnections:        int(m.Config.MaxClientConnections),
		Budget:                m.budget,
		Audit:                 m.noteAudit,
		KeepaliveMinTime:      m.Config.KeepaliveMinTime,
		KeepaliveInterval:     cmp.Or(m.Config.KeepaliveInterval, never),
		KeepaliveTimeout:      m.Config.KeepaliveTimeout,
		MaxConcurrentStreams:  uint32(m.Config.MaxConcurrentStreams),
		MaxLearners:           int(m.Config.MaxLearners),
		StrictReconfig:        m.Config.StrictReconfigCheck,
		MaxWatchesPerStream:   int(m.Config.MaxWatchesPerStream),
		Clock:                 m.Clock,
		Logger:                m.Log,
		RequestTimeout:        m.Config.RequestTimeout(),
		ElectionTimeout:       time.Duration(m.Config.ElectionTimeoutMS) * time.Millisecond,
		WatchProgressInterval: m.Config.WatchProgressInterval,
	}
	if config.HasConsole(&m.Config) {
		options.Console = console.New(m.describeToConsole)
	}
	return options
}

// authenticatorOptions returns the options for the logins of etcd users.
func (m *member) authenticatorOptions(r clusterAdmin) auth.Options {
	return auth.Options{
		Replica:        r,
		Clock:          m.Clock,
		TokenTTL:       time.Duration(m.Config.AuthTokenTTL) * time.Second,
		RequestTimeout: m.Config.RequestTimeout(),
		BcryptCost:     int(m.Config.BcryptCost),
		Certificates:   m.Config.ClientCertAuth,
		Signer:         m.signer(),
		Level: func() (level uint64) {
			r.Read(func(v state.View) { level = v.Level() })
			return level
		},
	}
}

// never is longer than any client stays silent.
const never = 100 * 365 * 24 * time.Hour

// ZooKeeper returns the options of the ZooKeeper server.
func (m *member) zooKeeper(opened <-chan struct{}) zk.Options {
	build := version.Build()
	shortest, longest := m.Config.SessionTimeoutsMS()
	perAddress := int(m.Config.ZooKeeperAddressConnections)
	if perAddress == 0 {
		perAddress = -1 // There, 0 means a default.
	}
	return zk.Options{
		Listeners:       m.Ports.ZooKeeper,
		Secure:          m.Ports.SecureZooKeeper,
		TLS:             m.TLS.ZooKeeper,
		Replica:         zkReplica{m.replica, m.clusterAdmin(), m.forwarder},
		Publisher:       m.replica.Store(),
		Pin:             m.replica.Store().Pin(),
		MemberNumber:    m.number,
		Serving:         opened,
		IsFork:          m.follower.IsFork,
		AwaitsCopy:      func() bool { return m.replica.Store().Awaited().Znodes },
		ElectionTimeout: time.Duration(m.Config.ElectionTimeoutMS) * time.Millisecond,
		Refusals:        telemetry.NewRefusals(m.Log, zk.RefusalText, m.Clock.Now, m.metrics.ZooKeeperRefused),
		Clock:           m.Clock,
		Random:          rand.Reader,
		Password:        m.sessionPassword(),
		Logger:          m.Log,
		Version:         zooKeeperVersion + build.Version,
		Built:           host.BuildTime(build.Time),
		FourLetterWords: m.Config.ZooKeeperWords,
		Host:            m.process(),
		LogSyncs:        m.metrics.LogSyncs,
		Snapshots:       m.metrics.Snapshots,
		Elections:       &m.metrics.Elections,
		Loads:           &m.metrics.Loads,
		Traffic:         &m.metrics.Traffic,
		Digests:         m.Config.ZooKeeperDigests(),
		SuperSubject:    m.Config.ZooKeeperSuperSubject,
		Standalone:      m.Config.IsStandalone(),
		ReadOnlyMode:    m.Config.ZooKeeperReadOnlyMode && !m.outvoted(),
		LocalSessions:   m.Config.ZooKeeperLocalSessions,
		NoEphemerals:    !m.Config.ZooKeeperLocalEphemerals,
		ZxidDigests:     m.zxidDigests,
		SASL: zk.SASL{
			Accounts:    m.Accounts,
			SuperUsers:  m.Config.ZooKeeperSuperUsers,
			SharedUser:  m.Config.ZooKeeperAnySASLUser,
			AllowFailed: m.Config.ZooKeeperKeepFailed,
		},
		RequiredSchemes:         m.Config.ZooKeeperRequiredSchemes,
		EnsembleNames:           m.Config.ZooKeeperEnsembleNames,
		TickTimeMS:              int32(m.Config.ZooKeeperTickTimeMS),
		SessionTimeoutMinMS:     int32(shortest),
		SessionTimeoutMaxMS:     int32(longest),
		MaxWatchesPerConnection: int(m.Config.ZooKeeperConnectionWatches),
		MaxWatches:              int(m.Config.ZooKeeperWatches),
		MaxSessions:             int(m.Config.ZooKeeperSessions),
		MaxConnections:          int(m.Config.ZooKeeperConnections),
		MaxConnectionsPerIP:     perAddress,
		Budget:                  m.budget,
		Audit:                   m.noteRefused,
		MaxFrameBytes:           int(m.Config.ZooKeeperFrameBytes),
	}
}

// process describes this process to the ZooKeeper server and the admin commands.
func (m *member) process() *host.Process {
	return &host.Process{
		SnapshotFolder: filepath.Join(m.Directory.Path, cluster.SnapshotFolder), LogFolder: filepath.Join(m.Directory.Path, cluster.LogFolder),
		Clock: m.Clock,
	}
}

// zooKeeperVersion begins the version that ZooKeeper clients get. okapi's own version follows it.
const zooKeeperVersion = "3.9.4-okapi-"
