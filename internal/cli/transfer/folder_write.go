package transfer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// fileNote has data about an item that its file cannot have. An item without a note is persistent, and has the access
// list of its parent.
type fileNote struct {
	// Top is the name of the item that was exported. Only the first note of the top folder has it, which is about this
	// item.
	Top *api.Name `json:"top,omitempty"`
	// Name is the last part of the item's name, in the form of fileName. File is the name of the file, if that is
	// different.
	Name string `json:"name,omitempty"`
	File string `json:"file,omitempty"`
	Kind string `json:"kind,omitempty"`
	// Null says that the value is null. The file is empty.
	Null  bool      `json:"null,omitempty"`
	TTLMS int64     `json:"ttl_ms,omitempty"`
	ACL   []api.ACL `json:"acl,omitempty"`
	// Sequence is the sequence counter of a znode.
	Sequence int32 `json:"sequence,omitempty"`
}

const (
	fileBytesMax = 240 // for a name; most file systems allow 255
	noteBytes    = 64 << 10
)

// folderWriter writes items as files with their values. The items must come in order. An item with others below it is a
// folder, and its own value is in a file there.
type folderWriter struct {
	top     api.Name
	levels  []level // the current folder, after those above it
	parents []parent
}

// level is a folder.
type level struct {
	// prefix is the common beginning of the names of the items in it.
	prefix, path string
	notes        []byte // that were not written yet
}

// parent is an item that may have others below it. While that is possible, all names begin with its name.
type parent struct {
	name, path string
	folder     bool // path is a folder already
	acl        []api.ACL
}

// NewFolderWriter begins to write a folder, which must not be there yet.
func NewFolderWriter(path string, top api.Name) (*folderWriter, error) {
	if err := os.Mkdir(path, 0o700); err != nil {
		return nil, err
	}
	return &folderWriter{top: top, levels: []level{{prefix: FolderPrefix(top), path: path}}}, os.WriteFile(filepath.Join(path, UnfinishedFile), nil, 0o600)
}

// FolderPrefix returns the common beginning of the names of all items in an exported folder, up to a slash.
func FolderPrefix(top api.Name) string {
	if top.Node() {
		return strings.TrimSuffix(top.Path, "/") + "/"
	}
	return top.Key[:strings.LastIndexByte(top.Key, '/')+1]
}

// Write writes the next item.
func (w *folderWriter) Write(it *api.Item) error {
	name := it.Name.Plain()
	for len(w.parents) > 0 && !strings.HasPrefix(name, w.parents[len(w.parents)-1].name) {
		w.parents = w.parents[:len(w.parents)-1]
	}
	n := fileNote{Kind: it.Kind, Null: it.Name.Node() && it.Value == (api.Value{}), TTLMS: it.TTLMS, ACL: it.ACL, Sequence: it.Counter()}
	if n.Kind == api.Persistent || n.Kind == api.Key {
		n.Kind = ""
	}
	if it.Kind == api.Folder || it.Name.Node() && it.Name == w.top {
		return w.begin(it, n)
	}
	slash := strings.LastIndexByte(name, '/') + 1
	above := w.parent(name[:max(slash-1, 0)])
	if above != nil && slices.Equal(above.acl, it.ACL) {
		n.ACL = nil
	}
	in, err := w.enter(name[:slash])
	if err != nil {
		return err
	}
	if it.NeedsOwnACL(cmp.Or(above, &parent{}).acl) {
		n.Kind, n.Null = "", false
	} else if it.Kind == api.Implicit { // The folder itself is enough.
		one := parent{name: name, folder: true}
		if above != nil {
			one.acl = above.acl
		}
		one.path, err = in.folder(name[slash:], n.Sequence)
		w.parents = append(w.parents, one)
		return err
	}
	value, err := it.Bytes()
	if err != nil {
		return err
	}
	n.Name = fileName(name[slash:])
	file, err := in.make(n.Name, func(path string) error { return writeNew(path, value) })
	if err != nil {
		return err
	}
	w.parents = append(w.parents, parent{name: name, path: filepath.Join(in.path, file), acl: it.ACL})
	if file != n.Name {
		n.File = file
	}
	if n.File == "" && n.Kind == "" && !n.Null && len(n.ACL) == 0 && n.Sequence == 0 {
		return nil
	}
	return in.note(&n)
}

