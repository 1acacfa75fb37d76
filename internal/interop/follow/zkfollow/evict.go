package zkfollow

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A replaced ZooKeeper has the sessions of the cutover until they expire, also after a restart. It refuses only clients
// that have seen a later zxid, and clients take none from pings. So an idle client can resume its session there, and
// keep a lock that okapi gives away. okapi evicts such a client: it closes its session at that ZooKeeper. See ADR 36.
//
// Invariant: okapi closes a session only if its client has been at this cluster since the cutover, and only at a
// ZooKeeper that has never followed okapi, and has shown no write of a client.

// evictionBatch is how many sessions are closed in one step.
const evictionBatch = 1000

// evict closes the absent sessions at a replaced ZooKeeper. Call it when that has sent all its transactions, without a
// write. After a failure, the next call goes on.
func (f *Follower) evict(ctx context.Context, servers []string, cutover *state.Following) {
	sessions, term := f.movedSessions(cutover)
	defer f.checkedIn.Store(term)
	if len(sessions) == 0 || cutover.ReplacedAt <= 1 || f.o.Records.Flags().ReadOnly { // 1 stands for no cutover.
		return
	}
	ctx, cancel := context.WithTimeout(ctx, follow.AskTimeout)
	defer cancel()
	var closed int
	var err error
	where := foldersOf(servers)
	// A new leader has heard no client yet. It does not wait for that if the ZooKeeper has restarted.
	if hasRestarted := where != nil || f.epoch.Load() > cutover.ReplacedAt>>32; !hasRestarted || f.checkedIn.Load() == term {
		sessions, err = f.absent(ctx, sessions)
	}
	switch {
	case len(sessions) == 0:
	case where != nil:
		closed, err = f.evictAsClient(ctx, where, cutover, sessions)
	default:
		closed, err = f.evictAsObserver(ctx, servers, cutover, sessions)
	}
	if closed > 0 {
		f.o.Log.Warn("okapi has closed sessions at the replaced ZooKeeper, because their clients may have gone back there", "sessions", closed)
	}
	if err != nil {
		f.o.Log.Debug("okapi has not closed all absent sessions at the replaced ZooKeeper", "reason", err)
	}
}

// movedSessions returns the sessions whose clients have been at this cluster since the cutover, and that the ZooKeeper
// may still have. It also returns the present term.
func (f *Follower) movedSessions(cutover *state.Following) (moved []state.Session, term uint64) {
	evicted := map[int64]bool{}
	f.o.Member.Read(func(v state.View) {
		record, _ := f.o.Records.In(v)
		term = follow.TermOf(v)
		for _, s := range v.Sessions() {
			switch {
			case f.observed.evicted[s.ID]:
				evicted[s.ID] = true
			case s.Generation > 1, record.HeldAllAt == cutover.ReplacedAt: // A copy counts no connections.
				moved = append(moved, s)
			}
		}
	})
	f.observed.evicted = evicted // Sessions that have ended are forgotten.
	return moved, term
}

// absent returns the sessions that have been silent for half their timeout. Clients ping at each third of it. The
// others stay at the ZooKeeper: a client that finds its session closed there opens a new one, and remains.
func (f *Follower) absent(ctx context.Context, sessions []state.Session) (absent []state.Session, err error) {
	ids := make([]int64, len(sessions))
	for i, s := range sessions {
		ids[i] = s.ID
	}
	left, err := f.o.TimesLeft(ctx, ids)
	for i, ms := range left {
		if ms < int64(sessions[i].TimeoutMS/2) {
			absent = append(absent, sessions[i])
		}
	}
	return absent, err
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
	for _, s := range sessions {
		conn, err := f.o.Dial(ctx, where.clients)
		if err != nil {
			return closed, err
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // CloseSession returns the error.
		resume := jute.ConnectRequest{SessionID: s.ID, Password: s.Password[:], TimeoutMS: s.TimeoutMS}
		found, err := zkclient.CloseSession(conn, &resume, cutover.FirstOwnEpoch()<<32)
		stop()
		if err := errors.Join(err, conn.Close()); err != nil {
			return closed, err
		}
		if f.observed.evicted[s.ID] = true; found {
			closed++
		}
	}
	return closed, nil
}
