package snapshot

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Writer writes one snapshot to a file. It is not safe for concurrent use. After an error, only Abort may be called.
type Writer struct {
	*Encoder
	fs   vfs.FS
	dir  string
	name string // the final name
	temp string // the name until Commit
	file *vfs.Appender
}

// Create begins a snapshot in dir. Its final name appears only with Commit. Do not write two snapshots of the same
// entry at once.
func Create(fs vfs.FS, dir string, meta Meta) (*Writer, error) {
	if err := vfs.MakeFolder(fs, dir); err != nil {
		return nil, fmt.Errorf("create snapshot directory: %w", err)
	}
	name := Name(dir, meta.Index, meta.Term)
	file, err := fs.Create(name + writeTemp)
	if err != nil {
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	w := &Writer{fs: fs, dir: dir, name: name, temp: name + writeTemp, file: &vfs.Appender{File: file}}
	if w.Encoder, err = NewEncoder(w.file, meta); err != nil {
		w.Abort()
		return nil, err
	}
	return w, nil
}

// Commit finishes the snapshot. If it returns nil, the file is durable under its final name.
func (w *Writer) Commit() error {
	if err := w.Finish(); err != nil {
		return err
	}
	return w.publish()
}

// publish makes the temporary file durable and gives it its final name.
func (w *Writer) publish() error {
	if err := w.file.Sync(); err != nil {
		return fmt.Errorf("sync snapshot %s: %w", w.name, err)
	}
	if err := w.file.Close(); err != nil {
		return fmt.Errorf("close snapshot %s: %w", w.name, err)
	}
	if err := w.fs.Rename(w.temp, w.name); err != nil {
		return fmt.Errorf("rename snapshot %s: %w", w.name, err)
	}
	if err := w.fs.SyncDir(w.dir); err != nil {
		return fmt.Errorf("sync snapshot directory: %w", err)
	}
	return nil
}

// Abort removes the unfinished snapshot. Errors do not matter, because the next start removes the file.
func (w *Writer) Abort() {
	_ = w.file.Close()
	_ = w.fs.Remove(w.temp)
}
