// Package etcdfollow follows an etcd: see package follow.
//
// A Follower works on the member that leads. It watches all keys, and proposes their changes as command.ReplayKeys. A
// Forwarder works on each member.
package etcdfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Options say which etcd to follow.
type Options struct {
	Source Servers
	// Folder is for a snapshot of the etcd, and for what it has sent and is not applied yet.
	Folder  string
	Free    follow.FreeBytes
	Member  follow.Member
	Records *follow.Records
	Log     *slog.Logger
}

// servers returns where the etcd is.
func (o *Options) servers(now *state.FollowedEtcd) Servers {
	servers := o.Source
	servers.URLs = o.Records.Servers(now.Servers)
	return servers
}

// followed returns what the cluster follows.
func (o *Options) followed() *state.FollowedEtcd {
	var now state.FollowedEtcd
	o.Member.Read(func(v state.View) { now = o.Records.FollowedEtcd(v) })
	return &now
}

// Follower keeps the plain keys of a cluster equal to those of a running etcd, while its member leads. It watches
// all keys of the etcd, and proposes each revision as a command.ReplayKeys. The revision of the copy is in the state: a
// new leader continues there.
type Follower struct {
	// Cutover takes over from the etcd, and gives the keys back.
	Cutover *follow.Cutover

	o Options
	// copyAgain says that only a snapshot can show whether the etcd continues the copy: it has compacted the copy's
	// revision, or was restored. A new leader finds that out in checkPast, before it takes anything from the etcd.
	copyAgain atomic.Bool
	// snapshots is for copies of the keys, and usersSnapshots for those of the users.
	snapshots, usersSnapshots follow.SnapshotPause
	// failure is why the copy stands still until retryAt.
	failure error
	retryAt time.Time
	// failingSince is the time of the first failure since this leader has last heard the etcd; zero without one.
	failingSince time.Time
	// checkedAt is when checkReplaced last looked.
	checkedAt time.Time
	// renewer renews the leases of a replaced etcd.
	renewer leaseRenewer
	// renewedAtCutover passes the leases from finish to renewer. To ask for all again can outlast the short ones.
	renewedAtCutover atomic.Pointer[map[int64]renewedLease]

	// updatingUsers has a value while checkUsers or updateUsers runs. It also guards usersSnapshots.
	updatingUsers chan struct{}
	// usersChecked has the outcome of the last checkUsers.
	usersChecked atomic.Pointer[error]

	mu     sync.Mutex
	status Status
	// disconnect ends the present connection.
	disconnect context.CancelFunc
	// endIdle ends what Run does between two connections: the pause, and the care for a replaced etcd.
	endIdle context.CancelFunc
}

// Status says how far a Follower is.
type Status struct {
	// Server is the server that sends the changes; empty while there is no connection.
	Server      string
	ConnectedAt time.Time
	// Sent is the revision of the etcd at the last poll that was handled. The copy has all that the etcd had At.
	Sent int64
	At   time.Time
	// Problem is why there is no connection, or why the etcd takes no writes.
	Problem string
	// NoSpace says that the etcd has the alarm NOSPACE.
	NoSpace bool
	// ReplacedRuns says that the cluster has replaced the etcd, and that clients write there again.
	ReplacedRuns bool
}

// New returns a Follower.
func New(o Options) *Follower {
	f := &Follower{o: o, disconnect: func() {}, endIdle: func() {}, updatingUsers: make(chan struct{}, 1)}
	f.Cutover = follow.NewCutover(o.Records, follow.Steps{Finish: f.finish, Undo: f.undo, Settle: f.settle, Phase: f.phase}, o.Log)
	return f
}

// Status returns how far the Follower is.
func (f *Follower) Status() Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

func (f *Follower) setStatus(change func(*Status)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.status)
}

func (f *Follower) endConnection() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.disconnect()
	f.status = Status{}
}

// connectNow lets Run connect at once, unless it has a connection. Forwarded writes wait for the watch.
func (f *Follower) connectNow() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endIdle()
}

var (
	errOtherEtcd     = errors.New("this is not the etcd that okapi has copied: it was restored from a backup, or it is another one. " + follow.AdviceRejected)
	errEtcdCompacted = errors.New("the etcd has compacted changes that okapi does not have yet: okapi copies the keys again")
	errLargeRevision = errors.New("a revision of the etcd is too large for one Raft entry. If it has put keys, put them again in smaller transactions. " +
		"Otherwise put any key at the etcd. Then run etcdctl compact there with the newest revision. okapi tries again within a minute")
	errQuota         = errors.New("the keys have reached okapi's quota, so it cannot copy a lease: restart okapi with a higher --quota-backend-bytes")
	errTakenOver     = errors.New("the cluster has taken over")
	errKeysDiffer    = errors.New("some keys here are not those of the etcd")
	errEtcdOpen      = errors.New("the alarm that stops its writes is gone, and okapi does not get what clients write there: stop the etcd")
	errEtcdRunsAgain = errors.New("clients write to the etcd that this cluster has replaced: give them the addresses of okapi")
)

