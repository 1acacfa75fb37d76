package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Member is the member whose data are backed up.
// tidy: the simulator checks each of these calls.
type Member interface {
	// ReadIndex returns when the state has everything that was committed before the call.
	ReadIndex(ctx context.Context) error
	// Point returns where the state is, and Saved where the member's newest snapshot is.
	Point() apply.Point
	Saved() apply.Point
	// StampOf returns the stamp of a recent entry: see apply.Store.StampOf.
	StampOf(index uint64) (_ apply.Stamp, isKnown bool)
	// EntriesAfter returns the next entries after an index: see archive.Archive.EntriesAfter.
	EntriesAfter(index uint64, head apply.Point) (end apply.Point, entries archive.Pages, err error)
	// NewSnapshot opens a snapshot that has at least the present state.
	NewSnapshot(ctx context.Context) (at apply.Point, file io.ReadCloser, err error)
}

// Options are what a Writer needs.
type Options struct {
	Member Member
	// Cluster is the random id of the cluster's founding.
	Cluster uint64
	// Every is the time between two snapshots.
	Every time.Duration
	Keep  Keep
	// BytesPerSecond limits how fast a snapshot is sent; 0 is no limit. The log has no limit, because it would fall
	// behind.
	BytesPerSecond int64
	Clock          clock.Clock
	Logger         *slog.Logger
	// isForked says that the last Writer has found files of another history in its series.
	isForked bool
	// mayWait has NewWriter return errUnfinished, because the last leader may still add to the series.
	mayWait bool
	// mayBeUnmounted says that the place may be a bare mount point.
	mayBeUnmounted bool
}

// Writer adds to the series of a cluster. One goroutine may call WriteLog, and another one the other methods.
type Writer struct {
	Series Series

	opts Options
	// directory and foundAtStart are for checkMount.
	directory    atomic.Pointer[directory]
	foundAtStart []string
	// sent is the entry up to which the series has the log. Only WriteLog changes it.
	sent atomic.Uint64
	// gapEnd is the entry after which the log has no gap. The series needs a snapshot that is not older.
	gapEnd atomic.Uint64
	// keylessEnd is like gapEnd, for files whose key this member lacks.
	keylessEnd atomic.Uint64
	// hasSnapshot says that the series has had a snapshot.
	hasSnapshot atomic.Bool
	// base is the entry of the newest snapshot; 0 if it is not known yet, or the log after it is broken.
	base atomic.Uint64
	// checked has the Points of the recent files that need no comparison with the log of the member.
	checked sync.Map
	// readable is the last span of the log in which Prune has found no damage. loadable has such snapshots.
	readable [2]uint64
	loadable sync.Map
}

// NewWriter finds out where the series of the cluster ends, so that the Writer continues there. It begins another
// series if there is none, or if the newest one may have another history.
func NewWriter(ctx context.Context, place Place, o Options) (*Writer, error) {
	w := &Writer{opts: o}
	if o.mayBeUnmounted {
		w.directory.Store(new(nearestDirectory(place.Location))) // before the listing, which a mount may precede
	}
	all, err := place.Series(ctx)
	if err != nil {
		return nil, err
	}
	if len(all) > 0 && all[0].Folder == "" {
		return nil, fmt.Errorf("%s is the series of one cluster: set --backup-to to the directory that it is in", place.Location)
	}
	begun := o.Clock.Now().Truncate(time.Second)
	w.foundAtStart = foldersOf(all, o.Cluster)
	if len(all) > 0 && !slices.ContainsFunc(all, func(s Series) bool { return s.Cluster == o.Cluster }) {
		o.Logger.Warn("--backup-to has the backups of another cluster, and they stay: if this cluster should have those data, see okapi backup list",
			"other", all[len(all)-1].String())
	}
	if all = slices.DeleteFunc(all, func(s Series) bool { return s.Cluster != o.Cluster }); len(all) > 0 {
		w.Series = all[len(all)-1]
		if err := w.resume(ctx); !errors.Is(err, errOtherHistory) {
			return w, err
		}
		o.Logger.Warn("the backups have entries that this member does not have, so the cluster begins another series, and the old one stays: check that no copy of a data directory runs with this --backup-to",
			"old", w.Series.String())
		if !begun.After(w.Series.Begun) {
			begun = w.Series.Begun.Add(time.Second)
		}
	}
	w.Series = place.newSeries(o.Cluster, begun)
	w.skipToHead()
	return w, nil
}

