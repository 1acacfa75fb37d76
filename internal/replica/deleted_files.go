package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Another program can delete what a start needs: a segment of the log, or the newest snapshot. The state is still in
// memory, so a new snapshot replaces both. The member does not stop, because the same cleanup job may have run on all
// members.

// CheckFiles looks for deleted files that a start needs, and begins to replace them. It returns HasDamagedLog, which is
// true until that is done. Call it regularly.
func (r *Replica) CheckFiles() (isDamaged bool) {
	r.checking.Lock()
	defer r.checking.Unlock()
	r.lacksOther.Store(r.opts.LacksOtherFiles != nil && r.opts.LacksOtherFiles())
	if name := r.opts.Disk.Log.FindLost(); name != "" { // The eraser does the rest.
		r.opts.Logger.Error("a file of the Raft log was deleted or emptied: okapi replaces it by a snapshot, if there is space; do not stop this member meanwhile", "file", name)
		r.snapshots.retryAt.Store(0)
	}
	r.opts.Disk.Log.RemoveStrays()
	index, lacks := r.missingSnapshot()
	if lacked := r.lacksSnapshot.Swap(lacks); lacks && !lacked {
		r.opts.Logger.Error("the newest snapshot was deleted or emptied: okapi writes a new one; do not stop this member meanwhile", "index", index)
		r.snapshots.retryAt.Store(0)
	}
	if lacks {
		r.inbox.put(consensus.SnapshotUnreadable{Index: index})
	}
	return r.HasDamagedLog()
}

// missingSnapshot returns the index of the newest snapshot, and whether its file is gone or empty.
func (r *Replica) missingSnapshot() (index uint64, lacks bool) {
	disk, saved := r.opts.Disk, r.store.Saved().Position
	file, err := disk.FS.Stat(snapshot.Name(disk.SnapshotDir(), saved.Index, saved.Term))
	lacks = errors.Is(err, fs.ErrNotExist) || err == nil && file.Size() == 0
	return saved.Index, lacks && r.store.Saved().Position == saved // A newer one purges it.
}

// lowLogSpaceBytes is left to the log on a low disk. If the cluster needs that disk, it refuses most large writes.
const lowLogSpaceBytes = 4 << 20

// snapshotFS returns where a running member writes its snapshot. One that replaces files cannot wait for space. But it
// must leave enough to the log, because the log needs a write to drop what is replaced.
func (r *Replica) snapshotFS() vfs.FS {
	if r.HasDamagedLog() && r.Status().DiskLow {
		return vfs.WithReserve(r.opts.Disk.FS, min(r.opts.DiskReserve/4, lowLogSpaceBytes))
	}
	return r.snapshots.fs
}

// closeLog closes the log at an intended stop, and at any end of a last copy. That is the last chance to replace
// deleted or damaged files. The writer and the snapshotter must have ended.
func (r *Replica) closeLog() error {
	disk := r.opts.Disk
	var errDrop error
	_, errDir := disk.FS.Stat(disk.Dir)
	isDiscarded := r.opts.IsTemporary && errors.Is(errDir, fs.ErrNotExist)
	if !isDiscarded && r.eraser.needsCheck.Load() {
		r.eraser.checkLog(context.Background())
	}
	isDamaged := !isDiscarded && r.CheckFiles()
	if isDamaged { // The log takes no more writes, so it needs almost no space.
		r.snapshots.writeTo(context.Background(), vfs.WithReserve(disk.FS, r.opts.DiskReserve/64))
	}
	if isDamaged && disk.Log.HasBad() {
		errDrop = disk.Log.DropBad(wal.Mark(r.store.Saved().Position))
	}
	if err := disk.Log.NoteEnd(); err != nil { // it matters only together with a second fault
		r.opts.Logger.Warn("the end of the log could not be recorded", "error", err)
	}
	hasBad, errClose := disk.Log.HasBad(), disk.Log.Close()
	if _, lacks := r.missingSnapshot(); isDamaged && (lacks || hasBad || r.lacksOther.Load()) {
		return errors.Join(r.leaveSnapshot(), errDrop, errClose)
	}
	return errClose
}

// leaveSnapshot leaves the data of a directory that does not start in a snapshot, and returns the advice. The log must
// be closed: only that frees the space of deleted segments.
func (r *Replica) leaveSnapshot() error {
	disk := r.opts.Disk
	advice := disk.Dir + " lacks files of this member, or has damaged ones, and they cannot be replaced: keep what is left"
	if r.stateGuard.isWrong() {
		return errors.New(advice)
	}
	name, err := r.saveState()
	if err != nil {
		return fmt.Errorf("%s: %w", advice, err)
	}
	return fmt.Errorf("%s. If no other member has the data or names a later snapshot, run: okapi snapshot restore %s --data-dir NEW", advice, name)
}

// saveState returns the name of a file with the present state.
func (r *Replica) saveState() (name string, err error) {
	disk := r.opts.Disk
	if index, lacks := r.missingSnapshot(); lacks || index < r.store.Applied() {
		_, err = apply.WriteSnapshot(disk.FS, disk.SnapshotDir(), r.store)
	}
	if saved := r.store.Saved(); err == nil {
		return snapshot.Name(disk.SnapshotDir(), saved.Index, saved.Term), nil
	}
	isUnused := false
	r.store.Read(func(v state.View) { isUnused = v.IsUnused() })
	if r.opts.Rescue == nil || isUnused {
		return "", err
	}
	name, errRescue := r.opts.Rescue(r.store.Applied(), func(to io.Writer) error { return apply.WriteBackup(to, r.store) })
	if errRescue != nil {
		return "", errors.Join(err, errRescue)
	}
	return name, nil
}
