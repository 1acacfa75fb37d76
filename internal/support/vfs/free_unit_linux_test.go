package vfs

import (
	"syscall"
	"testing"
)

// TestDiskSpace: the size and the free space of a disk are counted in the same blocks.
func TestDiskSpace(t *testing.T) {
	for _, c := range []struct {
		answer    syscall.Statfs_t
		all, free int64
	}{
		{syscall.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 3, Bavail: 2}, 3 * 4096, 2 * 4096},
		// FUSE and virtiofs, such as a folder of the host in a container
		{syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 3, Bavail: 2}, 3 * 4096, 2 * 4096},
		{syscall.Statfs_t{Bsize: 4096, Blocks: 3, Bavail: 2}, 3 * 4096, 2 * 4096},
	} {
		if all, free := spaceOf(&c.answer); all != c.all || free != c.free {
			t.Errorf("%+v: the disk has %d bytes, and %d are free; want %d and %d", c.answer, all, free, c.all, c.free)
		}
	}
}
