//go:build !linux

package host

import "time"

// largePages does nothing: only Linux has large pages for a part of the heap.
type largePages struct{}

func (*largePages) mark(int64) bool { return false }

func (*largePages) follow(uint64, time.Duration) {}
