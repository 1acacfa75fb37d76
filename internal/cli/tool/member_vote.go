package tool

import (
	"context"
	"fmt"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// confirmLostVote lets the user confirm a change that takes the vote of a running member, if the cluster then survives
// fewer failures. Where nobody can be asked, it warns: scripts change members without --yes. verb is what the command
// does with the member.
func (t *memberTool) confirmLostVote(ctx context.Context, consent *confirmation, verb, nameOrID string) error {
	members, err := t.members(ctx)
	if err != nil {
		return err
	}
	m, err := pick(members, nameOrID)
	if err != nil {
		return err
	}
	risk := riskWithoutVote(members.Members, m)
	if risk == "" {
		return nil
	}
	return consent.AskOrWarn(ctx, risk, fmt.Sprintf("%s %s, in %s", verb, telemetry.Line(nameOrID), t.Cluster()))
}

// riskWithoutVote says how many failures the cluster survives without the vote of a member. It is empty if they are not
// fewer than before, and if the cluster would refuse to take the vote.
func riskWithoutVote(members []api.Member, without api.Member) string {
	voters, running := 0, 0
	for _, m := range members {
		if m.Role == "voter" {
			voters++
		}
		if m.Role == "voter" && runs(m) {
			running++
		}
	}
	now, then := failuresSurvived(voters, running), failuresSurvived(voters-1, running-1)
	switch {
	case without.Role != "voter" || !runs(without) || then >= now || then < 0:
		return ""
	case then == 0:
		return fmt.Sprintf("%s runs and has a vote. Without this vote, the next failure of a voter stops the cluster.", telemetry.Line(without.Name))
	}
	return fmt.Sprintf("%s runs and has a vote. Without this vote, the cluster survives the failure of %d instead of %d voters.",
		telemetry.Line(without.Name), then, now)
}

// runs reports whether a member runs, as far as it is known.
func runs(m api.Member) bool { return m.Present == nil || *m.Present }

// failuresSurvived returns how many more voters may fail until there is no majority.
func failuresSurvived(voters, running int) int { return running - (voters/2 + 1) }
