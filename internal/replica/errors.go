package replica

import (
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// errBusy refuses a snapshot while another one is being stored.
var errBusy = errors.New("another snapshot is being received")

var (
	// errWrong keeps a member with a wrong state from sending a snapshot. errUnasked refuses a snapshot that this
	// member does not need.
	errWrong   = errors.New("the state of this member is wrong")
	errUnasked = errors.New("this member did not ask for a snapshot")
)

// adviseStop adds advice to the error with which a Node stops, if it comes from the disk. The others have advice of
// their own.
func adviseStop(dir string, err error) error {
	if errors.Is(err, consensus.ErrUnreadable) {
		return withAdvice(dir, err)
	}
	return err
}

// withAdvice adds advice to an error of the disk with the log, which stops the member; nil stays nil.
func withAdvice(dir string, err error) error {
	switch {
	case err == nil:
		return nil
	case vfs.IsNoSpace(err):
		return fmt.Errorf("the disk under %s is full, so this member stops: free some space and start it again; no acknowledged write is lost: %w", dir, err)
	default:
		return fmt.Errorf("the disk under %s has failed, so this member stops: check the disk, then start the member again; "+
			"if files are damaged, it will name them; what failed: %w", dir, err)
	}
}

// ErrDirectoryRefused stops a member whose data directory is older than one that another member has seen of it.
var ErrDirectoryRefused = errors.New("another member knows a later data directory of this member: " +
	"it was lost, replaced or rolled back; if you have the latest one, " +
	"put it back; if not, " + consensus.AdviceReplace)

// ErrCopied stops a member when another process runs as the same member.
var ErrCopied = errors.New("another process runs as this member, so one of the two data directories is a copy: " +
	"leave the copy stopped; to add a member, start it with a new --data-dir")

// ErrRemoved stops a member that was removed from its cluster.
var ErrRemoved = errors.New("this member was removed from the cluster, and its data directory cannot be used again: " +
	"to add the machine again, start it with a new " +
	"--data-dir and the other members in --initial-cluster, and add it (okapi member add)")
