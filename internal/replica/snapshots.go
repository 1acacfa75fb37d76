package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// snapshotter takes, sends, receives and installs snapshots. It also computes the hashes of compacted revisions, and
// does the steps of the eraser.
type snapshotter struct {
	r *Replica
	// begin asks run for a snapshot. The value is the index of the newest snapshot that the sender knows; run skips the
	// request if it has written a newer one. The channel is unbuffered: at most one snapshot is being written.
	begin   chan uint64
	compact chan struct{} // buffered: a compaction has made a hash due
	storing sync.Mutex    // held while a received snapshot is stored
	writing sync.Mutex    // held while a snapshot of this member's own state is written
	stopped bool          // no more are to be written; guarded by writing
	// measure is buffered: run is to set measured.
	measure  chan struct{}
	measured atomic.Pointer[snapshotSize]
	// isAwaited says that the Node has asked for a snapshot since the last one ended.
	isAwaited atomic.Bool
	// active counts the snapshots that are being written or received.
	active atomic.Int32
	// fs leaves a quarter of the disk's reserve to the log, because a snapshot can wait.
	fs vfs.FS
	// retryAt is the MonotonicMS at which a failed snapshot is due again; 0 if the last one did not fail.
	retryAt atomic.Int64
	// failure is the error of the last snapshot; nil if it was written.
	failure atomic.Pointer[error]
	// taken is the index of the newest snapshot that was written here. The Node gets it a moment later.
	taken atomic.Uint64
	// written is Log.Written when the last snapshot began. It is negative while the log from before the start counts.
	written atomic.Int64
	// ageDueAt is the MonotonicMS before which no snapshot is due by age. It belongs to the applier.
	ageDueAt int64
}

func newSnapshotter(r *Replica) *snapshotter {
	a := &snapshotter{
		r: r, begin: make(chan uint64), compact: make(chan struct{}, 1), measure: make(chan struct{}, 1),
		fs: vfs.WithReserve(r.opts.Disk.FS, r.opts.DiskReserve/4),
	}
	a.written.Store(-int64(r.opts.Disk.Log.BytesAfter(r.opts.Disk.Boot.SnapshotIndex)))
	return a
}

// A snapshot takes processor time from busy clients. So one usually begins when the applier is idle. If the applier
// stays busy, it begins after twice as much log. These are the factors.
const (
	whenIdle = 1
	whenBusy = 2
)

// maybeBegin begins a snapshot if one is due and none is being written. times is whenIdle or whenBusy.
func (a *snapshotter) maybeBegin(times uint64) {
	if a.due(times) {
		a.beginNow()
	}
}

// A server that is alone has the only copy of its log, and one damaged byte there costs all writes since its newest
// snapshot. So it writes one when a change has been in none for unsavedMSMax. That time grows by itself for each
// bytesPerAge of data and history, which bounds the wear of the disk.
const (
	unsavedMSMax = 3_600_000
	bytesPerAge  = 256 << 20
)

// maybeBeginByAge begins a snapshot if the cluster has one voter, and an old change is in none.
func (a *snapshotter) maybeBeginByAge() {
	r, saved := a.r, a.r.store.Saved().Change
	if r.store.Seq() <= saved || r.monotonicMS() < a.ageDueAt || len(r.store.Members().Voters()) != 1 || !wait.IsClosed(r.Serving()) {
		return
	}
	var changedMS, bytes int64
	r.store.Read(func(v state.View) { changedMS, bytes = v.TimeAfter(saved), v.Sizes().Plain+v.Sizes().Tree })
	if space := a.archiveSpace(); space > 0 && bytes > space/4 { // It would displace the history, or not fit at all.
		return
	}
	age, limit := r.wallMS()-changedMS, unsavedMSMax*(1+bytes/bytesPerAge)
	if max(age, -age) >= limit && a.beginNow() { // The clock may have been set back.
		a.ageDueAt = r.monotonicMS() + unsavedMSMax // The time of the state may stay far from it.
	}
}

