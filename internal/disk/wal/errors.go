package wal

import (
	"errors"
	"fmt"
)

var (
	// ErrClosed is returned by every call after Close.
	ErrClosed = errors.New("log is closed")
	// ErrOrder is returned by Append for entries, a term or a commit index that cannot follow the log. This is a
	// mistake of the caller, and nothing was appended.
	ErrOrder = errors.New("append does not follow the log")
)

// CorruptError says that synced data is damaged: no crash can have left the files like this. Open has not opened the
// log, and has not changed its folder.
type CorruptError struct {
	// File is the path of the damaged or missing file. Offset is the first byte in it that cannot be trusted.
	File   string
	Offset int64
	// Entry is the first one that Entries or Scan could not read. It is 0 for other readers.
	Entry uint64
	// Reason says what was found.
	Reason string
	// Cause is the error of the disk, if it could not read the data. It is nil if the disk returned wrong data.
	Cause error
}

// Error returns the file, the offset, what was found and what to do.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("log %s is damaged at offset %d: %s; replace this member by a new one (okapi member replace); "+
		"if this is the only member, keep this directory, and restore a backup, or the newest file in snap/ if that is newer; "+
		"check that file with okapi snapshot status, because it can be very old or empty", e.File, e.Offset, e.Reason)
}

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Cause }

// IdentityError says that the log belongs to another cluster or member.
type IdentityError struct {
	// File is the segment with this identity.
	File string
	// Found is the owner of the log, Want the member that was started.
	Found, Want Identity
}

// Error returns both identities and what to do.
func (e *IdentityError) Error() string {
	return fmt.Sprintf("log %s belongs to member %x of cluster %x, not to member %x of cluster %x: give each member its own --data-dir",
		e.File, e.Found.MemberID, e.Found.ClusterID, e.Want.MemberID, e.Want.ClusterID)
}

// VersionError says that the log was written by a newer release.
type VersionError struct {
	// File is the path of the file with this version.
	File string
	// Found is the format version of the file. Known is the newest version that this program reads.
	Found, Known uint32
}

// Error returns both versions and what to do.
func (e *VersionError) Error() string {
	return fmt.Sprintf("log %s has format version %d, this release reads up to %d: start the newer release again",
		e.File, e.Found, e.Known)
}
