//go:build darwin || freebsd

package vfs

import "syscall"

// blockUnit returns the size in bytes of the blocks in which statfs counts space.
func blockUnit(s *syscall.Statfs_t) int64 { return int64(s.Bsize) }
