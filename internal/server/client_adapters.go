package server

import (
	"context"
	"os"
	"sync"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow/zkfollow"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk"
)

// etcdReplica adapts the replica to the etcd server.
type etcdReplica struct {
	*replica.Replica
	cluster, member uint64
	freeing         *sync.Mutex
	backups         etcdfile.Place
	files           *budget.Files // the files that clients get
	saved           func()        // called when a client has got a whole backup
}

// newEtcdReplica returns the adapter. Backups leave so much disk space free that they never make the disk count as low.
func newEtcdReplica(m *member) etcdReplica {
	backups := etcdfile.Place{Folder: m.Directory.Path, Reserve: m.Config.DiskReserveBytes + m.Config.DiskReserveBytes/2}
	if m.embedded.inMemory() {
		backups = etcdfile.Place{Folder: os.TempDir()} // The library for etcd's format needs a real file.
	}
	return etcdReplica{
		Replica: m.replica, cluster: m.Agreed.Derived, member: m.Identity.MemberID, freeing: &m.freeing,
		backups: backups,
		files:   m.budget.Files,
		saved: func() {
			m.backedUp.Store(m.Clock.Now().Unix())
			m.Log.Info("a client has saved a backup")
		},
	}
}

// Read implements etcd.Replica.
func (r etcdReplica) Read(fn func(v state.View)) { r.Store().Read(fn) }

// PinView implements admin.Data.
func (r etcdReplica) PinView(seq uint64, stop func() bool) (release func()) {
	return r.Store().PinView(seq, stop)
}

// Follow implements admin.Data.
func (r etcdReplica) Follow(wake func()) (cancel func()) { return r.Store().Follow(wake) }

// Users implements auth.Replica.
func (r etcdReplica) Users() *state.Auth { return r.Store().Users() }

// Status implements etcd.Replica.
func (r etcdReplica) Status() etcd.Status {
	s := r.Replica.Status()
	return etcd.Status{
		ClusterID:    r.cluster,
		MemberID:     r.member,
		LeaderID:     s.Leader,
		Term:         s.Term,
		CommitIndex:  s.Commit,
		AppliedIndex: s.Applied,
		DiskFull:     s.DiskFull,
	}
}

// MoveLeader implements etcd.Maintenance. It requests the transfer once, and returns an error if that has not succeeded
// when ctx ends.
func (r etcdReplica) MoveLeader(ctx context.Context, to uint64) error {
	r.TransferLeadership(to)
	return wait.Until(ctx, func() bool { return r.Replica.Status().Leader == to })
}

// ReadHistory implements etcd.Maintenance.
func (r etcdReplica) ReadHistory(fn func(v state.View)) { r.Store().ReadHistory(fn) }

// Hash implements etcd.Maintenance.
func (r etcdReplica) Hash() (hash uint32, revision int64) { return r.Store().Hash() }

// FreeMemory implements etcd.Maintenance. Concurrent calls share the work of one.
func (r etcdReplica) FreeMemory() { host.FreeMemory(r.freeing) }

// Backup implements etcd.Maintenance.
func (r etcdReplica) Backup(ctx context.Context) (etcd.Backup, error) {
	if r.Store().IsCorrupt() && !r.MayBeLastCopy() {
		return nil, state.ErrCorrupt
	}
	release, err := r.files.Take(ctx)
	if err != nil {
		return nil, err
	}
	var c *etcdfile.Content
	r.Store().ReadHistory(func(v state.View) { err, c = boot.RefusePartialCopy(v), etcdfile.Collect(v) })
	if err != nil {
		release()
		return nil, err
	}
	f, err := c.Write(ctx, r.backups)
	if err != nil {
		release()
		return nil, err // A Backup that holds nil would not be nil.
	}
	return sentBackup{f, r.saved, release}, nil
}

// Subscribe implements etcd.Replica.
func (r etcdReplica) Subscribe(wake func()) etcd.Feed {
	pin := r.Store().Pin()
	return etcdFeed{pin, r.Follow(wake)}
}

// etcdFeed is a subscription with a pin.
type etcdFeed struct {
	*apply.Pin
	cancel func()
}

// Cancel implements etcd.Feed.
func (f etcdFeed) Cancel() {
	f.cancel()
	f.Release()
}

