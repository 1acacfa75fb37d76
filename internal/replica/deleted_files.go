package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// deletedFiles restores what a start needs, after another program has deleted it: the segments of the log, and the
// newest snapshot. The member still has both, as open files and as the state in memory. It does not stop, because the
// same cleanup job may have run on all members.
type deletedFiles struct {
	r *Replica
	// lacksSegment asks the writer to restore the log. The writer clears it.
	lacksSegment  atomic.Bool
	lacksSnapshot atomic.Bool
	// retryAt is the MonotonicMS before which no segment is copied. It belongs to the writer.
	retryAt int64
}

// CheckFiles looks for deleted files that a start needs, and begins to restore them. HasDamagedLog is true until that
// is done. Call it regularly, from one goroutine.
func (r *Replica) CheckFiles() {
	d := r.deleted
	if name := r.opts.Disk.Log.Missing(); name != "" && !d.lacksSegment.Swap(true) {
		r.opts.Logger.Error("a file of the Raft log was deleted or replaced: okapi writes it again; do not stop this member meanwhile", "file", name)
	}
	index, lacks := d.missingSnapshot()
	switch lacked := d.lacksSnapshot.Swap(lacks); {
	case lacks && !lacked:
		r.opts.Logger.Error("the newest snapshot was deleted: okapi writes a new one; do not stop this member meanwhile", "index", index)
		fallthrough
	case lacks:
		r.inbox.put(consensus.SnapshotUnreadable{Index: index})
	}
}

// missingSnapshot returns the index of the newest snapshot, and whether its file is gone.
func (d *deletedFiles) missingSnapshot() (index uint64, lacks bool) {
	disk, saved := d.r.opts.Disk, d.r.store.Saved().Position
	_, err := snapshot.Find(disk.FS, disk.SnapshotDir(), saved.Index, saved.Term)
	return saved.Index, errors.Is(err, fs.ErrNotExist) && d.r.store.Saved().Position == saved // A newer one purges it.
}

// maybeRestoreSegment restores one segment, if one is missing. Only the writer calls it.
func (d *deletedFiles) maybeRestoreSegment() {
	if !d.lacksSegment.Load() || d.r.monotonicMS() < d.retryAt {
		return
	}
	switch restored, err := d.r.opts.Disk.Log.RestoreMissing(); {
	case err != nil:
		d.retryAt = d.r.monotonicMS() + retryMS
		d.r.opts.Logger.Error("a deleted file of the Raft log cannot be restored, and a stop would lose it: free some space; okapi tries again", "error", err)
	case !restored:
		d.lacksSegment.Store(false)
		d.r.opts.Logger.Info("the Raft log is complete again")
	}
}

// restoreAll is the last chance before the log is closed. The writer and the snapshotter must have ended.
func (d *deletedFiles) restoreAll() (err error) {
	if _, err := d.r.opts.Disk.FS.Stat(d.r.opts.Disk.Dir); errors.Is(err, fs.ErrNotExist) {
		return nil // A program that embeds a member may delete its directory first.
	}
	for restored := true; restored; {
		restored, err = d.r.opts.Disk.Log.RestoreMissing()
	}
	if _, lacks := d.missingSnapshot(); lacks {
		d.lacksSnapshot.Store(true)
		d.r.snapshots.write(context.Background())
	}
	if _, lacks := d.missingSnapshot(); lacks || d.r.opts.Disk.Log.Missing() != "" {
		return errors.Join(fmt.Errorf("%s lacks files of this member, and they cannot be written again: keep what is left", d.r.opts.Disk.Dir), err)
	}
	return nil
}
