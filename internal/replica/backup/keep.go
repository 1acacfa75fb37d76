package backup

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Keep says which snapshots stay: the first one of each of the last hours, days and weeks that have one. The newest two
// always stay. Days and weeks are those of UTC.
//
// The log stays from the oldest hourly snapshot on, and for at least that many hours. So do the snapshots that it needs
// after a gap.
type Keep struct{ Hourly, Daily, Weekly int }

// ParseKeep reads a text such as hourly=24,daily=7,weekly=4. A count that is not named is 0.
func ParseKeep(text string) (k Keep, err error) {
	counts := map[string]*int{"hourly": &k.Hourly, "daily": &k.Daily, "weekly": &k.Weekly}
	for part := range strings.SplitSeq(text, ",") {
		name, number, _ := strings.Cut(part, "=")
		count, known := counts[strings.TrimSpace(name)]
		n, err := strconv.Atoi(strings.TrimSpace(number))
		if !known || err != nil || n < 0 {
			return Keep{}, fmt.Errorf("%q: want counts such as hourly=24,daily=7,weekly=4", text)
		}
		*count = n
	}
	return k, nil
}

// newestKept is how many snapshots stay in any case, so that a damaged one can be replaced by the one before.
const newestKept = 2

// prunable returns the snapshots that may go, and the entry up to which the log may. Both lists are sorted.
func (k Keep) prunable(snapshots, logs []File) (old []File, logUpTo uint64) {
	if len(snapshots) <= newestKept {
		return nil, 0
	}
	withLog := slices.Concat(snapshots[len(snapshots)-newestKept:], firstOfEach(snapshots, time.Hour, k.Hourly))
	if newest := snapshots[len(snapshots)-1].Time(); k.Hourly > 0 {
		first := slices.IndexFunc(snapshots, func(f File) bool { return newest.Sub(f.Time()).Abs() < time.Duration(k.Hourly)*time.Hour })
		withLog = append(withLog, snapshots[max(first-1, 0)])
	}
	logUpTo = withLog[0].Index
	for _, f := range withLog {
		logUpTo = min(logUpTo, f.Index)
	}
	for _, r := range rangesOf(snapshots, logs) {
		if r.From.Index > logUpTo {
			withLog = append(withLog, r.From)
		}
	}
	kept := slices.Concat(withLog, firstOfEach(snapshots, 24*time.Hour, k.Daily), firstOfEach(snapshots, 7*24*time.Hour, k.Weekly))
	return slices.DeleteFunc(slices.Clone(snapshots), func(f File) bool { return slices.Contains(kept, f) }), logUpTo
}

// firstOfEach returns the first snapshot of each of the last n periods that have one. Weeks begin on Monday.
// Periods that a wrong clock has put out of order stay, but do not count.
func firstOfEach(snapshots []File, period time.Duration, n int) []File {
	first := slices.CompactFunc(slices.Clone(snapshots), func(a, b File) bool { return a.Time().Truncate(period).Equal(b.Time().Truncate(period)) })
	from := len(first)
	for counted := (time.Time{}); n > 0 && from > 0; from-- {
		if at := first[from-1].Time().Truncate(period); counted.IsZero() || at.Before(counted) {
			counted, n = at, n-1
		}
	}
	return first[from:]
}