// Run follows until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	defer f.renewer.disconnect()
	f.removeSnapshot(keysSnapshot) // A crash may have left them.
	f.removeSnapshot(usersSnapshot)
	var cutover sync.WaitGroup
	defer cutover.Wait()
	cutover.Go(func() { f.Cutover.Run(ctx) })
	for ctx.Err() == nil {
		idle, endIdle := context.WithCancel(ctx)
		f.mu.Lock()
		f.endIdle = endIdle
		f.mu.Unlock()
		err := follow.InTurn(func() error { return f.o.Records.Publish(ctx) }, func() error { return f.runConnection(ctx, idle) })
		if errors.Is(err, errOtherEtcd) {
			f.o.Records.Reject(ctx, err)
		}
		if err != nil && ctx.Err() == nil {
			f.distrustUsers(ctx, err)
			f.report(err)
			f.noteFailure(err)
			f.noteStall(ctx)
		}
		wait.Sleep(idle, follow.RetryInterval)
		endIdle()
	}
	return nil
}

// report logs a problem once.
func (f *Follower) report(err error) {
	f.setStatus(func(s *Status) {
		switch {
		case s.Problem == err.Error():
		case errors.Is(err, errEtcdRunsAgain):
			f.o.Log.Error("two versions of the data may come about", "reason", err)
		default:
			f.o.Log.Warn("okapi does not get the changes of the etcd that it follows: it tries again", "reason", err)
		}
		*s = Status{Problem: err.Error(), ReplacedRuns: errors.Is(err, errEtcdRunsAgain), Sent: s.Sent, At: s.At}
	})
}

// runConnection makes one connection if this member leads, and follows until it ends. connectNow ends idle.
func (f *Follower) runConnection(ctx, idle context.Context) error {
	var now state.FollowedEtcd
	var term uint64
	var able bool
	led := f.o.Member.Leads()
	f.o.Member.Read(func(v state.View) {
		now, term, able = f.o.Records.FollowedEtcd(v), follow.TermOf(v), f.o.Records.MayFollowEtcd(v)
	})
	servers := f.o.servers(&now)
	if !led || !f.o.Member.Leads() || len(servers.URLs) == 0 { // The term must not be that of the next leader.
		f.copyAgain.Store(false) // Another member may copy meanwhile.
		f.failingSince = time.Time{}
		f.setStatus(func(s *Status) { *s = Status{} })
		return nil
	}
	if !able || now.IsGivingBack() {
		f.retryAt, f.failingSince = time.Time{}, time.Time{}
		return f.maintainReplaced(idle, &now)
	}
	if err := f.o.Records.Rejection(); err != nil {
		return err
	}
	f.renewer.disconnect()
	ctx, stop := context.WithCancel(follow.InTerm(ctx, term))
	defer stop()
	f.mu.Lock()
	f.disconnect = stop
	f.mu.Unlock()
	source, revision, err := connectEtcd(ctx, &servers)
	if err != nil {
		return err
	}
	defer source.close()
	if err := f.checkPast(ctx, source, revision, &now); err != nil {
		return err
	}
	needsCopy := now.Phase != command.Following || f.copyAgain.Load()
	why := f.obstacle()
	if now.IsCopy() && (why != nil || !needsCopy) { // Also in a standstill, the users decide who may read the copy.
		why = cmp.Or(why, f.checkUsers(ctx, source))
	}
	if why != nil {
		_, _ = f.noteAlarms(ctx, source) // The next round tries again.
		f.standStill(ctx, why)
		return nil
	}
	return f.runWriter(ctx, &writer{
		f:         f,
		servers:   servers.URLs,
		source:    source,
		proposer:  follow.NewProposer(f.o.Member),
		needsCopy: needsCopy,
		term:      term,
		position:  now.Revision,
	}, revision)
}

// runWriter completes a writer for an etcd that has this revision, and follows until the connection ends.
func (f *Follower) runWriter(ctx context.Context, w *writer, revision int64) error {
	waiting, err := follow.NewSpool(f.o.Folder, follow.SpoolBytes, f.o.Free)
	if err != nil {
		return err
	}
	defer waiting.Close()
	w.waiting = waiting
	f.o.Member.Read(func(v state.View) { w.leases = leasesAt(v, w.position) })
	f.setStatus(func(s *Status) { *s = Status{Server: w.source.server, ConnectedAt: time.Now(), Sent: revision} })
	from := w.position // Not the next one: an etcd that was compacted there may leave out its deletions.
	if w.needsCopy {
		// The watch begins before the snapshot. So nothing is missing between them, even if the etcd compacts
		// meanwhile.
		from, w.watchedAfter = revision, revision
	}
	f.o.Log.Info("okapi follows an etcd", "server", w.source.server, "revision", revision, "copies", w.needsCopy)
	return f.runWatch(ctx, w, from)
}