// zkReplica adapts the replica to the ZooKeeper server.
type zkReplica struct {
	replica *replica.Replica
	admin   clusterAdmin
	// forwarder takes the writes of clients while the cluster follows a ZooKeeper.
	forwarder *zkfollow.Forwarder
}

// Submit implements zk.Replica.
func (r zkReplica) Submit(c command.Caller, cmd command.Command, done func(state.Result, error)) error {
	if change, ok := cmd.(*command.ChangeMembers); ok {
		r.admin.upkeep.DrawIDs(change.Changes)
	}
	if r.replica.Store().FollowsZooKeeper() && r.replica.Status().DiskFull && cmd.Kind() != command.KindChangeMembers {
		return command.NotDone // The copy stands still, so the client must go to a server of the ZooKeeper.
	}
	if (r.replica.Store().FollowsZooKeeper() || r.forwarder.MustSubmit()) && cmd.Kind() != command.KindChangeMembers {
		return r.forwarder.Submit(c, cmd, done)
	}
	return r.replica.Submit(c, cmd, done)
}

// ReadIndex implements zk.Replica.
func (r zkReplica) ReadIndex(ctx context.Context) error {
	if store := r.replica.Store(); !store.FollowsZooKeeper() {
		if err := r.replica.ReadIndex(ctx); err != nil || !store.FollowsZooKeeper() { // as in clusterAdmin.ReadIndex
			return err
		}
	}
	if err := r.forwarder.Sync(ctx); err != nil {
		return err
	}
	return r.replica.ReadIndex(ctx)
}

// ReadTree implements zk.Replica.
func (r zkReplica) ReadTree(seq uint64, zxid int64, fn func(v state.View)) bool {
	return r.replica.Store().ReadTree(seq, zxid, fn)
}

// Touch implements zk.Replica.
func (r zkReplica) Touch(session, timeoutMS int64, heard *zk.RecentTouches) bool {
	// A follower needs both leaders: it may have missed a cutover, and a replaced ZooKeeper still confirms sessions.
	isLive := r.replica.Touch(session, timeoutMS, (*consensus.RecentTouches)(heard))
	if r.replica.Store().FollowsZooKeeper() {
		return !r.replica.Status().DiskFull && r.forwarder.Touch(session, int32(timeoutMS)) && isLive
	}
	return isLive
}

// Status implements zk.Replica.
func (r zkReplica) Status() zk.Status {
	s := r.replica.Status()
	self, _ := s.Members.ByID(s.ID)
	voters, role := len(s.Members.Voters()), zk.RoleFollower
	switch {
	case s.Leader == 0:
		role = zk.RoleNone
	case len(s.Members.Members) == 1:
		role = zk.RoleStandalone
	case s.Leads:
		role = zk.RoleLeader
	case self.Role != command.Voter:
		role = zk.RoleObserver
	}
	synced := map[command.Role]int{}
	for _, p := range s.Following.Members {
		if m, _ := s.Members.ByID(p.ID); p.Follows {
			synced[m.Role]++
		}
	}
	return zk.Status{
		Member: s.ID, Leader: s.Leader, Role: role, Voters: voters, Committed: s.Commit,
		Learners:        s.Following.Voters + s.Following.Learners + s.Following.Behind,
		SyncedFollowers: synced[command.Voter], SyncedNonVoters: synced[command.Learner], SyncedObservers: synced[command.Observer],
		LogCatchUps: s.CatchUps.ByLog, SnapshotCatchUps: s.CatchUps.BySnapshot,
		Proposals: proposalsOf(&s.Proposals),
		DiskLow:   s.DiskLow, DiskFull: s.DiskFull, DiskHangs: s.DiskHangs, Forwards: r.replica.Store().FollowsZooKeeper() && r.forwarder.Available(),
	}
}

func proposalsOf(p *consensus.Proposals) zk.Proposals {
	out := zk.Proposals{BytesLast: -1, BytesMin: -1, BytesMax: -1, Committed: p.Committed, TotalMS: p.TotalMS, LongestMS: p.LongestMS}
	if p.BytesLast > 0 {
		out.BytesLast, out.BytesMin, out.BytesMax = int64(p.BytesLast), int64(p.BytesMin), int64(p.BytesMax)
	}
	return out
}
