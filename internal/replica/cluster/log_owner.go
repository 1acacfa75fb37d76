package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// ownerFile is in a log that a data directory has as a link. It has the path of that directory, because a copy of the
// directory has the same link.
const ownerFile, ownerTitle = "okapi.owner", "okapi owner"

// ClaimLog records that a linked log belongs to this directory. The caller has opened the log.
func (d Directory) ClaimLog() error {
	if d.logTarget() == "" {
		return nil
	}
	own, err := filepath.Abs(d.Path)
	if err != nil {
		return err
	}
	if resolved, err := filepath.EvalSymlinks(own); err == nil { // A link may lead to a copy later.
		own = resolved
	}
	log, lines := d.Sub(LogFolder), strings.Split(own, "\n")
	if recorded, _ := log.readLines(ownerFile, ownerTitle); slices.Equal(recorded, lines) {
		return nil
	}
	return log.writeLines(ownerFile, ownerTitle, lines)
}

// RefuseSharedLog returns an error if the log belongs to another directory that still links to it. So a directory may
// move, but a copy neither reads nor writes the log of the original.
func (d Directory) RefuseSharedLog() error {
	log, target := d.Sub(LogFolder), d.logTarget()
	if target == "" {
		return nil
	}
	record := path.Join(log.Path, ownerFile)
	lines, err := log.readLines(ownerFile, ownerTitle)
	if damaged := (*CorruptError)(nil); errors.As(err, &damaged) {
		return fmt.Errorf("%s is damaged: remove it, unless %s is a copy of another data directory", record, d.Path)
	}
	if err != nil || lines == nil {
		return err
	}
	owner := strings.Join(lines, "\n")
	if isOwn, _ := isSameFolder(owner, d.Path); isOwn {
		return nil
	}
	if isShared, err := isSameFolder(path.Join(owner, LogFolder), log.Path); !isShared && !errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return fmt.Errorf("the log in %s belongs to the data directory %s, and %s has only a link to it: copy a data directory with cp -aL. "+
		"If this one replaces the original for good, remove %s", target, owner, d.Path, record)
}

// logTarget returns the target of the link LogFolder, or "" if that is no link.
func (d Directory) logTarget() string {
	target, _ := os.Readlink(path.Join(d.Path, LogFolder))
	return target
}

func isSameFolder(a, b string) (bool, error) {
	first, err := os.Stat(a)
	if err != nil {
		return false, err
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second), err
}
