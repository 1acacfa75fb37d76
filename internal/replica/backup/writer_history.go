package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// errOtherHistory says that a series has entries that may not be those of the cluster. Its disks were set back, or a
// copy of a data directory writes to the same series.
var errOtherHistory = errors.New("the series may have another history")

// errUnfinished says that the log of the member begins after the end of a series. See Options.mayWait.
var errUnfinished = errors.New("the last leader has yet to finish the series")

// recent lists the two newest snapshots, and the log after the older one.
func (w *Writer) recent(ctx context.Context) (snapshots, logs []File, err error) {
	if snapshots, err = w.Series.Snapshots(ctx); err != nil {
		return nil, nil, err
	}
	behind := uint64(0)
	if snapshots = snapshots[max(0, len(snapshots)-newestKept):]; len(snapshots) > 0 {
		behind = snapshots[0].Index
	}
	w.checked.Range(func(key, _ any) bool {
		if key.(apply.Point).Index < behind {
			w.checked.Delete(key)
		}
		return true
	})
	logs, err = w.Series.Logs(ctx, behind)
	return snapshots, logs, err
}

// noteChecked notes that the member has been at a point. It keeps only what the name of a file has.
func (w *Writer) noteChecked(p apply.Point) {
	p.Change, p.Digest = 0, 0
	w.checked.Store(p, true)
}

// isUnfinished reports whether the member lacks the last entry of some files.
func (w *Writer) isUnfinished(files []File) bool {
	if len(files) == 0 {
		return false
	}
	end := slices.MaxFunc(files, byIndex).Point
	_, _, err := w.opts.Member.EntriesAfter(end.Index, w.opts.Member.Point())
	return errors.Is(err, archive.ErrGone) || w.compareWithLog(end) == logUnknown
}

// adopt reports whether the files of earlier leaders have the history of this member. It compares the last file, and
// those that overlap or between which the term or the time runs back, as where two histories are mixed.
func (w *Writer) adopt(files []File) bool {
	slices.SortFunc(files, byIndex)
	for i, f := range files {
		w.noteChecked(f.Point)
		if i == len(files)-1 {
			return w.compareWithLog(f.Point) == logHasIt
		}
		next := files[i+1]
		isOdd := f.Term > next.Term || f.TimeMS > next.TimeMS || next.From < f.Index
		if isOdd && (w.compareWithLog(f.Point) == logDiffers || w.compareWithLog(next.Point) == logDiffers) {
			return false
		}
	}
	return true
}

// checkHistory returns errOtherHistory if somebody else has added a file that differs from the log of the member.
func (w *Writer) checkHistory(ctx context.Context, files []File) error {
	for _, f := range files {
		if _, isChecked := w.checked.Load(f.Point); isChecked {
			continue
		}
		if err := w.opts.Member.ReadIndex(ctx); err != nil { // The file may be from a newer leader.
			return fmt.Errorf("wait for the newest state: %w", err)
		}
		if w.compareWithLog(f.Point) == logDiffers {
			return errOtherHistory
		}
		if w.Series.lacksKey(ctx, f) { // The last leader has added it late. New files must not depend on it.
			w.keylessEnd.Store(max(w.keylessEnd.Load(), f.Index))
		}
		w.noteChecked(f.Point)
	}
	return nil
}

// logMatch says whether a member has been at a point.
type logMatch uint8

const (
	logUnknown logMatch = iota
	logHasIt
	logDiffers
)

// compareWithLog compares a point with the member's snapshot, or with its entry or stamp there. Two histories have
// other terms or times. The member must have caught up.
func (w *Writer) compareWithLog(p apply.Point) logMatch {
	compare := func(term uint64, ms int64) logMatch {
		if term == p.Term && ms == p.TimeMS {
			return logHasIt
		}
		return logDiffers
	}
	head := w.opts.Member.Point()
	for _, known := range []apply.Point{head, w.opts.Member.Saved()} {
		if known.Index == p.Index {
			return compare(known.Term, known.TimeMS)
		}
	}
	if p.Index > head.Index || p.Term > head.Term {
		return logDiffers
	}
	if stamp, isKnown := w.opts.Member.StampOf(p.Index); isKnown {
		return compare(stamp.Term, stamp.TimeMS)
	}
	stamp, isKnown := w.readStamp(p.Index, head)
	if !isKnown {
		return logUnknown
	}
	for index := p.Index - 1; isKnown && stamp.TimeMS == 0 && index > 0; index-- { // An election keeps the last time.
		var earlier apply.Stamp
		earlier, isKnown = w.readStamp(index, head)
		stamp.TimeMS = earlier.TimeMS
	}
	return compare(stamp.Term, cmp.Or(stamp.TimeMS, p.TimeMS))
}

// readStamp reads the term and time of an entry from the log or the history. The time is 0 if it has none.
func (w *Writer) readStamp(index uint64, head apply.Point) (stamp apply.Stamp, isKnown bool) {
	if _, entries, err := w.opts.Member.EntriesAfter(index-1, head); err == nil {
		_ = entries(func(page []*raftpb.Entry) error { // An entry that cannot be read shows nothing.
			stamp.TimeMS, _ = apply.TimeOf(page[0])
			stamp.Term, isKnown = page[0].GetTerm(), true
			return archive.ErrStop
		})
	}
	return stamp, isKnown
}
