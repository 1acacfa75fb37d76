package cluster

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const (
	// startsFile has a line "starts N" for each of the latest starts, the newest first. Earlier releases read and write
	// only the first line. The last line may be "stale REASON": see MarkStale.
	startsFile  = "okapi.starts"
	startsTitle = "okapi starts"
	// startsMax is how many starts the file keeps.
	startsMax = 256

	// randomBits is the number of low bits in a count of starts that are random.
	randomBits = 24
	// plainStartsMax is the number of starts without random bits that may follow one that has them. The first release
	// counts like that. In 100 of 2^24 cases, an older copy of a directory passes for such a start.
	plainStartsMax = 100
)

// Starts are the counts of the latest starts from a data directory, the newest first.
type Starts []uint64

// lacks reports whether a start that another member has seen of this directory is certainly not one of its starts. The
// directory is then an older copy, however often it was started since.
func (s Starts) lacks(seen uint64) bool {
	if len(s) == 0 || slices.Contains(s, seen) {
		return false
	}
	return forgotStart(seen, s[len(s)-1])
}

// forgotStart reports whether the count now cannot follow the count seen. The same number of starts must have the same
// random bits. The first release, to which a member may have gone back, adds one to the count that it finds.
func forgotStart(seen, now uint64) bool {
	before, number := seen>>randomBits, now>>randomBits
	return now < seen || before != 0 && number == before && now-seen > plainStartsMax
}

// CountStart counts a start of the member from this directory, durably, and returns the count, with this start
// included. Its low bits (randomBits) come from draw, which must be random.
//
// If an older copy of the directory is started, it reaches the same number as a start that it does not know of. The
// random bits show the difference.
func (d Directory) CountStart(draw uint64) (count uint64, err error) {
	starts, stale, err := d.LoadStarts()
	if err != nil {
		return 0, err
	}
	if len(starts) > 0 {
		count = starts[0]
	}
	count = (count>>randomBits+1)<<randomBits | draw&(1<<randomBits-1)
	return count, d.saveStarts(slices.Insert(starts, 0, count), stale)
}

// MarkStale records that another member has proved a later history. The record stays when that member is down.
func (d Directory) MarkStale(reason string) error {
	starts, _, err := d.LoadStarts()
	if err != nil {
		return err
	}
	return d.saveStarts(starts, reason)
}

// LoadStarts returns the latest starts, and the reason of MarkStale if there is one.
func (d Directory) LoadStarts() (starts Starts, stale string, err error) {
	lines, err := d.readLines(startsFile, startsTitle)
	if err != nil {
		return nil, "", err
	}
	for _, line := range lines {
		if strings.HasPrefix(line, "stale ") {
			_, err = fmt.Sscanf(line, "stale %q", &stale)
		} else {
			starts = append(starts, 0)
			_, err = fmt.Sscanf(line, "starts %d", &starts[len(starts)-1])
		}
		if err != nil {
			return nil, "", &CorruptError{Path: path.Join(d.Path, startsFile), Reason: errLines}
		}
	}
	return starts, stale, nil
}

func (d Directory) saveStarts(starts Starts, stale string) error {
	var lines []string
	for _, count := range starts[:min(len(starts), startsMax)] {
		lines = append(lines, fmt.Sprintf("starts %d", count))
	}
	if stale != "" {
		lines = append(lines, fmt.Sprintf("stale %q", stale))
	}
	return d.writeLines(startsFile, startsTitle, lines)
}
