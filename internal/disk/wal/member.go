package wal

import (
	"errors"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Member is the member that writes a log. While its directory lacks files, its memory may have the last copy of the
// data. The log then survives two failures that leave its batches as they were: it stays in a full segment if it cannot
// create the next one, and it waits for space to prepare.
type Member interface {
	// LacksFiles reports whether a start from the directory would fail.
	LacksFiles() bool
	// AwaitSpace waits a moment. It returns false if the log is to give up.
	AwaitSpace() bool
}

// mayStay reports whether the log goes on in its segment after an error of roll.
func (l *Log) mayStay(err error) bool {
	_, isUnchanged := errors.AsType[createError](err)
	return isUnchanged && (l.HasBad() || l.Member != nil && l.Member.LacksFiles())
}

// mayRepeat reports whether the log writes zeros again after an error. It waits before it says so.
func (l *Log) mayRepeat(err error) bool {
	return vfs.IsNoSpace(err) && l.Member != nil && l.Member.LacksFiles() && l.Member.AwaitSpace()
}
