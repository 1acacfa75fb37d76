package zkfollow

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// A ZooKeeper that was restored from a backup does not continue the copy, which may be the only one of later writes.
// Each connection looks for the signs before it changes the copy. Those in a snapshot are in copy.go.

// errNotApplied ends a connection to a busy leader. It informs observers of a transaction before it applies it, and
// until then it tells a new connection to truncate.
var errNotApplied = errors.New("the ZooKeeper's leader has not applied its last transactions yet")

// errNewEpoch ends the reading of files, so that the next connection compares the logs with the copy. A backup may have
// been copied over them: the first zxid of an epoch follows any other.
var errNewEpoch = errors.New("the server has begun a new epoch")

// deposedPings is how many pings a leader of an older epoch gets to step down. It checks its quorum before every second
// one. If it is cut off, it can need longer.
const deposedPings = 3

// lacksCopy reports whether the leader lacks the end of the copy. pinged is the zxid of its last proposal. An
// ObserverMaster pings with 0 until it has forwarded one.
func (w *writer) lacksCopy(pinged int64) bool {
	return w.truncated || pinged != 0 && pinged>>32 < w.copied>>32
}

// judgeLeader handles a ping of a leader that lacks the end of the copy. It returns nil while that leader may be a
// deposed one, which has yet to notice.
func (w *writer) judgeLeader(pinged int64) error {
	w.lackingPings++
	switch {
	case pinged>>32 == w.copied>>32 && pinged >= w.copied:
		return errNotApplied
	case pinged>>32 < w.copied>>32 && w.lackingPings < deposedPings:
		return nil
	}
	return errOtherHistory
}

// checkFirst returns a verdict if a transaction is for another tree. A restored ZooKeeper can use the zxids of the copy
// again, and its leader then just sends what follows them. It checks the first change of a connection, and the first
// digest. A refused request has neither.
func (w *writer) checkFirst(ctx context.Context, c *command.Replay) error {
	if w.sawDigest || !c.HasDigest && (w.sawChange || len(c.Changes) == 0) {
		return nil
	}
	if err := w.proposer.Settle(ctx); err != nil {
		return err
	}
	verdict := errOtherHistory
	if w.sawChange {
		verdict = follow.ErrForeignChange
	}
	w.sawChange, w.sawDigest, w.unproven, c.Term = true, c.HasDigest, false, w.term
	var checksum, differsSince int64
	var code state.Code
	w.f.o.Member.Read(func(v state.View) {
		differsSince = v.Following().DiffersSince
		checksum, code = v.TryReplay(c)
	})
	switch {
	case code == state.Stale:
		return refusal(c, code)
	case code == state.OK && c.HasDigest && checksum == c.Digest:
		return w.f.o.Records.Set(ctx, func(r *follow.Record) { r.DigestDiffered = false })
	case w.hasCopied, differsSince != 0: // The copy is wrong, and not the ZooKeeper.
		return nil
	case code != state.OK, c.HasDigest && !w.f.o.Records.Load().DigestDiffered:
		return verdict
	}
	w.unproven = !w.pinged
	return nil
}
