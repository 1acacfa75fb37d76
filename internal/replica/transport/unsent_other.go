//go:build !linux

package transport

import "syscall"

// limitUnsent does nothing: other systems take fewer unsent bytes.
func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
