package etcdfollow

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// writer proposes what an etcd has sent on one connection.
type writer struct {
	f        *Follower
	servers  []string
	source   *etcdSource
	proposer *follow.Proposer
	waiting  *follow.Spool
	// needsCopy says that a snapshot has to be copied first. It must have everything up to the revision watchedAfter,
	// because the watch begins after that.
	needsCopy    bool
	watchedAfter int64
	// term is that of this member as the leader.
	term uint64
	// position is the revision up to which everything was proposed.
	position int64
	// polls are the etcdRevision events beyond position, the oldest first.
	polls []follow.SpoolEvent
	// leases are those that were granted here. For each it has the revision up to which everything was proposed then.
	leases map[int64]int64
	// ended are those that had ended at the etcd when they were granted here. revokeEnded has left endedKept of them.
	ended     []int64
	endedKept int
	// listed is the newest list of the etcd's leases, until the keys are that far; nil if there is none.
	listed *pb.LeaseLeasesResponse
	// compacted is the revision of a compaction that is not repeated here yet; 0 if there is none.
	compacted int64
}

// run copies a snapshot if that is needed, and then proposes all changes until the connection ends.
func (w *writer) run(ctx context.Context) error {
	if w.needsCopy {
		if err := w.copy(ctx); err != nil {
			return err
		}
		if err := w.f.checkUsers(ctx, w.source); err != nil { // Those of the snapshot may be outdated by now.
			return err
		}
	}
	if err := w.f.o.Records.SetServers(ctx, w.servers); err != nil {
		return err
	}
	return w.waiting.Each(ctx, w.handle)
}

// handle handles one event.
func (w *writer) handle(ctx context.Context, e *follow.SpoolEvent) error {
	if err := w.f.awaitUsers(ctx); err != nil {
		return err
	}
	if e.Type != etcdWatched && w.f.o.followed().Phase != command.Following {
		return errTakenOver
	}
	switch e.Type {
	case etcdWatched:
		var r pb.WatchResponse
		if err := proto.Unmarshal(e.Data, &r); err != nil {
			return err
		}
		defer w.passPolls()
		return w.replay(ctx, &r)
	case etcdLeases:
		w.listed = new(pb.LeaseLeasesResponse)
		if err := proto.Unmarshal(e.Data, w.listed); err != nil {
			return err
		}
	case etcdCompacted:
		w.compacted = e.Position
	case etcdRevision:
		if !w.f.o.Member.Leads() {
			return follow.ErrNotLeading
		}
		w.f.setStatus(func(s *Status) { s.Sent = e.Position })
		w.polls = append(w.polls[:min(len(w.polls), pollsMax-1)], *e)
		w.passPolls()
		if err := w.proposer.Problem(); err != nil {
			return err
		}
		w.f.endStall(ctx)
	}
	if w.compacted > 0 && w.compacted <= w.position {
		revision := w.compacted
		w.compacted = 0
		if err := w.compact(ctx, revision); err != nil {
			return err
		}
	}
	if w.listed != nil && w.listed.Header.GetRevision() <= w.position {
		return w.copyLeases(ctx)
	}
	return nil
}

// pollsMax limits writer.polls. Beyond it, the status overstates the lag.
const pollsMax = 600

// passPolls dates the copy by the polls that it has reached. They overtake the changes that wait at the etcd.
func (w *writer) passPolls() {
	for ; len(w.polls) > 0 && w.polls[0].Position <= w.position; w.polls = w.polls[1:] {
		w.f.setStatus(func(s *Status) { s.At = w.polls[0].AddedAt })
	}
}

// compact compacts the copy as the etcd was compacted. Otherwise its history would grow as long as it follows.
func (w *writer) compact(ctx context.Context, revision int64) error {
	return w.proposer.Submit(ctx, &command.Compact{Revision: revision}, func(code state.Code) error {
		if code == state.Compacted {
			return nil
		}
		return follow.ExpectOK(code)
	})
}

// replay proposes the changes of a watch, a command for each revision.
func (w *writer) replay(ctx context.Context, r *pb.WatchResponse) error {
	switch {
	case r.CompactRevision != 0:
		return errEtcdCompacted
	case r.Canceled:
		return fmt.Errorf("the etcd has ended the watch: %s", r.CancelReason)
	}
	for events := r.Events; len(events) > 0; {
		revision := events[0].Kv.ModRevision
		n := slices.IndexFunc(events, func(e *mvccpb.Event) bool { return e.Kv.ModRevision != revision })
		if n < 0 {
			n = len(events)
		}
		if revision > w.position {
			versions := make([]command.KeyVersion, n)
			for i, e := range events[:n] {
				versions[i] = versionOf(e.Kv, e.Type == mvccpb.Event_DELETE)
			}
			if err := w.propose(ctx, revision, versions); err != nil {
				return err
			}
		}
		events = events[n:]
	}
	return nil
}

func versionOf(kv *mvccpb.KeyValue, deleted bool) command.KeyVersion {
	return command.KeyVersion{
		Key: string(kv.Key), Value: kv.Value, Deleted: deleted,
		Revision: kv.ModRevision, Created: kv.CreateRevision, Version: kv.Version, Lease: kv.Lease,
	}
}

