package vfs_test

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestSyncsReachTheSystem checks that a sync of a file or folder makes a system call. Files that cannot be synced show
// this: Linux returns EINVAL for /dev/null, which has no data, and for /proc, which has no disk.
func TestSyncsReachTheSystem(t *testing.T) {
	device, err := vfs.OS().Open("/dev/null")
	must(t, err)
	defer device.Close()
	var failed *fs.PathError
	if err := device.Sync(); !errors.Is(err, syscall.EINVAL) || !errors.As(err, &failed) || failed.Path != "/dev/null" {
		t.Errorf("Sync of /dev/null = %v, want EINVAL with its name: it does not call fdatasync", err)
	}
	if err := vfs.OS().SyncDir("/proc"); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("SyncDir of /proc = %v, want EINVAL: it does not call fsync", err)
	}
	if err := vfs.OS().SyncDir("/proc/none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("SyncDir of a missing folder = %v, want ErrNotExist", err)
	}
}
