package boot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// A member that runs in the place of an etcd keeps its data in the folder member/okapi of --data-dir. Earlier releases
// kept them in --data-dir itself. The first start moves them.
//
// An operator may go back to the earlier release after that. So links stay in the former places, and the earlier
// release uses the same log and snapshots through them. When it writes a small file, the new file replaces the link.
// The next start of this release moves these files too.
//
// Below, outer is the directory that --data-dir names, and member.directory is the folder member/okapi in it.

// linkedNames are the names that those releases open. A link may have no target yet.
var linkedNames = [...]string{cluster.IdentityFile, "okapi.lock", "okapi.starts", "okapi.peers", "okapi.founders", cluster.LogFolder, cluster.SnapshotFolder}

// moveIntoMemberFolder moves the data of an earlier release into the folder member.
func (m *startingMember) moveIntoMemberFolder() error {
	dir := config.EtcdDir(m.Directory.Path)
	if dir == "" {
		return nil
	}
	outer := cluster.Directory{FS: m.Directory.FS, Path: dir}
	if err := outer.ResumeRetiring(); err != nil {
		return err
	}
	inMember, besideMember := exists(filepath.Join(m.Directory.Path, cluster.IdentityFile)), config.CurrentFolder(m.Directory.Path) == dir
	switch {
	case inMember && besideMember:
		return fmt.Errorf("okapi has data in %s and in %s: leave the data that you want to use, and move the others to another place. "+
			"Keep those until nothing is missing", dir, m.Directory.Path)
	case inMember:
		return m.moveReplacedFiles(outer)
	case !besideMember:
		return refuseIncomplete(outer)
	}
	lock, err := outer.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := m.checkPortsAndFiles(); err != nil {
		return err
	}
	if err := m.adoptTaken(outer); err != nil {
		return err
	}
	if err = outer.MoveTo(m.Directory, outer.OwnNames()); err == nil {
		m.linkInto(dir, cluster.IdentityFile)
		m.linkForEarlierRelease() // The rest of this start may be refused.
		m.Log.Warn("the data of this member have moved into the directory member, where an etcd has its own: do not delete that directory", "data", m.Directory.Path)
		return nil
	}
	if back := m.Directory.MoveTo(outer, m.Directory.OwnNames()); back != nil {
		return fmt.Errorf("move the data from %s to %s: %w", dir, m.Directory.Path, errors.Join(err, back))
	}
	m.Log.Warn("the data of this member cannot be moved into the directory member, and stay beside it: to restore or remove them, change the files in data_dir too",
		"data_dir", dir, "reason", err)
	m.Directory.Path = dir
	return nil
}

// adoptTaken writes takenFile for the data of an earlier release that lie beside those of an etcd. That release has
// noted the last entry that it took over. Unless that is still the etcd's last entry, there may be two versions.
func (m *startingMember) adoptTaken(outer cluster.Directory) error {
	dir := outer.Path
	if !etcdfile.IsDirectory(dir) || exists(filepath.Join(dir, takenFile)) {
		return nil
	}
	applied := uint64(0)
	text, err := os.ReadFile(filepath.Join(dir, filepath.Base(takenFile)))
	if err == nil {
		_, err = fmt.Sscan(string(text), &applied)
	}
	switch {
	case err != nil:
		return fmt.Errorf("okapi cannot tell whether it has the latest data of the etcd in %s (%w): %s", dir, err, adviseTwoVersions(outer))
	case !etcdfile.IsAt(dir, m.Config.WALDir, applied):
		return etcdChanged(outer)
	}
	return m.noteTaken(dir, takenNote{applied: applied})
}

// refuseIncomplete returns an error if the directory has only a part of the data of an etcd or an earlier release. A
// member must not start there as if it had no data.
func refuseIncomplete(outer cluster.Directory) error {
	if !etcdfile.IsDirectory(outer.Path) && (!outer.IsEmpty("member/snap") || !outer.IsEmpty("member/wal")) {
		return &cluster.OccupiedError{Path: outer.Path, Found: "member"}
	}
	for folder, files := range map[string]string{cluster.SnapshotFolder: "*", cluster.LogFolder: "????????????????.wal"} { // An etcd's files have longer names.
		info, err := os.Lstat(filepath.Join(outer.Path, folder))
		found, _ := filepath.Glob(filepath.Join(outer.Path, folder, files)) // The pattern is valid.
		if err == nil && info.IsDir() && len(found) > 0 {
			unfinished, err := outer.IsUnfinished()
			return errors.Join(err, &cluster.OccupiedError{Path: outer.Path, Found: folder, Unfinished: unfinished})
		}
	}
	return nil
}

// moveReplacedFiles moves the small files that an earlier release has written in the place of links.
func (m *startingMember) moveReplacedFiles(outer cluster.Directory) error {
	replaced := slices.DeleteFunc(slices.Clone(linkedNames[:]), func(name string) bool {
		info, err := os.Lstat(filepath.Join(outer.Path, name))
		return err != nil || !info.Mode().IsRegular()
	})
	if len(replaced) == 0 {
		return nil
	}
	lock, err := m.Directory.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	return outer.MoveTo(m.Directory, replaced)
}

// linkInto makes a link in the outer directory to a file in the data directory, and reports whether it has. Only an
// earlier release needs it, so without links this release still works. Some file systems have none.
func (m *startingMember) linkInto(dir, name string) bool {
	err := os.Symlink(filepath.Join(config.FolderInMember, name), filepath.Join(dir, name))
	if err != nil {
		m.Log.Info("an earlier release cannot read the data of this member", "reason", err)
	}
	return err == nil
}

// linkForEarlierRelease makes links in the outer directory, through which an earlier release finds the data. It does so
// only if there is one already, from moveIntoMemberFolder. In other directories, the tools of etcd want nothing beside
// the folder member.
func (m *startingMember) linkForEarlierRelease() {
	dir := config.EtcdDir(m.Directory.Path)
	isLinked := func(name string) bool {
		target, _ := os.Readlink(filepath.Join(dir, name))
		return target == filepath.Join(config.FolderInMember, name)
	}
	if dir == "" || !slices.ContainsFunc(linkedNames[:], isLinked) {
		return
	}
	for _, name := range linkedNames {
		link := filepath.Join(dir, name)
		if isLinked(name) {
			continue
		}
		if strings.HasPrefix(name, "okapi.") {
			_ = os.Remove(link) // It may be a link to deleted data.
		} else if exists(link) {
			continue // It may be the log of an etcd.
		}
		if !m.linkInto(dir, name) {
			return
		}
	}
}
