package sim

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// moments proves that a restore to a time, a revision or a zxid gives the state that the cluster had then, and is
// refused only if the bucket lacks that state. It keeps its own record of every entry, and of the state after it.
//
// A crossing is an entry that takes the state beyond the target. A revision or a zxid has at most one. A time can have
// several, because clocks jump back, and a restore may end at any of them, or refuse.
type moments struct {
	backups *backups
	// first is the entry at which the founders began, and founding their snapshot.
	first    uint64
	founding []byte
	points   map[uint64]apply.Point
	entries  map[uint64]*raftpb.Entry
	// results has the counters after each command of an entry. The model has confirmed them.
	results map[uint64][]apply.Point
	// hasKeptTime says that the state has ignored the earlier time of an entry, as it does below LevelLongHistory. A
	// Writer takes such an entry for one of another history, and begins a needless series.
	hasKeptTime bool
}

func newMoments(b *backups) moments {
	return moments{backups: b, points: map[uint64]apply.Point{}, entries: map[uint64]*raftpb.Entry{}, results: map[uint64][]apply.Point{}}
}

// started records the state of the first founder that starts.
func (m *moments) started(disk *replica.Disk, at apply.Point) (err error) {
	if m.founding != nil || at.Index == 0 { // A member that joins begins before the founding.
		return nil
	}
	file, err := snapshot.Open(disk.FS, snapshot.Name(disk.SnapshotDir(), at.Index, at.Term))
	if err != nil {
		return err
	}
	defer file.Close()
	content, err := io.ReadAll(file.Bytes())
	if err == nil {
		m.first, m.founding, m.points[at.Index] = at.Index, content, at
	}
	return err
}

// applied records an entry when the first member has applied it.
func (m *moments) applied(n *node, e *raftpb.Entry) {
	if !n.world.cfg.Backups {
		return
	}
	index := e.GetIndex()
	m.points[index], m.entries[index] = n.store.Point(), e
	if ms, _ := apply.TimeOf(e); ms != 0 && ms != m.points[index].TimeMS { // The entry was just decoded without an error.
		m.hasKeptTime = true
	}
	for _, r := range n.applier.Results() {
		m.results[index] = append(m.results[index], apply.Point{Moment: state.Moment{TimeMS: r.Time, Revision: r.Revision}, Zxid: r.Zxid})
	}
}

// draw returns an index from lo to hi.
func (m *moments) draw(lo, hi uint64) uint64 { return lo + m.backups.rng.Uint64N(hi-lo+1) }

// isBehind reports whether the moment of an entry is after all states up to from, and no later state is before it. That
// is not so for a time if the clock has jumped back.
func (m *moments) isBehind(moment state.Moment, from, index uint64) bool {
	for i := m.first; i <= m.backups.world.check.log.last; i++ {
		p, isRecorded := m.points[i]
		if isUntil := moment.IsUntil(p.Moment); isRecorded && (i <= from && isUntil || i >= index && !isUntil) {
			return false
		}
	}
	return true
}

// restoreSome restores n random moments of each series. Sometimes the bucket has lost a file of the log.
func (m *moments) restoreSome(n int) {
	b := m.backups
	for _, whole := range b.series() {
		c := b.contentOf(whole)
		if whole.Folder == b.old || len(c.logs) == 0 {
			continue
		}
		for range n {
			s, f := whole, c.logs[b.rng.IntN(len(c.logs))]
			near := m.draw(f.From+1, f.Index)
			switch b.rng.IntN(6) {
			case 0:
				s.Bucket = lossyBucket{s.Bucket, path.Base(f.Name)}
				near = min(near+m.draw(0, 30), c.top)
			case 1:
				near = m.draw(m.first, b.world.check.log.last)
			}
			m.restore(s, m.drawTarget(near))
		}
	}
}

// drawTarget returns a target at or near an entry. It prefers one within an entry that has several commands.
func (m *moments) drawTarget(index uint64) backup.Target {
	rng, at := m.backups.rng, m.points[index]
	for i := index; i < index+10; i++ {
		if all := m.results[i]; len(all) > 1 && rng.IntN(2) == 0 {
			at = all[rng.IntN(len(all))]
		}
	}
	off := rng.Int64N(3) - 1
	switch rng.IntN(10) {
	case 0:
		return backup.Target{}
	case 1, 2, 3:
		return backup.Target{TimeMS: max(1, at.TimeMS+off)}
	case 4, 5, 6:
		return backup.Target{Revision: max(1, at.Revision+off)}
	}
	return backup.Target{Zxid: max(1, at.Zxid+off)}
}

// compare returns how a state is to a target: negative if it is earlier, 0 if it is at the target, else positive.
func compare(p apply.Point, t backup.Target) int64 {
	switch {
	case t.TimeMS != 0:
		return p.TimeMS - t.TimeMS
	case t.Revision != 0:
		return p.Revision - t.Revision
	case t.Zxid != 0:
		return p.Zxid - t.Zxid
	}
	return -1
}

// restore restores a moment, and checks the state or the refusal.
func (m *moments) restore(s backup.Series, t backup.Target) {
	b, w := m.backups, m.backups.world
	c := b.contentOf(s)
	r, err := b.direct(s).Restore(context.Background(), t, b.rng.Uint64())
	if err != nil {
		if m.mustRestore(c, t) && !(errors.Is(err, backup.ErrAmbiguous) && m.isAmbiguous(t)) {
			w.fail("the bucket has all files for %v, and the restore fails: %v", t, err)
		}
		b.counts[refusedMoment]++
		return
	}
	b.counts[restoredMoment]++
	got := apply.PointOf(r.Machine)
	if got != r.Point || len(r.Skipped) > 0 {
		w.fail("a restore to %v gives %+v, reports %+v, and skips the snapshots %v", t, got, r.Point, r.Skipped)
	}
	want, isShort := m.wanted(c, t, got.Index)
	if got != want || r.EndsBeforeTarget != isShort {
		w.fail("a restore to %v gives %+v, short: %v; want %+v, short: %v", t, got, r.EndsBeforeTarget, want, isShort)
	}
}

