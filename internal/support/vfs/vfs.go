// Package vfs is the interface between okapi and the file system.
//
// All durable data goes through an FS. So the same log and snapshot code runs on the operating system, in memory, and
// on a simulated disk that crashes, tears writes, fails the n-th operation or flips bits. No function here retries:
// after an error from WriteAt or Sync the file can no longer be trusted, and the caller must stop.
package vfs

import (
	"io"
	"io/fs"
)

// File is one open file. It is not safe for concurrent use, with one exception: ReadAt can run during a write to
// another part of the file.
// tidy: a file is read, written, sized, synced and closed; a narrower type would be cast back.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer

	// Sync makes the data and size of this file durable, but not its name. After an error the content of the file is
	// unknown, even if a later Sync succeeds.
	Sync() error
	// Truncate sets the size in bytes.
	Truncate(size int64) error
	// Size returns the size in bytes.
	Size() (int64, error)
}

// FS is a tree of files. Names are paths with slashes, as the operating system knows them. A new, renamed or removed
// name is durable only after SyncDir of its folder.
type FS interface {
	Files
	Names
	// Lock takes the lock file name for this process. It fails if another process holds the lock. Close the result to
	// release it.
	Lock(name string) (io.Closer, error)
}

// Files creates and opens files.
type Files interface {
	// Create makes an empty file for reading and writing. An existing file is truncated.
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing. The error is fs.ErrNotExist if there is none.
	Open(name string) (File, error)
	// Stat returns the size of a file and whether it is a folder.
	Stat(name string) (fs.FileInfo, error)
}

// Names changes and lists the names in folders.
type Names interface {
	// Remove deletes a file or an empty folder.
	Remove(name string) error
	// Rename moves a file. It replaces an existing target atomically.
	Rename(from, to string) error
	// MkdirAll makes a folder and its parents. Only the owner can access them.
	MkdirAll(name string) error
	// ReadDir lists the names in a folder in lexical order, including folders.
	ReadDir(name string) ([]string, error)
	// SyncDir makes the names in a folder durable.
	SyncDir(name string) error
}
