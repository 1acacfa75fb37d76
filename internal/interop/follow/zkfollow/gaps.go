package zkfollow

import (
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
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

// mayHideGap reports whether a transaction from the leader's log begins an epoch, without proof that the copy has all
// of the last one. Only a matching digest is proof. Call it when all earlier transactions are applied.
func (w *writer) mayHideGap(c *command.Replay) bool {
	if c.Zxid>>32 == w.last>>32 || w.pinged || ReadsFiles(w.servers) {
		return false
	}
	checksum, code := w.tryReplay(c)
	return code != state.OK || !c.HasDigest || checksum != c.Digest
}

// mayEndInGap reports whether the catch-up from the log may lack its end. ZooKeeper 3.5 then sends less than it has
// announced. 3.4, which names no servers, announces too little if it has truncated its log in an epoch between.
func (w *writer) mayEndInGap(newLeader *quorum.Event) bool {
	skipsEpoch := w.f.epoch.Load() > w.last>>32+1
	return w.last != 0 && (w.last < newLeader.Zxid || len(newLeader.Data) == 0 && skipsEpoch)
}