// propose proposes versions of keys, after which the copy has everything up to a revision.
func (w *writer) propose(ctx context.Context, revision int64, versions []command.KeyVersion) error {
	if err := w.revokeEnded(ctx); err != nil {
		return err
	}
	for i := range versions {
		if err := w.grant(ctx, versions[i].Lease); err != nil {
			return err
		}
	}
	c := &command.ReplayKeys{After: w.position, Revision: revision, Versions: versions, Term: w.term}
	w.position = revision
	err := w.proposer.Submit(ctx, c, follow.ExpectOK)
	if errors.Is(err, command.TooLarge) {
		return errLargeRevision
	}
	return err
}

// endedThereTTL is the TTL in seconds of a lease that has ended at the etcd when a key that had it is copied.
// copyLeases ends it here too.
const endedThereTTL = 60

// grant grants a lease unless it is known.
func (w *writer) grant(ctx context.Context, id int64) error {
	if _, known := w.leases[id]; known || id == 0 {
		return nil
	}
	_, ttl, err := w.source.lease(ctx, id)
	if err != nil {
		return shorten(err)
	}
	if ttl <= 0 {
		ttl, w.ended = endedThereTTL, append(w.ended, id)
	}
	return w.grantFor(ctx, id, ttl)
}

func (w *writer) grantFor(ctx context.Context, id, ttl int64) error {
	w.leases[id] = w.position
	return w.proposer.Submit(ctx, &command.LeaseGrant{ID: id, TTL: ttl}, func(code state.Code) error {
		switch code {
		case state.LeaseExists: // A former leader has granted it.
			return nil
		case state.NoSpace:
			return errQuota
		}
		return follow.ExpectOK(code)
	})
}

// endedBatch is how many ended leases revokeEnded waits for. Each batch pauses the copy until all is applied.
const endedBatch = 256

// revokeEnded revokes the ended leases that have no keys. A long history can name more of them than --max-leases
// allows, and copyLeases runs only at its end.
func (w *writer) revokeEnded(ctx context.Context) error {
	if len(w.ended) < w.endedKept+max(endedBatch, w.endedKept/8) {
		return nil
	}
	if err := w.revokeUnused(ctx, w.ended); err != nil {
		return err
	}
	w.ended = slices.DeleteFunc(w.ended, func(id int64) bool { _, stays := w.leases[id]; return !stays })
	w.endedKept = len(w.ended)
	return nil
}

// copyLeases makes the leases here those of the newest list. The list may be older than what was proposed here, so a
// lease that came later stays. So does one that still has keys: the etcd takes an ended lease from its list a moment
// before its keys are deleted.
func (w *writer) copyLeases(ctx context.Context) error {
	there := make(map[int64]struct{}, len(w.listed.Leases))
	for _, l := range w.listed.Leases {
		there[l.ID] = struct{}{}
		if err := w.grant(ctx, l.ID); err != nil {
			return err
		}
	}
	if err := w.noteUnlisted(ctx); err != nil {
		return err
	}
	at := w.listed.Header.GetRevision()
	w.listed, w.ended, w.endedKept = nil, nil, 0
	var unlisted []int64
	for id, since := range w.leases { // in any order: each is a command of its own
		if _, is := there[id]; !is && since <= at {
			unlisted = append(unlisted, id)
		}
	}
	return w.revokeUnused(ctx, unlisted)
}

// revokeUnused revokes those of these leases that are not in use.
func (w *writer) revokeUnused(ctx context.Context, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	if err := w.proposer.Settle(ctx); err != nil { // A command under way can attach a key.
		return err
	}
	for _, id := range ids {
		if stays, err := w.isInUse(ctx, id); err != nil {
			return err
		} else if stays {
			continue
		}
		delete(w.leases, id)
		err := w.proposer.Submit(ctx, &command.LeaseRevoke{ID: id}, func(code state.Code) error {
			if code == state.LeaseNotFound { // A former leader has ended it.
				return nil
			}
			return follow.ExpectOK(code)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// noteUnlisted notes the leases that a client has got here, and that have ended at the etcd before any list had them.
func (w *writer) noteUnlisted(ctx context.Context) error {
	for id := range leaseTTLs(w.f.o.Member) { // in any order: they are a set
		if _, known := w.leases[id]; known {
			continue
		}
		_, ttl, err := w.source.lease(ctx, id)
		if err != nil {
			return shorten(err)
		}
		if ttl <= 0 {
			w.leases[id] = w.position
		}
	}
	return nil
}

// isInUse reports whether a lease must stay, although a list lacks it. A grant has no revision, so a lease of a
// snapshot may be newer than the list. Its znodes are only here, so the etcd has to confirm its end. After a
// cutover, the cluster grants leases that no list has.
func (w *writer) isInUse(ctx context.Context, id int64) (bool, error) {
	var here state.Lease
	var now state.FollowedEtcd
	w.f.o.Member.Read(func(v state.View) { here, _ = v.Lease(id); now = v.FollowedEtcd() })
	if stays := here.Keys > 0 || !now.IsCopy(); stays || here.Ephemerals == 0 {
		return stays, nil
	}
	_, ttl, err := w.source.lease(ctx, id)
	return ttl > 0, shorten(err)
}