// runWatch gives a writer the changes from a revision on, until its connection ends.
func (f *Follower) runWatch(ctx context.Context, w *writer, from int64) error {
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	reading.Go(func() { w.waiting.End(readWatch(ctx, w.source, from, w.waiting)) })
	reading.Go(func() { w.waiting.End(pollEtcd(ctx, w.source, w.waiting)) })
	reading.Go(func() { f.runChecks(ctx, w.source) })
	err := w.run(ctx)
	if ctx.Err() != nil || errors.Is(err, errTakenOver) {
		f.setStatus(func(s *Status) { *s = Status{} })
		return nil
	}
	if unsettled := w.proposer.Settle(ctx); unsettled != nil && !errors.Is(unsettled, context.Canceled) {
		err = unsettled
	}
	f.copyAgain.CompareAndSwap(false, errors.Is(err, errEtcdCompacted))
	return err
}

// leasesAt returns the first value for writer.leases.
func leasesAt(v state.View, revision int64) map[int64]int64 {
	leases := map[int64]int64{}
	for _, id := range v.GrantedLeases() {
		leases[id] = revision
	}
	return leases
}

// checksInterval is the time between two looks at the alarms, users and roles. A watch does not tell of them.
const checksInterval = 2 * time.Second

// runChecks follows the alarms, users and roles of the etcd until ctx ends. The etcd logs each question about
// them, so an idle one is not asked again.
func (f *Follower) runChecks(ctx context.Context, source *etcdSource) {
	var checked uint64 // the Raft index up to which the users are known
	for logged := ""; ctx.Err() == nil; wait.Sleep(ctx, checksInterval) {
		before, err := f.noteAlarms(ctx, source)
		if index := before.GetRaftIndex(); index == 0 || index != checked || f.o.Records.Load().UsersDiffer {
			err = errors.Join(err, f.checkUsers(ctx, source))
			if after, _ := source.status(ctx); err == nil && after.GetRaftIndex() <= index+1 {
				checked = after.GetRaftIndex()
			}
		}
		if !f.copyAgain.Load() && f.o.followed().Phase == command.Following { // Otherwise it may be another etcd.
			err = errors.Join(err, f.noteIndex(ctx, before.GetRaftIndex()))
		}
		if err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			f.o.Log.Warn("okapi cannot read the alarms, users or roles of the etcd: it tries again", "reason", err)
		}
	}
}

// checkReplaced returns an error if clients write, or can write, to an etcd that this cluster has replaced.
func (f *Follower) checkReplaced(ctx context.Context) error {
	before := f.o.Records.Load().Cutover
	isResumed := f.Status().ReplacedRuns && f.o.Records.Rejection() == nil // The status still has the cleared verdict.
	if time.Since(f.checkedAt) < follow.ReplacedInterval && !isResumed || before.Running {
		return nil
	}
	f.checkedAt = time.Now()
	servers := f.o.servers(f.o.followed())
	source, revision, err := connectEtcd(ctx, &servers) // With older data, it takes writes too.
	var alarms []follow.Fence
	var alarmsErr error
	if err == nil {
		defer source.close()
		alarms, alarmsErr = source.alarm(ctx, pb.AlarmRequest_GET, 0)
	}
	switch now := f.o.followed(); {
	case now.Phase != command.NotFollowing || f.o.Records.Load().Cutover.Number != before.Number:
	case err != nil && isRefusal(err) && (len(f.o.Source.URLs) > 0 || f.o.Source.User != ""): // Otherwise a refusal is expected.
		return fmt.Errorf("okapi cannot check it for writes: %w. If that etcd is gone, remove the --follow-etcd flags", err)
	case err != nil, source.cluster != now.Cluster: // It has stopped, or the address has another use.
	case revision > now.Revision:
		f.o.Records.Reject(ctx, fmt.Errorf("clients have written to the etcd since revision %d. %s%s", now.Revision, follow.AdviceDiverged, f.undoDoubt()))
		return errEtcdRunsAgain
	case alarmsErr == nil && len(alarms) == 0:
		return errEtcdOpen
	case source.isUnguarded(ctx):
		return errUnguarded
	}
	f.setStatus(func(s *Status) { *s = Status{} })
	return nil
}

// The files for snapshots of the etcd. They exist only while they are read.
const (
	keysSnapshot  = "followed-etcd.db"
	usersSnapshot = "followed-etcd-users.db"
)

// requireSpace returns an error unless a snapshot of the etcd fits on the disk. The first copy needs room for the keys
// too.
func (f *Follower) requireSpace(ctx context.Context, source *etcdSource, file string) error {
	status, err := source.status(ctx)
	bytes := status.GetDbSize()
	if file == keysSnapshot && !f.o.followed().IsCopy() {
		bytes += status.GetDbSizeInUse()
	}
	return cmp.Or(err, f.o.Free.Require(bytes))
}

func (f *Follower) snapshotPath(file string) string { return filepath.Join(f.o.Folder, file) }

func (f *Follower) removeSnapshot(file string) {
	err := os.Remove(f.snapshotPath(file))
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) { // A member in memory has no directory.
		f.o.Log.Warn("the copied snapshot of the etcd could not be deleted", "reason", err)
	}
}
