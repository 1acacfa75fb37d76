package server

import (
	"cmp"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// etcdServers say where the followed etcd is: as the operator has named it, or nowhere.
func etcdServers(cfg *config.Config) (s follow.EtcdServers, err error) {
	s.URLs = cfg.FollowEtcd
	s.User, s.Password = cfg.FollowEtcdLogin()
	if slices.ContainsFunc(s.URLs, config.IsSecure) || cfg.FollowEtcdCAFile+cfg.FollowEtcdCertFile != "" {
		files := clientFiles{"follow-etcd", cfg.FollowEtcdCAFile, cfg.FollowEtcdCertFile, cfg.FollowEtcdKeyFile}
		s.TLS, err = files.config()
	}
	return s, err
}

func (m *member) makeEtcdFollower() error {
	source, err := etcdServers(&m.cfg)
	source.Dial = m.network.Dial
	for _, warning := range append(etcdAccessWarnings(&m.cfg), zooKeeperAccessWarnings(&m.cfg)...) {
		m.log.Warn("this member checks clients differently from its source", "difference", warning)
	}
	o := follow.EtcdOptions{Source: source, Folder: m.directory.Path, Free: m.freeBytes, Member: followedMember{newEtcdReplica(m)}, Log: m.log}
	m.etcdRecords = follow.NewRecords(o.Member, command.SourceEtcd, m.identity.MemberID, follow.Flags{Servers: source.URLs, ReadOnly: m.cfg.FollowReadOnly})
	o.Records = m.etcdRecords
	m.etcdFollower, m.etcdForwarder = follow.NewEtcd(o), follow.NewEtcdForwarder(o)
	return err
}

// describeEtcd returns which etcd the cluster follows or has replaced; nil if there is none.
func (a followerAdmin) describeEtcd() *api.FollowingEtcd {
	status, record, flags := a.m.etcdFollower.Status(), a.m.etcdRecords.Load(), a.m.etcdRecords.Flags()
	out := api.FollowingEtcd{Server: status.Server, Problem: cmp.Or(record.Rejected, status.Problem), ReplacedRuns: status.ReplacedRuns, PausedMS: record.Cutover.PausedMS}
	out.CatchingUp, out.Rejected, out.Cutover = status.Server != "" && status.At.IsZero(), record.Rejected != "", describeCutover(&record.Cutover)
	a.m.replica.Store().Read(func(v state.View) {
		now := v.FollowedEtcd()
		out.Phase, out.Servers, out.Revision = phaseNames[now.Phase], now.Servers, now.Revision
		out.ReadOnly = now.IsCopy() && flags.ReadOnly
		if now.Phase == command.Following && record.UsersDiffer {
			out.Problem = cmp.Or(out.Problem, "its users or roles have changed, and requests wait until okapi has copied them")
		}
		if len(flags.Servers) > 0 && !now.IsCopy() && len(now.Servers) == 0 {
			if out.NotEmpty = v.Level() >= command.LevelFollowing && !v.MayFollowEtcd(); !out.NotEmpty {
				out.Phase, out.Servers = phaseStarting, flags.Servers
			}
		}
	})
	out.Missing = max(0, status.Sent-out.Revision)
	if !status.At.IsZero() {
		out.BehindMS = time.Since(status.At).Milliseconds()
	}
	if out.Phase+out.Problem+out.Server == "" && len(out.Servers) == 0 && !out.NotEmpty {
		return nil
	}
	return &out
}
