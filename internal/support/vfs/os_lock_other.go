//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package vfs

import (
	"errors"
	"os"
)

// flock always fails: without a lock, two processes could write the same log.
func flock(*os.File) error { return errors.ErrUnsupported }

// funlock has nothing to release.
func funlock(*os.File) error { return nil }
