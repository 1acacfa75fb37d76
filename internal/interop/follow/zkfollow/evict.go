package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A replaced ZooKeeper has the sessions of the cutover until they expire, also after a restart. It refuses only clients
// that have seen a later zxid, and clients take none from pings. So an idle client can resume its session there, and
// keep a lock that okapi gives away. okapi evicts such clients: it closes this cluster's sessions at that ZooKeeper.
// It closes them all at once, because the end of one would pass its lock to another. See ADR 36.
//
// Invariant: okapi closes sessions only after clients have moved to this cluster, and only at a ZooKeeper that has
// never followed okapi, and has shown no write of a client.

// evictionBatch is how many sessions are closed in one step.
const evictionBatch = 1000

// evictor runs an eviction once a source has sent all its transactions. A leader's ping does not show that: it may
// have waited behind a slow eviction, with a write behind it. The answer to a sync does.
type evictor struct {
	source    eventSource
	evict     func()
	isSyncing bool
}

// request asks for an eviction. Call synced when the leader has answered.
func (e *evictor) request() {
	if leader, isEnsemble := e.source.(*quorum.Observer); !isEnsemble {
		e.evict()
	} else if !e.isSyncing {
		e.isSyncing = leader.Send(syncPacket()) == nil // Next returns the error.
	}
}

func (e *evictor) synced() {
	e.isSyncing = false
	e.evict()
}

// evict closes the sessions at a replaced ZooKeeper, if a client may have gone back there. Call it when that has sent
// all its transactions, without a write. After a failure, the next call goes on.
func (f *Follower) evict(ctx context.Context, servers []string, cutover *state.Following) {
	sessions, term := f.unevicted()
	defer f.checkedIn.Store(term)
	ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
	defer cancel()
	where := foldersOf(servers)
	hasRestarted := where != nil || f.epoch.Load() > max(cutover.ReplacedAt>>32, f.o.Records.Load().LastEpoch)
	switch moved := f.moved(sessions, cutover, hasRestarted); {
	case len(sessions) == 0, f.o.Records.Flags().ReadOnly:
		return
	case f.observed.isEvicting:
	case len(moved) == 0:
		return
	case hasRestarted && f.checkedIn.Load() != term: // A new leader has heard no client yet.
	case !f.missesAny(ctx, moved):
		return
	}
	f.sortWaitersFirst(sessions)
	var closed int
	var err error
	if where != nil {
		closed, err = f.evictAsClient(ctx, where, cutover, sessions)
	} else {
		closed, err = f.evictAsObserver(ctx, servers, cutover, sessions)
	}
	if closed > 0 {
		f.o.Log.Warn("okapi has closed sessions at the replaced ZooKeeper, because clients may have gone back there", "sessions", closed)
	}
	if err != nil && !f.observed.isEvicting {
		f.o.Log.Warn("okapi has not closed all sessions at the replaced ZooKeeper, so its clients may keep their locks: stop it", "reason", err)
	}
	f.observed.isEvicting = err != nil
}

// unevicted returns the sessions of this cluster that the ZooKeeper may still have, and the present term.
func (f *Follower) unevicted() (sessions []state.Session, term uint64) {
	f.o.Member.Read(func(v state.View) { sessions, term = v.Sessions(), follow.TermOf(v) })
	evicted := map[int64]bool{}
	sessions = slices.DeleteFunc(sessions, func(s state.Session) bool {
		if f.observed.evicted[s.ID] {
			evicted[s.ID] = true
		}
		return evicted[s.ID]
	})
	f.observed.evicted = evicted // Sessions that have ended are forgotten.
	return sessions, term
}

// moved returns the sessions whose clients are known to have used this cluster in place of the ZooKeeper. Without
// these, the operator may have given up the cutover.
func (f *Follower) moved(sessions []state.Session, cutover *state.Following, hasRestarted bool) []state.Session {
	switch {
	case cutover.ReplacedAt <= follow.NoCutover:
		return nil
	case f.o.Records.Load().HeldAllAt == cutover.ReplacedAt:
		return sessions
	case !hasRestarted: // It has only seemed to stop, and may still be in use.
		return nil
	}
	return slices.DeleteFunc(slices.Clone(sessions), func(s state.Session) bool { return s.Generation == 1 }) // A copy counts no connections.
}

// sortWaitersFirst sorts sessions by their newest ephemeral znode, in descending order. A waiter's znode is newer than
// that of the lock's holder, so it usually does not see the holder end. Sessions without one come first.
func (f *Follower) sortWaitersFirst(sessions []state.Session) {
	newest := map[int64]int64{}
	for batch := range slices.Chunk(sessions, evictionBatch) {
		f.o.Member.Read(func(v state.View) {
			for _, s := range batch {
				for _, path := range v.Ephemerals(s.ID) {
					z, _ := v.ZnodeAt(path) // It exists.
					newest[s.ID] = max(newest[s.ID], z.Czxid)
				}
			}
		})
	}
	rank := func(s state.Session) int64 { return cmp.Or(newest[s.ID], math.MaxInt64) }
	slices.SortStableFunc(sessions, func(a, b state.Session) int { return cmp.Compare(rank(b), rank(a)) })
}

