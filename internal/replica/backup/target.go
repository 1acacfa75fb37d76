package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/apply"
)

// Target is the moment to restore. At most one field is set; with none, it is the newest moment. It stands for the last
// place in the log that is not past it. A time that has occurred twice is refused: see state.TimeSearch.
type Target struct {
	// TimeMS is in milliseconds since the epoch, by the clock of the leader.
	TimeMS, Revision, Zxid int64
	// after is the end of the last file before a time; 0 if there is none. Restore sets it.
	after uint64
}

// TargetAt returns the target for a time.
func TargetAt(t time.Time) Target { return Target{TimeMS: max(1, t.UnixMilli())} }

// IsNewest reports whether the target is the end of the backups.
func (t Target) IsNewest() bool { return t == Target{} }

// isPassedBy reports whether a state with these counters is later than the target. For a time, it must be the end of a
// file.
func (t Target) isPassedBy(p apply.Point) bool {
	return t.TimeMS != 0 && p.Index > t.after || t.Revision != 0 && p.Revision > t.Revision || t.Zxid != 0 && p.Zxid > t.Zxid
}

// isAt reports whether a state has exactly the counter of the target.
func (t Target) isAt(p apply.Point) bool {
	return t.TimeMS != 0 && p.TimeMS == t.TimeMS && p.Index == t.after || t.Revision != 0 && p.Revision == t.Revision || t.Zxid != 0 && p.Zxid == t.Zxid
}

// String returns the target in the words of a message.
func (t Target) String() string {
	switch {
	case t.TimeMS != 0:
		return timeText(t.TimeMS)
	case t.Revision != 0:
		return fmt.Sprintf("revision %d", t.Revision)
	case t.Zxid != 0:
		return fmt.Sprintf("zxid %#x", t.Zxid)
	}
	return "the newest moment"
}

// timeText returns a time in a form that --at takes, without any loss.
func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// AtFlag returns the flag that restores the moment of a point.
func AtFlag(p apply.Point) string { return "--at " + timeText(p.TimeMS) }

// Describe returns the moment of a point for users.
func Describe(p apply.Point) string {
	return fmt.Sprintf("%s (revision %d, zxid %#x)", timeText(p.TimeMS), p.Revision, p.Zxid)
}

// ErrAmbiguous says that a time has occurred twice.
var ErrAmbiguous = errors.New("the time is ambiguous, because a leader's clock was set back")

// only returns the entry that a search has found, or ErrAmbiguous.
func (t Target) only(search *state.TimeSearch[apply.Point]) (index uint64, err error) {
	places := search.Places()
	if len(places) == 1 {
		return places[0].Index, nil
	}
	var choices strings.Builder
	for _, p := range places {
		if p.Index == 0 {
			choices.WriteString("\n  a moment before the oldest backup")
			continue
		}
		fmt.Fprintf(&choices, "\n  --rev %d (zxid %#x), written at %s", p.Revision, p.Zxid, timeText(p.TimeMS))
	}
	return 0, fmt.Errorf("%w: for %s, choose one of these%s", ErrAmbiguous, t, &choices)
}

// locate finds the file after which a time is. The exact time of the last file is the newest moment, and is never
// ambiguous: a restore prints it for the other members.
func (s Series) locate(ctx context.Context, t Target, snapshots []File) (Target, error) {
	logs, err := s.Logs(ctx, snapshots[0].Index)
	if err != nil {
		return t, err
	}
	search, files := state.TimeSearch[apply.Point]{At: t.TimeMS}, slices.SortedFunc(slices.Values(slices.Concat(snapshots, logs)), byIndex)
	if last := files[len(files)-1]; last.TimeMS == t.TimeMS {
		t.after = last.Index
		return t, nil
	}
	for _, f := range files {
		search.Add(f.TimeMS, f.Point)
	}
	t.after, err = t.only(&search)
	return t, err
}