// isCrossing reports whether an entry takes the state beyond a target.
func (m *moments) isCrossing(index uint64, t backup.Target) bool {
	return index > m.first && compare(m.points[index-1], t) <= 0 && compare(m.points[index], t) > 0
}

// isAmbiguous reports whether the clock has gone back over the time of a target.
func (m *moments) isAmbiguous(t backup.Target) bool {
	for i := m.first + 1; i <= m.backups.world.check.log.last; i++ {
		if compare(m.points[i-1], t) > 0 && compare(m.points[i], t) <= 0 {
			return true
		}
	}
	return false
}

// mustRestore reports whether a series has every state that a target may mean.
func (m *moments) mustRestore(c seriesContent, t backup.Target) bool {
	if len(c.snapshots) == 0 || compare(m.points[m.first], t) > 0 {
		return false
	}
	for i := m.first; i <= c.top; i++ {
		if m.isCrossing(i, t) && (!c.hasEntry(i) || !c.hasState(i-1)) {
			return false
		}
	}
	end := compare(m.points[c.top], t)
	return end > 0 || c.hasState(c.top) && (end == 0 || t.Revision == 0 && t.Zxid == 0)
}

// wanted returns the state that a restore must have if it ends in or after an entry. It is zero if it may not end
// there.
func (m *moments) wanted(c seriesContent, t backup.Target, index uint64) (p apply.Point, isShort bool) {
	at := compare(m.points[index], t)
	switch {
	case m.isCrossing(index, t):
		if n := m.commandsUntil(index, t); n > 0 {
			return m.within(index, n), false
		}
	case at > 0:
	case c.hasEntry(index + 1):
		if m.isCrossing(index+1, t) && m.commandsUntil(index+1, t) == 0 {
			return m.points[index], false
		}
	case at == 0: // The log ends here. Any later command with the same counter is lost.
		return m.points[index], false
	case index == c.top && t.Revision == 0 && t.Zxid == 0:
		return m.points[index], t.TimeMS != 0
	}
	return p, false
}

// commandsUntil returns how many commands of an entry are not beyond a target.
func (m *moments) commandsUntil(index uint64, t backup.Target) (n int) {
	for all := m.results[index]; n < len(all) && compare(all[n], t) <= 0; {
		n++
	}
	return n
}

// within returns the state after the first n commands of an entry. It applies the recorded log from the founding on,
// and uses no file of the backups.
func (m *moments) within(index uint64, n int) apply.Point {
	e := m.entries[index]
	if n == len(m.results[index]) {
		return m.points[index]
	}
	file, err := snapshot.OpenBytes("founding", m.founding)
	invariant.Assert(err == nil, "the snapshot of the founders opens", err)
	machine, conf, err := apply.Load(file, "founding", 1)
	invariant.Assert(err == nil, "the snapshot of the founders loads", err)
	var before consensus.Apply
	for i := m.first + 1; i < index; i++ {
		before.Entries = append(before.Entries, m.entries[i])
	}
	var batch command.Batch
	_, err = apply.NewReplayer(machine, conf).Apply(&before)
	err = errors.Join(err, command.DecodeBatch(e.GetData(), &batch))
	invariant.Assert(err == nil && apply.PointOf(machine) == m.points[index-1], "the recorded log gives the recorded state", err, index)
	batch.Proposals = batch.Proposals[:n]
	machine.Apply(&state.Entry{Index: index, Term: e.GetTerm(), Batch: batch}, new(state.Output), nil)
	m.backups.counts[restoredWithinEntry]++
	return apply.PointOf(machine)
}

// refuseWrongDigest copies a snapshot and the next file of the log to another bucket. The copy of the log has right
// checksums and another digest, as if the cluster had come to another state. A restore must refuse it.
func (m *moments) refuseWrongDigest(s backup.Series) {
	b, c := m.backups, m.backups.contentOf(s)
	base := c.snapshots[b.rng.IntN(len(c.snapshots))]
	next := slices.IndexFunc(c.logs, func(f backup.File) bool { return f.From <= base.Index && base.Index < f.Index })
	if next < 0 {
		return
	}
	f, other := c.logs[next], backup.Series{Place: placeOn(vfs.NewMem(1))}
	span := archive.Span{From: m.points[f.From], To: m.points[f.Index]}
	span.To.Digest++
	var page []*raftpb.Entry
	for i := f.From + 1; i <= f.Index; i++ {
		page = append(page, m.entries[i])
	}
	content, err := b.disk.ReadFile(path.Join(s.String(), base.Name))
	err = errors.Join(err, putBytes(other.Bucket, base.Name, content), other.Bucket.Put(context.Background(), f.Name, func(to io.Writer) error {
		return archive.WritePart(to, span, func(fn func([]*raftpb.Entry) error) error { return fn(page) })
	}))
	invariant.Assert(err == nil, "backups can be copied", err)
	if _, err := other.Restore(context.Background(), backup.Target{}, 1); err == nil || !strings.Contains(err.Error(), "digest") {
		b.world.fail("a restore of %s with a wrong digest ends with %v, want a refusal that names the digest", f.Name, err)
	}
	b.counts[refusedDigest]++
}
