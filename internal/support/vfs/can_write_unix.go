//go:build linux || darwin || freebsd

package vfs

import "golang.org/x/sys/unix"

// CanWrite reports whether this process may create files in a folder.
func CanWrite(folder string) bool {
	return unix.Faccessat(unix.AT_FDCWD, folder, unix.W_OK|unix.X_OK, unix.AT_EACCESS) == nil
}
