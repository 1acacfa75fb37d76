package replica

import (
	"context"
	"errors"
	"io"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// Point implements backup.Member.
func (r *Replica) Point() apply.Point { return r.store.Point() }

// Saved implements backup.Member.
func (r *Replica) Saved() apply.Point { return r.store.Saved() }

// StampOf implements backup.Member.
func (r *Replica) StampOf(index uint64) (apply.Stamp, bool) { return r.store.StampOf(index) }

// EntriesAfter implements backup.Member. A wrong state gives none, because its digest would make them unusable.
func (r *Replica) EntriesAfter(index uint64, head apply.Point) (end apply.Point, entries archive.Pages, err error) {
	if r.stateGuard.isWrong() {
		return end, nil, errWrong
	}
	if index < r.store.HistoryEnd() { // They may have a forgotten value. The backups go on with a snapshot.
		return end, nil, archive.ErrGone
	}
	r.diskSpace.backedUp.Store(index)
	return r.archive.EntriesAfter(index, head)
}

// backupPosition returns an entry that the backups have; 0 unless this member makes them.
func (r *Replica) backupPosition() uint64 {
	if !r.Status().Leads {
		return 0
	}
	return r.diskSpace.backedUp.Load()
}

// BackupDue is backup.Runner.Hurry.
func (r *Replica) BackupDue() <-chan struct{} { return r.diskSpace.backupDue }

// errNoSnapshot says that a snapshot could not be written. The log has a line with the cause.
var errNoSnapshot = errors.New("this member cannot write a snapshot: its log says why")

// NewSnapshot implements backup.Member. The file is one of the member's own snapshots, so it takes no more disk space.
func (r *Replica) NewSnapshot(ctx context.Context) (at apply.Point, file io.ReadCloser, err error) {
	wanted := r.store.Applied()
	if r.store.Saved().Index < wanted {
		r.snapshots.write(ctx)
	}
	if at = r.store.Saved(); at.Index < wanted || r.stateGuard.isWrong() {
		return at, nil, errNoSnapshot
	}
	opened, err := snapshot.Open(r.opts.Disk.FS, snapshot.Name(r.opts.Disk.SnapshotDir(), at.Index, at.Term))
	if err != nil {
		r.snapshots.reportUnreadable(at.Index, err)
		return at, nil, err
	}
	return at, &unforgotten{&sentBody{io.NopCloser(opened.Bytes()), r.snapshots, at.Index}, opened, r, at.Index}, nil
}

// errForgotten ends the backup of a snapshot that may have a forgotten value.
var errForgotten = errors.New("okapi forget has removed this snapshot")

// unforgotten is an open snapshot that cannot be read any more after a later Forget.
type unforgotten struct {
	from io.Reader
	io.Closer
	r     *Replica
	index uint64
}

// Read implements io.Reader.
func (u *unforgotten) Read(p []byte) (int, error) {
	if u.index < u.r.store.HistoryEnd() {
		return 0, errForgotten
	}
	return u.from.Read(p)
}
