package zkfollow

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// A snapshot is copied by its differences from the tree here. So a copy that is made again keeps its history, and
// clients get events for what has changed.

// anySeed is for the machine of a snapshot, which no client reaches.
const anySeed = 0

// copy brings the tree to the state of a complete snapshot.
func (w *writer) copy(ctx context.Context, arrivedAt time.Time) error {
	differs := w.copying.Differs()
	if differs && !w.f.acceptsDiffering {
		w.f.acceptsDiffering = true // The ZooKeeper's checksum may be wrong. Then the copy is shown as different.
		return fmt.Errorf("%w: the snapshot does not match the ZooKeeper's checksum", errDiffers)
	}
	zxid, differed := w.copying.Zxid(), differs || w.f.o.following().DiffersSince != 0
	if uint32(w.copied) == 0 { // An epoch begins without a transaction, so the next leader may not know this zxid.
		zxid = max(zxid, w.copied)
	}
	if zxid < w.copied {
		return errOtherHistory
	}
	machine, err := w.copying.Machine(anySeed)
	if err != nil {
		return err
	}
	w.copying = nil
	c := copier{w: w, ctx: ctx, from: machine.View()}
	err = follow.InTurn(
		c.checkSnapshot,
		func() error {
			return w.f.o.Records.Set(ctx, func(r *follow.Record) {
				r.DigestDiffered, r.SnapshotZxid = r.DigestDiffered || differed, zxid
				r.SnapshotDiffers, r.LastChange = differs, follow.TransactionID{}
			})
		},
		func() error { return w.acceptEnsemble(ctx) },
		func() error { return w.submit(ctx, &command.Follow{Phase: command.Copying, Servers: w.servers}) },
		func() error { return w.proposer.Settle(ctx) },
		func() error { return w.f.o.Records.Set(ctx, func(r *follow.Record) { r.Mismatch = follow.Mismatch{} }) },
		c.run,
		func() error { return w.proposer.Settle(ctx) },
		func() error {
			return w.submit(ctx, &command.Follow{Phase: command.Following, Servers: w.servers, Zxid: zxid})
		},
		func() error { return w.proposer.Settle(ctx) },
		func() error { return w.acceptServers(ctx) },
		func() error { return w.storeLastChange(ctx) },
	)
	if err != nil {
		return err
	}
	if w.verifier != nil && !differs {
		w.verifier.prove(zxid)
	}
	w.f.setStatus(func(s *Status) { s.Sent, s.At = zxid, arrivedAt })
	w.last, w.copied, w.hasCopied, w.f.copyAgain = zxid, zxid, true, false
	w.f.o.Log.Info("all znodes of the ZooKeeper are copied", "changed", c.changed, "znodes", c.from.NodeCount(), "zxid", fmt.Sprintf("%#x", zxid))
	return nil
}

// copier proposes the differences.
type copier struct {
	w       *writer
	ctx     context.Context //nolint:containedctx // It lives as long as one call.
	from    state.View
	changes []command.Change
	changed int
}

// run proposes all changes. It opens sessions before it creates their znodes.
func (c *copier) run() error {
	source, here := sessionsOf(c.from), map[int64]state.Session{}
	var gone []string
	c.w.f.o.Member.Read(func(v state.View) {
		here = sessionsOf(v)
		v.Znodes(func(path string, _ *state.Znode) {
			if _, is := c.from.ZnodeAt(path); !is {
				gone = append(gone, path)
			}
		})
	})
	for _, id := range slices.Sorted(maps.Keys(source)) {
		if s, old := source[id], here[id]; s.Password != old.Password || s.TimeoutMS != old.TimeoutMS {
			c.add(command.Change{Kind: command.ChangeOpen, Owner: id, Data: s.Password[:], Timeout: s.TimeoutMS})
			if err := c.flush(); err != nil { // A command opens or ends one session at most.
				return err
			}
		}
	}
	for _, path := range slices.Backward(gone) { // children before their parents
		c.add(command.Change{Kind: command.ChangeDelete, Path: path})
	}
	if err := c.znodes(); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(here)) {
		if _, isOpen := source[id]; !isOpen {
			c.add(command.Change{Kind: command.ChangeClose, Owner: id})
			if err := c.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func sessionsOf(v state.View) map[int64]state.Session {
	all := map[int64]state.Session{}
	for _, s := range v.Sessions() {
		all[s.ID] = s
	}
	return all
}

// znodes proposes the znodes that are new or different.
func (c *copier) znodes() (err error) {
	type entry struct {
		path string
		z    state.Znode
	}
	var batch []entry
	compare := func() {
		c.w.f.o.Member.Read(func(v state.View) {
			batch = slices.DeleteFunc(batch, func(e entry) bool {
				old, is := v.ZnodeAt(e.path)
				return is && state.SameZnode(&old, &e.z)
			})
		})
		for _, e := range batch {
			c.add(e.z.CopyChange(e.path))
		}
		batch = batch[:0]
	}
	c.from.Znodes(func(path string, z *state.Znode) {
		if batch = append(batch, entry{path, *z}); len(batch) == follow.ChunkChanges && err == nil {
			compare()
			err = c.flush()
		}
	})
	if err != nil {
		return err
	}
	compare()
	return c.flush()
}

// add adds a change to the next command.
func (c *copier) add(one command.Change) {
	c.changes = append(c.changes, one)
}

// flush proposes the changes, in commands of limited size.
func (c *copier) flush() error {
	for len(c.changes) > 0 {
		n, size := 0, 0
		for n < len(c.changes) && n < follow.ChunkChanges && (n == 0 || size < follow.ChunkBytes) {
			size += len(c.changes[n].Data)
			n++
		}
		if err := c.w.submit(c.ctx, &command.Replay{Changes: slices.Clone(c.changes[:n])}); err != nil {
			return err
		}
		c.changed += n
		c.changes = c.changes[n:]
	}
	return nil
}