// resume sets where the log continues. It prefers the log behind the older of the two newest snapshots, because a
// snapshot may have been stored before the log up to it.
func (w *Writer) resume(ctx context.Context) error {
	if w.opts.isForked {
		return errOtherHistory
	}
	snapshots, logs, err := w.recent(ctx)
	if err != nil {
		return err
	}
	if err := w.opts.Member.ReadIndex(ctx); err != nil { // after the listing: another leader may have added to it
		return fmt.Errorf("wait for the newest state: %w", err)
	}
	newest := slices.Concat(snapshots[max(0, len(snapshots)-1):], logs[max(0, len(logs)-1):])
	if w.opts.mayWait && w.isUnfinished(newest) {
		return errUnfinished
	}
	if !w.adopt(slices.Concat(snapshots, logs)) {
		return errOtherHistory
	}
	w.hasSnapshot.Store(len(snapshots) > 0)
	if w.Series.Keys == nil && slices.ContainsFunc(newest, File.isEncrypted) {
		return fmt.Errorf("%s is encrypted, and this member has no --backup-key-file: "+
			"give it the key; for backups without encryption, choose another --backup-to", w.Series)
	}
	if slices.ContainsFunc(newest, func(f File) bool { return w.Series.lacksKey(ctx, f) }) {
		snapshots = nil // New files must not depend on a key that may be lost.
	}
	for _, snapshot := range snapshots {
		w.sent.Store(endOf(snapshot, logs).Index)
		if _, _, err := w.opts.Member.EntriesAfter(w.sent.Load(), w.opts.Member.Point()); err == nil {
			return nil
		}
	}
	if len(snapshots) > 0 {
		w.warnOfGap()
	}
	w.skipToHead()
	return nil
}

func (w *Writer) warnOfGap() {
	w.opts.Logger.Warn("the backups will have a gap, because the next log entries are no longer available: this member sends a snapshot instead",
		"after", w.sent.Load(), "series", w.Series.String())
}

// skipToHead lets the log begin at the present state, and makes a snapshot due.
func (w *Writer) skipToHead() {
	head := w.opts.Member.Point().Index
	w.gapEnd.Store(head)
	w.sent.Store(head)
}

// WriteLog sends the entries that the member has applied, and that the series lacks.
func (w *Writer) WriteLog(ctx context.Context) error {
	for head := w.opts.Member.Point(); w.sent.Load() < head.Index; {
		sent := w.sent.Load()
		end, entries, err := w.opts.Member.EntriesAfter(sent, head)
		if errors.Is(err, archive.ErrGone) {
			w.warnOfGap()
			w.skipToHead()
			return nil
		}
		if err != nil {
			return err
		}
		span := archive.Span{To: end}
		span.From.Index = sent
		w.noteChecked(end)
		if err := w.put(ctx, logName(sent, end), func(to io.Writer) error { return archive.WritePart(to, span, entries) }); err != nil {
			return err
		}
		w.sent.Store(end.Index)
	}
	return nil
}

// IsRestorable reports whether a snapshot and the log after it reach what WriteLog has sent, as far as IsSnapshotDue
// and WriteSnapshot have found out.
func (w *Writer) IsRestorable() bool {
	return w.base.Load() >= max(1, w.gapEnd.Load(), w.keylessEnd.Load())
}

// IsSnapshotDue reports whether the series needs a snapshot: because the log has a gap, or because the newest one is
// old and the cluster has changed since. It lists the files, so it also notices those that were lost, and
// those of another history.
func (w *Writer) IsSnapshotDue(ctx context.Context) (bool, error) {
	sent := w.sent.Load() // before the listing
	snapshots, logs, err := w.recent(ctx)
	if err == nil {
		err = w.checkHistory(ctx, slices.Concat(snapshots, logs))
	}
	if err != nil {
		return false, err
	}
	if len(snapshots) == 0 {
		if w.IsRestorable() {
			w.opts.Logger.Warn("all snapshots of the backups are missing, so the backups may have a gap: check the mount, and okapi backup list",
				"series", w.Series.String())
		}
		w.base.Store(0)
		return true, nil
	}
	newest := snapshots[len(snapshots)-1]
	if end := endOf(newest, logs); end.Index < sent {
		if w.IsRestorable() {
			w.opts.Logger.Warn("files of the backups are missing, so the backups have a gap: this member sends a snapshot",
				"after", end.Name, "series", w.Series.String())
		}
		w.base.Store(0)
		return true, nil
	}
	w.base.Store(newest.Index)
	w.hasSnapshot.Store(true)
	isOld := w.opts.Clock.Now().Sub(newest.Time()).Abs() >= w.opts.Every
	return !w.IsRestorable() || isOld && newest.Index < w.opts.Member.Point().Index, nil
}

// WriteSnapshot sends a snapshot of the present state, and returns where it is.
func (w *Writer) WriteSnapshot(ctx context.Context) (apply.Point, error) {
	at, file, err := w.opts.Member.NewSnapshot(ctx)
	if err != nil {
		return at, err
	}
	defer file.Close()
	w.noteChecked(at)
	if err := w.put(ctx, snapshotName(at), func(to io.Writer) error { return w.copySlowly(ctx, to, file) }); err != nil {
		return at, err
	}
	w.base.Store(at.Index)
	w.hasSnapshot.Store(true)
	return at, nil
}

// copyBytes is how much of a snapshot is sent between two pauses.
const copyBytes = 256 << 10

