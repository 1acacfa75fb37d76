//go:build !linux

package vfs

// UseFiles does nothing: only Linux has capabilities.
func UseFiles([]string) {}

// PassFileAccess does nothing: only Linux has capabilities.
func PassFileAccess() {}
