package vfs

import "syscall"

// blockUnit returns the size in bytes of the blocks in which statfs counts space. That is f_frsize, if the file
// system sets it. With FUSE and virtiofs, f_bsize is the preferred size of a read, which can be hundreds of times
// larger.
func blockUnit(s *syscall.Statfs_t) int64 {
	if s.Frsize != 0 {
		return int64(s.Frsize)
	}
	return int64(s.Bsize)
}
