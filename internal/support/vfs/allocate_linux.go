package vfs

import "syscall"

// Allocate extends a file by n bytes from offset, without writing them. They read as zeros, and Sync makes them
// durable. If it returns false, the caller must write the zeros, which also reports a full or broken disk.
func Allocate(file File, offset, n int64) (done bool) {
	f, ok := file.(*osFile)
	return ok && f.raw.Control(func(fd uintptr) { done = syscall.Fallocate(int(fd), 0, offset, n) == nil }) == nil && done
}
