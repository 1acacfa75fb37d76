package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
)

// ScratchCopy returns fsys with a private copy of one folder. Use it to try out changes of the folder without making
// them. The first use of the folder copies its files into memory. All later operations there read and change the
// copies. Subfolders are not copied.
func ScratchCopy(fsys FS, folder string) FS {
	return asideFS{fsys, path.Clean(folder), sync.OnceValues(func() (FS, error) { return copied(fsys, folder) })}
}

// asideFS is the FS that ScratchCopy returns.
type asideFS struct {
	FS
	folder string
	copy   func() (FS, error)
}

// at returns the file system that has the given name: the copy or the original.
func (a asideFS) at(name string) (FS, error) {
	if name = path.Clean(name); name == a.folder || strings.HasPrefix(name, a.folder+"/") {
		return a.copy()
	}
	return a.FS, nil
}

// copied returns an in-memory file system with the files of a folder. If the folder does not exist, it does not exist
// in the copy either.
func copied(from FS, folder string) (FS, error) {
	to := NewMem(0)
	names, err := from.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return to, to.MkdirAll(path.Dir(folder))
	}
	if err == nil {
		err = to.MkdirAll(folder)
	}
	for _, name := range names {
		if err == nil {
			err = copyFile(to, from, path.Join(folder, name))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", folder, err)
	}
	return to, nil
}

func copyFile(to, from FS, name string) error {
	info, err := from.Stat(name)
	if err != nil || info.IsDir() {
		return err
	}
	in, err := from.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := to.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(in, 0, info.Size()))
	return errors.Join(err, out.Sync(), out.Close())
}

// Create implements Files.
func (a asideFS) Create(name string) (File, error) {
	fsys, err := a.at(name)
	if err != nil {
		return nil, err
	}
	return fsys.Create(name)
}

// Open implements Files.
func (a asideFS) Open(name string) (File, error) {
	fsys, err := a.at(name)
	if err != nil {
		return nil, err
	}
	return fsys.Open(name)
}

// Stat implements Files.
func (a asideFS) Stat(name string) (fs.FileInfo, error) {
	fsys, err := a.at(name)
	if err != nil {
		return nil, err
	}
	return fsys.Stat(name)
}

// Remove implements Names.
func (a asideFS) Remove(name string) error {
	fsys, err := a.at(name)
	if err != nil {
		return err
	}
	return fsys.Remove(name)
}

// Rename implements Names. It cannot move a file into the copied folder or out of it.
func (a asideFS) Rename(from, to string) error {
	fsys, err := a.at(from)
	if err != nil {
		return err
	}
	return fsys.Rename(from, to)
}

// MkdirAll implements Names.
func (a asideFS) MkdirAll(name string) error {
	fsys, err := a.at(name)
	if err != nil {
		return err
	}
	return fsys.MkdirAll(name)
}

// ReadDir implements Names.
func (a asideFS) ReadDir(name string) ([]string, error) {
	fsys, err := a.at(name)
	if err != nil {
		return nil, err
	}
	return fsys.ReadDir(name)
}

// SyncDir implements Names.
func (a asideFS) SyncDir(name string) error {
	fsys, err := a.at(name)
	if err != nil {
		return err
	}
	return fsys.SyncDir(name)
}

// Lock implements FS.
func (a asideFS) Lock(name string) (io.Closer, error) {
	fsys, err := a.at(name)
	if err != nil {
		return nil, err
	}
	return fsys.Lock(name)
}
