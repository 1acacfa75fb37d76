package backup

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// Listing is what a series has.
type Listing struct {
	Series

	// Ranges are the times that can be restored, the oldest first.
	Ranges           []Range
	Snapshots, Files int
	// Encrypted counts the encrypted files. Unusable counts those of the log that come after the end of the last range.
	Encrypted, Unusable int
	Bytes               int64
	Verified            time.Time
}

// Range is a snapshot, and the end of the log behind it. Every moment in between can be restored.
type Range struct{ From, To File }

// List returns what all series in a place have, the oldest first. It is an error if there is none.
func (p Place) List(ctx context.Context) (all []Listing, err error) {
	series, err := p.Series(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range series {
		l, err := s.listing(ctx)
		if err != nil {
			return nil, err
		}
		if len(l.Ranges) > 0 {
			all = append(all, l)
		}
	}
	if len(all) == 0 {
		return nil, p.errEmpty()
	}
	return all, nil
}

func (p Place) errEmpty() error {
	return fmt.Errorf("%s has no backups: name the destination that the members have as --backup-to", p.Location)
}

func (s Series) listing(ctx context.Context) (l Listing, err error) {
	snapshots, err := s.Snapshots(ctx)
	if err != nil {
		return l, err
	}
	logs, err := s.Logs(ctx, 0)
	if err != nil {
		return l, err
	}
	l = Listing{Series: s, Snapshots: len(snapshots), Files: len(snapshots) + len(logs)}
	for _, f := range slices.Concat(snapshots, logs) {
		if l.Bytes += f.Bytes; f.isEncrypted() {
			l.Encrypted++
		}
	}
	l.Ranges = rangesOf(snapshots, logs)
	if len(snapshots) > 0 {
		l.Unusable = len(slices.DeleteFunc(logs, func(f File) bool { return f.Index <= l.End().Index }))
	}
	l.Verified, err = s.Verified(ctx)
	return l, err
}

func rangesOf(snapshots, logs []File) (all []Range) {
	for _, snapshot := range snapshots {
		if n := len(all); n == 0 || all[n-1].To.Index < snapshot.Index {
			all = append(all, Range{snapshot, endOf(snapshot, logs)})
		}
	}
	return all
}

// Doubt returns a warning if the cluster of a series has others beside it, or if a later series has no snapshot. It is
// empty if these cannot be listed.
func (s Series) Doubt(ctx context.Context) string {
	own, all := s.siblings(ctx)
	folder := own.Folder
	hasTwin := slices.ContainsFunc(all, func(other Series) bool { return other.Cluster == own.Cluster && other.Folder != folder })
	warning := warnUnusable(ctx, slices.DeleteFunc(all, func(other Series) bool { return other.Folder <= folder }))
	if !hasTwin {
		return warning
	}
	return strings.TrimPrefix(warning+"\n", "\n") + "warning: this cluster has several series. " +
		"If a copy of a data directory has run with this --backup-to, one has the data of the copy: " +
		"the leader names its own in its log and in okapi status -o json"
}

// siblings returns the series as the place above it names it, and all series there.
func (s Series) siblings(ctx context.Context) (own Series, all []Series) {
	parent, folder := path.Split(s.String())
	own, _ = s.parseSeries(folder)
	if place, err := Open(cmp.Or(parent, "."), ""); err == nil && own.Cluster != 0 {
		all, _ = place.Series(ctx) // The user may have permissions for only one series.
	}
	return own, all
}

func warnUnusable(ctx context.Context, later []Series) string {
	for _, s := range later {
		if snapshots, err := s.Snapshots(ctx); err == nil && len(snapshots) == 0 {
			return fmt.Sprintf("warning: the later series %s has no snapshot, so its writes cannot be restored", s)
		}
	}
	return ""
}

// End returns the newest file that can be restored.
func (l Listing) End() File { return l.Ranges[len(l.Ranges)-1].To }

// Choose returns the series that has a moment. If the place has several, that must be a time at which only one had
// begun. The newest one is never the default: it may be that of an empty cluster, which began when all disks were lost.
func (p Place) Choose(ctx context.Context, target Target) (Series, error) {
	series, err := p.Series(ctx)
	if err != nil {
		return Series{}, err
	}
	if len(series) == 1 {
		return series[0], series[0].checkGap(ctx, target)
	}
	all, err := p.List(ctx)
	if err != nil {
		return Series{}, err
	}
	found := slices.DeleteFunc(slices.Clone(all), func(l Listing) bool {
		return len(all) > 1 && (target.TimeMS == 0 || target.TimeMS < min(l.Begun.UnixMilli(), l.Ranges[0].From.TimeMS))
	})
	if len(found) == 1 {
		return found[0].Series, found[0].checkGap(ctx, target)
	}
	var choices strings.Builder
	for _, l := range all {
		fmt.Fprintf(&choices, "\n  %s ends at %s", l.Series, Describe(l.End().Point))
	}
	return Series{}, fmt.Errorf("%s has the backups of %d clusters: name the one that you want%s", p.Location, len(all), &choices)
}

// checkGap returns an error if a time is between the end of a series and the next one of its cluster.
func (s Series) checkGap(ctx context.Context, target Target) error {
	if target.TimeMS == 0 {
		return nil
	}
	own, all := s.siblings(ctx)
	next := slices.IndexFunc(all, func(other Series) bool { return other.Cluster == own.Cluster && other.Folder > own.Folder })
	if next < 0 {
		return nil
	}
	if later, _ := all[next].Snapshots(ctx); len(later) > 0 && later[0].TimeMS <= target.TimeMS {
		return nil // The user has chosen between two series.
	}
	l, err := s.listing(ctx)
	if err != nil || len(l.Ranges) == 0 || target.TimeMS <= l.End().TimeMS {
		return err
	}
	return fmt.Errorf("%s has no log for %s: its last moment is %s, and the cluster goes on later in %s", s, target, AtFlag(l.End().Point), all[next])
}
