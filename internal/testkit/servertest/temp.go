package servertest

import (
	"os"

	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

const (
	// memoryDirectory is the tmpfs of Linux.
	memoryDirectory = "/dev/shm"
	// memoryFreeMin is far above a member's disk reserve. A container has only 64 MiB there by default.
	memoryFreeMin = 2 << 30
)

// TempDirInMemory puts the temporary directories of a slice on a tmpfs, if there is a large one. Members create and
// sync many files, and a disk takes a third of their tests' time. Long runs keep the disk, and so does a caller who
// sets TMPDIR. Call it in TestMain. The tests must not execute a temporary file, because a tmpfs is often noexec.
func TempDirInMemory() {
	if effort.Long() || os.Getenv("TMPDIR") != "" {
		return
	}
	if free, err := vfs.Free(vfs.OS(), memoryDirectory); err != nil || free < memoryFreeMin {
		return
	}
	if probe, err := os.MkdirTemp(memoryDirectory, "okapi"); err == nil && os.Remove(probe) == nil {
		_ = os.Setenv("TMPDIR", memoryDirectory) // It fails only for an invalid name.
	}
}