// beginNow begins a snapshot, unless the snapshotter is busy.
func (a *snapshotter) beginNow() (hasBegun bool) {
	select {
	case a.begin <- math.MaxUint64: // no existing snapshot makes this one unnecessary
		a.r.applier.SnapshotBegun()
		return true
	default:
		return false
	}
}

// hashDue starts the computation of a hash that a compaction made due.
func (a *snapshotter) hashDue() {
	wait.Signal(a.compact)
}

// beginAfter begins a snapshot. It does nothing if one with an index above known was written, or if one is being
// written or has just failed. While the Node still needs a snapshot, it asks again several times a second.
func (a *snapshotter) beginAfter(known uint64) {
	a.isAwaited.Store(a.taken.Load() <= known)
	if a.r.monotonicMS() < a.retryAt.Load() {
		return
	}
	select {
	case a.begin <- known:
	default:
	}
}

// retryMS is how many ms pass before a failed snapshot is tried again.
const retryMS = 10_000

// retryPauseMS returns the pause after a failed snapshot. One that replaces files gets its second try at once, because
// the failure has dropped the history.
func (a *snapshotter) retryPauseMS() int64 {
	if a.r.HasDamagedLog() && a.retryAt.Load() == 0 {
		return 1
	}
	return retryMS
}

// due tells whether there is enough log for a snapshot, or the last one failed a while ago. While the disk is low, a
// quarter of the reserve in new log is enough: the snapshot frees that log, and what was deleted.
func (a *snapshotter) due(times uint64) bool {
	if retryAt := a.retryAt.Load(); retryAt != 0 && a.r.monotonicMS() >= retryAt {
		return true
	}
	onDisk := int64(a.r.opts.Disk.Log.Written.Load()) - a.written.Load()
	if a.r.Status().DiskLow && onDisk >= a.r.opts.DiskReserve/4 || a.takesMuchDisk(onDisk, times) {
		return true
	}
	logged := a.r.applier.Logged
	return logged >= times*a.r.opts.SnapshotBytes && logged >= times*a.enough() || a.fillsPart(logged)
}

// partBytesMin is the least log for which the archive gets a snapshot.
const partBytesMin = 4 << 20

// fillsPart tells whether log with an edit may take an eighth of the archive's space. History goes in whole parts, so
// a large one would end the undo. Less log than half the state is not worth a snapshot.
func (a *snapshotter) fillsPart(logged uint64) bool {
	space := a.archiveSpace()
	if a.r.opts.ArchiveAge == 0 || space <= 0 || logged < uint64(max(space/8, partBytesMin)) {
		return false
	}
	return a.r.store.LastEdit() > a.r.store.Saved().Index && logged >= a.liveBytes()/2
}

// archiveSpace is how many bytes the history on disk may take; not above 0 if that is unknown.
func (a *snapshotter) archiveSpace() int64 {
	return cmp.Or(a.r.opts.ArchiveBytes, a.r.diskSpace.free.Load()/archive.DiskPart)
}

func (a *snapshotter) liveBytes() uint64 {
	var sizes state.Sizes
	a.r.store.Read(func(v state.View) { sizes = v.Sizes() })
	return uint64(sizes.PlainLive + sizes.TreeLive)
}

// takesMuchDisk tells whether the log since the last snapshot is too large, although its entries may be small. It may
// take a third of the space above the reserve. Less than a segment cannot be freed.
func (a *snapshotter) takesMuchDisk(bytes int64, times uint64) bool {
	free := a.r.diskSpace.free.Load()
	isTight := free >= 0 && 2*bytes >= free-a.r.opts.DiskReserve
	return bytes >= wal.DefaultSegmentBytes && (isTight || uint64(bytes) >= times*a.r.opts.SnapshotBytes && uint64(bytes) >= times*a.enough())
}

