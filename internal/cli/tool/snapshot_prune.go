package tool

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// The names of scheduled backups have the time at which the backup began. So the order of the names is the order of
// their ages.
const (
	backupPrefix, backupSuffix = "okapi-", ".backup"
	backupTimeLayout           = "20060102T150405Z"
)

// nextBackupName returns the name for the next backup in a folder.
func nextBackupName(folder string, now time.Time) string {
	return filepath.Join(folder, backupPrefix+now.UTC().Format(backupTimeLayout)+backupSuffix)
}

// prune removes the oldest backups in a folder, so that keep of them remain. It does not touch other files. An old
// backup stays if no newer one replaces it: the cluster may have lost its data since.
//
// A backup with a time in the future was made while the clock was wrong. Such backups go first. Otherwise each new
// backup would be removed instead of them.
//
// A killed process may leave a part of a backup. It is removed when all backups of its time are.
func prune(folder string, keep int, now time.Time, out io.Writer) error {
	entries, err := os.ReadDir(folder) // sorted by name
	if err != nil {
		return fmt.Errorf("look for old backups: %w", err)
	}
	var names, later, parts []string
	for _, entry := range entries {
		whole, part, _ := strings.Cut(entry.Name(), backupSuffix)
		switch at, err := time.Parse(backupPrefix+backupTimeLayout, whole); {
		case err != nil || !entry.Type().IsRegular() || !strings.HasPrefix(entry.Name(), whole+backupSuffix):
		case strings.HasSuffix(part, vfs.PartSuffix):
			parts = append(parts, entry.Name())
		case part != "":
		case at.After(now):
			later = append(later, entry.Name())
		default:
			names = append(names, entry.Name())
		}
	}
	names = append(later, names...)
	first := max(0, len(names)-keep)
	oldest := slices.Min(append(names[first:], backupPrefix+now.UTC().Format(backupTimeLayout)))
	old := append(replacedBackups(folder, names, first, out), slices.DeleteFunc(parts, func(name string) bool { return name >= oldest })...)
	var failed error
	for _, name := range old {
		if err := os.Remove(filepath.Join(folder, name)); err != nil {
			failed = errors.Join(failed, fmt.Errorf("remove an old backup: %w", err))
			continue
		}
		fmt.Fprintf(out, "removed %s, because only %d backups are kept\n", name, keep)
	}
	return failed
}

// replacedBackups returns those of names[:first] that a remaining backup replaces, and prints why the others stay. The
// names are in the order of their ages. A file without a header that this version knows has no position, so its age
// alone counts. That includes the backups of an etcd.
func replacedBackups(folder string, names []string, first int, out io.Writer) (replaced []string) {
	var kept []snapshot.Meta
	for i, name := range slices.Backward(names) {
		meta, err := backupHeader(filepath.Join(folder, name))
		_, isUnreadable := errors.AsType[*fs.PathError](err)
		switch {
		case i >= first:
		case isUnreadable:
			fmt.Fprintf(out, "kept %s, because it cannot be read: %v\n", name, err)
		case err != nil || slices.ContainsFunc(kept, func(newer snapshot.Meta) bool { return replaces(newer, meta) }):
			replaced = append(replaced, name)
			continue
		default:
			fmt.Fprintf(out, "kept %s, because the newer backups are of another cluster, or lack its last writes\n", name)
		}
		if err == nil {
			kept = append(kept, meta)
		}
	}
	slices.Reverse(replaced)
	return replaced
}

// replaces reports whether a backup continues an older one. Backups of earlier releases have no cluster id.
func replaces(newer, older snapshot.Meta) bool {
	return (older.Cluster == 0 || older.Cluster == newer.Cluster) && newer.Index >= older.Index
}

// backupHeader reads the cluster and the Raft position of a backup.
func backupHeader(name string) (snapshot.Meta, error) {
	file, err := snapshot.OpenBackup(vfs.ReadOnly(), name)
	if err != nil {
		return snapshot.Meta{}, err
	}
	return file.Meta(), file.Close()
}
