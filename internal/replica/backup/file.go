package backup

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/apply"
)

// The folders of a series, and the ends of the names in them.
const (
	snapshotFolder, snapshotSuffix = "snapshots", ".backup"
	logFolder, logSuffix           = "log", ".log"
	verifiedFolder                 = "verified"
	encryptedSuffix                = ".age"
)

// The forms of times in names. They sort in the order of time.
const (
	secondLayout      = "20060102T150405Z"
	millisecondLayout = "20060102T150405.000Z"
)

// File is a snapshot or a part of the log in a series.
type File struct {
	// Name is the name in the series, with the folder.
	Name  string
	Bytes int64
	// Point is where the file ends. The name has no digest, because that would tell something about encrypted data.
	apply.Point
	// From is the entry behind which a part of the log begins.
	From uint64
}

// Time returns the time of the state at the end of the file.
func (f File) Time() time.Time { return time.UnixMilli(f.TimeMS).UTC() }

func (f File) isEncrypted() bool { return strings.HasSuffix(f.Name, encryptedSuffix) }

// pointFormat is how a name begins: index, term, time, revision and zxid. So names sort by index.
const pointFormat = "%016x %x %s r%d z%x"

func pointName(p apply.Point) string {
	at := time.UnixMilli(p.TimeMS).UTC().Format(millisecondLayout)
	return strings.ReplaceAll(fmt.Sprintf(pointFormat, p.Index, p.Term, at, p.Revision, uint64(p.Zxid)), " ", "-")
}

func snapshotName(p apply.Point) string { return snapshotFolder + "/" + pointName(p) + snapshotSuffix }

func logName(from uint64, to apply.Point) string {
	return fmt.Sprintf("%s/%s-%016x%s", logFolder, pointName(to), from, logSuffix)
}

// parseName reads the name of a file. It returns false for files that others have put there.
func parseName(name string) (f File, ok bool) {
	f.Name, name = name, strings.TrimSuffix(name, encryptedSuffix)
	_, base, _ := strings.Cut(name, "/")
	words := strings.ReplaceAll(strings.TrimSuffix(strings.TrimSuffix(base, snapshotSuffix), logSuffix), "-", " ")
	at, zxid := "", uint64(0)
	_, _ = fmt.Sscanf(words, pointFormat+" %x", &f.Index, &f.Term, &at, &f.Revision, &zxid, &f.From) // The comparison below decides.
	t, err := time.Parse(millisecondLayout, at)
	f.TimeMS, f.Zxid = t.UnixMilli(), int64(zxid)
	return f, err == nil && (name == snapshotName(f.Point) || name == logName(f.From, f.Point))
}

// chain returns the files of the log that continue a point without a gap, in order. logs are sorted by their ends.
func chain(from apply.Point, logs []File) (files []File) {
	at := from.Index
	for _, f := range logs {
		if f.From <= at && at < f.Index {
			files, at = append(files, f), f.Index
		}
	}
	return files
}

// endOf returns the last file of the chain behind a snapshot, or the snapshot itself.
func endOf(snapshot File, logs []File) File {
	if files := chain(snapshot.Point, logs); len(files) > 0 {
		return files[len(files)-1]
	}
	return snapshot
}

func byIndex(a, b File) int { return cmp.Compare(a.Index, b.Index) }
