package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// ValueBytesMax is more than the size of any value. A larger file must be a mistake.
const ValueBytesMax = 1 << 30

// folderReader reads a folder that okapi export has written, or any other folder. Files are values, and folders are
// items with others below them. It ignores hidden files.
type folderReader struct {
	top         api.Name
	fn          func(*api.Item) error
	mustBeWhole bool
}

// ExportedTop returns the name of the item that was exported to a folder, if the folder has it.
func ExportedTop(path string) (top api.Name, known bool, err error) {
	notes, err := readNotes(path)
	if own := notes[""]; err == nil && own != nil && own.Top != nil {
		return *own.Top, true, nil
	}
	return top, false, err
}

// EnclosingExport returns the export that has made a subfolder, and the names that lead to it. For any other folder, it
// returns that one.
func EnclosingExport(path string) (export string, below []string) {
	if _, isExport, _ := ExportedTop(path); isExport { // Reading the items reports the error.
		return path, nil
	}
	dir, err := filepath.Abs(path)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for err == nil && dir != filepath.Dir(dir) {
		dir, below = filepath.Dir(dir), slices.Insert(below, 0, filepath.Base(dir))
		made, _ := os.ReadFile(filepath.Join(dir, MadeFile)) // Most folders have none.
		if strings.Contains(string(made), "\n"+strings.Join(below, "/")+"/") {
			return dir, below
		}
	}
	return path, nil
}

// topNote returns the note of an export, or of a subfolder with the ACL that it inherits. An open top passes on none,
// so the destination decides.
func topNote(dir string, below []string) (*fileNote, error) {
	notes, err := readNotes(dir)
	own := cmp.Or(notes[""], &fileNote{})
	if len(below) > 0 && !(&api.Item{ACL: own.ACL}).IsClosed() {
		own.ACL = nil
	}
	for i := 0; i < len(below) && err == nil; i++ {
		inherited := own.ACL
		if own = cmp.Or(notes[below[i]], &fileNote{}); len(own.ACL) == 0 {
			own.ACL = inherited
		}
		dir = filepath.Join(dir, below[i])
		notes, err = readNotes(dir)
	}
	return own, err
}

// HasValue reports whether a folder is an item itself.
func HasValue(path string) bool {
	_, err := os.Stat(filepath.Join(path, valueFile))
	return err == nil
}

// ReadFolder reads the items of a folder in the order of their names. top is the name of the top item. If the folder
// must be whole, and items below that are missing, it returns an error.
func ReadFolder(path string, top api.Name, mustBeWhole bool) Source {
	return func(ctx context.Context, fn func(*api.Item) error) error {
		r := folderReader{top, func(it *api.Item) error { return cmp.Or(ctx.Err(), fn(it)) }, mustBeWhole}
		export, below := EnclosingExport(path)
		before, noList := os.Stat(filepath.Join(export, MadeFile))
		if err := r.checkMarks(export); err != nil {
			return err
		}
		own, err := topNote(export, below)
		if err == nil {
			err = r.read(path, own)
		}
		if err != nil || noList != nil {
			return err
		}
		if after, err := os.Stat(filepath.Join(export, MadeFile)); err != nil || !after.ModTime().Equal(before.ModTime()) {
			return fmt.Errorf("an export has changed %s meanwhile: try again", path)
		}
		return r.checkMarks(export)
	}
}

// checkMarks returns an error if a folder is an export that lacks items.
func (r *folderReader) checkMarks(path string) error {
	if _, err := os.Stat(filepath.Join(path, UnfinishedFile)); err == nil {
		return fmt.Errorf("%s is incomplete: an export to it was interrupted, or goes on", path)
	}
	if _, err := os.Stat(filepath.Join(path, partialFile)); err == nil && r.mustBeWhole {
		return fmt.Errorf("%s: %w", path, errNotWhole)
	}
	return nil
}

// read reads the top item, and those below it.
func (r *folderReader) read(path string, own *fileNote) error {
	prefix := FolderPrefix(r.top)
	if !r.top.Node() {
		if err := r.fn(&api.Item{Name: r.top, Kind: api.Folder}); err != nil {
			return err
		}
		if prefix == r.top.Key || !HasValue(path) {
			return r.folder(path, prefix, nil)
		}
		prefix = r.top.Key + "/"
	}
	it, err := r.item(path, r.top.Plain(), own)
	if err == nil {
		err = r.fn(it)
	}
	if err != nil {
		return err
	}
	return r.folder(path, prefix, own.ACL)
}

// entry is a file or folder. A folder has two entries: one for the item itself, and one for the items below it, which
// may come later in the order.
type entry struct {
	name            string // It ends with a slash if it is for the items below.
	file            string
	isFolder, below bool
}

