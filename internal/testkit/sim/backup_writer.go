package sim

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/backup"
)

// backupWriter steps a backup.Writer while its member believes that it leads. It is the backup.Member of that Writer.
//
// backup.Runner needs goroutines and timers, so it cannot run here. Two coroutines make the same calls: one for the log
// and one for the snapshots. Anything may happen while they wait for the bucket or the member.
type backupWriter struct {
	*backup.Writer // nil until the bucket has answered

	backups *backups
	node    *node
	epoch   int
	ctx     context.Context
	cancel  func()
	// yield suspends the coroutine that runs now, and resume continues it.
	yield  func(struct{}) bool
	resume func()

	// series and snapshots are those that the Writer has seen in its last listings.
	series    []string
	snapshots []backup.File
	// sent is the entry behind which the next file of the log must begin, at the latest. With mayLeaveGap it may begin
	// later.
	sent        uint64
	mayLeaveGap bool
	// sawOldEnd says that the Writer has read the cluster's entry at the index where the old series ends.
	sawOldEnd bool
	// sawEntry says that its last comparison had an entry or a stamp. Without one, it must begin another series.
	sawEntry bool
}

func startBackupWriter(n *node) *backupWriter {
	w := &backupWriter{backups: n.world.backups, node: n, epoch: n.epoch}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.spawn(w.writeLog)
	return w
}

// spawn starts a coroutine. A paused process holds it up, and the end of the process cancels it.
func (w *backupWriter) spawn(run func()) {
	var yield func(struct{}) bool
	var resume func()
	next, stop := iter.Pull(func(y func(struct{}) bool) {
		yield, w.yield = y, y
		run()
	})
	n := w.node
	resume = func() {
		if n.epoch != w.epoch {
			w.cancel()
		} else if n.pausedUntil > n.world.now {
			n.world.after(n.pausedUntil-n.world.now, resume)
			return
		}
		w.yield, w.resume = yield, resume
		next()
	}
	w.backups.stops = append(w.backups.stops, w.cancel, stop)
	n.world.after(0, resume)
}

// sleep lets some time pass. It returns an error if the writer has ended.
func (w *backupWriter) sleep(lo, hi int64) error {
	if w.ctx.Err() == nil {
		w.node.world.after(w.backups.between(lo, hi), w.resume)
		w.yield(struct{}{})
	}
	return w.ctx.Err()
}

// writeLog makes the Writer, and then sends the log again and again.
func (w *backupWriter) writeLog() {
	for !w.connect() {
		if w.sleep(0, second) != nil {
			return
		}
	}
	w.spawn(w.writeSnapshots)
	for w.sleep(0, second) == nil {
		w.report("write the log", w.WriteLog(w.ctx))
	}
}

// connect makes the Writer, and checks which series it has chosen.
func (w *backupWriter) connect() bool {
	b, n := w.backups, w.node
	w.snapshots, w.mayLeaveGap, w.sawOldEnd, w.sawEntry = nil, false, false, false
	made, err := backup.NewWriter(w.ctx, backup.Place{Bucket: faultyBucket{b.place.Bucket, w}, Location: b.place.Location}, backup.Options{
		Member: w, Cluster: backupCluster, Every: b.every, Keep: b.keep, Clock: wallClock{node: n}, Logger: slog.New(slog.DiscardHandler),
	})
	if w.report("find its series", err); err != nil {
		return false
	}
	folder, own := made.Series.Folder, slices.DeleteFunc(slices.Clone(w.series), func(s string) bool { return s == b.old })
	switch {
	case folder == b.old && b.isOldHidden:
		return false
	case folder == b.old && (w.sawOldEnd || w.mayLeaveGap && !w.sawEntry || w.Point().Index < b.oldEnd):
		n.world.fail("member %d continues the series %s, which is from before its cluster was set back", n.id, folder)
	case folder == b.old: // The entry there has no time to compare. The run goes on as if the user had moved the series away.
		b.isOldHidden = true
		b.counts[setBackUnnoticed]++
		return false
	case len(own) > 0 && folder != own[len(own)-1] && !b.moments.hasKeptTime && (w.sawEntry || !w.mayLeaveGap):
		n.world.fail("member %d writes to the series %s, although it has seen %s, which has the history of its cluster", n.id, folder, own[len(own)-1])
	case len(own) > 0:
		b.counts[seriesResumed]++
	case len(w.series) > 0:
		b.counts[setBackNoticed]++
	}
	n.world.note("n%d writes backups to %s", n.id, folder)
	w.Writer, w.sent = made, b.contentOf(made.Series).top
	w.mayLeaveGap = w.mayLeaveGap || !slices.Contains(own, folder) || len(w.snapshots) == 0
	return true
}

