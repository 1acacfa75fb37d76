package follow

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
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// EtcdOptions say which etcd to follow.
type EtcdOptions struct {
	Source EtcdServers
	// Folder is for a snapshot of the etcd, and for what it has sent and is not applied yet.
	Folder  string
	Free    FreeBytes
	Member  Member
	Records *Records
	Log     *slog.Logger
}

// servers returns where the etcd is.
func (o *EtcdOptions) servers(now *state.FollowedEtcd) EtcdServers {
	servers := o.Source
	servers.URLs = o.Records.servers(now.Servers)
	return servers
}

// followed returns what the cluster follows.
func (o *EtcdOptions) followed() *state.FollowedEtcd {
	var now state.FollowedEtcd
	o.Member.Read(func(v state.View) { now = v.FollowedEtcd() })
	return &now
}

// EtcdFollower keeps the plain keys of a cluster equal to those of a running etcd, while its member leads. It watches
// all keys of the etcd, and proposes each revision as a command.ReplayKeys. The revision of the copy is in the state: a
// new leader continues there.
type EtcdFollower struct {
	// Cutover takes over from the etcd, and gives the keys back.
	Cutover *Cutover

	o EtcdOptions
	// copyAgain says that the etcd does not have all changes since the revision of the copy any more.
	copyAgain bool
	// snapshots is for copies of the keys, and usersSnapshots for those of the users.
	snapshots, usersSnapshots snapshotPause
	// checkedAt is when checkReplaced last looked.
	checkedAt time.Time
	// renewer renews the leases of a replaced etcd.
	renewer leaseRenewer
	// renewedAtCutover passes the leases from finish to renewer. To ask for all again can outlast the short ones.
	renewedAtCutover atomic.Pointer[map[int64]renewedLease]

	// updatingUsers has a value while updateUsers runs.
	updatingUsers chan struct{}

	mu     sync.Mutex
	status EtcdStatus
	// disconnect ends the present connection.
	disconnect context.CancelFunc
}

// EtcdStatus says how far an EtcdFollower is.
type EtcdStatus struct {
	// Server is the server that sends the changes; empty while there is no connection.
	Server string
	// Sent was the newest revision of the etcd at the time At.
	Sent int64
	At   time.Time
	// Problem is why there is no connection, or why the etcd takes no writes.
	Problem string
	// ReplacedRuns says that the cluster has replaced the etcd, and that clients write there again.
	ReplacedRuns bool
}

// NewEtcd returns an EtcdFollower.
func NewEtcd(o EtcdOptions) *EtcdFollower {
	f := &EtcdFollower{o: o, disconnect: func() {}, updatingUsers: make(chan struct{}, 1)}
	f.Cutover = newCutover(o.Records, f, o.Log)
	return f
}

// Status returns how far the EtcdFollower is.
func (f *EtcdFollower) Status() EtcdStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

func (f *EtcdFollower) setStatus(change func(*EtcdStatus)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.status)
}

var (
	errOtherEtcd     = errors.New("this is not the etcd that okapi has copied: it was restored from a backup, or it is another one. " + adviceRejected)
	errEtcdCompacted = errors.New("the etcd has compacted changes that okapi does not have yet: okapi copies the keys again")
	errKeysInTree    = errors.New("the etcd has keys below the prefix of okapi's znodes: start okapi with a new data directory and another --tree-prefix")
	errOwnRevisions  = errors.New("the revision of this cluster is already above that of the etcd: start okapi with a new data directory")
	errTakenOver     = errors.New("the cluster has taken over")
	errKeysDiffer    = errors.New("some keys here are not those of the etcd")
	errEtcdOpen      = errors.New("the alarm that stops its writes is gone, and okapi does not get what clients write there: stop the etcd")
	errEtcdRunsAgain = errors.New("clients write to the etcd that this cluster has replaced: give them the addresses of okapi")
)

// Run follows until ctx ends.
func (f *EtcdFollower) Run(ctx context.Context) error {
	defer f.renewer.disconnect()
	var cutover sync.WaitGroup
	defer cutover.Wait()
	cutover.Go(func() { f.Cutover.run(ctx) })
	for ctx.Err() == nil {
		err := inTurn(func() error { return f.o.Records.publish(ctx) }, func() error { return f.runConnection(ctx) })
		if errors.Is(err, errOtherEtcd) {
			f.o.Records.reject(ctx, err)
		}
		if err != nil && ctx.Err() == nil {
			f.distrustUsers(ctx)
			f.report(err)
		}
		pause := retryInterval + f.snapshots.left()
		if errors.Is(err, errKeysInTree) || errors.Is(err, errOwnRevisions) {
			pause = hopelessInterval
		}
		wait.Sleep(ctx, pause)
	}
	return nil
}

// report logs a problem once.
func (f *EtcdFollower) report(err error) {
	f.setStatus(func(s *EtcdStatus) {
		switch {
		case s.Problem == err.Error():
		case errors.Is(err, errEtcdRunsAgain):
			f.o.Log.Error("two versions of the data may come about", "reason", err)
		default:
			f.o.Log.Warn("okapi does not get the changes of the etcd that it follows: it tries again", "reason", err)
		}
		*s = EtcdStatus{Problem: err.Error(), ReplacedRuns: errors.Is(err, errEtcdRunsAgain), Sent: s.Sent, At: s.At}
	})
}