// missesAny reports whether a session has been silent for half its timeout. Clients ping at each third of it. Until
// then, okapi closes nothing: a client that finds its session closed at the ZooKeeper opens a new one there, and stays.
func (f *Follower) missesAny(ctx context.Context, sessions []state.Session) bool {
	ids := make([]int64, len(sessions))
	for i, s := range sessions {
		ids[i] = s.ID
	}
	left, _ := f.o.TimesLeft(ctx, ids) // The next ping tries again.
	for i, ms := range left {
		if ms >= 0 && ms < int64(sessions[i].TimeoutMS/2) {
			return true
		}
	}
	return false
}

// evictAsObserver closes sessions at the leader of an ensemble.
func (f *Follower) evictAsObserver(ctx context.Context, servers []string, cutover *state.Following, sessions []state.Session) (closed int, err error) {
	const id = observerID - 1 // No Forwarder uses it after a cutover.
	_, leader, err := findLeader(ctx, f.o.open, candidates(servers, f.o.listed()), id, newestZxid)
	if err != nil {
		return 0, err
	}
	defer leader.Close()
	defer context.AfterFunc(ctx, func() { _ = leader.Close() })() // Next returns the error.
	if _, err := awaitEvent(leader, quorum.TypeUpToDate); err != nil || leader.Epoch >= cutover.FirstOwnEpoch() {
		return 0, err
	}
	for batch := range slices.Chunk(sessions, evictionBatch) {
		n, err := closeAtLeader(leader, batch)
		if closed += n; err != nil {
			return closed, err
		}
		for _, s := range batch {
			f.observed.evicted[s.ID] = true
		}
	}
	return closed, nil
}

// closeAtLeader closes those of the sessions that a leader has, and waits for the commit. It asks first, because each
// closeSession uses a zxid, and Record.Checked has only one for each session of the cutover.
func closeAtLeader(leader *quorum.Observer, sessions []state.Session) (closed int, err error) {
	for _, s := range sessions {
		if err := leader.Send(revalidatePacket(s.ID, s.TimeoutMS)); err != nil {
			return 0, err
		}
	}
	for range sessions {
		e, err := awaitEvent(leader, quorum.TypeRevalidate)
		if err != nil {
			return 0, err
		}
		id, lives, err := revalidated(e.Data)
		if lives {
			closed, err = closed+1, leader.Send(closeSessionPacket(id))
		}
		if err != nil {
			return 0, err
		}
	}
	if err := leader.Send(syncPacket()); err != nil {
		return 0, err
	}
	if _, err := awaitEvent(leader, quorum.TypeSync); err != nil {
		return 0, err
	}
	return closed, nil
}

// awaitEvent skips all events before the next one of a type.
func awaitEvent(leader *quorum.Observer, wanted quorum.PacketType) (e quorum.Event, err error) {
	for err == nil {
		switch e, err = leader.Next(); {
		case err != nil:
		case e.Type == wanted:
			return e, nil
		case e.Type == quorum.TypeSnapshot:
			err = leader.ReadSnapshot(io.Discard)
		case e.Type == quorum.TypePing:
			err = leader.AnswerPing(e.Zxid, nil)
		}
	}
	return e, err
}

// evictAsClient closes sessions at a standalone server, which has no port for observers. Its address may lead to okapi
// by now, or the server may follow okapi. The zxid shows both.
func (f *Follower) evictAsClient(ctx context.Context, where *folders, cutover *state.Following, sessions []state.Session) (closed int, err error) {
	if server, _ := where.runsAgain(ctx, f); server == "" {
		return 0, nil
	}
	var refusal error
	for _, s := range sessions {
		switch found, err := f.closeAsClient(ctx, where.clients, s, cutover.FirstOwnEpoch()<<32); {
		case errors.Is(err, zkclient.ErrRefused): // Another attempt would only renew the session.
			refusal = err
		case err != nil:
			return closed, err
		case found:
			closed++
		}
		f.observed.evicted[s.ID] = true
	}
	return closed, refusal
}

// closeAsClient is zkclient.CloseSession on a connection of its own.
func (f *Follower) closeAsClient(ctx context.Context, address string, s state.Session, zxidLimit int64) (found bool, err error) {
	conn, err := f.o.Dial(ctx, address)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // CloseSession returns the error.
	return zkclient.CloseSession(conn, &jute.ConnectRequest{SessionID: s.ID, Password: s.Password[:], TimeoutMS: s.TimeoutMS}, zxidLimit)
}
