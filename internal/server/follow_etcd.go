package server

import (
	"cmp"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/follow/etcdfollow"
	"github.com/okapi-kv/okapi/internal/registry/consul"
	"github.com/okapi-kv/okapi/internal/server/certs"
)

// etcdServers say where the followed etcd is: as the operator has named it, or nowhere.
func etcdServers(cfg *config.Config) (s etcdfollow.Servers, err error) {
	s.URLs = cfg.FollowEtcd
	s.User, s.Password = cfg.FollowEtcdLogin()
	s.TLS, err = certs.ForFollowedEtcd(cfg)
	return s, err
}

func (m *member) makeEtcdFollower() error {
	source, err := etcdServers(&m.Config)
	source.Dial = m.Network.Dial
	for _, warning := range append(etcdAccessWarnings(&m.Config, source.User != ""), zooKeeperAccessWarnings(&m.Config)...) {
		m.Log.Warn("this member checks clients differently from its source", "difference", warning)
	}
	o := etcdfollow.Options{Source: source, Folder: m.Directory.Path, Free: m.freeBytes, Member: followedMember{newEtcdReplica(m)}, Log: m.Log}
	flags := follow.Flags{Servers: source.URLs, ReadOnly: m.Config.FollowReadOnly, KeepsLogins: m.Config.RootPassword != ""}
	m.etcdRecords = follow.NewRecords(o.Member, command.SourceEtcd, m.Identity.MemberID, flags)
	o.Records, m.etcdRecords.Cluster = m.etcdRecords, m.Identity.ClusterID
	m.etcdFollower, m.etcdForwarder = etcdfollow.New(o), etcdfollow.NewForwarder(o)
	return err
}

// isCopyStalled takes no lock unless the cluster follows an etcd.
func (m *member) isCopyStalled() bool {
	return m.replica.Store().FollowsEtcd() && m.etcdFollower.IsStalled()
}

// describeEtcd returns which etcd the cluster follows or has replaced; nil if there is none.
func (a followerAdmin) describeEtcd() *api.FollowingEtcd {
	status, record, flags := a.m.etcdFollower.Status(), a.m.etcdRecords.Load(), a.m.etcdRecords.Flags()
	out := api.FollowingEtcd{
		Server:       status.Server,
		Problem:      cmp.Or(record.Rejected, status.Problem),
		ReplacedRuns: status.ReplacedRuns,
		PausedMS:     record.Cutover.PausedMS,
	}
	out.CatchingUp, out.Rejected, out.Cutover = status.Server != "" && status.At.IsZero(), record.Rejected != "", describeCutover(&record.Cutover)
	a.m.replica.Store().Read(func(v state.View) {
		now := a.m.etcdRecords.FollowedEtcd(v)
		out.Phase, out.Servers, out.Revision = phaseNames[now.Phase], now.Servers, now.Revision
		out.ReadOnly = now.IsCopy() && flags.ReadOnly
		if now.Phase == command.Following && record.UsersDiffer {
			out.Problem = cmp.Or(out.Problem, "the etcd's users or roles have changed, and requests wait until okapi has copied them")
		}
		if len(flags.Servers) > 0 && !now.IsCopy() && len(now.Servers) == 0 {
			if out.NotEmpty = v.Level() >= command.LevelFollowing && !a.m.etcdRecords.MayFollowEtcd(v); !out.NotEmpty {
				out.Phase, out.Servers = phaseStarting, flags.Servers
			}
		}
	})
	if out.Phase == phaseNames[command.Following] {
		out.StoppedChecks = a.m.Ports.Consul != nil && consul.HasCheckedInstances(a.m.catalog)
		out.ForwardProblem, out.NoSpace = a.m.etcdForwarder.Status.Problem(), status.NoSpace
	}
	out.Missing = max(0, status.Sent-out.Revision)
	if !status.At.IsZero() {
		out.BehindMS = time.Since(status.At).Milliseconds()
	}
	if out.Phase+out.Problem+out.Server == "" && len(out.Servers) == 0 && !out.NotEmpty {
		return nil
	}
	return &out
}
