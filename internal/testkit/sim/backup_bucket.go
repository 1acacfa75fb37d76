package sim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// faultyBucket is the bucket as one writer sees it: each call takes time and may fail. It also checks that the writer
// leaves no gap without need, and removes nothing that must stay.
type faultyBucket struct {
	bucket.Bucket

	writer *backupWriter
}

// errBucket says that a request or its answer was lost.
var errBucket = errors.New("the bucket does not answer")

// travel is the way of a request to the bucket, or of its answer back.
func (f faultyBucket) travel() error {
	b := f.writer.backups
	longest := 20 * millisecond
	if b.rng.Float64() < b.failure/4 {
		longest = 2 * second
	}
	if err := f.writer.sleep(0, longest); err != nil {
		return err
	}
	if b.world.now < b.downUntil || b.rng.Float64() < b.failure/2 {
		return errBucket
	}
	return nil
}

// Put implements bucket.Bucket. A request that has failed may still arrive, even after its process has ended.
func (f faultyBucket) Put(ctx context.Context, name string, fill func(to io.Writer) error) error {
	w, b := f.writer, f.writer.backups
	if err := f.travel(); err != nil {
		return err
	}
	var content bytes.Buffer
	if err := fill(&content); err != nil {
		return err
	}
	store := func() error { return putBytes(f.Bucket, name, content.Bytes()) }
	from, to, isLog := logSpan(name)
	if isLog && from > w.sent && !w.mayLeaveGap {
		b.world.fail("member %d leaves out the entries %d to %d, which it has, and sends %s", w.node.id, w.sent+1, from, name)
	}
	if err := f.travel(); err != nil || b.rng.Float64() < b.failure {
		if b.rng.IntN(4) > 0 {
			b.counts[answerLost]++
			b.world.after(b.between(0, 3*second), func() { b.world.note("the bucket gets %s late: %v", name, store()) })
		}
		return errBucket
	}
	if err := store(); err != nil {
		if vfs.IsNoSpace(err) {
			b.counts[bucketFull]++
		}
		return err
	}
	b.world.note("n%d stores %s", w.node.id, name)
	if leader := b.world.leader(); leader != nil && leader != w.node {
		b.counts[twoWriters]++
	}
	if isLog {
		if from > w.sent && w.sent > 0 {
			b.counts[backupGap]++
		}
		w.sent, w.mayLeaveGap = max(w.sent, to), false
	}
	return ctx.Err()
}

func putBytes(to bucket.Bucket, name string, content []byte) error {
	return to.Put(context.Background(), name, func(file io.Writer) error {
		_, err := file.Write(content)
		return err
	})
}

// logSpan returns the entries that a file of the log has by its name: those behind from, up to to.
func logSpan(name string) (from, to uint64, isLog bool) {
	base, isLog := strings.CutSuffix(path.Base(name), ".log")
	words := strings.Split(base, "-")
	to, toErr := strconv.ParseUint(words[0], 16, 64)
	from, fromErr := strconv.ParseUint(words[len(words)-1], 16, 64)
	return from, to, isLog && toErr == nil && fromErr == nil
}

// Get implements bucket.Bucket.
func (f faultyBucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := f.travel(); err != nil {
		return nil, err
	}
	return f.Bucket.Get(ctx, name)
}

// List implements bucket.Bucket. The answer may be out of date when it arrives.
func (f faultyBucket) List(ctx context.Context, folder, after string) ([]bucket.File, error) {
	w, b := f.writer, f.writer.backups
	files, err := f.Bucket.List(ctx, folder, after)
	switch {
	case err != nil:
	case folder == "":
		files, w.series = slices.DeleteFunc(files, func(f bucket.File) bool { return b.isOldHidden && f.Name == b.old }), nil
		for _, f := range files {
			w.series = append(w.series, f.Name)
		}
	case path.Base(folder) == "snapshots":
		w.snapshots, err = backup.Series{Place: b.place, Folder: path.Dir(folder)}.Snapshots(ctx)
	}
	return files, errors.Join(err, f.travel())
}

// Remove implements bucket.Bucket.
func (f faultyBucket) Remove(ctx context.Context, name string) error {
	w, b := f.writer, f.writer.backups
	if err := f.travel(); err != nil {
		return err
	}
	_, to, isLog := logSpan(name)
	for _, s := range snapshotsWithLog(w.snapshots, b.keep.Hourly) {
		if isLog && to > s.Index || strings.HasSuffix(name, s.Name) {
			b.world.fail("member %d removes %s, although %s and the log behind it must stay", w.node.id, name, s.Name)
		}
	}
	b.world.note("n%d removes %s", w.node.id, name)
	b.counts[backupPruned]++
	return errors.Join(f.Bucket.Remove(ctx, name), f.travel())
}

// snapshotsWithLog returns the snapshots that must stay with all log behind them: the newest two, and the first one of
// each of the last hours.
func snapshotsWithLog(all []backup.File, hours int) (kept []backup.File) {
	hour := func(i int) int64 { return all[i].TimeMS / time.Hour.Milliseconds() }
	for i, s := range slices.Backward(all) {
		isFirst := i == 0 || hour(i-1) != hour(i)
		if i >= len(all)-2 || isFirst && hours > 0 {
			kept = append(kept, s)
		}
		if isFirst {
			hours--
		}
	}
	return kept
}

// lossyBucket is a bucket that has lost one file.
type lossyBucket struct {
	bucket.Bucket

	lost string
}

// List implements bucket.Bucket.
func (l lossyBucket) List(ctx context.Context, folder, after string) ([]bucket.File, error) {
	files, err := l.Bucket.List(ctx, folder, after)
	return slices.DeleteFunc(files, func(f bucket.File) bool { return f.Name == l.lost }), err
}

// seriesContent is what a series has, by the names of its files.
type seriesContent struct {
	snapshots, logs []backup.File
	// top is the highest entry in any file.
	top uint64
}

// contentOf lists a series. That takes no time, and does not fail.
func (b *backups) contentOf(s backup.Series) (c seriesContent) {
	s = b.direct(s)
	snapshots, snapshotsErr := s.Snapshots(context.Background())
	logs, logsErr := s.Logs(context.Background(), 0)
	if err := errors.Join(snapshotsErr, logsErr); err != nil {
		b.world.fail("list %s: %v", s, err)
	}
	c.snapshots, c.logs = snapshots, logs
	for _, f := range slices.Concat(snapshots, logs) {
		c.top = max(c.top, f.Index)
	}
	return c
}

// direct returns the series of a writer without the faults of its bucket.
func (b *backups) direct(s backup.Series) backup.Series {
	if f, is := s.Bucket.(faultyBucket); is {
		s.Bucket = f.Bucket
	}
	return s
}

// hasEntry reports whether a file of the log has an entry.
func (c seriesContent) hasEntry(index uint64) bool {
	return slices.ContainsFunc(c.logs, func(f backup.File) bool { return f.From < index && index <= f.Index })
}

// hasState reports whether the state after an entry can be made: from a snapshot and all entries behind it.
func (c seriesContent) hasState(index uint64) bool {
	for ; !slices.ContainsFunc(c.snapshots, func(f backup.File) bool { return f.Index == index }); index-- {
		if !c.hasEntry(index) {
			return false
		}
	}
	return true
}

// reachesFrom reports whether the newest state can be made, and is not older than an entry.
func (c seriesContent) reachesFrom(index uint64) bool { return c.top >= index && c.hasState(c.top) }