// enough is how many bytes of log are worth a snapshot when idle: at least half of the live data. So the cost of
// snapshots for each write does not depend on that size, and a restart reads at most about as much log. Old versions
// do not count, although a snapshot has them: see docs/adr/0044-packed-versions.md.
//
// A member answers a little slower while it writes a snapshot, so members take theirs at different times. Each waits
// for up to 50 % more log, by its place in the list of members. The leader is last.
func (a *snapshotter) enough() uint64 {
	s := a.r.Status()
	members := uint64(max(1, len(s.Members.Members)))
	place := uint64(0)
	for place+1 < members && s.Members.Members[place].ID != s.ID {
		place++
	}
	if s.Leads {
		place = members
	}
	least := max(a.r.opts.SnapshotBytes, a.liveBytes()/2)
	return least + least*place/(2*members)
}

// run writes snapshots and computes hashes while the member serves. If a snapshot cannot be written, run logs the error
// and tries again later; the log is kept until then. A snapshot that is being written when ctx ends is given up.
func (a *snapshotter) run(ctx context.Context) error {
	a.hashDue() // the last entries of the log may have been a compaction
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.compact:
			if _, due := a.r.store.HashCompacted(); due {
				a.hashDue() // there may be more
			}
		case known := <-a.begin:
			if a.taken.Load() <= known {
				a.write(ctx)
			}
		case <-a.measure:
			a.measureSize(ctx)
		case <-a.r.eraser.due:
			a.r.eraser.step(ctx)
		}
	}
}

// write writes a snapshot, unless stop was called.
func (a *snapshotter) write(ctx context.Context) { a.writeTo(ctx, a.r.snapshotFS()) }

func (a *snapshotter) writeTo(ctx context.Context, fs vfs.FS) {
	a.writing.Lock()
	defer a.writing.Unlock()
	if a.stopped {
		return
	}
	a.active.Add(1)
	defer a.active.Add(-1)
	defer a.isAwaited.Store(false)
	a.r.archive.FlushIndex(ctx)
	start, previous := a.r.opts.Clock.Now(), a.r.store.Saved().Index
	a.written.Store(int64(a.r.opts.Disk.Log.Written.Load()))
	done, err := apply.WriteAwaitedSnapshot(vfs.WithCancel(ctx.Done(), fs), a.r.opts.Disk.SnapshotDir(), a.r.store, a.isAwaited.Load)
	if err != nil && ctx.Err() != nil {
		return
	}
	if err != nil {
		a.fail(err)
		return
	}
	a.retryAt.Store(0)
	a.failure.Store(nil)
	took := a.r.opts.Clock.Now().Sub(start)
	a.r.opts.Metrics.SnapshotWritten.Observe(took.Seconds())
	a.r.archiveLog() // The log may be dropped when the Node knows of the snapshot.
	a.r.opts.Logger.Info("snapshot written", "index", done.Index, "ms", took.Milliseconds())
	a.taken.Store(done.Index)
	a.r.eraser.base.Store(done.Index)
	if sent := a.r.backupPosition(); sent > 0 { // Backups that fail must not fill the disk.
		done.BackupFrom = max(sent, previous+1)
	}
	a.r.inbox.put(done)
}

// fail reports a snapshot that could not be written, and schedules the next try.
func (a *snapshotter) fail(err error) {
	a.r.noteFailedSnapshot(err)
	a.failure.Store(&err)
	if errors.Is(err, state.ErrCorrupt) {
		a.r.opts.Logger.Error("snapshot not written, because the data in memory are corrupt: okapi keeps the log and tries again",
			"procedure", version.Docs+"operating/damage.md#corrupt-memory")
		if a.isAwaited.Load() { // Another member may need it. If none does, a transfer gains nothing.
			a.r.TransferLeadership(0)
		}
	} else if !a.r.HasLastCopy() { // KeepLastCopy has logged the cause and the procedure.
		a.r.opts.Logger.Error("snapshot not written: free some disk space, or check the disk; okapi keeps the log and tries again", "error", err)
	}
	a.retryAt.Store(a.r.monotonicMS() + a.retryPauseMS())
}

