package bucket

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Folder is a Bucket in a file system, such as NFS. Folders are made when they get their first file.
type Folder struct {
	FS   vfs.FS
	Path string
}

// Put implements Bucket.
func (f Folder) Put(ctx context.Context, name string, fill func(to io.Writer) error) error {
	name = path.Join(f.Path, name)
	if err := vfs.MakeFolder(f.FS, path.Dir(name)); err != nil {
		return err
	}
	return vfs.WriteAtomic(vfs.WithCancel(ctx.Done(), f.FS), name, fill)
}

// Get implements Bucket.
func (f Folder) Get(_ context.Context, name string) (io.ReadCloser, error) {
	disk := f.FS
	if disk == vfs.OS() {
		disk = vfs.ReadOnly() // The folder may be mounted for reading only.
	}
	file, err := disk.Open(path.Join(f.Path, name))
	if err != nil {
		return nil, err
	}
	size, err := file.Size()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(file, 0, size), file}, nil
}

// List implements Bucket.
func (f Folder) List(_ context.Context, folder, after string) (files []File, err error) {
	err = f.each(folder, func(name string) bool { return name > after && !strings.HasSuffix(name, vfs.PartSuffix) }, func(name string, info fs.FileInfo) error {
		files = append(files, File{name, info.Size()})
		return nil
	})
	return files, err
}

// Remove implements Bucket.
func (f Folder) Remove(_ context.Context, name string) error {
	return exceptMissing(f.FS.Remove(path.Join(f.Path, name)))
}

// RemoveUnfinished implements Bucket.
func (f Folder) RemoveUnfinished(ctx context.Context, folder string, before time.Time) error {
	return f.each(folder, func(name string) bool { return strings.HasSuffix(name, vfs.PartSuffix) }, func(name string, info fs.FileInfo) error {
		if info.ModTime().Before(before) {
			return f.Remove(ctx, path.Join(folder, name))
		}
		return nil
	})
}

// each calls fn for the wanted names in a folder. It leaves out files that are removed meanwhile.
func (f Folder) each(folder string, wanted func(name string) bool, fn func(name string, info fs.FileInfo) error) error {
	folder = path.Join(f.Path, folder)
	names, err := f.FS.ReadDir(folder)
	if err != nil {
		return exceptMissing(err)
	}
	for _, name := range names {
		if !wanted(name) {
			continue
		}
		info, err := f.FS.Stat(path.Join(folder, name))
		if err == nil {
			err = fn(name, info)
		}
		if exceptMissing(err) != nil {
			return err
		}
	}
	return nil
}

// exceptMissing returns an error, unless it says that a file does not exist.
func exceptMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
