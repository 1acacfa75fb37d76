//go:build unix

package vfs_test

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestLockEndsWithCopiedDescriptor checks that a released lock can be taken at once, even while a program that is being
// started still has a copy of its descriptor.
func TestLockEndsWithCopiedDescriptor(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	held, err := vfs.OS().Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	descriptor := held.(interface{ Fd() uintptr }).Fd()
	copied, err := syscall.Dup(int(descriptor))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(copied)
	if err := held.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := vfs.OS().Lock(name)
	if err != nil {
		t.Fatalf("lock again: %v", err)
	}
	if err := again.Close(); err != nil {
		t.Fatal(err)
	}
}
