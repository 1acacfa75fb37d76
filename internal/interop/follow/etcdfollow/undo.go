package etcdfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

var (
	errNoReplacedEtcd = errors.New("the cluster has replaced no etcd")
	errForeignWrites  = errors.New("a client has written to the etcd since this cluster has replaced it. " +
		"Only the etcd has these writes: copy them to okapi first. " + useSnapshot)
	errForgottenClient = errors.New("a client still sends requests to the etcd, and could write there while okapi gives the keys back: " +
		"stop it, or give it the addresses of okapi. Another okapi that follows the etcd counts too, and so do v2 keys with a TTL and lease checkpoints")
	errHistoryGone  = errors.New("this cluster has compacted changes that the etcd lacks")
	errUndoComplete = errors.New("the etcd owns the keys again, and okapi waits to end its alarm: let okapi reach it. " +
		"If it is lost for good, stop okapi, and run okapi snapshot restore on the data directory of the newest member")
)

// useSnapshot is the way back if undo cannot help.
const useSnapshot = "Run etcdctl snapshot save at okapi, and make the etcd again from that with etcdutl snapshot restore"

// etcdUndo gives the keys of this cluster back to an etcd.
type etcdUndo struct {
	f      *Follower
	source *etcdSource
	*follow.ActiveAttempt
	// reached is the revision up to which the etcd has every change.
	reached int64
	// leases has the TTL in seconds of each lease at the etcd.
	leases map[int64]int64
	// databaseBytes is the size of its database at the beginning.
	databaseBytes int64
	// adopted is Record.Adopted.
	adopted []follow.Fence
	// etcdUsers has the users of each server that checkUsers has read.
	etcdUsers []*state.Auth
	// usersToCopy is nil if the users need a snapshot after the rollback.
	usersToCopy *state.Auth
	// snapshotFailure says why the passwords of the etcd are unknown.
	snapshotFailure error
}

// undo gives the keys back to the etcd that the cluster has replaced, and follows it again.
//
// The etcd gets each change with the revision that it has here. Clients write here until it has almost all, and all
// keys were compared. Then they wait, and write at the etcd from then on.
func (f *Follower) undo(ctx context.Context, a *follow.ActiveAttempt) (paused time.Duration, err error) {
	switch now := f.o.followed(); {
	case now.IsCopy():
		return 0, errors.New("the cluster follows the etcd already")
	case len(now.Servers) == 0:
		return 0, errNoReplacedEtcd
	}
	u := &etcdUndo{f: f, ActiveAttempt: a, leases: map[int64]int64{}}
	if u.source, u.reached, err = f.connectLeader(ctx); err != nil {
		return 0, fmt.Errorf("the replaced etcd must run, with its data: %w", err)
	}
	defer u.source.close()
	if err := u.check(ctx); err != nil {
		return 0, err
	}
	if paused, err = u.run(ctx); err != nil {
		_ = a.Note(context.WithoutCancel(ctx), func(state.View) { a.Reached = u.reached }) // Otherwise settle doubts more keys.
		return 0, err
	}
	f.setStatus(func(s *Status) { s.Problem = "" }) // It was about the replaced etcd.
	f.o.Log.Info("the etcd has its keys again, and this cluster follows it", "revision", u.reached, "paused", paused)
	for _, warning := range u.Records.Load().Cutover.Warnings {
		f.o.Log.Warn("the rollback may have changed who has access", "warning", warning)
	}
	return paused, nil
}

// check returns an error unless the etcd is as this cluster has left it, has room, and has no writers.
func (u *etcdUndo) check(ctx context.Context) error {
	if u.reached > u.f.o.followed().Revision {
		return fmt.Errorf("%w%s", errForeignWrites, u.f.undoDoubt())
	}
	if err := u.checkAlarms(ctx); err != nil {
		return err
	}
	renewer := leaseRenewer{source: u.source}
	if ranOut, err := renewer.renew(ctx); err != nil || ranOut > 0 {
		return cmp.Or(err, errLeasesRanOut)
	}
	for id, l := range renewer.leases { // in any order: they are a set
		u.leases[id] = int64(l.ttl / time.Second)
	}
	status, err := u.source.status(ctx)
	if err != nil {
		return err
	}
	if hasNoSpace(status) {
		return errors.New("the etcd has the alarm NOSPACE: close it to clients, raise its quota, and run etcdctl alarm disarm there")
	}
	var size int64
	u.f.o.Member.Read(func(v state.View) { size = v.Sizes().Plain })
	if u.databaseBytes = status.DbSizeInUse; status.DbSizeQuota > 0 && size > status.DbSizeQuota {
		return errors.New("the keys and their history do not fit the quota of the etcd: run etcdctl compact at okapi, or raise --quota-backend-bytes there")
	}
	return follow.InTurn(
		func() error { return u.awaitSilence(ctx) },
		func() error { return u.checkUsers(ctx, status.Version) },
		u.Records.Rejection,
		u.checkRevoked,
	)
}

