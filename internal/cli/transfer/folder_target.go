package transfer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const (
	// MadeFile lists the files that an export has made in a folder, after the name of the item that was exported. It is
	// hidden, so that it is no item.
	MadeFile = ".okapi-export"
	// StageFolder has the files of an export that is not complete yet.
	StageFolder = ".okapi-unfinished"
)

// folderTarget is the folder that an export goes to: a new one, or one that has an earlier export of the same item.
//
// The export is first written to a hidden folder in it. When that is complete, its files take the place of the old
// ones. So an export that fails leaves the folder as it was. Files that no export has made stay.
type folderTarget struct {
	path string
	root *os.Root // Nothing outside of the folder can be changed, whatever MadeFile says.
	lock io.Closer
	top  api.Name
	Made []string // the files of the last export, sorted; those of folders end with a slash
	// unread has the files of items below which the export has not looked. The top item is ".".
	unread map[string]bool
	isNew  bool // This export has created the folder.
}

// OpenFolderTarget opens a folder for an export of top.
func OpenFolderTarget(path string, top api.Name) (*folderTarget, error) {
	_, missing := os.Lstat(filepath.Clean(path))
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	t := &folderTarget{path: path, root: root, top: top, isNew: missing != nil, unread: map[string]bool{}}
	if t.lock, err = vfs.ReadOnly().Lock(path); errors.Is(err, vfs.ErrLocked) {
		root.Close()
		return nil, fmt.Errorf("another export to %s is running: wait for it", path)
	} else if err != nil { // Not every file system can lock a directory.
		t.lock = io.NopCloser(nil)
	}
	list, err := root.ReadFile(MadeFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err = t.checkEmpty(); err == nil {
			err = t.mark()
		}
	case err == nil:
		err = t.readList(string(list))
	}
	if err = cmp.Or(err, root.RemoveAll(StageFolder)); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// checkEmpty returns an error if the folder has files, except hidden ones and the mark of an export that was
// interrupted.
func (t *folderTarget) checkEmpty() error {
	have, err := os.ReadDir(t.path)
	if i := slices.IndexFunc(have, func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") && e.Name() != UnfinishedFile }); i >= 0 {
		return fmt.Errorf("%s is not empty, it has %s: name a new directory, or empty this one", t.path, telemetry.Quoted(have[i].Name()))
	}
	return err
}

// mark says that the folder is incomplete, so that nobody imports it.
func (t *folderTarget) mark() error { return t.root.WriteFile(UnfinishedFile, nil, 0o600) }

// readList reads MadeFile.
func (t *folderTarget) readList(text string) error {
	top, files, _ := strings.Cut(text, "\n")
	if top != t.top.String() {
		return fmt.Errorf("%s has an export of %s: name another directory", t.path, telemetry.Quoted(top))
	}
	for name := range strings.Lines(files) {
		if name = strings.TrimSuffix(name, "\n"); fs.ValidPath(strings.TrimSuffix(name, "/")) &&
			!strings.HasPrefix(name, ".") && !strings.Contains(name, "/.") {
			t.Made = append(t.Made, name)
		}
	}
	slices.Sort(t.Made)
	return nil
}

// writeList writes MadeFile. If that fails, the old one stays.
func (t *folderTarget) writeList(made []string) error {
	slices.Sort(made)
	text := t.top.String() + "\n" + strings.Join(slices.Compact(made), "\n") + "\n"
	staged := StageFolder + "/" + MadeFile
	if err := t.root.WriteFile(staged, []byte(text), 0o600); err != nil {
		return err
	}
	return t.root.Rename(staged, MadeFile)
}

// Stage returns the folder to which the export is written first.
func (t *folderTarget) Stage() string { return filepath.Join(t.path, StageFolder) }

// Close removes what is left of the export.
func (t *folderTarget) Close() {
	defer t.lock.Close()
	defer t.root.Close()
	_ = t.root.RemoveAll(StageFolder) // The next export removes it.
	if _, err := t.root.Lstat(MadeFile); t.isNew && errors.Is(err, fs.ErrNotExist) {
		_ = cmp.Or(t.root.Remove(UnfinishedFile), os.Remove(t.path)) // It stays if somebody has put files there.
	}
}

// Finish puts the files of the export in the place of the last one.
func (t *folderTarget) Finish() error {
	made, err := t.staged()
	if err != nil {
		return err
	}
	t.Made = slices.DeleteFunc(t.Made, t.isReplaced)
	gone := without(t.Made, made)
	if err := cmp.Or(t.checkNested(slices.Concat(made, gone)), t.checkGone(made, gone), t.checkNew(without(made, t.Made))); err != nil {
		return err
	}
	// If this is interrupted, the next export knows all files that may be there. On a full disk, the list fails first.
	if err := t.writeList(slices.Concat(made, gone)); err != nil {
		return err
	}
	if err := t.mark(); err != nil {
		return err
	}
	for _, name := range slices.Backward(gone) { // what is in a folder before the folder
		if err := t.root.Remove(name); err != nil && !strings.HasSuffix(name, "/") && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for i := range made {
		if made[i], err = t.place(made[i]); err != nil {
			return err
		}
	}
	return cmp.Or(t.writeList(made), t.root.Remove(UnfinishedFile))
}

// isReplaced reports whether a file or folder of the last export is gone, or somebody has put something else in its
// place, such as a link. That is not from an export, and neither is what is below it.
func (t *folderTarget) isReplaced(name string) bool {
	for i := range len(name) {
		if name[i] == '/' {
			if there, err := t.root.Lstat(name[:i]); err != nil || !there.IsDir() {
				return true
			}
		}
	}
	there, err := t.root.Lstat(strings.TrimSuffix(name, "/"))
	return err != nil || there.IsDir() != strings.HasSuffix(name, "/")
}

// staged lists the files of the new export, sorted.
func (t *folderTarget) staged() (made []string, err error) {
	err = filepath.WalkDir(t.Stage(), func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == t.Stage() {
			return err
		}
		name := filepath.ToSlash(path[len(t.Stage())+1:])
		if e.IsDir() {
			name += "/"
		}
		made = append(made, name)
		return nil
	})
	slices.Sort(made)
	return made, err
}

// without returns the names that are not in the other list. Both are sorted.
func without(names, others []string) (rest []string) {
	for _, name := range names {
		if _, found := slices.BinarySearch(others, name); !found {
			rest = append(rest, name)
		}
	}
	return rest
}

// IsItem reports whether a file of the last export is an item, other than a top item without a value.
func (t *folderTarget) IsItem(file string) bool {
	if file == valueFile {
		info, err := t.root.Stat(file)
		return err == nil && info.Size() > 0
	}
	return filepath.Base(file) != NotesFile && file != partialFile && !strings.HasSuffix(file, "/")
}

// NoteUnread notes an item that the export lacks, or whose children it lacks.
func (t *folderTarget) NoteUnread(name api.Name) {
	file := "."
	if name != t.top {
		for part := range strings.SplitSeq(strings.TrimPrefix(name.Plain(), FolderPrefix(t.top)), "/") {
			file = filepath.Join(file, fileName(part))
		}
	}
	t.unread[file] = true
}

// isUnread reports whether a file may be that of an item which the export has not seen.
func (t *folderTarget) isUnread(file string) bool {
	for above := filepath.Clean(file); above != "."; above = filepath.Dir(above) {
		if t.unread[above] {
			return true
		}
	}
	return t.unread["."] || strings.Contains(file, aliasMark)
}

// checkNested returns an error if one of the names is the folder of another export. Their files would mix.
func (t *folderTarget) checkNested(names []string) error {
	for _, name := range names {
		if _, err := os.Lstat(filepath.Join(t.path, name, MadeFile)); err == nil {
			return fmt.Errorf("%s has another export: move it away", filepath.Join(t.path, name))
		}
	}
	return nil
}

// checkGone returns an error if the export may lack something that the folder has.
func (t *folderTarget) checkGone(made, gone []string) error {
	wasWhole := !slices.Contains(t.Made, partialFile)
	i := slices.IndexFunc(gone, func(file string) bool { return wasWhole || t.isUnread(file) })
	if !slices.Contains(made, partialFile) || i < 0 {
		return nil
	}
	return fmt.Errorf("%s has more than this export, such as %s, and stays as it is: export with -r, as somebody who may read everything",
		t.path, telemetry.Quoted(gone[i]))
}

// checkNew returns an error if a new file would take the place of one that no export has made, unless they are equal.
func (t *folderTarget) checkNew(names []string) error {
	for _, name := range names {
		there, err := t.root.Lstat(strings.TrimSuffix(name, "/"))
		if err == nil && there.IsDir() && !strings.HasSuffix(name, "/") { // See place.
			name += "/" + valueFile
			there, err = t.root.Lstat(name)
		}
		_, old := slices.BinarySearch(t.Made, strings.TrimSuffix(name, "/"))
		if err != nil || there.IsDir() || old || !strings.HasSuffix(name, "/") && t.isSame(name) {
			continue
		}
		return fmt.Errorf("%s is not from an export, and a new file would take its place: move it away", filepath.Join(t.path, name))
	}
	return nil
}

// isSame reports whether a file of the new export is equal to the one in its place.
func (t *folderTarget) isSame(name string) bool {
	was, err := t.root.ReadFile(name)
	is, other := t.root.ReadFile(StageFolder + "/" + name)
	return err == nil && other == nil && bytes.Equal(was, is)
}

// place moves a file or folder of the new export to its place, and returns its name there. A file that does not change
// keeps its time, and one that does keeps its permissions.
func (t *folderTarget) place(name string) (string, error) {
	if strings.HasSuffix(name, "/") {
		if err := t.root.Mkdir(name, 0o700); !errors.Is(err, fs.ErrExist) {
			return name, err
		}
		return name, nil
	}
	staged, to := StageFolder+"/"+name, name
	there, err := t.root.Lstat(name)
	switch {
	case err != nil:
	case there.IsDir(): // It has files that no export has made.
		to += "/" + valueFile
	case t.isSame(name):
		return name, nil
	default:
		if err := t.root.Chmod(staged, there.Mode().Perm()); err != nil {
			return name, err
		}
	}
	return to, t.root.Rename(staged, to)
}
