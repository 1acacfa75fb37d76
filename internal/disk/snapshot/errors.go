package snapshot

import (
	"errors"
	"fmt"
	"strings"
)

// ErrFormat says that a file was written by a newer okapi.
var ErrFormat = errors.New("snapshot is of a newer format")

// ErrNotFound says that the snapshot does not exist.
var ErrNotFound = errors.New("no snapshot")

// ArchiveSuffix ends the names of the files of the history archive, which have the format of a snapshot.
const ArchiveSuffix = ".log"

// CorruptError says that a file is damaged or cannot be read.
type CorruptError struct {
	File   string
	Offset int64
	Reason string
	// Cause is the error of the disk, if it could not read the data. It is nil if the disk returned wrong data.
	Cause error
	// Backup says that the file is a backup, and not one of a member.
	Backup bool
}

// Error returns file, offset and reason, and what to do.
func (e *CorruptError) Error() string {
	kind, advice := "snapshot", "replace this member by a new one (okapi member replace); if this is the only member, keep its data directory, but you may need a backup"
	switch {
	case e.Backup:
		kind, advice = "backup", "use another backup"
	case strings.HasSuffix(e.File, ArchiveSuffix):
		kind, advice = "archive file", "it holds only history: read that from another member or a backup"
	case strings.HasSuffix(e.File, receiveTemp):
		advice = "it was just received, and will be sent again" // the file has been removed
	}
	return fmt.Sprintf("%s %s is damaged at offset %d: %s; %s", kind, e.File, e.Offset, e.Reason, advice)
}

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Cause }
