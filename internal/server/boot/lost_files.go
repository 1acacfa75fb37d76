package boot

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// requireHistory returns an error if a member has had a log and snapshots, and has lost all files of either. Such a
// member must not start again with its id: it has forgotten votes and entries that the others count on. A directory
// whose first start has not finished may lack them.
func requireHistory(d cluster.Directory) error {
	if founding, err := d.IsUnfinished(); err != nil || founding {
		return err
	}
	if err := requireLogDisk(d); err != nil {
		return err
	}
	for _, part := range []struct{ folder, suffix, what string }{
		{cluster.LogFolder, ".wal", "log"}, {cluster.SnapshotFolder, ".snap", "snapshots"},
	} {
		folder := path.Join(d.Path, part.folder)
		names, err := d.FS.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read data directory: %w: give this user read and write access to all of it", err)
		}
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, part.suffix) }) {
			return fmt.Errorf("data directory %s has lost its %s (no file in %s): "+
				"restore the whole directory, or replace this member by a new one (okapi member replace); a single server can also restore a backup, "+
				"or a newer .snap file that is left in this directory; check that file with okapi snapshot status, because it can be very old or empty",
				d.Path, part.what, folder)
		}
	}
	return nil
}

// requireLogDisk returns an error if the link to a separate log has no target. The log may be intact elsewhere.
func requireLogDisk(d cluster.Directory) error {
	link := path.Join(d.Path, cluster.LogFolder)
	target, err := os.Readlink(link)
	if err != nil || d.Has(cluster.LogFolder) {
		return nil
	}
	return fmt.Errorf("the log is missing, because %s links to %s, which does not exist: mount that disk. "+
		"If the log has moved, correct the link: its target is the directory with the .wal files. Only if the log is lost, see %soperating/damage.md", link, target, version.Docs)
}

// checkFiles reads the files that a start reads, and changes none. It skips the data of a member that runs.
func (m *startingMember) checkFiles(id *cluster.Identity) error {
	_, errOrigin := m.Directory.LoadOrigin()
	_, errFounders := m.Directory.LoadAgreed(id)
	_, errPeers := m.Directory.OpenPeerDirectories()
	if m.Config.ForceNewCluster { // It needs neither.
		errFounders, errPeers = nil, nil
	}
	if err := cmp.Or(errOrigin, errFounders, errPeers); err != nil || m.Directory.IsEmpty(cluster.SnapshotFolder) {
		return err
	}
	stopped, err := openMember(m.Directory.Path, unchanged(m.Directory.Path))
	if errors.Is(err, vfs.ErrLocked) {
		return nil
	}
	if err != nil {
		return err
	}
	defer stopped.close()
	return stopped.loadCommitted()
}

// refuseOtherCommand refuses to start without data in a directory where another command of okapi has some. Each command
// has its own place there.
func (m *Member) refuseOtherCommand() error {
	own := config.CurrentFolder(m.Directory.Path)
	if m.InMemory || exists(filepath.Join(own, cluster.IdentityFile)) || m.Directory.IsRetiring() || mayTakeOver(m.Directory) {
		return nil
	}
	others := otherPlaces(&m.Config)
	for _, place := range append(others, m.Config.DataDir) { // An identity in DataDir is a link to deleted data.
		hasData := slices.Contains(others, place) && exists(filepath.Join(place, cluster.IdentityFile))
		if place != own && (hasData && hasIdleData(place) || len(cluster.Directory{FS: vfs.ReadOnly(), Path: place}.RescuedBackups()) > 0) {
			return fmt.Errorf("%s has no data, but another okapi command has data in %s: start that command, or restore these data into another directory "+
				"(okapi snapshot restore). To start empty, use another directory", own, place)
		}
	}
	return nil
}

// otherPlaces returns where the other commands would have their data. ZooKeeper's can be in a dataLogDir.
func otherPlaces(c *config.Config) (places []string) {
	if c.NoteDir() != "" {
		for _, dir := range slices.Compact([]string{c.NoteDir(), filepath.Dir(c.DataDir)}) {
			places = append(places, dir, filepath.Join(dir, config.FolderInMember))
		}
		return places
	}
	if noted := config.NotedFolder(c.DataDir); noted != "" {
		places = append(places, noted)
	}
	return append(places, filepath.Join(c.DataDir, "okapi"))
}

// hasIdleData reports whether a directory may have client data, and no server. A package can leave an unused one.
func hasIdleData(dir string) bool {
	stopped, err := openMember(dir, unchanged(dir))
	if err != nil {
		return !errors.Is(err, vfs.ErrLocked)
	}
	defer stopped.close()
	machine, err := stopped.Disk.Replay()
	return err != nil || !machine.View().IsUnused() && !machine.View().HasOnlyRoot()
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}
