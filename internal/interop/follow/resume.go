package follow

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// A resume only lifts a refusal. Writes are lost later, at a cutover or rollback. The operator may have seen another
// verdict than the one that it clears, so each resume says what it has cleared. That answer can get lost, so the Record
// keeps it for the cutover.

// AwaitsResume reports whether Resume would clear something that an operator has to decide.
func (r *Record) AwaitsResume() bool {
	return r.Rejected != "" || r.HadLeases || r.MayLackUpTo() != 0 || r.Mismatch.AwaitsResume()
}

// GiveUpUnseenWrites forgets that a ZooKeeper may have written in another directory, or under another leader.
func (r *Record) GiveUpUnseenWrites() {
	r.Unlogged, r.WentBackFrom, r.NewerEpoch, r.NewerAt = Unlogged{}, 0, 0, ""
}

// GiveUpPeers forgets that a standalone ZooKeeper was one of an ensemble.
func (r *Record) GiveUpPeers() { r.Ensemble, r.Sender, r.HadPeers = "", Sender{}, false }

// Resume clears Record.Rejected and HadLeases, so that the leader compares the source with the copy again. It also
// drops the flags of removed members: a read-only trial does not end by itself. It fails after ErrForeignChange.
//
// An operator runs it for one reason, so it ends one thing at most: the trial of a removed member, else a rejection,
// else a mismatch, else what giveUp clears. It returns that in sentences for the operator.
func (s *Records) Resume(ctx context.Context, giveUp func(*Record)) (cleared []string, err error) {
	err = s.Update(ctx, func(v state.View, r *Record) error {
		if cleared = nil; r.ForeignChange {
			return fmt.Errorf("following cannot resume: %w", ErrForeignChange)
		}
		before, endsTrial, epoch := *r, s.hasRemovedTrialIn(v), v.Zxid()>>32
		r.dropRemovedFlags(v)
		switch {
		case endsTrial:
			cleared = []string{trialEnded}
			return nil
		case r.Rejected != "":
			if s.source == command.SourceZooKeeper {
				r.LedEpochs, r.Sent, r.Checked = nil, r.OpenConnections(epoch), state.LastOfEpoch(v.Zxid())
			}
			r.Mismatch.Recopy = r.Mismatch.Zxid != 0 && strings.HasPrefix(r.Rejected, ErrMismatch.Error())
		case r.Mismatch.AwaitsResume():
			r.Mismatch.Recopy = true
		default:
			giveUp(r)
		}
		r.Rejected, r.Restored, r.HadLeases = "", r.Restored && r.Rejected == "", false
		givenUp := describeGivenUp(&before, r, epoch)
		cleared = append(slices.Sorted(maps.Values(givenUp)), describeCleared(&before, r)...)
		if s.isCopy(v) {
			r.keepGivenUp(givenUp)
		}
		return nil
	})
	if err != nil && len(cleared) > 0 { // The entry may be committed later.
		return nil, fmt.Errorf("%w. See okapi follow status before you try again, because this may still happen: %s", err, strings.Join(cleared, " "))
	}
	return cleared, err
}

func (r *Record) keepGivenUp(givenUp map[string]string) {
	r.GivenUp = maps.Collect(maps.All(r.GivenUp))
	for kind, text := range givenUp { // in any order
		if r.GivenUp[kind] != "" {
			text += " An earlier resume has given up more of this kind."
		}
		r.GivenUp[kind] = text
	}
}

const trialEnded = "The read-only trial of a removed member has ended."

// describeCleared says which verdicts a resume has taken from a Record, besides those of describeGivenUp.
func describeCleared(before, after *Record) (cleared []string) {
	if before.HadLeases {
		cleared = append(cleared, "Cleared: this cluster had leases of its own.")
	}
	if after.Mismatch.Recopy && !before.Mismatch.Recopy {
		cleared = append(cleared, "Cleared: the copy differs from the ZooKeeper. okapi overwrites the copy, unless it finds signs of a restore.")
	}
	return cleared
}

// describeGivenUp says which writes of the source a resume has given up, by their kind. epoch is that of the copy.
func describeGivenUp(before, after *Record, epoch int64) map[string]string {
	const advice = " Copy what you need before a cutover."
	said := map[string]string{}
	if verdict, _, _ := strings.Cut(before.Rejected, ". "); verdict != "" { // The rest is advice.
		said["rejection"] = "Cleared: " + verdict + ". If you need writes that only the source has, copy them before a cutover or rollback."
	}
	if zxid := before.MayLackUpTo(); zxid > after.MayLackUpTo() {
		said["directory"] = fmt.Sprintf("Given up: what the ZooKeeper may have written standalone or to another directory, up to zxid %#x.", zxid) + advice
	}
	if before.NewerEpoch > max(after.NewerEpoch, epoch) {
		said["leader"] = "Given up: what " + before.NewerAt + " has written under a newer leader." + advice
	}
	if before.HadPeers != after.HadPeers || before.Ensemble != after.Ensemble || before.Sender != after.Sender {
		said["peers"] = "Given up: what the other servers of the ZooKeeper's former ensemble may have written. Stop them." + advice
	}
	return said
}
