// Package server assembles a member from its parts, starts them in order, and stops them in reverse order. It is the
// only package that knows all of them.
package server

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/learners"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/audit"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// member is one member: first what it needs to start, then its running parts.
type member struct {
	cfg         config.Config
	log         *slog.Logger
	out         io.Writer
	clock       clock.Clock
	clockOffset *clock.Offset
	// embedded is nil if the member has its own process.
	embedded *Embedded
	network  Network

	identity     cluster.Identity   // of this member, from its data directory
	founding     cluster.Founding   // of a new cluster; empty if this member joins one
	servers      []config.Member    // of the zoo.cfg, also those that this member has left
	leavingPods  []config.Member    // pods that will be removed and may have data
	tls          func() *tls.Config // for links between members; nil for clear text
	directory    cluster.Directory  // the folder with the data: see config.DataFolder
	lock         io.Closer
	guard        *directoryGuard // nil if the data are in memory
	pending      bool            // restored data whose cluster is not founded yet: see foundRestored
	origin       cluster.Origin  // as it was at the start
	starts       uint64          // the count of this start from its data directory
	latestStarts cluster.Starts
	// former has the folders with former data that the start has found.
	former          []string
	peerDirectories *cluster.PeerDirectories // the data directories of the other members
	ports           ports
	// clientTLS and zooKeeperTLS are for the ports of clients. They are nil if no port uses TLS.
	clientTLS, zooKeeperTLS       *tls.Config
	accounts                      *auth.Accounts // of ZooKeeper clients that log in by SASL; nil if there are none
	disk                          *replica.Disk
	loading                       time.Duration  // how long it took to read the disk
	budget                        *budget.Budget // the limits for all clients together
	metrics                       *telemetry.Metrics
	usage                         usage
	draining                      <-chan struct{} // closed when the protocol servers begin to stop
	started                       time.Time
	backedUp                      atomic.Int64 // when a client last got a whole backup, in Unix seconds; 0 for never
	growth                        growth
	rates                         rates
	replica                       *replica.Replica
	backups                       *backup.Runner
	transport                     *transport.Transport
	surveyor                      *surveyor
	follower                      *follow.Follower
	zooKeeperRecords, etcdRecords *follow.Records
	etcdFollower                  *follow.EtcdFollower
	etcdForwarder                 *follow.EtcdForwarder
	forwarder                     *follow.Forwarder
	learners                      *learners.Server // nil if no ZooKeeper can follow this cluster
	freeing                       sync.Mutex       // held while memory is returned to the system
	reloads                       reloads
	refused                       *rejoinReason   // set if the cluster has refused this member with its old data
	seemsUnused                   bool            // set if the last run ended with errSeemsUnused
	claimants                     []config.Member // see retirement
	files                         declaredFiles   // read when the member publishes itself
	// agreed says how the cluster was founded.
	agreed     cluster.Acceptor
	audit      *audit.Log // nil if there is none
	closeAudit func() error
}

// build creates the replica and the transport.
func (m *member) build() (err error) {
	o := m.replicaOptions()
	m.openAudit(&o)
	if m.replica, err = replica.New(o); err != nil {
		return err
	}
	m.surveyor = newSurveyor(m)
	gate := &peerAdmission{surveyor: m.surveyor, agreed: m.agreed, self: m.identity.MemberID, replica: m.replica, peerDirectories: m.peerDirectories, level: m.level, joins: &automaticJoins{m: m, requests: map[uint64]joinRequest{}}, founds: len(m.founders()) > 0, imported: m.importedData().zxid}
	links := m.transportOptions()
	links.Admit, links.Join, links.Founding = gate.vetAndAdmit, gate.answerJoin, gate.answerFounding
	m.transport = transport.New(links)
	namedTransport{m.transport, &m.cfg}.SetPeers(consensus.PeerURLs(m.disk.Boot.Membership.Members, m.identity.MemberID))
	gate.transport = m.transport
	if err := m.makeEtcdFollower(); err != nil {
		return err
	}
	m.makeFollower()
	m.backups = m.makeBackups()
	m.makeLearners()
	m.metrics.CollectFrom(m.reading)
	m.metrics.Traffic.LogSlow(m.cfg.SlowRequest, m.log, m.clock.Now)
	return nil
}

// transportOptions returns the options for the links to other members. peerAdmission decides which members may have
// one.
func (m *member) transportOptions() transport.Options {
	advertise := m.cfg.InitialAdvertisePeerURLs
	if m.cfg.ByName() && slices.ContainsFunc(advertise, isUnspecified) {
		advertise = []string{nameURL(m.cfg.Name, advertise)}
	}
	return transport.Options{
		Identity: transport.Identity{ClusterID: m.identity.ClusterID, MemberID: m.identity.MemberID},
		Listener: m.ports.peer, Dial: m.network.Dial,
		AdvertiseURLs: advertise, TLS: m.tls, AllowClearText: config.EitherScheme(m.cfg.ListenPeerURLs), Handler: m.replica, Logger: m.log, NameOf: m.replica.Names.Find, VerifyPeer: judgePeers(&m.cfg),
		Directory: m.identity.Directory, Starts: m.starts, Feature: command.LevelNewest,
		KnowsDirectory: m.peerDirectories.LastConnectedWith, OnRefused: m.replica.Refused,
		OnOtherCluster: m.surveyor.noteCaller, BackoffMax: redialMax,
		SnapshotBytesPerSecond: int(m.cfg.SnapshotRate), HandshakesMax: handshakesFor(host.MaxFiles()),
		Metrics: m.metrics, ResolveURLs: func(urls []string) []string { return reached(&m.cfg, urls) },
	}
}

// replicaOptions returns the options of the replica.
func (m *member) replicaOptions() replica.Options {
	return replica.Options{
		ID: m.identity.MemberID, Incarnation: m.starts, Disk: m.disk, Clock: m.clock, ClockOffset: m.clockOffset, Logger: m.log,
		TickMS:          m.cfg.HeartbeatIntervalMS,
		ElectionTicks:   int(m.cfg.ElectionTimeoutMS / m.cfg.HeartbeatIntervalMS),
		CheckMemory:     host.CheckMemory,
		MemoryBytes:     host.MemoryLimit(),
		SnapshotBytes:   uint64(m.cfg.SnapshotBytes),
		ArchiveAge:      m.cfg.History,
		ArchiveBytes:    m.cfg.HistoryBytes,
		DiskReserve:     m.cfg.DiskReserveBytes,
		ReapInterval:    m.cfg.ReapInterval,
		BudgetBytes:     replica.DefaultBudgetBytes,
		MaxCommandBytes: commandBytes(max(m.cfg.MaxRequestBytes, m.cfg.ZooKeeperFrameBytes)),
		MaxCopiedBytes:  commandMax,
		Admit:           m.admit,
		Bootstrap:       command.Bootstrap{Settings: m.foundingSettings(), Founders: m.founding.Names()},
		Metrics:         m.metrics,
		SlowApply:       m.cfg.SlowApply,
		CompareInterval: m.cfg.CompareInterval(), GivenUp: func() string { return m.reloads.tooMany(m.clock.Now()) },
	}
}

func randomBits() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// number returns the number of this member for ZooKeeper clients. It is the high byte of its session ids. Two members
// may have the same byte there: then an id that is taken is refused, and another one is drawn.
func (m *member) number() byte { return byte(m.self().Number) }
