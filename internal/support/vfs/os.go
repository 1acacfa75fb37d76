package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

const (
	// Logs and snapshots hold passwords and session secrets, so only the owner can read them.
	osDirMode  fs.FileMode = 0o700
	osFileMode fs.FileMode = 0o600
)

// osFS is the file system of the operating system. It has no state.
type osFS struct{}

// OS returns the file system of the operating system.
//
//   - Sync is fdatasync where the system has it. That writes data and size without the access times, which would cost a
//     second write.
//   - SyncDir is fsync of the folder, and Lock is flock.
//   - Folders are made with mode 0700 and files with mode 0600.
//
// It is safe for concurrent use.
func OS() FS { return osFS{} }

func (osFS) Create(name string) (File, error) {
	return openOS(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

func (osFS) Open(name string) (File, error) { return openOS(name, os.O_RDWR) }

// ReadOnly is like OS, but creates nothing, and opens files for reading only. So it works with write-protected files.
func ReadOnly() FS { return readOnlyFS{osFS{}} }

type readOnlyFS struct{ FS }

// Open implements Files.
func (readOnlyFS) Open(name string) (File, error) { return openOS(name, os.O_RDONLY) }

// Create implements Files. It fails.
func (readOnlyFS) Create(name string) (File, error) {
	return nil, &fs.PathError{Op: "create", Path: name, Err: syscall.EROFS}
}

// MkdirAll implements Names. It fails unless the folder exists.
func (readOnlyFS) MkdirAll(name string) error {
	_, err := os.Stat(name)
	return err
}

// Lock implements FS. If the lock file does not exist, no process holds the lock, and there is nothing to take.
func (readOnlyFS) Lock(name string) (io.Closer, error) {
	lock, err := lockOS(name, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	return lock, err
}

func openOS(name string, flags int) (File, error) {
	f, err := os.OpenFile(name, flags, osFileMode)
	if err != nil {
		return nil, err
	}
	raw, err := f.SyscallConn()
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	return &osFile{File: f, raw: raw}, nil
}

func (osFS) Remove(name string) error { return os.Remove(name) }

func (osFS) Rename(from, to string) error { return os.Rename(from, to) }

func (osFS) MkdirAll(name string) error { return os.MkdirAll(name, osDirMode) }

func (osFS) ReadDir(name string) ([]string, error) {
	entries, err := os.ReadDir(name)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (osFS) Stat(name string) (fs.FileInfo, error) { return os.Stat(name) }

func (osFS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		_ = d.Close() // the sync error says more
		return err
	}
	return d.Close()
}

func (osFS) Lock(name string) (io.Closer, error) { return lockOS(name, os.O_RDWR|os.O_CREATE) }

func lockOS(name string, flags int) (io.Closer, error) {
	f, err := os.OpenFile(name, flags, osFileMode)
	if err != nil {
		return nil, err
	}
	if err := flock(f); err != nil {
		_ = f.Close()
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	return osLock{f}, nil
}

// osLock is a lock that is held by an open file.
type osLock struct{ *os.File }

// Close releases the lock. Closing the file is not enough: when another goroutine starts a program, that program has a
// copy of the descriptor for a moment and would keep the lock.
func (l osLock) Close() error {
	return errors.Join(funlock(l.File), l.File.Close())
}

// osFile is an open file of the operating system.
type osFile struct {
	*os.File
	raw syscall.RawConn
}

func (f *osFile) Sync() error {
	if err := syncData(f); err != nil {
		return &fs.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

func (f *osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// IsAt reports whether a name leads to an open file. It is false if another file has taken its place. A file system
// that cannot tell files apart only checks that the name exists.
func IsAt(fsys FS, name string, file File) (bool, error) {
	named, err := fsys.Stat(name)
	own, isOS := file.(*osFile)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || !isOS {
		return err == nil, err
	}
	open, err := own.Stat()
	return err == nil && os.SameFile(named, open), err
}
