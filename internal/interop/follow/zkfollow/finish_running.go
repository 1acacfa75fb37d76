package zkfollow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// liveConnection is the connection on which the transactions of the ZooKeeper come.
type liveConnection struct {
	source *quorum.Observer
	// synced gets the zxid of the last transaction before the answer to a sync. Everything up to it is applied.
	synced chan int64
}

// setLive notes the connection; nil for none, and for the files of a single server.
func (f *Follower) setLive(source eventSource) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.live = nil
	if o, is := source.(*quorum.Observer); is {
		f.live = &liveConnection{o, make(chan int64, 1)}
	}
}

// synced handles the answer to a sync.
func (w *writer) synced(ctx context.Context) error {
	if err := w.proposer.Settle(ctx); err != nil {
		return err
	}
	w.f.mu.Lock()
	defer w.f.mu.Unlock()
	if w.f.live != nil && w.copying == nil {
		select {
		case w.f.live.synced <- w.last:
		default: // Nobody waits for it any more.
		}
	}
	return nil
}

const (
	// quietRounds is how many syncs in a row must bring nothing new, with quietInterval between them. Meanwhile the
	// last requests from all members of this cluster arrive. quietMax limits the time for that.
	quietRounds   = 3
	quietInterval = 10 * time.Millisecond
	quietMax      = 3 * time.Second
)

// replaceRunning takes over from a ZooKeeper that runs. All its clients must have moved to this cluster. They stay
// connected, and their requests wait meanwhile.
func (f *Follower) replaceRunning(ctx context.Context, a *follow.ActiveAttempt) (paused time.Duration, err error) {
	var began time.Time
	err = a.InTurn(
		func() error { return f.checkUnused(ctx) },
		func() error { return a.Begin(ctx) },
		func() error { began = time.Now(); return f.setPhase(ctx, a, command.TakingOver) },
		func() error { return f.awaitHeld(ctx) },
		func() error { return f.awaitQuiet(ctx) },
		func() error { return f.awaitHeld(ctx) }, // Sessions may have begun meanwhile.
		// An older member drops this field when it names its sessions, so it comes after that.
		func() error { return a.Note(ctx, func(state.View) { a.SourceRuns = true }) },
		func() error { return f.checkUnused(ctx) },
		func() error { return follow.InTurn(f.checkVerified, func() error { return f.takeOver(ctx, a) }) }, // okapi may have reconnected.
	)
	if err != nil {
		return 0, err
	}
	paused = time.Since(began)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status = Status{Unstopped: true}
	if f.live != nil {
		_ = f.live.source.Close() // Nothing more is needed from there.
	}
	return paused, nil
}

// storeHeldAll stores what a takeover from a running ZooKeeper has shown: all sessions have moved, and none has
// written there. The leader that has made it may be gone.
func (f *Follower) storeHeldAll(ctx context.Context, replacedAt int64) error {
	return f.o.Records.Set(ctx, func(r *follow.Record) {
		r.Checked, r.HeldAllAt = max(r.Checked, max(replacedAt, r.LastEpoch<<32)+r.Sessions), replacedAt
	})
}

// awaitHeld waits until a member holds back the requests of each session.
func (f *Follower) awaitHeld(ctx context.Context) error {
	err := f.awaitNamed(ctx, func(r *follow.Record) []int64 { return r.Cutover.Held })
	if !f.o.following().TakesOver {
		return errors.New("okapi has copied its znodes again meanwhile")
	}
	return err
}

// awaitQuiet waits until this cluster has every transaction of the ZooKeeper, and no more come.
func (f *Follower) awaitQuiet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quietMax)
	defer cancel()
	for last, rounds := int64(0), 0; rounds < quietRounds; {
		f.mu.Lock()
		live := f.live
		f.mu.Unlock()
		if live == nil {
			return errors.New("okapi has lost the connection to its leader")
		}
		select {
		case <-live.synced: // the late answer for an earlier Attempt
		default:
		}
		if err := live.source.Send(syncPacket()); err != nil {
			return fmt.Errorf("ask its leader: %w", err)
		}
		select {
		case zxid := <-live.synced:
			if rounds++; zxid != last {
				last, rounds = zxid, 0
			}
		case <-ctx.Done():
			return errors.New("it does not answer, or something else still writes there")
		}
		time.Sleep(quietInterval)
	}
	return nil
}
