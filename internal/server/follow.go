package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/follow/zkfollow"
	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// followedMember implements follow.Member.
type followedMember struct{ etcdReplica }

// Published implements follow.Member.
func (m followedMember) Published() state.Publication { return m.Store().Published() }

// Subscribe implements follow.Member.
func (m followedMember) Subscribe(fn func(state.Publication)) (cancel func()) {
	_, cancel = m.Store().Subscribe(fn)
	return cancel
}

// OwnReadIndex implements follow.Member.
func (m followedMember) OwnReadIndex(ctx context.Context) error { return m.Replica.ReadIndex(ctx) }

// Leads implements follow.Member.
func (m followedMember) Leads() bool { return m.Replica.Status().Leads }

// makeFollower makes the parts that follow a ZooKeeper.
func (m *member) makeFollower() {
	const dialTimeout = 2 * time.Second
	o := connectionsTo(&m.Config, dialTimeout, m.Log)
	o.Folder, o.Member, o.Log = m.Directory.Path, followedMember{newEtcdReplica(m)}, m.Log
	o.Etcd, o.Free = m.etcdRecords, m.freeBytes
	if dial := m.Network.Dial; dial != nil {
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, "tcp", address) }
	}
	m.zooKeeperRecords = follow.NewRecords(o.Member, command.SourceZooKeeper,
		m.Identity.MemberID, follow.Flags{Servers: o.Servers, ReadOnly: m.Config.FollowReadOnly})
	o.Records, o.GiveBack, o.RequestBytesMax = m.zooKeeperRecords, m.giveBack, int(m.Config.ZooKeeperFrameBytes)
	o.HasObservers = func() bool { return m.learners != nil && len(m.learners.Status()) > 0 }
	o.Connected, o.TimesLeft = m.connectedSessions, m.replica.Leases.TimesLeft
	o.Disconnect = func(session int64) {
		if m.usage.disconnect != nil {
			m.usage.disconnect(session)
		}
	}
	m.replica.Store().SetAwaited(func(v state.View) state.Awaited { return follow.Awaited(v, o.Records, o.Etcd) })
	m.follower, m.forwarder = zkfollow.New(o), zkfollow.NewForwarder(o, m.Identity.MemberID)
}

// connectedSessions returns the sessions that have an open connection to this member.
func (m *member) connectedSessions() map[int64]bool {
	all := map[int64]bool{}
	for session := range (clientLeases{m: m}).Connections() {
		all[session] = true
	}
	return all
}

// freeBytes is a follow.FreeBytes.
func (m *member) freeBytes() int64 {
	switch free, err := vfs.Free(vfs.OS(), m.Directory.Path); {
	case m.replica.Status().DiskFull:
		return 0
	case err != nil:
		return math.MaxInt64 // as in vfs.WithReserve
	default:
		return free - m.Config.DiskReserveBytes
	}
}

// connectionsTo returns the options that say what to follow, and how to connect.
func connectionsTo(cfg *config.Config, dialTimeout time.Duration, log *slog.Logger) zkfollow.Options {
	a := &cfg.Follow
	o := zkfollow.Options{Servers: cfg.FollowedServers(), Dial: dialWithin(dialTimeout), LookUp: net.DefaultResolver.LookupHost}
	if a.KeyStore != "" {
		o.StartTLS = certs.StartQuorumTLS(a, log)
	}
	if a.JAASFile != "" {
		o.Login = func() (func([]byte) ([]byte, error), error) {
			login, err := auth.LearnerLogin(a.JAASFile)
			if err != nil {
				return nil, err
			}
			return login.Answer, nil
		}
	}
	return o
}

// dialWithin returns a function that connects to a server of a ZooKeeper within a time limit.
func dialWithin(limit time.Duration) func(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: limit}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	}
}

// followerAdmin tells operators about a Follower. It implements admin.Follower.
type followerAdmin struct{ m *member }

