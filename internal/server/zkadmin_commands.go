package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/zk"
	"github.com/okapi-kv/okapi/internal/zk/zkadmin"
)

// listenForCommands opens the port of ZooKeeper's AdminServer, or returns nil. A zoo.cfg opens this port unless it says
// otherwise. So the member runs even if the port is in use.
func (m *member) listenForCommands() net.Listener {
	address := m.Config.ListenZooKeeperAdmin
	if address == "" {
		return nil
	}
	l, err := m.Network.ListenTCP(address)
	if err != nil {
		m.Log.Warn("the port of ZooKeeper's AdminServer cannot be opened: choose another port, or turn the AdminServer off",
			"setting", m.Config.RenameFlags("--listen-zookeeper-admin"), "error", err)
		return nil
	}
	return l
}

// runCommands serves the commands of ZooKeeper's AdminServer until ctx ends.
func (m *member) runCommands(ctx context.Context, l net.Listener, server *zk.Server) error {
	secured, err := certs.ForAdminServer(m.Config, m.Log)
	if err != nil {
		m.Log.Warn("ZooKeeper's AdminServer is off: its certificates cannot be used", "error", m.Config.RenameFlags(err.Error()))
		return l.Close()
	}
	tree := znodes{m.clusterAdmin(), m.Log, m.historyID(), make(chan struct{}, 1)}
	defer tree.end()
	return zkadmin.New(m.commandOptions(server, tree, secured)).Run(ctx, m.budget.Connections.Port(0).Listener(l))
}

// commandOptions returns the options for these commands.
func (m *member) commandOptions(server *zk.Server, tree znodes, secured *tls.Config) zkadmin.Options {
	c := m.Config.AdminServer
	return zkadmin.Options{
		TLS:   secured,
		Clear: c.TLS == config.AdminEither,
		Certified: func(shown []*x509.Certificate) []command.Identity {
			return zk.Certified(shown, m.Config.ZooKeeperSuperSubject)
		},
		Member:       commandMember{server, m},
		Tree:         tree,
		NoSnapshots:  !c.Snapshots,
		NoRestores:   !c.Restores,
		Digests:      m.Config.ZooKeeperDigests(),
		Path:         c.Path,
		AllowRemote:  c.Everywhere,
		Hosts:        m.Config.HostWhitelist,
		IdleTimeout:  c.IdleTimeout,
		RateInterval: c.RateInterval,
		Config:       m.Config.ZooKeeperFile(),
		Memory:       m.budget.Memory,
		Audit:        m.noteAudit,
	}
}

// commandMember adapts the member to the AdminServer. It implements zkadmin.Member.
type commandMember struct {
	*zk.Server
	m *member
}

// Read implements zkadmin.Member.
func (c commandMember) Read(fn func(v state.View)) { c.m.replica.Store().Read(fn) }

// Ensemble implements zkadmin.Member.
func (c commandMember) Ensemble() zkadmin.Ensemble {
	s, out := c.m.replica.Status(), zkadmin.Ensemble{}
	var members state.Membership
	c.Read(func(v state.View) { out.Zxid, members = v.Zxid(), v.Members() })
	out.Serves = c.Serves()
	for i := range members.Members {
		one := &members.Members[i]
		p := zkadmin.Peer{Number: one.Number, Votes: one.Role == command.Voter, Addresses: listen.HostPorts(one.PeerURLs), Client: one.ZooKeeper}
		if one.ID == s.ID {
			out.Self = one.Number
			if p.Client == "" && len(c.m.Config.ListenZooKeeper) > 0 {
				p.Client = c.m.Config.ListenZooKeeper[0]
			}
		}
		if one.ID == s.Leader {
			out.Leader = one.Number
		}
		for _, f := range s.Following.Members {
			p.IsFollower = p.IsFollower || f.ID == one.ID && f.Present
		}
		for _, t := range c.m.transport.Status() {
			if t.ID == one.ID {
				p.Since, p.Sent, p.Received, p.Queued = t.Since, int64(t.BytesSent), int64(t.BytesReceived), t.QueuedBytes
			}
		}
		out.Servers = append(out.Servers, p)
	}
	return out
}

// Expiries implements zkadmin.Member.
func (c commandMember) Expiries(ctx context.Context) (map[int64]int64, error) {
	var ids []int64
	c.Read(func(v state.View) {
		for _, l := range v.ListLeases() {
			if l.Session {
				ids = append(ids, l.ID)
			}
		}
	})
	left, err := c.m.replica.Leases.TimesLeft(ctx, ids)
	if err != nil {
		return nil, err
	}
	now, ends := c.m.Clock.Now().UnixMilli(), make(map[int64]int64, len(ids))
	for i, ms := range left {
		if ms >= 0 {
			ends[ids[i]] = now + ms
		}
	}
	return ends, nil
}

// LastSnapshot implements zkadmin.Member.
func (c commandMember) LastSnapshot() (zxid int64, written time.Time) {
	folder, _ := c.m.process().Folders()
	return c.m.replica.Store().Saved().Zxid, newestIn(folder, ".snap")
}

// newestIn returns when the newest file with a suffix in a folder was written. It is the zero time if there is none.
func newestIn(folder, suffix string) (newest time.Time) {
	entries, _ := os.ReadDir(folder)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), suffix) && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
	}
	return newest
}

// zxidDigests returns digests of the state, for the four-letter word hash.
func (m *member) zxidDigests() []zk.ZxidDigest {
	all := m.replica.Store().ZxidDigests()
	out := make([]zk.ZxidDigest, len(all))
	for i, one := range all {
		out[i] = zk.ZxidDigest{Zxid: one.Zxid, Digest: int64(one.Digest)}
	}
	return out
}
