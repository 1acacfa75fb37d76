package tool

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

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

// prune removes the oldest backups in a folder, so that keep of them remain. It does not touch other files.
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
	old := names[:max(0, len(names)-keep)]
	oldest := slices.Min(append(names[len(old):], backupPrefix+now.UTC().Format(backupTimeLayout)))
	old = append(slices.Clone(old), slices.DeleteFunc(parts, func(name string) bool { return name >= oldest })...)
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
