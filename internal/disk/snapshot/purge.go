package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Kept is how many snapshots a member keeps on disk: the newest one, and the one before it.
const Kept = 2

// Purge removes old snapshots and keeps the newest ones, as many as keep says. It ignores snapshots of entries above
// index: they came from another member and have not been installed yet. The caller must have checked that the snapshot
// at index can be read. Two calls can run at once.
func Purge(fsys vfs.FS, dir string, index uint64, keep int) error {
	return PurgeExcept(fsys, dir, index, keep, func(uint64) bool { return false })
}

// PurgeExcept is Purge that also keeps the snapshots for whose entry isNeeded returns true.
func PurgeExcept(fsys vfs.FS, dir string, index uint64, keep int, isNeeded func(index uint64) bool) error {
	all, _, err := scan(fsys, dir) // temporary files stay: another snapshot may be in transfer
	all = slices.DeleteFunc(all, func(i Info) bool { return i.Index > index })
	if err != nil || len(all) <= keep {
		return err
	}
	// The folder may not have been synced since the newest snapshot was written. Its name must be durable first.
	if err := fsys.SyncDir(dir); err != nil {
		return fmt.Errorf("sync snapshot directory: %w", err)
	}
	for _, i := range all[:len(all)-keep] {
		if isNeeded(i.Index) {
			continue
		}
		if err := fsys.Remove(i.Name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove old snapshot: %w", err)
		}
	}
	if err := fsys.SyncDir(dir); err != nil {
		return fmt.Errorf("sync snapshot directory: %w", err)
	}
	return nil
}
