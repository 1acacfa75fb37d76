package zkfollow

import (
	"errors"
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// A server that has caught up by a snapshot has a gap in its log. As the leader, it sends that log all the same
// (LearnerHandler.syncFollower). Zxids do not show a gap at the end of an epoch.

// errNeedsSnapshot ends a connection, so that the next one asks for a snapshot.
var errNeedsSnapshot = errors.New("okapi copies a snapshot")

var errLogGap = fmt.Errorf("the log of the ZooKeeper's leader may lack transactions: %w", errNeedsSnapshot)

// hasGap reports whether the zxid of the next transaction shows a gap. Servers that have followed another okapi
// have got its snapshot.
func (w *writer) hasGap(next int64) bool {
	replaced := state.Following{ReplacedAt: w.last}
	return !ReadsFiles(w.servers) && (!state.FollowsZxid(w.last, next) || next>>32 >= replaced.FirstOwnEpoch())
}

// mayHideGap reports whether a transaction from the leader's log begins an epoch, and nothing shows that the copy has
// all of the last one. A digest does, and so does an election that okapi has just seen begin.
func (w *writer) mayHideGap(c *command.Replay) bool {
	epochs := c.Zxid>>32 - w.last>>32
	if epochs == 0 || w.pinged || c.HasDigest || ReadsFiles(w.servers) {
		return false
	}
	return epochs > 1 || !w.followsElection
}

// hasSeenElection reports whether the last leader has just closed its connection, while the copy was up to date.
func (f *Follower) hasSeenElection() bool { return time.Since(f.wholeEndAt) < electionMax }
