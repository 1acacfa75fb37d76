package vfs

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"syscall"
)

// freeReporter is a file system that knows its free space.
type freeReporter interface {
	Free(folder string) (bytes int64, err error)
}

// Free returns how many bytes can still be written to the file system of the folder. It returns errors.ErrUnsupported
// if that is not known.
func Free(fsys FS, folder string) (bytes int64, err error) {
	s, ok := fsys.(freeReporter)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	return s.Free(folder)
}

// IsNoSpace reports whether an operation failed because the file system is full or the user's quota is used up.
func IsNoSpace(err error) bool {
	return errors.Is(err, ErrNoSpace) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// WithReserve returns fsys with a reserve: a write that would leave less than bytes free fails with ErrNoSpace and
// writes nothing. So this writer cannot take the last free space from others. If the free space is not known, every
// write is allowed.
func WithReserve(fsys FS, bytes int64) FS { return reserveFS{fsys, bytes} }

// reserveFS is the FS that WithReserve returns.
type reserveFS struct {
	FS
	leave int64
}

// Create implements Files.
func (m reserveFS) Create(name string) (File, error) { return m.wrap(name)(m.FS.Create(name)) }

// Open implements Files.
func (m reserveFS) Open(name string) (File, error) { return m.wrap(name)(m.FS.Open(name)) }

func (m reserveFS) wrap(name string) func(File, error) (File, error) {
	return func(f File, err error) (File, error) {
		if err != nil {
			return nil, err
		}
		return &reserveFile{File: f, fs: m, name: name}, nil
	}
}

// reserveFile is a file of a reserveFS.
type reserveFile struct {
	File
	fs   reserveFS
	name string
}

// WriteAt implements io.WriterAt.
func (f *reserveFile) WriteAt(p []byte, offset int64) (int, error) {
	free, err := Free(f.fs.FS, path.Dir(f.name))
	if err == nil && free-int64(len(p)) < f.fs.leave {
		return 0, &fs.PathError{Op: "write", Path: f.name, Err: ErrNoSpace}
	}
	return f.File.WriteAt(p, offset)
}

// LimitedWriter writes to To, and fails with ErrNoSpace once Left is below zero.
type LimitedWriter struct {
	To   io.Writer
	Left int64
}

// Write implements io.Writer.
func (w *LimitedWriter) Write(p []byte) (int, error) {
	if w.Left -= int64(len(p)); w.Left < 0 {
		return 0, ErrNoSpace
	}
	return w.To.Write(p)
}
