//go:build !linux

package vfs

// syncData makes the file durable with what the platform has. On macOS the standard library also flushes the cache of
// the drive.
func syncData(f *osFile) error { return f.File.Sync() }