// Describe implements admin.Follower.
func (a followerAdmin) Describe() api.Following {
	isUnverified := a.m.follower.IsUnverified() // It ends with a mismatch too, so the record is read afterwards.
	status, record, flags := a.m.follower.Status(), a.m.zooKeeperRecords.Load(), a.m.zooKeeperRecords.Flags()
	if err := a.m.follower.CheckNewestLeader(); err != nil && status.Server != "" {
		status.Server, status.Problem = "", err.Error()
	}
	out := api.Following{
		Etcd:         a.describeEtcd(),
		Server:       status.Server,
		Problem:      cmp.Or(record.Rejected, status.Problem),
		ReplacedRuns: status.ReplacedRuns,
		Unstopped:    status.Unstopped,
		Unreached:    status.Unreached,
		LeftEnsemble: a.m.follower.HasLeftEnsemble(),
		PausedMS:     record.Cutover.PausedMS,
	}
	out.CatchingUp, out.Rejected, out.Cutover = status.Server != "" && status.At.IsZero(), record.Rejected != "", describeCutover(&record.Cutover)
	isNew := false
	a.m.replica.Store().Read(func(v state.View) {
		now := a.m.zooKeeperRecords.Following(v)
		isNew = len(flags.Servers) > 0 && !now.IsCopy() && len(now.Servers) == 0
		out.Unstopped, out.ReplacedRuns = out.Unstopped && !now.IsCopy(), out.ReplacedRuns && !now.IsCopy()
		out.NotEmpty = isNew && !v.CanBecomeCopy()
		out.Phase, out.Servers, out.Zxid = phaseNames[now.Phase], now.Servers, fmt.Sprintf("%#x", v.Zxid())
		out.ReadOnly = now.IsCopy() && (flags.ReadOnly || zkfollow.ReadsFiles(now.Servers))
		if since := record.DiffersSince(&now); since != 0 {
			out.Differs = fmt.Sprintf("%#x", since)
		}
		if zxid := record.MayLackUpTo(); zxid != 0 && now.IsCopy() {
			out.Unlogged = fmt.Sprintf("%#x", zxid)
		}
		out.Missing = max(0, status.Sent-max(v.Zxid(), status.Sent>>32<<32)) // The length of earlier epochs is unknown.
	})
	if isNew && !out.NotEmpty {
		out.Phase, out.Servers = phaseStarting, flags.Servers
	}
	if !status.At.IsZero() {
		out.BehindMS = time.Since(status.At).Milliseconds()
	}
	out.Unverified = out.Phase == "following" && isUnverified
	out.Observers, out.Refused = a.m.observers(), a.m.refusedObservers()
	out.Problem = strings.ReplaceAll(out.Problem, "\n", "; ")
	if out.Phase == "following" && !out.ReadOnly && !a.m.forwarder.Available() {
		out.ForwardProblem = strings.ReplaceAll(a.m.forwarder.Status.Problem(), "\n", "; ")
	}
	seeksLeader := status.NotServing || out.Server == "" && a.m.learners != nil && a.m.learners.TurnsAway()
	isObserver := len(out.Observers) > 0 || seeksLeader && len(record.LedEpochs) > 0
	if out.Phase == "following" && (out.Server == "" || zkfollow.ReadsFiles(out.Servers)) && !out.Rejected && isObserver {
		out.Problem = api.ProblemUnfinishedRollback
	}
	return out
}

// Inspect implements admin.Follower.
func (a followerAdmin) Inspect(ctx context.Context) api.Following {
	if !a.m.replica.Store().FollowsZooKeeper() {
		a.m.follower.AwaitCheck(ctx)
		return a.Describe()
	}
	clients, err := a.m.follower.CountClients(ctx) // first, because a single server tells its zxid too
	now := a.Describe()
	if err == nil {
		now.Clients = &clients
	}
	return now
}

// followLag returns how many seconds ago a followed server last said that it has sent everything; -1 without a
// connection. A copy that has yet to catch up is at least as old as its connection.
func followLag(connectedAt, at time.Time) float64 {
	if connectedAt.IsZero() {
		return -1
	}
	return time.Since(cmp.Or(at, connectedAt)).Seconds()
}

// phaseStarting is the phase in the HTTP API before the cluster itself has one.
const phaseStarting = "starting"

// phaseNames are the names of the phases in the HTTP API.
var phaseNames = [...]string{
	command.NotFollowing: "",
	command.Copying:      "copying",
	command.Following:    "following",
	command.GivenBack:    "giving back",
	command.GivingBack:   "giving back",
}
