//go:build !(linux || darwin || freebsd)

package vfs

import "errors"

// Free is not supported on this system, so a disk is never reported as low.
func (osFS) Free(string) (int64, error) { return 0, errors.ErrUnsupported }

// DiskBytes returns 0: the size of a disk is unknown on this system.
func DiskBytes(string) int64 { return 0 }

// AreApart returns false: disks are unknown on this system.
func AreApart(_ FS, _, _ string) bool { return false }
