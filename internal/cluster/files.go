package cluster

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/vfs"
)

// The folders of a data directory.
const (
	LogFolder      = "wal"
	SnapshotFolder = "snap"
	ArchiveFolder  = "archive"
	// ForcedFolder exists from the start that has applied --force-new-cluster to the next start without the flag.
	ForcedFolder = "okapi.obeyed"
)

// The names in a data directory. docs/internals/data-files.md describes them.
var (
	// dataFolders and dataFiles belong to one identity, and are retired with it, in this order. The identity is last.
	dataFolders = [...]string{LogFolder, SnapshotFolder, ArchiveFolder}
	dataFiles   = [...]string{startsFile, peersFile, foundersFile, originFile, foundingFile, IdentityFile}
	// localFiles belong to the directory, whatever data are in it.
	localFiles = [...]string{lockFile, ImportedFile, ForcedFolder, retiringFile}
)

// OwnNames returns the names that okapi may have in this directory, except its socket. The identity is last.
func (d Directory) OwnNames() []string {
	names, _ := d.FS.ReadDir(d.Path) // The caller's next step reports an error.
	former := slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, FormerFolder) })
	return slices.Concat(dataFolders[:], former, localFiles[:], dataFiles[:])
}

// foreignName reports whether a name shows that a directory is in use. A directory that was never used may have the
// small files of an interrupted start, and what volumes have in their roots.
func foreignName(name string) bool {
	own := slices.Concat(dataFiles[:], localFiles[:], []string{socketFile})
	return !slices.Contains(own, strings.TrimSuffix(name, temporarySuffix)) && !belongsToVolume(name)
}

// belongsToVolume matches lost+found, .snapshot, .Trash-1000 and the like.
func belongsToVolume(name string) bool { return name == "lost+found" || strings.HasPrefix(name, ".") }

// Sub returns a directory inside this one.
func (d Directory) Sub(name string) Directory { return Directory{d.FS, path.Join(d.Path, name)} }

// Has reports whether a name exists in this directory. One that cannot be checked may exist, so it counts.
func (d Directory) Has(name string) bool {
	found, err := d.exists(name)
	return found || err != nil
}

func (d Directory) exists(name string) (bool, error) {
	_, err := d.FS.Stat(path.Join(d.Path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// MoveTo moves those of the names that exist to another directory. The identity moves when the others are durable, so
// the directory that has it decides how a start continues after a crash.
func (d Directory) MoveTo(to Directory, names []string) error {
	if err := vfs.MakeFolder(d.FS, to.Path); err != nil {
		return err
	}
	sync := func() error { return errors.Join(d.FS.SyncDir(to.Path), d.FS.SyncDir(d.Path)) }
	for _, name := range names {
		from := path.Join(d.Path, name)
		err := makeAbsolute(from)
		if err == nil && name == IdentityFile {
			err = sync()
		}
		if err == nil {
			err = d.FS.Rename(from, path.Join(to.Path, name))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return sync()
}

// makeAbsolute makes the target of a link absolute, so that the link can be moved. An operator may have made the link.
func makeAbsolute(link string) error {
	target, _ := os.Readlink(link)
	if target == "" || filepath.IsAbs(target) {
		return nil
	}
	target, err := filepath.Abs(filepath.Join(filepath.Dir(link), target))
	if err != nil {
		return err
	}
	return relink(link, target)
}

// relink changes the target of a link in one step.
func relink(link, target string) error {
	next := link + temporarySuffix
	_ = os.Remove(next) // A crash may have left it.
	return errors.Join(os.Symlink(target, next), os.Rename(next, link))
}

// remove removes a file or an empty folder, if it exists, and syncs this directory.
func (d Directory) remove(name string) error {
	if err := d.FS.Remove(path.Join(d.Path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.FS.SyncDir(d.Path)
}

// empty removes the contents of this folder. The folder stays, because it may be a link or a volume.
func (d Directory) empty() error {
	names, err := d.FS.ReadDir(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range slices.DeleteFunc(names, belongsToVolume) {
		err = errors.Join(err, d.FS.Remove(path.Join(d.Path, name)))
	}
	return errors.Join(err, d.FS.SyncDir(d.Path))
}