// writeSnapshots sends the snapshots that are due, prunes, and sometimes tests the series.
func (w *backupWriter) writeSnapshots() {
	b := w.backups
	for w.sleep(0, second) == nil {
		due, err := w.IsSnapshotDue(w.ctx)
		if due {
			_, err = w.WriteSnapshot(w.ctx)
			err = errors.Join(err, w.Prune(w.ctx))
		}
		w.report("write a snapshot and prune", err)
		if b.rng.IntN(40) == 0 && w.Verify(w.ctx, w.node.id) == nil {
			b.counts[backupVerified]++
		}
	}
}

// report adds an error to the trace. The Writer tries again, so only the end of the run shows whether it did harm.
func (w *backupWriter) report(doing string, err error) {
	if err != nil && w.ctx.Err() == nil {
		w.node.world.note("n%d backups: %s: %v", w.node.id, doing, err)
	}
}

// errNoAnswer says that the member has not done something in time.
var errNoAnswer = errors.New("the member does not answer")

// await waits up to some seconds until isDone returns true.
func (w *backupWriter) await(isDone func() bool) error {
	for range 100 {
		if w.ctx.Err() != nil || isDone() {
			return w.ctx.Err()
		}
		_ = w.sleep(0, 100*millisecond) // The next round returns the error.
	}
	return errNoAnswer
}

// ReadIndex implements backup.Member.
func (w *backupWriter) ReadIndex(context.Context) error {
	if w.node.world.resting { // The run could end before the answer.
		return errNoAnswer
	}
	answer := errNoAnswer
	w.node.readIndex(func(err error) { answer = err })
	return errors.Join(w.await(func() bool { return answer != errNoAnswer }), answer)
}

// Point implements backup.Member.
func (w *backupWriter) Point() apply.Point { return w.node.store.Point() }

// Saved implements backup.Member.
func (w *backupWriter) Saved() apply.Point { return w.node.store.Saved() }

// StampOf implements backup.Member.
func (w *backupWriter) StampOf(index uint64) (apply.Stamp, bool) {
	stamp, isKnown := w.node.store.StampOf(index)
	w.sawEntry = isKnown // A comparison begins here.
	return stamp, isKnown
}

// EntriesAfter implements backup.Member. It checks that the member has the entries that it must have.
func (w *backupWriter) EntriesAfter(index uint64, head apply.Point) (apply.Point, archive.Pages, error) {
	n := w.node
	end, pages, err := n.archive.EntriesAfter(index, head)
	if err != nil {
		if index >= n.archive.from {
			n.world.fail("member %d must have all entries behind %d, and lacks those behind %d: %v", n.id, n.archive.from, index, err)
		}
		w.mayLeaveGap = true
		return end, nil, err
	}
	return end, func(fn func([]*raftpb.Entry) error) error {
		return pages(func(page []*raftpb.Entry) error {
			w.sawEntry = true
			w.sawOldEnd = w.sawOldEnd || page[0].GetIndex() == w.backups.oldEnd && len(page[0].GetData()) > 0
			return fn(page)
		})
	}, nil
}

// NewSnapshot implements backup.Member.
func (w *backupWriter) NewSnapshot(context.Context) (at apply.Point, file io.ReadCloser, err error) {
	n, wanted := w.node, w.node.store.Applied()
	err = w.await(func() bool {
		if at = n.store.Saved(); at.Index < wanted {
			n.later(0, n.takeSnapshot)
		}
		return at.Index >= wanted
	})
	if err != nil {
		return at, nil, err
	}
	opened, err := snapshot.Open(n.fs, snapshot.Name(n.disk.SnapshotDir(), at.Index, at.Term))
	if err != nil {
		return at, nil, err
	}
	return at, struct {
		io.Reader
		io.Closer
	}{opened.Bytes(), opened}, nil
}
