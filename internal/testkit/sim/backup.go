package sim

import (
	"fmt"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/model"
)

// StartData is the data that a cluster starts with: none, or a backup of another cluster. No client of the run uses the
// keys, znodes, leases and sessions in it.
type StartData struct {
	// Commands is the number of commands that the other cluster had applied; 0 for no backup.
	Commands int
	From     model.Backup
	// Bump is how far the revision is increased, which also drops the history; 0 for no change.
	Bump int64
}

// drawBeginning gives every third cluster a backup.
func drawBeginning(rng *rand.Rand) (b StartData) {
	if rng.IntN(3) == 0 {
		b = StartData{Commands: 1 + rng.IntN(300), From: model.Backup(rng.IntN(3)), Bump: int64(rng.IntN(2) * rng.IntN(1000))}
	}
	return b
}

// restore writes the data directories of all founders, as "okapi snapshot restore" does, and gives the same data to the
// model.
func (b *StartData) restore(w *World) error {
	if b.Commands == 0 || w.cfg.DifferentNames { // Restores with different flags make different clusters.
		return nil
	}
	member := state.Member{ID: 9, Number: 1, PeerURLs: []string{peerURL(9)}}
	machine, known, batch := state.NewCluster(1, []state.Member{member}), model.New(member),
		oldCommands(rand.New(rand.NewPCG(w.cfg.Seed, 0x6f6c64)), b.Commands)
	machine.Apply(&state.Entry{Index: 1, Term: 1, Batch: batch}, new(state.Output), nil)
	known.Apply(1, 1, batch.Time, batch.Proposals)
	machine, err := b.From.Take(machine)
	if err != nil {
		return err
	}
	if b.Bump > 0 {
		machine.SkipRevisions(b.Bump)
	}
	state.StartNewCluster(machine, w.founders())
	known.Restore(b.From, b.Bump, w.founders())
	if b.From != model.DataDirectory {
		known.Apply(1, 1, 0, nil) // the founding
	}
	for _, n := range w.nodes {
		if err := vfs.MakeFolder(n.fs, dataDir); err != nil {
			return err
		}
		if err := replica.Restore(n.fs, dataDir, machine); err != nil {
			return err
		}
	}
	w.check.history.begin(machine.View())
	w.check.tree.begin(known)
	w.crossed.Coverage[restored]++
	w.note("all begin with a backup of kind %d: %+v, moved on by %d", b.From, machine.View().Count(), b.Bump)
	return nil
}

// oldCommands returns the commands of the other cluster. All names that they create contain "old".
func oldCommands(rng *rand.Rand, commands int) command.Batch {
	open := []command.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}
	batch := command.Batch{Time: 1, Proposals: []command.Proposal{
		{Command: &command.Bootstrap{Settings: settings()}},
		{Command: &command.LeaseGrant{ID: 0x01d, TTL: 20}},
		{Command: &command.OpenSession{ID: 0x01d5, Timeout: 9000}},
		{Command: &command.Create{Path: "/old", ACL: open, TTL: command.NoTTL}},
	}}
	session := command.Caller{Protocol: command.ZooKeeper, Session: 0x01d5, Generation: 1}
	for range commands {
		key, path := fmt.Sprintf("old%d", rng.IntN(10)), fmt.Sprintf("/old/%d", rng.IntN(10))
		p := command.Proposal{}
		switch rng.IntN(8) {
		case 0, 1:
			p.Command = &command.Put{Key: key, Value: []byte("old")}
		case 2:
			p.Command = &command.Put{Key: key, Lease: 0x01d}
		case 3:
			p.Command = &command.DeleteRange{Key: key}
		case 4:
			p.Command = &command.Put{Key: "/zk" + path + "/deep/er", Value: []byte("old")}
		case 5:
			session.Sequence++
			p.Caller, p.Command = session, &command.Create{Path: path, ACL: open, Flags: int32(rng.IntN(4)), TTL: command.NoTTL}
		case 6:
			session.Sequence++
			p.Caller, p.Command = session, &command.Delete{Path: path, Version: -1}
		default:
			p.Command = &command.Compact{Revision: rng.Int64N(int64(commands))}
		}
		batch.Proposals = append(batch.Proposals, p)
	}
	return batch
}