// begin writes the top item.
func (w *folderWriter) begin(it *api.Item, n fileNote) error {
	in := &w.levels[0]
	if n.Top = &w.top; it.Kind == api.Folder {
		return in.note(&fileNote{Top: &w.top})
	}
	w.parents = append(w.parents, parent{name: w.top.Plain(), path: in.path, folder: true, acl: it.ACL})
	if it.Kind == api.Implicit {
		n.Kind, n.Null = "", false
		return in.note(&n)
	}
	value, err := it.Bytes()
	return cmp.Or(err, in.note(&n), writeNew(filepath.Join(in.path, valueFile), value))
}

// parent returns the item with this name, if it may have others below it.
func (w *folderWriter) parent(name string) *parent {
	if w.top.Path == "/" && name == "" {
		name = "/"
	}
	i := slices.IndexFunc(w.parents, func(p parent) bool { return p.name == name })
	if i < 0 {
		return nil
	}
	return &w.parents[i]
}

// enter goes to the folder for names with a prefix, and creates missing folders. All names with the same prefix come
// together, so no folder is entered twice.
func (w *folderWriter) enter(prefix string) (*level, error) {
	for in := &w.levels[len(w.levels)-1]; !strings.HasPrefix(prefix, in.prefix); in = &w.levels[len(w.levels)-1] {
		if err := in.flush(); err != nil {
			return nil, err
		}
		w.levels = w.levels[:len(w.levels)-1]
	}
	for {
		in := &w.levels[len(w.levels)-1]
		part, _, more := strings.Cut(prefix[len(in.prefix):], "/")
		if !more {
			return in, nil
		}
		next, err := level{prefix: in.prefix + part + "/"}, error(nil)
		switch item := w.parent(in.prefix + part); {
		case item == nil:
			next.path, err = in.folder(part, 0)
		case item.folder:
			next.path = item.path
		default:
			next.path, err = item.path, intoFolder(item.path)
		}
		if err != nil {
			return nil, err
		}
		w.levels = append(w.levels, next)
	}
}

// intoFolder replaces the file of an item by a folder, with the value in it.
func intoFolder(path string) error {
	aside := path + aliasMark
	if err := os.Rename(path, aside); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	return os.Rename(aside, filepath.Join(path, valueFile))
}

// folder creates a folder for a part of a name.
func (l *level) folder(part string, sequence int32) (path string, err error) {
	name := fileName(part)
	file, err := l.make(name, func(path string) error { return os.Mkdir(path, 0o700) })
	if err == nil && (file != name || sequence > 0) {
		err = l.note(&fileNote{Name: name, File: file, Sequence: sequence})
	}
	return filepath.Join(l.path, file), err
}

// make calls create with the path of a new file, and returns the name of the file. The file gets another name if its
// own is too long, or if the file system treats it as the name of another file. Some file systems do so if names differ
// only in upper and lower case.
func (l *level) make(name string, create func(path string) error) (file string, err error) {
	for i := 0; ; i++ {
		file = name
		if i > 0 || len(name) > fileBytesMax {
			file = fmt.Sprintf("%s%s%d", cut(name, fileBytesMax-20), aliasMark, i)
		}
		if err = create(filepath.Join(l.path, file)); !errors.Is(err, fs.ErrExist) {
			return file, err
		}
	}
}

// cut shortens a name. It does not cut a letter or an escape sequence in two.
func cut(name string, most int) string {
	if len(name) <= most {
		return name
	}
	name = strings.ToValidUTF8(name[:most], "")
	if i := strings.LastIndexByte(name, '%'); i >= 0 && i > len(name)-3 {
		name = name[:i]
	}
	return name
}

// writeNew writes a file that must not exist.
func writeNew(path string, value []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(value)
	return cmp.Or(err, f.Close())
}

func (l *level) note(n *fileNote) error {
	line, err := json.Marshal(n)
	if l.notes = append(append(l.notes, line...), '\n'); err == nil && len(l.notes) >= noteBytes {
		err = l.flush()
	}
	return err
}

// flush writes the notes that were not written yet.
func (l *level) flush() error {
	if len(l.notes) == 0 {
		return nil
	}
	f, err := os.OpenFile(filepath.Join(l.path, NotesFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(l.notes)
	l.notes = nil
	return cmp.Or(err, f.Close())
}

// End finishes the folder. whole says that it has everything below its top item.
func (w *folderWriter) End(whole bool) error {
	for i := range slices.Backward(w.levels) {
		if err := w.levels[i].flush(); err != nil {
			return err
		}
	}
	mark := filepath.Join(w.levels[0].path, UnfinishedFile)
	if !whole {
		return os.Rename(mark, filepath.Join(w.levels[0].path, partialFile))
	}
	return os.Remove(mark)
}
