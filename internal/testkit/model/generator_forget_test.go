package model

import "github.com/okapi-kv/okapi/internal/core/command"

// forget draws the end of a history, or the feature level that it needs.
func (g *generator) forget() scripted {
	if g.model.membership.level < command.LevelFollowing && !g.oneIn(4) {
		return scripted{proposal: command.Proposal{Command: &command.SetLevel{Level: command.LevelFollowing}}}
	}
	c := &command.Forget{Node: g.oneIn(2), Floor: pick(g, []int64{0, g.someRevision(), g.model.revision - 2, g.model.revision + 1, g.model.revision + 9})}
	return scripted{proposal: command.Proposal{Caller: g.etcdCaller(), Command: c}}
}
