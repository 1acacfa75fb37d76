package server

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow/etcdfollow"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
)

//go:generate go test -run TestRequestsPage . -update
//go:generate go test -run TestRoutesPage . -update

// This file checks the limits that all protocol servers share, and the right to renew a lease. The replica calls admit
// for each command, so no request can miss the limits. Rights to keys and znodes are checked when the cluster applies
// the command: see internal/core/state/auth_roles.go.

// admit is replica.Options.Admit.
func (m *member) admit(from command.Protocol, cmd command.Command, bytes int) error {
	return admission{&m.Config, m.replica.Store()}.admit(from, cmd, bytes)
}

// admission has the limits of a member.
type admission struct {
	cfg   *config.Config
	store *apply.Store
}

// admit refuses a command that would exceed a limit. Most commands are small, and pass the first comparison.
func (a admission) admit(from command.Protocol, cmd command.Command, bytes int) error {
	switch cmd.(type) {
	case *command.LeaseGrant:
		return a.admitOne("leases", "--max-leases", a.cfg.MaxLeases, func(n state.Counts) int { return n.Leases })
	case *command.OpenSession:
		return a.admitOne("sessions", "--zookeeper-max-sessions", a.cfg.ZooKeeperSessions, func(n state.Counts) int { return n.Sessions })
	}
	// The frames of ZooKeeper clients have their own limit.
	if int64(bytes) <= min(a.cfg.MaxRequestBytes, a.znodeBytesMax()) || from == command.ZooKeeper {
		return nil
	}
	return a.admitSize(cmd)
}

// limitError has a text for users, and an Outcome from which the protocol servers derive their error codes.
type limitError struct {
	command.Outcome
	text string
}

// Error implements error.
func (r limitError) Error() string { return r.text }

// Unwrap gives the Outcome.
func (r limitError) Unwrap() error { return r.Outcome }

// admitOne refuses one more session or lease when the limit is reached. It counts those in this member's state, so
// requests that are under way at the same time can exceed the limit.
func (a admission) admitOne(what, flag string, most int64, count func(state.Counts) int) error {
	n := 0
	a.store.Read(func(v state.View) { n = count(v.Count()) })
	if int64(n) < most {
		return nil
	}
	return limitError{command.TooMany, fmt.Sprintf("too many %s: the limit is %d (%s)", what, most, a.cfg.RenameFlags(flag))}
}

// replyBytes is the size of the answer to getData without the data: a length, a header and a Stat.
const replyBytes = 4 + 4 + 16 + 68

// znodeBytesMax is the largest value of a znode that a ZooKeeper client can read. Without a port for these clients, it
// is the limit of requests.
func (a admission) znodeBytesMax() int64 {
	if len(a.cfg.ListenZooKeeper)+len(a.cfg.ListenSecureZooKeeper) == 0 {
		return a.cfg.MaxRequestBytes
	}
	return a.cfg.ZooKeeperFrameBytes - replyBytes
}

// admitSize checks commands of etcd clients and of okapi's own API. It refuses a request above the limit, and a znode
// that would be too large for ZooKeeper clients: they lose their connections when they read it.
func (a admission) admitSize(cmd command.Command) error {
	prefix := ""
	a.store.Read(func(v state.View) {
		settings, _ := v.Settings()
		prefix = settings.TreePrefix
	})
	switch cmd := cmd.(type) {
	case *command.Put:
		return a.admitValue(prefix != "" && strings.HasPrefix(cmd.Key, prefix+"/"), cmd.Key, cmd.Value)
	case *command.Txn:
		for _, branch := range [...][]command.Command{cmd.Success, cmd.Failure} {
			for _, op := range branch {
				if err := a.admitSize(op); err != nil {
					return err
				}
			}
		}
	case *command.Edit:
		bytes := int64(0)
		for i := range cmd.Items {
			it := &cmd.Items[i]
			if err := a.admitValue(it.Node, it.Name, it.Data); err != nil {
				return err
			}
			bytes += int64(len(it.Name) + len(it.Data))
		}
		if bytes > a.cfg.MaxRequestBytes {
			return limitError{command.TooLarge,
				fmt.Sprintf("the request has %d bytes, and the limit is %d (%s)", bytes, a.cfg.MaxRequestBytes, a.cfg.RenameFlags("--max-request-bytes"))}
		}
	}
	return nil
}

func (a admission) admitValue(node bool, name string, value []byte) error {
	most := a.znodeBytesMax()
	if !node || int64(len(value)) <= most {
		return nil
	}
	return limitError{command.TooLarge, fmt.Sprintf("%.200q would have %d bytes, but ZooKeeper clients can read at most %d (%s, which is jute.maxbuffer)",
		name, len(value), most, a.cfg.RenameFlags("--zookeeper-jute-maxbuffer"))}
}

// leases renews leases, if the caller has the right to. It implements etcd.Leases.
type leases struct {
	*replica.Leases
	store *apply.Store
	// forwarder renews the leases of an etcd that the cluster follows.
	forwarder *etcdfollow.Forwarder
	readIndex func(context.Context) error
}

// KeepAlive renews leases for a caller that may write all their keys. A lease that is not renewed ends and deletes its
// keys. So the right to renew it is the same as the right to write them.
func (l leases) KeepAlive(ctx context.Context, caller command.Caller, ids []int64) (kept []bool, err error) {
	if l.store.Users().Enabled {
		code := state.OK
		l.store.Read(func(v state.View) { code = v.MayRenewLeases(&caller, ids...) })
		if code != state.OK {
			return nil, command.Denied
		}
	}
	err = l.confirmGone(ctx, func() (bool, error) {
		if l.usesEtcd() && !l.hasSession(ids) {
			kept, err = l.keepAtEtcd(ctx, caller, ids)
		} else {
			kept, err = l.Leases.KeepAlive(ctx, ids)
		}
		return slices.Contains(kept, false), err
	})
	return kept, err
}
