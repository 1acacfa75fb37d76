package replica

import (
	"context"
	"errors"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// openArchive opens the archive.
func (r *Replica) openArchive() (err error) {
	disk := r.opts.Disk
	r.indexDue = make(chan struct{}, 1)
	r.archive, err = archive.Open(archive.Options{
		FS: disk.FS, Dir: disk.Dir, SnapshotDir: disk.SnapshotDir(), Log: watchedLog{disk.Log, r}, Logger: r.opts.Logger,
		Age: r.opts.ArchiveAge, Bytes: r.opts.ArchiveBytes, Seed: disk.Seed, Cluster: disk.Cluster, LastEdit: r.store.LastEdit,
		CheckMemory: r.opts.CheckMemory, MemoryBytes: r.opts.MemoryBytes, Read: r.store.Read, IndexReserve: neededSpace(true, r.opts.DiskReserve),
		PartReserve: r.opts.DiskReserve / 4, ReportUnreadable: func(index uint64, err error) { r.snapshots.reportUnreadable(index, err) },
	}, r.store.Saved())
	if err == nil {
		r.store.KeepSnapshots(r.archive.Needs)
		r.store.KeepVersions(r.archive.Indexed)
	}
	return err
}

// maybeIndex wakes runIndexer if it has changes to read.
func (r *Replica) maybeIndex() {
	if r.archive.Indexed() >= r.store.Seq() {
		return
	}
	wait.Signal(r.indexDue)
}

// runIndexer adds new changes to the index of the archive.
func (r *Replica) runIndexer(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.indexDue:
			r.archive.UpdateIndex(ctx)
		}
	}
}

// archiveLog puts the log up to the newest snapshot into the archive.
func (r *Replica) archiveLog() {
	r.archive.Add(r.store.Saved(), !r.eraser.archiveIsOld())
	if err := r.store.Purge(r.opts.Disk.FS, r.opts.Disk.SnapshotDir(), r.store.Saved().Index); err != nil {
		r.opts.Logger.Warn("old snapshots cannot be removed: check the disk", "error", err)
	}
}

// noteFailedSnapshot ends the history if a snapshot has not fit, because its bases were removed to make room.
func (r *Replica) noteFailedSnapshot(err error) {
	if !vfs.IsNoSpace(err) {
		return
	}
	if r.archive.First() != 0 {
		r.opts.Logger.Warn("a snapshot does not fit the disk, so okapi has removed its history: free some space")
	}
	r.archive.Clear()
}

// Past returns a state whose history includes a moment; false if the disk does not have it any more.
// The state does not change, and takes as much memory as that of the member.
func (r *Replica) Past(ctx context.Context, m state.Moment) (v state.View, found bool, err error) {
	if r.eraser.archiveIsOld() {
		return v, false, nil
	}
	v, err = r.archive.At(ctx, m, r.Status().Applied)
	if errors.Is(err, archive.ErrTooOld) {
		return v, false, nil
	}
	return v, err == nil, err
}

// Excerpt returns the past of one name at little cost. If it returns false, use Past.
func (r *Replica) Excerpt(ctx context.Context, q state.ExcerptQuery) (v state.View, found bool) {
	if r.eraser.archiveIsOld() {
		return v, false
	}
	return r.archive.Excerpt(ctx, q)
}

// PastSince returns the time from which on Past has an answer, in milliseconds since the epoch, and how much space that
// takes; 0 if this member keeps no log for it.
func (r *Replica) PastSince() (ms, bytes int64) { return r.archive.Since() }
