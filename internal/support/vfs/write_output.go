package vfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// IsReplaced reports whether WriteOutput would replace a file, or make it.
func IsReplaced(name string) bool {
	info, err := os.Lstat(behindLinks(name))
	return err != nil || info.Mode().IsRegular()
}

// RequireLocal returns an error if a user has given a URL for a file or directory. It would become a directory such as
// s3: on this machine.
func RequireLocal(name string) error {
	if scheme, _, is := strings.Cut(name, "://"); is && !strings.Contains(scheme, "/") {
		return fmt.Errorf("%s is a URL, and this needs a local path. Only a member's --backup-to writes to S3", name)
	}
	return nil
}

// WriteOutput writes to a file that a user has named. A regular file is replaced when it is complete: see WriteAtomic.
// That holds behind a link too, and the link and its file's permissions stay. A pipe or a device is written to.
func WriteOutput(ctx context.Context, name string, fill func(to io.Writer) error) error {
	if IsReplaced(name) {
		target := behindLinks(name)
		old, missing := os.Stat(target)
		acl := readACL(target)
		if err := WriteAtomic(OS(), target, fill); err != nil || missing != nil || target == name {
			return err
		}
		return copyPermissions(target, old, acl)
	}
	file, err := openOutput(ctx, name)
	if err != nil {
		return err
	}
	return errors.Join(fill(file), file.Close())
}

// readerInterval is the time between two attempts to open a pipe that nobody reads yet.
const readerInterval = 50 * time.Millisecond

// openOutput opens an existing file for writing. It waits for a reader of a pipe until ctx ends.
func openOutput(ctx context.Context, name string) (*os.File, error) {
	const flags = os.O_WRONLY | os.O_CREATE | os.O_TRUNC
	info, err := os.Stat(name)
	if err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return os.OpenFile(name, flags, 0o600)
	}
	for {
		file, err := os.OpenFile(name, flags|syscall.O_NONBLOCK, 0o600) // Otherwise nothing could end the waiting.
		if !errors.Is(err, syscall.ENXIO) {
			return file, err
		}
		select {
		case <-time.After(readerInterval):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// copyPermissions gives a file the owner, group, mode and ACL of another, as far as this user may.
func copyPermissions(name string, from os.FileInfo, acl []byte) error {
	user, group := Owner(from)
	mode := from.Mode().Perm()
	if os.Lchown(name, user, group) != nil && os.Lchown(name, -1, group) != nil {
		mode, acl = mode&^0o070, nil
	}
	if acl != nil || readACL(name) != nil { // It may have the default ACL of its directory.
		if err := writeACL(name, acl); err != nil {
			return err
		}
	}
	return os.Chmod(name, mode)
}

// linksMax ends a loop of links.
const linksMax = 40

// behindLinks returns the name that a link leads to. It does not follow those that stand for a file descriptor.
func behindLinks(name string) string {
	for range linksMax {
		target, err := os.Readlink(name)
		if _, denied := os.Stat(name); err != nil || os.IsPermission(denied) { // The system may refuse a stranger's link.
			break
		}
		dir, _ := filepath.Split(name) // Dir would drop ".." behind a link.
		if resolved, _ := filepath.EvalSymlinks(dir); resolved == "/dev" || strings.HasPrefix(resolved, "/proc/") {
			break
		}
		if name = target; !filepath.IsAbs(target) {
			name = dir + target
		}
	}
	return name
}
