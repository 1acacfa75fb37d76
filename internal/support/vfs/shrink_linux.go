package vfs

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// isExt4 reports whether a file is on ext4. On network and overlay file systems, isLastUse could miss a user.
func isExt4(name string) bool {
	var s unix.Statfs_t
	return unix.Statfs(name, &s) == nil && s.Type == unix.EXT4_SUPER_MAGIC
}

// isLastUse reports whether a file has no name, and is open nowhere else. Linux grants a write lease only then.
func isLastUse(file *os.File) bool {
	var s syscall.Stat_t
	fd := file.Fd()
	if syscall.Fstat(int(fd), &s) != nil || s.Nlink > 0 {
		return false
	}
	_, err := unix.FcntlInt(fd, unix.F_SETLEASE, unix.F_WRLCK)
	if err == nil {
		_, err = unix.FcntlInt(fd, unix.F_SETLEASE, unix.F_UNLCK)
	}
	return err == nil
}
