package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A server that follows okapi loses its own data. So okapi must know its last zxid: okapi has sent that transaction to
// it, or has seen it at the replaced ZooKeeper. See ADR 40.

// ledServersMax limits Record.LedEpochs and Record.Sent. No ensemble has more servers.
const ledServersMax = 255

// Offer stores the epoch that an old server is offered. An ensemble that has run alone has begun a later epoch, which
// its servers show when they return. So okapi need not have seen it run.
func (f *Follower) Offer(ctx context.Context, id, accepted, offered int64) error {
	return f.o.Records.Update(ctx, func(v state.View, r *follow.Record) error {
		switch now := r.AtCutover(v.Following()); {
		case v.Level() < command.LevelFollowing: // A new cluster cannot check a zxid yet.
			return errors.New("the feature level is too low: all members must run")
		case len(now.Servers) == 0 || v.Level() < command.LevelLedEpochs:
		case r.LedEpochs[id] >= now.FirstOwnEpoch() && accepted > r.LedEpochs[id]:
			return quorum.ErrNewer
		case r.LedEpochs[id] > 0 || len(r.LedEpochs) < ledServersMax:
			r.LedEpochs = maps.Collect(maps.All(r.LedEpochs))
			r.LedEpochs[id] = max(r.LedEpochs[id], offered)
		}
		return nil
	})
}

// Admit returns quorum.ErrNewer unless the last zxid of a server is known. Otherwise it stores that the server gets
// the zxids of an epoch. Call end with the last one that was sent.
func (f *Follower) Admit(ctx context.Context, id, last, epoch int64) (end func(sent int64), err error) {
	var admitted follow.Sent
	err = f.o.Records.Update(ctx, func(v state.View, r *follow.Record) error {
		switch {
		case v.IsBeyondItsEpoch(last):
			return quorum.ErrNewer
		case id == quorum.OkapiID, last == newestZxid: // Another okapi protects its own data.
			return nil
		case v.Level() < command.LevelEpochEnds:
			return nil
		case !f.knows(v, r, id, last):
			return quorum.ErrNewer
		}
		admitted = follow.Sent{Connection: r.Sent[id].Connection + 1, Had: last, UpTo: state.LastOfEpoch(epoch << 32)}
		setSent(r, id, admitted)
		return nil
	})
	return func(sent int64) {
		_ = f.o.Records.Set(ctx, func(r *follow.Record) { // If it fails, the end of the epoch is the limit.
			if now, has := r.Sent[id]; has && now == admitted {
				now.UpTo = sent
				setSent(r, id, now)
			}
		})
	}, err
}

// Open returns the servers whose last connection has no recorded end.
func (f *Follower) Open() []int64 {
	r := f.o.Records.Load()
	return slices.Collect(maps.Keys(r.OpenConnections(r.OpenFrom)))
}

// CloseBefore stores that the connections of earlier epochs have timed out.
func (f *Follower) CloseBefore(ctx context.Context, epoch int64) error {
	return f.o.Records.Set(ctx, func(r *follow.Record) { r.OpenFrom = max(r.OpenFrom, epoch) })
}

// knows reports whether a server with this last zxid has no writes that okapi lacks.
func (f *Follower) knows(v state.View, r *follow.Record, id, last int64) bool {
	if last <= max(0, r.AtCutover(v.Following()).ReplacedAt) {
		return true
	}
	if sent, hasFollowed := r.Sent[id]; hasFollowed {
		return sent.Covers(last)
	}
	return last <= max(r.Checked, v.LastUnrecordedZxid())
}

func setSent(r *follow.Record, id int64, sent follow.Sent) {
	if _, has := r.Sent[id]; has || len(r.Sent) < ledServersMax {
		r.Sent = maps.Collect(maps.All(r.Sent))
		r.Sent[id] = sent
	}
}

// RejectNewer stores that an old server has returned with transactions of its own.
func (f *Follower) RejectNewer(ctx context.Context) {
	if f.hasReplaced() {
		f.o.Records.Reject(ctx, fmt.Errorf("%w. If this comes again, first move version-2 out of its dataDir and dataLogDir", errRanAlone))
	}
}

// resetAdmission prepares the Record for a cutover.
func (f *Follower) resetAdmission(v state.View, r *follow.Record) error {
	r.ReplacedAt, r.Checked, r.Observed, r.Sessions, r.LastEpoch, r.Sent = 0, 0, 0, 0, 0, nil
	if !ReadsFiles(r.Moved.Apply(v.Following().Servers)) { // A single server has stopped.
		r.Sessions, r.LastEpoch = int64(len(v.Sessions())), f.epoch.Load()
	}
	return nil
}