// folder reads the items in a folder. Their names begin with prefix. acl is the access list of the item that is the
// folder itself.
func (r *folderReader) folder(path, prefix string, acl []api.ACL) error {
	notes, err := readNotes(path)
	if err = cmp.Or(r.checkMarks(path), err); err != nil {
		return err
	}
	entries, err := listFolder(path, notes)
	if err != nil {
		return err
	}
	for _, e := range entries {
		file, n := filepath.Join(path, e.file), cmp.Or(notes[e.file], &fileNote{})
		if len(n.ACL) == 0 {
			n.ACL = acl
		}
		if e.isFolder {
			if n, err = nestedNote(file, n); err != nil {
				return err
			}
		}
		if e.below {
			if err := r.folder(file, prefix+e.name, n.ACL); err != nil {
				return err
			}
			continue
		}
		it, err := r.item(file, prefix+e.name, n)
		if err == nil {
			err = r.fn(it)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// nestedNote returns the top note of a folder that is an export of its own, or else the outer one. An open top keeps
// the outer ACL.
func nestedNote(path string, outer *fileNote) (*fileNote, error) {
	notes, err := readNotes(path)
	own := notes[""]
	if own == nil || own.Top == nil {
		return outer, err
	}
	if !(&api.Item{ACL: own.ACL}).IsClosed() {
		own.ACL = outer.ACL
	}
	own.Sequence = max(own.Sequence, outer.Sequence)
	return own, err
}

// item reads the item of a file or folder. n has the rest of its data.
func (r *folderReader) item(path, name string, n *fileNote) (*api.Item, error) {
	it := &api.Item{Name: r.top.WithPlain(name), Kind: api.Key}
	value, err := readValue(path)
	switch alone := errors.Is(err, errNoValue); {
	case alone && r.top.Node():
		return &api.Item{Name: it.Name, Kind: api.Implicit, Value: api.Value{}, ACL: n.ACL, Sequence: n.Sequence}, nil
	case alone:
		return &api.Item{Name: it.Name, Kind: api.Folder}, nil
	case err != nil:
		return nil, err
	}
	if n.Null && len(value) == 0 {
		value = nil
	}
	if it.Value = api.ValueOf(value); r.top.Node() {
		it.Kind, it.TTLMS, it.ACL, it.Sequence = cmp.Or(n.Kind, api.Persistent), n.TTLMS, n.ACL, n.Sequence
	}
	return it, nil
}

var errNoValue = errors.New("the folder has no value of its own")

// readValue reads a file. For a folder, it reads the file with its value.
func readValue(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		path = filepath.Join(path, valueFile)
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			return nil, errNoValue
		}
		info, err = os.Stat(path)
	}
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is no file", path)
	case info.Size() > ValueBytesMax:
		return nil, fmt.Errorf("%s is larger than any value may be", path)
	}
	return os.ReadFile(path)
}

// listFolder lists the entries of a folder in the order of the items' names: a-b comes before the items below a.
func listFolder(path string, notes map[string]*fileNote) ([]entry, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var all []entry
	for {
		some, err := f.ReadDir(1000)
		for _, one := range some {
			file := one.Name()
			if strings.HasPrefix(file, ".") || file == valueFile || file == NotesFile || file == partialFile {
				continue
			}
			name := file
			if n := notes[file]; n != nil {
				name = n.Name
			}
			name, err := partOf(name)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			folder := one.IsDir()
			if one.Type()&fs.ModeSymlink != 0 {
				info, err := os.Stat(filepath.Join(path, file))
				folder = err == nil && info.IsDir()
			}
			if all = append(all, entry{name: name, file: file, isFolder: folder}); folder {
				all = append(all, entry{name: name + "/", file: file, isFolder: true, below: true})
			}
		}
		if errors.Is(err, io.EOF) {
			slices.SortFunc(all, func(a, b entry) int { return cmp.Compare(a.name, b.name) })
			return all, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func anyLine(*fileNote) error { return nil }

// readNotes reads the notes of a folder, by file. The note with an empty name is about the folder itself.
func readNotes(path string) (map[string]*fileNote, error) {
	path = filepath.Join(path, NotesFile)
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	notes, lists := map[string]*fileNote{}, map[string][]api.ACL{}
	err = eachLine(path, file, anyLine, func(n *fileNote) error {
		text, err := json.Marshal(n.ACL)
		if same := lists[string(text)]; same != nil {
			n.ACL = same // Most items share one list.
		}
		lists[string(text)] = n.ACL
		notes[cmp.Or(n.File, n.Name)] = n
		return err
	})
	return notes, err
}
