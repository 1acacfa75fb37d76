package replica

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// notServingInterval is how long a member may take to serve before it logs what it waits for.
const notServingInterval = 10 * time.Second

// runServing lets clients in when this member has caught up for the first time. Otherwise the first clients of a member
// that was away for long would have to wait.
func (r *Replica) runServing(ctx context.Context) error {
	slow := time.NewTicker(notServingInterval)
	defer slow.Stop()
	said := ""
	for ready := false; !ready; {
		select {
		case <-ctx.Done():
			return nil
		case <-slow.C:
			if now := NotServingReason(r.Status()); now != said {
				said = now
				r.opts.Logger.Warn("not serving yet", "reason", said, "leader", r.Names.leader(r.Status()))
			}
		case <-r.ready:
			ready = true
		}
	}
	r.confirmAlone(ctx)
	if r.ReadIndex(ctx) == nil && r.stateGuard.await(ctx) {
		close(r.serving)
	}
	return nil
}

// confirmAlone has the first report of touches confirmed, if this member is the only one. Clients must wait for that,
// and the first tick would come long after such a member is ready. A question about a lease sends a report at once.
func (r *Replica) confirmAlone(ctx context.Context) {
	if s := r.Status(); s.Leads && len(s.Members.Members) == 1 {
		_, _, _ = r.Leases.Remaining(ctx, 0) // It fails only if the member stops.
	}
}

// NotServingReason says what a member that does not serve yet waits for, and what the user can do.
func NotServingReason(s consensus.Status) string {
	switch {
	case s.Compared.Verdict == consensus.Outvoted:
		return "the data of this member differ from those of the majority, and it waits for a correct copy: see its log"
	case s.Leader != 0:
		return "this member is catching up with the leader: wait"
	case s.Cut:
		return "the end of this member's log was cut off, so it does not vote until a majority of the others has said how far their logs go: start the other " +
			"members, or, if they are lost for good, see okapi repair --help"
	default:
		return "there is no leader: start the other members; a majority of the voters must run and reach each other"
	}
}