// checkAlarms returns errFenced unless this cluster may have raised all alarms. Beside a fence, an alarm for a member
// means that this member is damaged, unless an earlier undo has found that alarm alone.
func (u *etcdUndo) checkAlarms(ctx context.Context) error {
	all, err := u.source.alarm(ctx, pb.AlarmRequest_GET, 0)
	hasFence := slices.ContainsFunc(all, func(alarm follow.Fence) bool { return !alarm.IsMemberID() })
	hasMarked, earlier := slices.ContainsFunc(all, follow.Fence.IsMarked), u.Records.Load().Adopted
	u.adopted = slices.DeleteFunc(slices.Clone(all), func(alarm follow.Fence) bool {
		return alarm == 0 || !slices.Contains(earlier, alarm) && (hasMarked || hasFence && alarm.IsMemberID())
	})
	if len(slices.DeleteFunc(all, u.mayEnd)) > 0 {
		return errFenced
	}
	return err
}

// mayEnd reports whether an alarm is one with which this cluster may have replaced the etcd.
func (u *etcdUndo) mayEnd(alarm follow.Fence) bool {
	return u.Fence.Covers(alarm) || slices.Contains(u.adopted, alarm)
}

// open lets the etcd take writes. A server that is found damaged later can get the id of an adopted alarm.
func (u *etcdUndo) open(ctx context.Context) error {
	if _, err := u.source.allowWrites(ctx, u.mayEnd); err != nil {
		return err
	}
	u.adopted = nil
	return u.Records.Set(ctx, func(r *follow.Record) { r.Adopted = nil })
}

// awaitSilence returns errForgottenClient unless the Raft log of the etcd stays at its index for a while. An etcd logs
// refused writes too. It cannot take the writes of okapi and refuse those of others.
func (u *etcdUndo) awaitSilence(ctx context.Context) error {
	const rounds, silence = 2, 3 * time.Second // The first round may have a last request of this cluster.
	status, err := u.source.status(ctx)
	for round := 0; round < rounds && err == nil; round++ {
		index := status.RaftIndex
		wait.Sleep(ctx, silence)
		if status, err = u.source.status(ctx); status.GetRaftIndex() == index {
			return err
		}
	}
	return cmp.Or(err, errForgottenClient)
}

// fewRevisions is how many changes the etcd may lack when the writes stop.
const fewRevisions = 100

// run brings the etcd to the revision of this cluster, and makes the cluster follow it.
func (u *etcdUndo) run(ctx context.Context) (paused time.Duration, err error) {
	var stopped time.Time
	open := func() error { return u.open(ctx) }
	warnings := u.warningsAboutUsers()
	begin := func(r *follow.Record) { // The users may have changed here.
		r.Adopted, r.UsersRevision, r.AwaitsUsers, r.Cutover.Warnings = u.adopted, 0, u.etcdHasLogins(), warnings
	}
	catchUp := func() error { return u.catchUp(ctx) }
	stop := func() error { return u.source.stopWrites(ctx, u.Fence) }
	err = u.InTurn(
		func() error { return u.Begin(ctx) },
		func() error { return u.Records.Set(ctx, begin) },
		func() error { return u.f.setPhase(ctx, u.ActiveAttempt, command.GivingBack) },
		open, catchUp, stop,
		func() error { return u.f.compare(ctx, u.source, u.reached) },
		open, catchUp,
		func() error { stopped = time.Now(); return u.f.setPhase(ctx, u.ActiveAttempt, command.GivenBack) },
		func() error { _, err := u.send(ctx); return err },
		func() error { return u.sendLeases(ctx) },
		stop,
		func() error { return u.checkRevision(ctx) },
		u.checkRevoked, // Users could change here until the writes stopped.
		func() error { return u.noteWarnings(ctx) },
		func() error { return u.followWithUsers(ctx) },
	)
	return time.Since(stopped), err
}

func (u *etcdUndo) checkRevision(ctx context.Context) error {
	revision, err := u.source.revision(ctx)
	if err == nil && revision != u.reached {
		return errForeignWrites
	}
	return shorten(err)
}

// catchUp sends changes until the etcd lacks few.
func (u *etcdUndo) catchUp(ctx context.Context) error {
	for round := 0; ; round++ {
		sent, err := u.send(ctx)
		if err == nil && round == 0 {
			err = u.alignLeases(ctx)
		}
		if err != nil || sent <= fewRevisions && round > 0 {
			return err
		}
	}
}

// Resume is Records.Resume. After a trial, and before a verdict, it gives up a failed undo that waits for its etcd.
func (f *Follower) Resume(ctx context.Context) (cleared []string, err error) {
	waits := func(a follow.Attempt) bool { return a.Action == follow.Undo && a.Unsettled != "" && !a.GivenUp }
	if !waits(f.o.Records.Load().Cutover) || f.o.Records.HasRemovedTrial() {
		return f.o.Records.Resume(ctx, func(*follow.Record) {})
	}
	err = f.o.Records.Update(ctx, func(v state.View, r *follow.Record) error {
		switch cleared = nil; {
		case !waits(r.Cutover):
		case f.phase(v) == command.Following:
			return errUndoComplete
		default:
			r.Cutover.GivenUp, cleared = true, []string{"Given up: the rollback no longer waits for the etcd. If it returns, it may take writes."}
		}
		return nil
	})
	if err != nil && len(cleared) > 0 {
		return nil, fmt.Errorf("%w. The rollback may end all the same: see okapi follow status", err)
	}
	return cleared, err
}

