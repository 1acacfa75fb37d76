package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/cluster"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/vfs"
)

// A member can replace its data when it starts: by the data of an etcd in the same directory, or by its own data as
// those of a new cluster (--force-new-cluster).
//
// The data directory itself may be a volume, which cannot be renamed. So the new data are written to a folder in it.
// Then the files of the former data move to another folder, and the new ones move to their places. After a crash, the
// next start continues.

const (
	// nextFolder has the new data until they move. formerFolder has the former data afterwards, and is a data
	// directory.
	nextFolder   = "okapi.next"
	formerFolder = "okapi.former"
	// formerLogSuffix is added to the name of a former log in --wal-dir.
	formerLogSuffix = ".apart"
)

// replaceData replaces the data of this member by a state, and its identity by id. It stores m.origin.
func (m *member) replaceData(machine *state.Machine, id cluster.Identity) error {
	next := cluster.Directory{FS: m.directory.FS, Path: filepath.Join(m.directory.Path, nextFolder)}
	m.origin.Revision = machine.View().Revision()
	err := os.RemoveAll(next.Path)
	if err == nil {
		err = createRestored(next, id, machine, m.origin)
	}
	if err != nil {
		_ = os.RemoveAll(next.Path) // The disk may be full. If this fails, the next start removes it.
		return err
	}
	return finishReplacing(m.directory.FS, m.directory.Path)
}

// continueReplacing finishes a replacement that a crash has interrupted.
func continueReplacing(d cluster.Directory) error {
	if !exists(filepath.Join(d.Path, nextFolder)) {
		return nil
	}
	lock, err := d.Lock()
	if err != nil {
		return err
	}
	return errors.Join(finishReplacing(d.FS, d.Path), lock.Close())
}

// finishReplacing moves the new data to their places, if they are complete. As long as the former identity is in its
// place, none of the new files has moved.
func finishReplacing(fsys vfs.FS, folder string) error {
	next, former := filepath.Join(folder, nextFolder), filepath.Join(folder, formerFolder)
	if !exists(filepath.Join(next, cluster.IdentityFile)) {
		return os.RemoveAll(next) // It was never complete, or all files have moved.
	}
	if exists(filepath.Join(folder, cluster.IdentityFile)) {
		if err := moveDataFiles(fsys, folder, former, isDataFile); err != nil {
			// If the folder is empty, nothing has moved, for example because the log is a volume. The old data are
			// still good.
			if os.Remove(former) == nil {
				_ = os.RemoveAll(next)
			}
			return fmt.Errorf("move the former data to %s: %w: start with a copy instead: okapi snapshot restore %s --data-dir NEW", former, err, folder)
		}
	}
	if err := errors.Join(moveLog(former, formerLogSuffix), moveDataFiles(fsys, next, folder, isDataFile)); err != nil {
		return fmt.Errorf("move the new data to %s: %w", folder, err)
	}
	return os.RemoveAll(next)
}

// moveDataFiles moves the files of a data directory to another folder. belongs says which names are its files. The log
// moves first: it may be a volume, and then nothing has changed yet. The identity moves last, when all other files are
// durable.
func moveDataFiles(fsys vfs.FS, from, to string, belongs func(name string) bool) error {
	names, err := fsys.ReadDir(from)
	if err != nil {
		return err
	}
	if err := vfs.MakeFolder(fsys, to); err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !belongs(name) || name == logFolder || name == cluster.IdentityFile })
	for _, name := range slices.Concat([]string{logFolder}, names, []string{cluster.IdentityFile}) {
		if name == cluster.IdentityFile {
			if err := errors.Join(fsys.SyncDir(to), fsys.SyncDir(from)); err != nil {
				return err
			}
		}
		if err := fsys.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return errors.Join(fsys.SyncDir(to), fsys.SyncDir(from))
}

// isDataFile reports whether a file or folder in a data directory belongs to the data. The lock does not: it guards the
// folder, whatever data are in it.
func isDataFile(name string) bool {
	others := []string{"okapi.lock", nextFolder, formerFolder, forcedFolder, cluster.ImportedFile}
	return name == logFolder || name == snapshotFolder || name == archive.Folder || strings.HasPrefix(name, "okapi.") && !slices.Contains(others, name)
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}
