package sim

import (
	"context"
	"errors"
	"log/slog"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// nodeArchive is the archive of a member, with the simulator's own record of what it must have. It makes the same calls
// as package replica. Without Config.Backups it does nothing.
//
// An archive may lose entries only for a reason: its disk was full, failed or was damaged, it has a tight limit, or the
// member got a snapshot from another one. A crash is no reason.
type nodeArchive struct {
	*archive.Archive

	node   *node
	faults *diskWarnings
	// from is the entry behind which the member must have every entry and every state.
	from uint64
	// last is the snapshot at which the next part begins, and received the newest one from another member.
	last, received uint64
}

// open opens the archive when the member starts.
func (a *nodeArchive) open(disk *replica.Disk) (err error) {
	n, b := a.node, a.node.world.backups
	if !n.world.cfg.Backups {
		return nil
	}
	at := apply.PointOf(disk.Machine)
	if err := b.moments.started(disk, at); err != nil {
		return err
	}
	a.faults = &diskWarnings{Handler: slog.DiscardHandler}
	a.Archive, err = archive.Open(archive.Options{
		Cluster: disk.Cluster,
		FS:      disk.FS, Dir: disk.Dir, SnapshotDir: disk.SnapshotDir(), Log: disk.Log, Logger: slog.New(a.faults),
		Age: b.archiveAge, Bytes: b.archiveBytes, Seed: disk.Seed, LastEdit: func() uint64 { return n.store.LastEdit() },
	}, at)
	if err != nil {
		return err
	}
	_, damaged := n.world.dataDamage.unrepaired[n]
	if hasNoPart := a.from >= a.last; hasNoPart || damaged {
		a.from = max(a.from, at.Index)
	}
	a.reached(at.Index)
	if a.from < at.Index {
		b.counts[archiveReopened]++
	}
	_, err = disk.FS.Stat(disk.Dir) // The archive only warns if the disk has stopped meanwhile.
	return err
}

// keepSnapshots tells the store which snapshots the archive needs.
func (a *nodeArchive) keepSnapshots() {
	if a.Archive != nil {
		a.node.store.KeepSnapshots(a.Needs)
	}
}

// add archives the log up to the snapshot that the member has written.
func (a *nodeArchive) add() {
	if a.Archive == nil {
		return
	}
	n := a.node
	taken := n.store.Saved()
	a.Add(taken, !n.drive.low)
	if n.drive.low {
		a.from = max(a.from, taken.Index)
	}
	a.reached(taken.Index)
}

// reached notes that the archive has had its chance to keep the log up to a snapshot.
func (a *nodeArchive) reached(index uint64) {
	if a.faults.seen || a.received > a.last || a.node.world.backups.isArchiveTight {
		a.from = max(a.from, index)
	}
	a.faults.seen, a.last = false, max(a.last, index)
	a.node.world.note("n%d must have the log behind %d; its archive begins at %d", a.node.id, a.from, a.First())
}

// receives notes a snapshot from another member. It may replace the log, now or at the next start.
func (a *nodeArchive) receives(message []byte) {
	if mark, err := consensus.Announced(message); err == nil {
		a.from, a.received = max(a.from, mark.Index), max(a.received, mark.Index)
	}
}

// installed lets the archive go on behind a snapshot from another member.
func (a *nodeArchive) installed() {
	if a.Archive != nil {
		at := a.node.store.Saved()
		a.SkipTo(at)
		a.last = max(a.last, at.Index)
	}
}

// madeRoom notes that a full disk has made the member remove its older snapshots.
func (a *nodeArchive) madeRoom() { a.from = max(a.from, a.node.store.Saved().Index) }

// checkMoment opens the state after a random entry, by its time, its revision or its change.
func (a *nodeArchive) checkMoment() {
	n, b := a.node, a.node.world.backups
	_, last := n.disk.Log.Bounds()
	if last = min(last, n.applied); last <= b.moments.first {
		return
	}
	at := b.moments.points[b.moments.draw(b.moments.first+1, last)]
	m := []state.Moment{{TimeMS: at.TimeMS}, {Revision: at.Revision}, {Change: at.Change}}[b.rng.IntN(3)]
	isDue := b.archiveAge > 0 && a.from < at.Index && b.moments.isBehind(m, a.from, at.Index)
	v, err := a.At(context.Background(), m, n.applied)
	if err != nil {
		if isDue && !isDiskFault(err) {
			n.world.fail("member %d must have all states behind entry %d, and cannot open %+v of entry %d: %v", n.id, a.from, m, at.Index, err)
		}
		return
	}
	index, _ := v.Index()
	if got, want := v.Moment(), b.moments.points[index].Moment; got != want || isDue && !m.IsUntil(got) {
		n.world.fail("member %d opens %+v of entry %d as %+v of entry %d, where the cluster had %+v", n.id, m, at.Index, got, index, want)
	}
	if m.Revision != 0 && m.Revision <= v.Revision() {
		a.checkKeys(v, m.Revision, isDue)
	}
	b.counts[archiveOpened]++
}

// checkKeys compares the keys of the clients at a revision with the history. Only a revision that is not due may be
// compacted.
func (a *nodeArchive) checkKeys(v state.View, revision int64, isDue bool) {
	w := a.node.world
	for _, key := range []string{"k0", "k1", "k2", "k3", "k4"} {
		var res state.RangeResult
		code := v.Range(&command.Caller{Protocol: command.Internal}, &command.Range{Key: key, Revision: revision}, &res)
		if code == state.Compacted && !isDue {
			return
		}
		want, found := w.check.history.at(key, revision)
		if code != state.OK || found != (len(res.KVs) == 1) || found && string(res.KVs[0].Value) != want {
			w.fail("the archive of member %d has %v %+v for key %q at revision %d, the history has %v %q", a.node.id, code, res.KVs, key, revision, found, want)
		}
	}
}

// diskWarnings is a log that notes whether the archive has met a fault of its disk. It does not refer to the World,
// because a timer of the archive keeps it in memory after the run.
type diskWarnings struct {
	slog.Handler

	seen bool
}

// Enabled implements slog.Handler.
func (*diskWarnings) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (d *diskWarnings) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		err, _ := a.Value.Any().(error)
		d.seen = d.seen || isDiskFault(err)
		return true
	})
	return nil
}

// isDiskFault reports whether the simulator has caused an error: a disk has stopped, has failed or is full.
func isDiskFault(err error) bool {
	return errors.Is(err, vfs.ErrStopped) || errors.Is(err, vfs.ErrInjected) || vfs.IsNoSpace(err)
}