// cancelUndo lets clients go on here, and stops the writes at the etcd again. It records how far the etcd has come.
func (f *Follower) cancelUndo(ctx context.Context, a *follow.ActiveAttempt) error {
	now := f.o.followed()
	if now.Phase == command.GivenBack {
		if err := f.setPhase(ctx, a, command.GivingBack); err != nil {
			return fmt.Errorf("let clients write here: %w", err)
		}
	}
	end := &command.FollowEtcd{Revision: now.Revision, Term: a.Term}
	if a.IsInherited() { // The etcd may be in production again. checkReplaced reports that it takes writes.
		return f.endUndo(ctx, end, math.MaxInt64)
	}
	source, _, err := f.connect(ctx)
	if errors.Is(err, errOtherEtcd) || err != nil && a.GivenUp {
		return f.endUndo(ctx, end, math.MaxInt64) // If that etcd comes back, checkReplaced reports it.
	}
	if err != nil {
		return fmt.Errorf("stop the writes at the etcd (if it is lost for good, run okapi follow resume etcd): %w", err)
	}
	defer source.close()
	if err := source.stopWrites(ctx, a.Fence); err != nil {
		return err
	}
	revision, err := source.revision(ctx)
	if err != nil {
		return fmt.Errorf("read the revision of the etcd: %w", shorten(err))
	}
	foreign, err := f.hasForeignWrites(ctx, source, revision, a.Reached)
	if err != nil {
		return fmt.Errorf("compare the keys of the etcd: %w", err)
	}
	if !foreign && a.Failure != errForeignWrites.Error() { // Otherwise status and the next attempt must find these writes.
		end.Revision = revision
	} else if a.Reached < revision {
		end.Revision = max(end.Revision, a.Reached)
	}
	return f.endUndo(ctx, end, revision)
}

// endUndo ends a failed undo that has written nothing beyond a revision.
func (f *Follower) endUndo(ctx context.Context, end *command.FollowEtcd, upTo int64) error {
	f.o.Member.Read(func(v state.View) { upTo = min(upTo, v.Revision()) })
	if err := f.o.Records.Set(follow.InTerm(ctx, end.Term), func(r *follow.Record) { r.UndoneUpTo = upTo }); err != nil {
		return err
	}
	return follow.Propose(ctx, f.o.Member, end)
}

// undoDoubt returns a sentence to append to a report of writes at the replaced etcd, if some may be those of okapi.
func (f *Follower) undoDoubt() string {
	if upTo := f.o.Records.Load().UndoneUpTo; upTo > f.o.followed().Revision {
		return fmt.Sprintf(". Writes up to revision %d may be old values from a failed rollback: compare them with okapi log before you copy them", upTo)
	}
	return ""
}

// hasForeignWrites reports whether the keys of an etcd are not those that this cluster has sent.
func (f *Follower) hasForeignWrites(ctx context.Context, source *etcdSource, revision, reached int64) (bool, error) {
	var floor, newest int64
	f.o.Member.Read(func(v state.View) { floor, newest = v.Log(false).Floor(), v.Revision() })
	switch sent := f.o.followed().Revision; {
	case revision == sent || revision > newest:
		return revision > newest, nil
	case revision < floor:
		return f.hasForeignKeys(ctx, source, max(sent, reached), floor)
	}
	err := f.compare(ctx, source, revision)
	if errors.Is(err, errKeysDiffer) {
		return true, nil
	}
	return false, err
}

// hasForeignKeys is hasForeignWrites for an etcd within compacted history. A key that has changed after the revision
// sent counts as foreign, unless this cluster had it at its compaction, with that write or a later one.
func (f *Follower) hasForeignKeys(ctx context.Context, source *etcdSource, sent, compacted int64) (bool, error) {
	for from := []byte{0}; ; {
		var page *pb.RangeResponse
		err := source.Request(ctx, func(ctx context.Context) (err error) {
			page, err = pb.NewKVClient(source).Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: []byte{0}, Limit: pageKeys, KeysOnly: true})
			return err
		})
		if err != nil || len(page.Kvs) == 0 {
			return false, shorten(err)
		}
		for _, kv := range page.Kvs {
			var here state.RangeResult
			f.o.Member.Read(func(v state.View) {
				v.Range(&command.Caller{}, &command.Range{Key: string(kv.Key), Revision: compacted}, &here)
			})
			if kv.ModRevision > sent && (len(here.KVs) == 0 || here.KVs[0].CreateRevision != kv.CreateRevision || here.KVs[0].ModRevision < kv.ModRevision) {
				return true, nil
			}
			from = append(kv.Key, 0)
		}
	}
}
