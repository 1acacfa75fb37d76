//go:build linux || darwin || freebsd

package vfs

import (
	"io/fs"
	"syscall"
)

// Free returns how many bytes a user without privileges can still write, as the operating system reports it. It does
// not wait for the disk.
func (osFS) Free(folder string) (int64, error) {
	_, free, err := diskSpace(folder)
	return free, err
}

// DiskBytes returns the size of the disk that a folder is on; 0 if it is unknown.
func DiskBytes(folder string) int64 {
	all, _, err := diskSpace(folder)
	if err != nil {
		return 0
	}
	return all
}

// AreApart reports whether two folders are known to be on different disks.
func AreApart(fsys FS, one, other string) bool {
	a, b := statOf(fsys, one), statOf(fsys, other)
	return a != nil && b != nil && a.Dev != b.Dev
}

// statOf returns what the operating system knows of a file, or nil.
func statOf(fsys FS, name string) *syscall.Stat_t {
	info, err := fsys.Stat(name)
	if err != nil {
		return nil
	}
	stat, _ := info.Sys().(*syscall.Stat_t)
	return stat
}

// diskSpace returns the size of a disk, and its free space.
func diskSpace(folder string) (all, free int64, err error) {
	var s syscall.Statfs_t
	for {
		err := syscall.Statfs(folder, &s)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return 0, 0, &fs.PathError{Op: "statfs", Path: folder, Err: err}
		}
		all, free = spaceOf(&s)
		return all, free, nil
	}
}

// spaceOf returns the size and the free space that an answer of statfs says.
func spaceOf(s *syscall.Statfs_t) (all, free int64) {
	return int64(s.Blocks) * blockUnit(s), int64(s.Bavail) * blockUnit(s)
}
