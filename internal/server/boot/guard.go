package boot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// guardInterval is the time between two checks of a member that opens no file.
const guardInterval = time.Second

// directoryGuard is the file system of a running member. It notices when a path of the member leads to another
// directory than at the start, for example because a volume was mounted late. From then on it refuses to open and
// change files: a snapshot in that directory would be served at its next start, in place of the real data.
type directoryGuard struct {
	vfs.FS
	// held keeps the directories open, so that no new one gets the same inode. It changes only while the member starts.
	held []*os.File
	kept cluster.KeptFiles
}

// guardDirectory puts a directoryGuard between the member and its data directory.
func (m *startingMember) guardDirectory() error {
	if m.InMemory {
		return nil
	}
	m.guard = &directoryGuard{FS: m.Directory.FS}
	m.Directory.FS = m.guard
	m.guard.kept = cluster.KeptFiles{Directory: m.Directory, Log: m.Log}
	return m.guard.hold(m.Directory.Path)
}

// guardFolders guards the folders of the log and the snapshots too, because each may be a volume.
func (m *startingMember) guardFolders() error {
	if m.guard == nil {
		return nil
	}
	return errors.Join(m.guard.hold(filepath.Join(m.Directory.Path, cluster.LogFolder)), m.guard.hold(filepath.Join(m.Directory.Path, cluster.SnapshotFolder)))
}

// RunGuard returns an error soon after a directory was replaced. Appends to the open log would not notice it. It also
// has deleted files replaced.
func (m *Member) RunGuard(core context.Context, running *replica.Replica) error {
	if m.guard == nil {
		return nil
	}
	for isStopping := false; ; isStopping = !wait.Sleep(core, clock.Aligned(time.Now(), guardInterval)) {
		err := m.guard.check()
		if err == nil {
			m.guard.kept.Check()
		}
		switch {
		case isStopping:
			return nil
		case err == nil:
			running.CheckFiles()
		case slices.ContainsFunc(m.guard.held, isEmptied):
			return m.serveDeleted(core, running, err)
		default:
			return fmt.Errorf("%w, so the member stops. What it has stored since its start is in the former directory: "+
				"keep that, put the directory that you want in this place, and start the member again", err)
		}
	}
}

// serveDeleted keeps a member with a deleted directory running, because its memory may have the last copy of the data.
// It returns an error once a quorum of other members stores the writes. The same job may have run on all members, so
// that must hold until they have noticed it, and have told a new leader.
func (m *Member) serveDeleted(core context.Context, running *replica.Replica, reason error) error {
	running.NoteDeleted()
	m.Log.Error("files of this member were deleted, and its memory may have the only copy of the data: do not stop it before you have copied them",
		"reason", reason, "procedure", version.Docs+"operating/disks.md")
	patience := 2*guardInterval + 3*time.Duration(m.Config.ElectionTimeoutMS)*time.Millisecond
	for needed := time.Now(); wait.Sleep(core, guardInterval/10); {
		if s := running.Status(); s.Leader == 0 || s.DiskFull {
			needed = time.Now()
		} else if time.Since(needed) >= patience {
			return fmt.Errorf("%w, and its files are deleted. A quorum of other members has the data, so this one stops: replace it (okapi member replace)", reason)
		}
	}
	return nil
}

// isEmptied reports whether a directory has no files any more.
func isEmptied(dir *os.File) bool {
	_, err := dir.Readdirnames(1)
	return errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist)
}

// hold opens a directory by its absolute path, because a mount may cover the working directory too.
func (g *directoryGuard) hold(name string) error {
	absolute, _ := filepath.Abs(name)
	dir, err := os.Open(absolute)
	if err != nil { // This user may lack the permission for a parent of the working directory.
		dir, err = os.Open(name)
	}
	if err != nil {
		return fmt.Errorf("open data directory: %w", err)
	}
	g.held = append(g.held, dir)
	return nil
}

// check returns an error if a held directory is no longer at its path. A path that cannot be read proves nothing.
func (g *directoryGuard) check() error {
	for _, dir := range g.held {
		own, ownErr := dir.Stat()
		now, err := os.Stat(dir.Name())
		if errors.Is(err, fs.ErrNotExist) || err == nil && ownErr == nil && !os.SameFile(own, now) {
			return fmt.Errorf("%s was moved, deleted or covered by a mount while its member ran", dir.Name())
		}
	}
	return nil
}

func (g *directoryGuard) close() {
	g.kept.Close()
	for _, dir := range g.held {
		_ = dir.Close() // It was never written.
	}
}

// Create implements vfs.FS.
func (g *directoryGuard) Create(name string) (vfs.File, error) {
	if err := g.check(); err != nil {
		return nil, err
	}
	return g.FS.Create(name)
}

// Open implements vfs.FS.
func (g *directoryGuard) Open(name string) (vfs.File, error) {
	if err := g.check(); err != nil {
		return nil, err
	}
	return g.FS.Open(name)
}

// Remove implements vfs.FS.
func (g *directoryGuard) Remove(name string) error {
	if err := g.check(); err != nil {
		return err
	}
	return g.FS.Remove(name)
}

// Rename implements vfs.FS.
func (g *directoryGuard) Rename(from, to string) error {
	if err := g.check(); err != nil {
		return err
	}
	return g.FS.Rename(from, to)
}

// MkdirAll implements vfs.FS.
func (g *directoryGuard) MkdirAll(name string) error {
	if err := g.check(); err != nil {
		return err
	}
	return g.FS.MkdirAll(name)
}

// Free returns the free space for a folder; vfs.Free calls it.
func (g *directoryGuard) Free(folder string) (int64, error) { return vfs.Free(g.FS, folder) }
