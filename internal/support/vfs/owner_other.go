//go:build !unix

package vfs

import "io/fs"

// Owner returns -1: this system has no such owners.
func Owner(fs.FileInfo) (user, group int) { return -1, -1 }
