//go:build linux || darwin || freebsd

package vfs

import (
	"path/filepath"
	"testing"
)

func TestCanWrite(t *testing.T) {
	dir := t.TempDir()
	none := filepath.Join(dir, "none")
	if !CanWrite(dir) || CanWrite(none) {
		t.Errorf("files can be created in %s: %v, and in %s: %v", dir, CanWrite(dir), none, CanWrite(none))
	}
}