// copySlowly copies at most BytesPerSecond.
func (w *Writer) copySlowly(ctx context.Context, to io.Writer, from io.Reader) error {
	for {
		began := w.opts.Clock.Now()
		if _, err := io.CopyN(to, from, copyBytes); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if rate := w.opts.BytesPerSecond; rate > 0 &&
			!wait.SleepOn(ctx, w.opts.Clock, time.Duration(copyBytes*int64(time.Second)/rate)-w.opts.Clock.Now().Sub(began)) {
			return ctx.Err()
		}
	}
}

// unfinishedAge is after how long a file that is not finished counts as given up.
const unfinishedAge = 24 * time.Hour

// Prune removes the files that Keep does not need. Locked snapshots do not keep it from removing the log.
func (w *Writer) Prune(ctx context.Context) error {
	s := w.Series
	snapshots, err := s.Snapshots(ctx)
	if err != nil {
		return err
	}
	logs, err := s.Logs(ctx, 0)
	if err != nil {
		return err
	}
	old, logUpTo := w.opts.Keep.prunable(snapshots, logs)
	var kept File // the last snapshot that stays
	for i, f := range snapshots {
		switch at := slices.Index(old, f); {
		case at < 0:
			kept = f
		case f.Index > logUpTo && i > 0 && (!w.canRead(ctx, logs, snapshots[i-1].Index, f.Index) || !w.canLoad(ctx, kept)):
			old, kept = slices.Delete(old, at, at+1), f
		}
	}
	err = cmp.Or(s.remove(ctx, old), s.remove(ctx, slices.DeleteFunc(logs, func(f File) bool { return f.Index > logUpTo })))
	for _, folder := range []string{snapshotFolder, logFolder} {
		if err := s.Bucket.RemoveUnfinished(ctx, path.Join(s.Folder, folder), w.opts.Clock.Now().Add(-unfinishedAge)); err != nil {
			w.opts.Logger.Debug("unfinished backups cannot be removed", "series", s.String(), "error", err) // It takes rights of its own.
		}
	}
	return err
}

// canRead reports whether the files with the entries in (from, to] are intact. If not, the snapshot at their end is the
// only way to the moments after it.
func (w *Writer) canRead(ctx context.Context, logs []File, from, to uint64) bool {
	known := from
	if w.readable[0] <= from {
		known = max(from, w.readable[1])
	}
	for _, f := range logs {
		if f.Index <= known || f.From >= to {
			continue
		}
		if w.Series.verifyFile(ctx, f) != nil {
			return false
		}
	}
	w.readable = [2]uint64{from, max(known, to)}
	return true
}

// canLoad reports whether a snapshot is intact. If not, the next one has to stay in its place.
func (w *Writer) canLoad(ctx context.Context, f File) bool {
	if _, isKnown := w.loadable.Load(f.Name); isKnown {
		return true
	}
	if w.Series.verifyFile(ctx, f) != nil {
		return false
	}
	w.loadable.Store(f.Name, true)
	return true
}

func (s Series) verifyFile(ctx context.Context, f File) error {
	file, err := s.open(ctx, f)
	if errors.Is(err, archive.ErrNoMemory) {
		return snapshot.VerifyStream(f.Name, func(read func(io.Reader) error) error { return s.get(ctx, f, read) })
	}
	if err != nil {
		return err
	}
	return errors.Join(file.Verify(), file.Close())
}

// refusalsMax is after how many errors remove ends. One file may have a legal hold, but with an object lock all newer
// ones are refused too.
const refusalsMax = 3

// remove removes files, the oldest first, and returns the first error.
func (s Series) remove(ctx context.Context, files []File) (first error) {
	for i, refusals := 0, 0; i < len(files) && refusals < refusalsMax; i++ {
		if err := s.Bucket.Remove(ctx, path.Join(s.Folder, files[i].Name)); err != nil {
			first, refusals = cmp.Or(first, fmt.Errorf("remove an old backup from %s: %w", s, err)), refusals+1
		}
	}
	return first
}

// Verify restores the newest moment of the series in memory. If all digests are right, and the member has been
// at that point, it notes the time in the series.
func (w *Writer) Verify(ctx context.Context, seed uint64) error {
	w.readable = [2]uint64{} // The test may find new damage.
	w.loadable.Clear()
	restored, err := w.Series.Restore(ctx, Target{}, seed)
	if err = errors.Join(err, errors.Join(restored.Skipped...)); err != nil {
		return err
	}
	if err := w.checkHistory(ctx, []File{{Point: restored.Point}}); err != nil {
		return err
	}
	s, folder := w.Series, path.Join(w.Series.Folder, verifiedFolder)
	earlier, err := s.Bucket.List(ctx, folder, "")
	if err != nil {
		return err
	}
	if err := w.checkMount(ctx); err != nil {
		return err
	}
	name := w.opts.Clock.Now().UTC().Format(secondLayout)
	err = s.Bucket.Put(ctx, path.Join(folder, name), func(to io.Writer) error {
		_, err := fmt.Fprintln(to, "restored and compared up to", Describe(restored.Point))
		return err
	})
	for _, f := range earlier {
		if err == nil && f.Name != name {
			_ = s.Bucket.Remove(ctx, path.Join(folder, f.Name)) // It is small, and only the newest one counts.
		}
	}
	return err
}
