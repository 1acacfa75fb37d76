//go:build !linux && !darwin && !freebsd

package vfs

// CanWrite returns true: on this system, only a try would show whether files can be created.
func CanWrite(string) bool { return true }
