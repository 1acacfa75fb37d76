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

// A ZooKeeper that was restored from a backup does not continue the copy, which may be the only one of later writes.
// Each connection looks for the signs before it changes the copy. This file has those in a stream of transactions.

// historyCheck is what one connection has learned about the ZooKeeper's history.
type historyCheck struct {
	// isShorter says that the leader lacks the end of the copy, so that nothing is copied from it. pings counts the
	// pings of such a leader.
	isShorter bool
	pings     int
	// sawChange and sawDigest say what checkFirst has checked.
	sawChange, sawDigest bool
	// unproven says that no digest has counted, and that the connection still catches up. A transaction that does not
	// fit is then a sign of a restore.
	unproven bool
	// unstored is the last change, until storeLastChange stores it. storedAt is when it last stored one.
	unstored follow.TransactionID
	storedAt time.Time
}

// errNotApplied ends a connection to a busy leader. It informs observers of a transaction before it applies it, and
// until then it tells a new connection to truncate.
var errNotApplied = errors.New("the ZooKeeper's leader has not applied its last transactions yet, or its AdminServer has restored it")

// errNewEpoch ends the reading of files, so that the next connection compares the logs with the copy. A backup may have
// been copied over them: the first zxid of an epoch follows any other.
var errNewEpoch = errors.New("the server has begun a new epoch")

// errUnknownEpoch is for a copy at the start of an epoch, which has the zxid of no transaction. ZooKeeper 3.4 tells
// it to truncate, where later versions send a snapshot.
var errUnknownEpoch = fmt.Errorf("the ZooKeeper's leader does not know the zxid of the copy: %w", errNeedsSnapshot)

// deposedPings is how many pings a leader of an older epoch gets to step down. It checks its quorum before every second
// one. If it is cut off, it can need longer.
const deposedPings = 3

// lacksCopy reports whether an event shows that the leader lacks the end of the copy. A ping has the zxid of its last
// proposal. An ObserverMaster pings with 0 until it has forwarded one.
func lacksCopy(e *quorum.Event, copied int64) bool {
	return e.Type == quorum.TypeTruncate || e.Type == quorum.TypePing && e.Zxid != 0 && e.Zxid>>32 < copied>>32
}

// judgeShorter handles an event of a leader that lacks the end of the copy. Only its pings tell why. It returns nil
// while that leader may be a deposed one, which has yet to notice.
func (h *historyCheck) judgeShorter(e *quorum.Event, copied int64) error {
	if e.Type == quorum.TypeTruncate && uint32(copied) == 0 {
		return errUnknownEpoch
	}
	if e.Type != quorum.TypePing {
		return nil
	}
	h.pings++
	switch {
	case e.Zxid>>32 == copied>>32 && e.Zxid >= copied:
		return errNotApplied
	case e.Zxid>>32 < copied>>32 && h.pings < deposedPings:
		return nil
	}
	return errOtherHistory
}

// checkFirst returns a verdict if a transaction is for another tree. A restored ZooKeeper can use the zxids of the copy
// again, and its leader then just sends what follows them. It checks the first change of a connection, and the first
// digest. A refused request has neither.
func (w *writer) checkFirst(ctx context.Context, c *command.Replay) error {
	h := &w.history
	if h.sawDigest || !c.HasDigest && (h.sawChange || len(c.Changes) == 0) {
		return nil
	}
	if err := w.proposer.Settle(ctx); err != nil {
		return err
	}
	if err := w.f.o.Records.Set(ctx, func(r *follow.Record) { r.SnapshotDiffers = r.SnapshotDiffers && !c.HasDigest }); err != nil {
		return err
	}
	verdict := errOtherHistory
	if h.sawChange {
		verdict = follow.ErrForeignChange
	}
	h.sawChange, h.sawDigest, h.unproven = true, c.HasDigest, false
	var differsSince int64
	w.f.o.Member.Read(func(v state.View) { differsSince = v.Following().DiffersSince })
	checksum, code := w.tryReplay(c)
	switch {
	case code == state.Stale, code == state.BadArguments: // A name that only ZooKeeper 3.4 allows fits no tree.
		return refusal(c, code)
	case code == state.OK && c.HasDigest && checksum == c.Digest:
		return w.f.o.Records.Set(ctx, func(r *follow.Record) { r.DigestDiffered = false })
	case w.hasCopied, differsSince != 0: // The copy is wrong, and not the ZooKeeper.
		return nil
	case code != state.OK, c.HasDigest && !w.f.o.Records.Load().DigestDiffered:
		return verdict
	}
	h.unproven = !w.pinged
	return nil
}
