//go:build !linux

package vfs

// Allocate returns false: the caller must write zeros to extend a file.
func Allocate(File, int64, int64) bool { return false }
