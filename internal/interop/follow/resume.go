package follow

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// A resume only lifts a refusal. Writes are lost later, at a cutover or rollback. The operator may have seen another
// verdict than the one that it clears, so each resume says what it has cleared.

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
		if r.ForeignChange {
			return fmt.Errorf("following cannot resume: %w", ErrForeignChange)
		}
		before, endsTrial := *r, s.hasRemovedTrialIn(v)
		r.Flags = maps.Clone(r.Flags)
		maps.DeleteFunc(r.Flags, func(id uint64, _ Flags) bool { _, is := v.Members().ByID(id); return !is })
		switch {
		case endsTrial:
			cleared = []string{trialEnded}
			return nil
		case r.Rejected != "":
			if s.source == command.SourceZooKeeper {
				r.LedEpochs, r.Sent, r.Checked = nil, r.OpenConnections(v.Zxid()>>32), state.LastOfEpoch(v.Zxid())
			}
			r.Mismatch.Recopy = r.Mismatch.Zxid != 0 && strings.HasPrefix(r.Rejected, ErrMismatch.Error())
		case r.Mismatch.AwaitsResume():
			r.Mismatch.Recopy = true
		default:
			giveUp(r)
		}
		r.Rejected, r.Restored, r.HadLeases = "", r.Restored && r.Rejected == "", false
		cleared = describeCleared(&before, r, v.Zxid()>>32)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return cleared, nil
}

const trialEnded = "The read-only trial of a removed member has ended."

// describeCleared says what a resume has changed in a Record. epoch is that of the copy.
func describeCleared(before, after *Record, epoch int64) (cleared []string) {
	tell := func(happened bool, format string, args ...any) {
		if happened {
			cleared = append(cleared, fmt.Sprintf(format, args...))
		}
	}
	verdict, _, _ := strings.Cut(before.Rejected, ". ") // The rest is advice.
	tell(verdict != "", "Cleared: %s. If you need writes that only the source has, copy them before a cutover or rollback.", verdict)
	tell(before.HadLeases, "Cleared: this cluster had leases of its own.")
	tell(after.Mismatch.Recopy && !before.Mismatch.Recopy,
		"Cleared: the copy differs from the ZooKeeper. okapi overwrites the copy, unless it finds signs of a restore.")
	tell(before.MayLackUpTo() > after.MayLackUpTo(),
		"Given up: what the ZooKeeper may have written standalone or to another directory, up to zxid %#x. Copy what you need before a cutover.",
		before.MayLackUpTo())
	tell(before.NewerEpoch > max(after.NewerEpoch, epoch),
		"Given up: what %s has written under a newer leader. Copy what you need before a cutover.", before.NewerAt)
	tell(before.HadPeers != after.HadPeers || before.Ensemble != after.Ensemble || before.Sender != after.Sender,
		"Given up: what the other servers of its former ensemble may have written. Stop them, and copy what you need before a cutover.")
	return cleared
}
