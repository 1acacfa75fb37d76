//go:build unix

package vfs

import (
	"io/fs"
	"syscall"
)

// Owner returns the ids of the user and the group that own a file; -1 if they are not known. os.Chown takes these.
func Owner(file fs.FileInfo) (user, group int) {
	s, known := file.Sys().(*syscall.Stat_t)
	if !known {
		return -1, -1
	}
	return int(s.Uid), int(s.Gid)
}
