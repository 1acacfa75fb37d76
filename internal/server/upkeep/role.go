package upkeep

import (
	"context"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// roleInterval is the time between two tries to get a role.
const roleInterval = time.Second

// runRole makes a member that has joined by --auto-join a voter, or an observer if --initial-observers names it. It
// asks again until the member is no learner any more. The leader refuses while this member lacks entries, or while too
// few other members run.
func (m *Member) runRole(core context.Context) error {
	change := command.MemberChange{Action: command.SetRole, ID: m.Identity.MemberID, Role: command.Voter}
	if slices.Contains(m.Config.InitialObservers, m.Config.Name) {
		change.Role = command.Observer
	}
	ticker := time.NewTicker(roleInterval)
	defer ticker.Stop()
	for m.Config.AutoJoin {
		select {
		case <-ticker.C:
		case <-core.Done():
			return nil
		}
		switch self := m.Self(); {
		case self.ID == 0: // The leader has yet to send the state.
		case self.Role != command.Learner:
			return nil
		case m.proposeChanges(core, []command.MemberChange{change}) == state.OK && m.Self().Role == change.Role:
			m.Log.Info("this member has caught up and is a full member now", "role", change.Role.String())
		}
	}
	return nil
}