// runConnection makes one connection if this member leads, and follows until it ends.
func (f *EtcdFollower) runConnection(ctx context.Context) error {
	var now state.FollowedEtcd
	var term uint64
	var able bool
	leases := map[int64]int64{}
	f.o.Member.Read(func(v state.View) {
		now, term, able = v.FollowedEtcd(), termOf(v), v.MayFollowEtcd()
		for _, id := range v.GrantedLeases() {
			leases[id] = now.Revision
		}
	})
	servers := f.o.servers(&now)
	if !f.o.Member.Leads() || len(servers.URLs) == 0 {
		f.setStatus(func(s *EtcdStatus) { *s = EtcdStatus{} })
		return nil
	}
	if !able || now.IsGivingBack() {
		return f.maintainReplaced(ctx, &now)
	}
	if err := f.o.Records.Rejection(); err != nil {
		return err
	}
	f.renewer.disconnect()
	ctx, stop := context.WithCancel(ctx)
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
	waiting, err := newSpool(f.o.Folder, spoolBytes)
	if err != nil {
		return err
	}
	defer waiting.file.Close()
	f.setStatus(func(s *EtcdStatus) { *s = EtcdStatus{Server: source.server, Sent: revision} })
	w := &etcdWriter{f: f, servers: servers.URLs, source: source, proposer: newProposer(f.o.Member), waiting: waiting, term: term, position: now.Revision, leases: leases}
	from := now.Revision // Not the next one: an etcd that was compacted there may leave out its deletions.
	if now.Phase != command.Following || f.copyAgain {
		// The watch begins before the snapshot. So nothing is missing between them, even if the etcd compacts
		// meanwhile.
		from, w.needsCopy, w.watchedAfter = revision, true, revision
	}
	f.o.Log.Info("okapi follows an etcd", "server", source.server, "revision", revision, "copies", w.needsCopy)
	var reading sync.WaitGroup
	reading.Go(func() { waiting.end(readWatch(ctx, source, from, waiting)) })
	reading.Go(func() { waiting.end(pollEtcd(ctx, source, waiting)) })
	reading.Go(func() { f.runChecks(ctx, source) })
	defer reading.Wait()
	defer stop()
	err = w.run(ctx)
	if ctx.Err() != nil || errors.Is(err, errTakenOver) {
		f.setStatus(func(s *EtcdStatus) { *s = EtcdStatus{} })
		return nil
	}
	if unsettled := w.proposer.settle(ctx); unsettled != nil && !errors.Is(unsettled, context.Canceled) {
		err = unsettled
	}
	f.copyAgain = f.copyAgain || errors.Is(err, errEtcdCompacted)
	return err
}

// checksInterval is the time between two looks at the alarms, users and roles. A watch does not tell of them.
const checksInterval = 2 * time.Second

// runChecks follows the alarms, users and roles of the etcd until ctx ends. The etcd logs each question about
// them, so an idle one is not asked again.
func (f *EtcdFollower) runChecks(ctx context.Context, source *etcdSource) {
	var checked uint64 // the Raft index up to which the users are known
	for logged := ""; ctx.Err() == nil; wait.Sleep(ctx, checksInterval) {
		before, err := source.status(ctx)
		if err != nil || len(before.Errors) > 0 || f.Status().Problem != "" {
			err = f.checkFence(ctx, source)
		}
		if index := before.GetRaftIndex(); index == 0 || index != checked || f.o.Records.Load().UsersDiffer {
			err = errors.Join(err, f.checkUsers(ctx, source), f.noteIndex(ctx, index))
			if after, _ := source.status(ctx); err == nil && after.GetRaftIndex() <= index+1 {
				checked = after.GetRaftIndex()
			}
		}
		if err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			f.o.Log.Warn("okapi cannot read the alarms, users or roles of the etcd: it tries again", "reason", err)
		}
	}
}

// checkReplaced returns an error if clients write, or can write, to an etcd that this cluster has replaced.
func (f *EtcdFollower) checkReplaced(ctx context.Context) error {
	before := f.o.Records.Load().Cutover
	if time.Since(f.checkedAt) < replacedInterval || before.Running {
		return nil
	}
	f.checkedAt = time.Now()
	if source, revision, err := f.connect(ctx); err == nil {
		defer source.close()
		alarms, err := source.alarm(ctx, pb.AlarmRequest_GET, 0)
		switch now := f.o.followed(); {
		case now.Phase != command.NotFollowing || f.o.Records.Load().Cutover.Number != before.Number:
		case revision > now.Revision:
			f.o.Records.reject(ctx, fmt.Errorf("clients have written to the etcd since revision %d. %s", now.Revision, adviceDiverged))
			return fmt.Errorf("%s: %w", source.server, errEtcdRunsAgain)
		case err == nil && len(alarms) == 0:
			return errEtcdOpen
		case source.isUnguarded(ctx):
			return errUnguarded
		}
	}
	f.setStatus(func(s *EtcdStatus) { *s = EtcdStatus{} })
	return nil
}

// requireSpace returns an error unless a snapshot of the etcd fits on the disk. The first copy needs room for the keys
// too. It deletes the file of that name first, which a crash may have left.
func (f *EtcdFollower) requireSpace(ctx context.Context, source *etcdSource, name string) error {
	_ = os.Remove(name) // Usually there is none.
	status, err := source.status(ctx)
	bytes := status.GetDbSize()
	if !f.o.followed().IsCopy() {
		bytes += status.GetDbSizeInUse()
	}
	return cmp.Or(err, f.o.Free.require(bytes))
}

// snapshotName returns the file for a snapshot of the etcd. A crash can leave it there until the next one.
func (f *EtcdFollower) snapshotName() string { return filepath.Join(f.o.Folder, "followed-etcd.db") }

func (f *EtcdFollower) removeSnapshot() {
	if err := os.Remove(f.snapshotName()); err != nil && !errors.Is(err, os.ErrNotExist) {
		f.o.Log.Warn("the copied snapshot of the etcd could not be deleted", "reason", err)
	}
}
