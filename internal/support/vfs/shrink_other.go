//go:build !linux

package vfs

import "os"

func isExt4(string) bool { return false }

func isLastUse(*os.File) bool { return false }