// SnapshotFailure returns why this member could not write its last snapshot, or nil.
func (r *Replica) SnapshotFailure() error {
	if err := r.snapshots.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// stop ends the writing of snapshots, because the state is wrong. It waits for one that is being written.
func (a *snapshotter) stop() {
	a.writing.Lock()
	defer a.writing.Unlock()
	a.stopped = true
}

// send streams this member's newest snapshot to another member.
func (a *snapshotter) send(s consensus.SnapshotSend) {
	file, err := a.open(s.Message)
	if errors.Is(err, errWrong) {
		a.r.opts.Logger.Error("snapshot cannot be sent", "to", s.To, "error", err)
	} else if err != nil {
		a.reportUnreadable(s.Index, err)
	}
	if err != nil {
		a.r.SnapshotSent(s.To, false)
		return
	}
	wait.Signal(a.r.diskSpace.backupDue) // The receiver may be the next leader, and will lack the log up to here.
	a.r.transport.SendSnapshot(s.To, s.Message, &sentBody{ReadCloser: file, a: a, index: s.Index})
}

// reportUnreadable reports an unreadable snapshot to the Node, which asks for a new one. The state is still in memory.
func (a *snapshotter) reportUnreadable(index uint64, err error) {
	a.r.opts.Logger.Error("a snapshot cannot be read: check the disk; okapi writes a new one", "index", index, "error", err)
	a.r.inbox.put(consensus.SnapshotUnreadable{Index: index})
}

// sentBody is a snapshot that is being sent. It notices when the file cannot be read.
type sentBody struct {
	io.ReadCloser
	a     *snapshotter
	index uint64
}

// Read implements io.Reader. Its caller gives up after an error.
func (b *sentBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		b.a.reportUnreadable(b.index, err)
	}
	return n, err
}

// open opens the snapshot that a frame announces, unless this member's state is wrong.
func (a *snapshotter) open(frame []byte) (io.ReadCloser, error) {
	if a.r.stateGuard.isWrong() {
		return nil, errWrong
	}
	return apply.OpenSnapshot(a.r.opts.Disk.FS, a.r.opts.Disk.SnapshotDir(), frame)
}

// receive stores a snapshot that another member streams.
func (a *snapshotter) receive(from uint64, header []byte, body io.Reader) error {
	if consensus.IsRepairFrame(header) && !a.r.stateGuard.isWrong() {
		return errUnasked
	}
	if !a.storing.TryLock() {
		return errBusy
	}
	defer a.storing.Unlock()
	a.active.Add(1)
	defer a.active.Add(-1)
	start := a.r.opts.Clock.Now()
	if err := apply.StoreSnapshot(a.fs, a.r.opts.Disk.SnapshotDir(), a.r.store.Applied(), header, body); err != nil {
		a.r.noteFailedSnapshot(err)
		return fmt.Errorf("store snapshot from member %x: %w", from, err)
	}
	a.r.eraser.erased.Store(0) // It may have been sent before a value was forgotten.
	a.r.opts.Metrics.SnapshotStored.Observe(a.r.opts.Clock.Now().Sub(start).Seconds())
	if consensus.IsRepairFrame(header) {
		a.r.archive.Clear() // Its snapshots may be of the wrong state.
		a.r.Refused(ErrReload)
		return nil
	}
	a.r.inbox.put(consensus.SnapshotReceived{From: from, Message: bytes.Clone(header)})
	return nil
}

// install replaces the state machine by a received snapshot, unless ctx ends first.
func (a *snapshotter) install(ctx context.Context, job *consensus.Append) (consensus.Appended, error) {
	a.r.opts.Metrics.Installing.Set(1)
	defer a.r.opts.Metrics.Installing.Set(0)
	in, err := a.r.applier.Install(vfs.WithCancel(ctx.Done(), a.r.opts.Disk.FS), a.r.opts.Disk.SnapshotDir(), job)
	if err != nil {
		return consensus.Appended{}, fmt.Errorf("install snapshot: %w", err)
	}
	a.r.archive.SkipTo(a.r.store.Saved())
	a.taken.Store(0) // the last snapshot written here may have a higher index, but a wrong state
	a.r.applyWait.advance(job.Snapshot.GetMetadata().GetIndex())
	return in, nil
}
