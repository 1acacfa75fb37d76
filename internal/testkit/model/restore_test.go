package model

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// restored is a new cluster that begins with a backup of the cluster before.
type restored struct {
	from Backup
	bump int64
}

// restore draws an entry that begins a new cluster. Its tree can have keys or not, independently of the cluster before.
func (g *generator) restore(last *entry) entry {
	settings := g.mix.settings
	settings.TreePrefix = pick(g, []string{"", "/zk"})
	return entry{
		restored: &restored{from: Backup(g.r.IntN(3)), bump: int64(g.r.IntN(2) * g.r.IntN(1000))},
		term:     last.term, timeMS: last.timeMS, reads: 1,
		commands: []scripted{{proposal: command.Proposal{Command: &command.Bootstrap{Settings: settings}}}},
	}
}

// restore begins a new cluster with backups of machine and model.
func (p *player) restore(r *restored) error {
	m, err := r.from.Take(p.machine)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	if r.bump > 0 {
		m.SkipRevisions(r.bump)
	}
	state.StartNewCluster(m, founders())
	if p.machine, err = reload(m); err != nil {
		return fmt.Errorf("load what was restored: %w", err)
	}
	p.model.Restore(r.from, r.bump, founders())
	for id, l := range p.model.leases { // ZooKeeper derives passwords from ids; the tests of zkfile check this
		s, _ := m.View().Session(id)
		l.password = s.Password
	}
	p.seq, p.pinned = 0, nil
	return nil
}

// TestFirstCopyEndsEarly interrupts the first copy of a ZooKeeper, and follows one again by giving the tree back. The
// next copy is not a first one, so it keeps the history of the tree.
func TestFirstCopyEndsEarly(t *testing.T) {
	settings := mix{settings: command.Settings{TreePrefix: "/zk", TreeHistory: 60_000}}
	follow := func(phase command.FollowPhase) entry {
		return internal(&command.Follow{Phase: phase, Servers: []string{"zk1:2888"}, Term: 1})
	}
	restore := internal(&command.Bootstrap{Settings: settings.settings})
	restore.restored = &restored{from: DataDirectory}
	for name, interruption := range map[string]entry{"restore": restore, "takeover": follow(command.NotFollowing)} {
		script := []entry{
			firstEntry(settings), internal(&command.SetLevel{Level: command.LevelFollowing}),
			follow(command.Copying), interruption,
			follow(command.GivenBack), follow(command.Following), follow(command.Copying), follow(command.Following),
		}
		if d := playAll(script); d != nil {
			t.Errorf("after a %s, entry %d: %s", name, d.entry+1, d.text)
		}
	}
}

// withoutCoveredKeys returns the first entry of a restored cluster. If its tree would cover a plain key, the tree gets
// no keys, because a server refuses such a restore.
func (p *player) withoutCoveredKeys(e *entry) *entry {
	bootstrap := *e.commands[0].proposal.Command.(*command.Bootstrap)
	if _, covers := p.machine.View().KeyInTree(bootstrap.Settings.TreePrefix); !covers {
		return e
	}
	bootstrap.Settings.TreePrefix = ""
	allowed := *e
	allowed.commands = []scripted{{proposal: command.Proposal{Command: &bootstrap}}}
	return &allowed
}
