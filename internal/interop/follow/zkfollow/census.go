package zkfollow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// heldMax is how long members may take to name their sessions.
const heldMax = time.Second

// ownSessions returns the sessions whose clients are at this member now.
func (f *Forwarder) ownSessions(l *link) []int64 {
	live := l.liveSessions()
	if len(live) == 0 || f.o.Connected == nil { // Without a session, the port for clients may not exist yet.
		return live
	}
	isConnected := f.o.Connected()
	own := slices.DeleteFunc(live, func(id int64) bool {
		_, isEdit := f.editSessions.Load(id)
		return !isConnected[id] && !isEdit
	})
	if len(own) < len(live) { // A connection learns its session a moment after the link.
		time.AfterFunc(quietInterval, l.wake)
	}
	return own
}

// reportSessions names the sessions of this member. If that fails, they count as clients of the ZooKeeper.
func (f *Forwarder) reportSessions(ctx context.Context, sessions []int64) {
	_ = f.o.Records.Set(ctx, func(r *follow.Record) {
		if r.Census != nil {
			r.Census = &follow.Census{Sessions: union(r.Census.Sessions, sessions)}
		}
	})
}

func union(a, b []int64) []int64 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// countSessions is awaitHeld for a rehearsal. It holds back no request.
func (f *Follower) countSessions(ctx context.Context) error {
	f.counting.Lock()
	defer f.counting.Unlock()
	defer f.endCensus(context.WithoutCancel(ctx))
	if err := f.o.Records.Set(ctx, func(r *follow.Record) { r.Census = &follow.Census{} }); err != nil {
		return fmt.Errorf("okapi cannot ask its members for their sessions: %w", err)
	}
	return f.awaitNamed(ctx, func(r *follow.Record) []int64 { return cmp.Or(r.Census, &follow.Census{}).Sessions })
}

func (f *Follower) endCensus(ctx context.Context) {
	_ = f.o.Records.Set(ctx, func(r *follow.Record) { r.Census = nil }) // The next connection tries again.
}

// awaitNamed waits until the members have named each session. A count of connections misses clients at other observers,
// and those that are about to connect again. Members of earlier releases name no sessions.
func (f *Follower) awaitNamed(ctx context.Context, named func(*follow.Record) []int64) error {
	ctx, cancel := context.WithTimeout(ctx, heldMax)
	defer cancel()
	for {
		var others []state.Session
		f.o.Member.Read(func(v state.View) {
			r, _ := f.o.Records.In(v)
			others = slices.DeleteFunc(v.Sessions(), func(s state.Session) bool {
				_, held := slices.BinarySearch(named(&r), s.ID)
				return held || v.Level() < command.LevelSourceNotes
			})
		})
		if len(others) == 0 {
			return nil
		}
		if !wait.Sleep(ctx, quietInterval) {
			return fmt.Errorf("it has sessions that are not at this cluster: %d, such as %#x. "+
				"A session also counts while it has a request under way, and from its client's crash until its timeout",
				len(others), uint64(others[0].ID))
		}
	}
}
