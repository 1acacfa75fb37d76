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

// deferredMax limits the refused requests that wait for a digest.
const deferredMax = 1000

// received returns the zxid of the last transaction that was proposed or deferred.
func (w *writer) received() int64 {
	if len(w.deferred) == 0 {
		return w.last
	}
	return w.deferred[len(w.deferred)-1].Zxid
}

// hasGap reports whether the zxid of the next transaction shows a gap. Servers that have followed another okapi
// have got its snapshot.
func (w *writer) hasGap(next int64) bool {
	replaced := state.Following{ReplacedAt: w.last}
	return !ReadsFiles(w.servers) && (!state.FollowsZxid(w.received(), next) || next>>32 >= replaced.FirstOwnEpoch())
}

// needsDigest reports whether a transaction of the catch-up would move the copy to a new epoch. Only a matching
// digest proves that the copy has all of the last one.
func (w *writer) needsDigest(c *command.Replay) bool {
	isLive := w.pinged || w.pastLog && w.afterElection
	return c.Zxid>>32 != w.last>>32 && !isLive && !ReadsFiles(w.servers)
}

// awaitsDigest reports whether a transaction must wait for the digest of a later one. A refused request has none.
func (w *writer) awaitsDigest(c *command.Replay) bool {
	return w.needsDigest(c) && !c.HasDigest && len(c.Changes) == 0 && len(w.deferred) < deferredMax
}

// matchesDigest reports whether a transaction has the digest that the copy would get. Call it when all earlier changes
// are applied.
func (w *writer) matchesDigest(c *command.Replay) bool {
	checksum, code := w.tryReplay(c)
	return code == state.OK && c.HasDigest && checksum == c.Digest
}

// mayEndInGap reports whether the catch-up from the log may lack its end. ZooKeeper 3.5 then sends less than it has
// announced. 3.4, which names no servers, announces too little if it has truncated its log in an epoch between.
func (w *writer) mayEndInGap(newLeader *quorum.Event) bool {
	skipsEpoch := w.f.epoch.Load() > w.last>>32+1
	return w.last != 0 && (w.last < newLeader.Zxid || len(newLeader.Data) == 0 && skipsEpoch)
}
