package boot

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// importNote is the content of cluster.ImportedFile.
//
// Each member in the place of a ZooKeeper has one, whatever its data began with. One rule holds at each start: that
// ZooKeeper's files must not be ahead of the note. Otherwise there are two versions of the data, and clients would miss
// the writes of one of them.
type importNote struct {
	replacedZxid int64            // the last one in the files of the replaced ZooKeeper
	importedZxid int64            // the last one of the data with which this member began, or unknownZxid
	relative     zkfile.Files     // that ZooKeeper's directories, from the data directory: they may move together
	original     zkfile.Files     // their absolute paths; empty in the note of an earlier release
	progress     *zkfile.Progress // nil in the note of an earlier release
}

// unknownZxid is the importedZxid of data that are older than their note.
const unknownZxid = -1

// unmountedZxid is the replacedZxid of a ZooKeeper whose log was missing. No zxid is ahead of it.
const unmountedZxid = math.MaxInt64

// requireLog returns an error if the ZooKeeper to replace has no log. Its snapshot may lack any number of writes.
func requireLog(from config.Backup) error {
	if zkfile.HasLog(zkfile.Files{DataDir: from.Path, LogDir: from.ZooKeeperLogDir}) {
		return nil
	}
	return fmt.Errorf("%s has no transaction log of ZooKeeper, so the latest writes would be missing: "+
		"set its dataLogDir, and mount that disk or volume (/datalog in the zookeeper image). "+
		"Or copy the version-2 directories of another server. Only if this ZooKeeper has never had a client, start it and connect one",
		cmp.Or(from.ZooKeeperLogDir, from.Path))
}

// requireZnodesOrLog returns an error for a named dataDir with neither. Znodes suffice, because exports have no log.
func requireZnodesOrLog(from config.Backup, v state.View) error {
	if from.InPlace || !zkfile.IsDataDir(from.Path) || v.Count().Nodes > state.SystemNodes {
		return nil
	}
	if err := requireLog(from); err != nil {
		return fmt.Errorf("the backup has no znodes, and may need okapi snapshot restore --zookeeper-log-dir: %w", err)
	}
	return nil
}

// noteReplaced writes a new note, if this member replaces a ZooKeeper. imported is the last zxid of the data with which
// the member begins. A backup may be older or newer than that ZooKeeper. It is 0 if there are no data.
func noteReplaced(d cluster.Directory, cfg config.Config, from config.Backup, imported int64) error {
	last, lacksLog := imported, false
	isBeside := cfg.NoteDir() != "" && absolute(cfg.NoteDir()) == absolute(from.Path) // snapshot restore has no zoo.cfg.
	if from.Path == "" || !from.InPlace && !isBeside {
		if from = cfg.ReplacedZooKeeper(); from.Path == "" || imported <= 0 && runsBesideZooKeeper(&cfg) {
			return nil
		}
		files := zkfile.Files{DataDir: from.Path, LogDir: from.ZooKeeperLogDir}
		last = max(zkfile.LastZxid(zkfile.Files{DataDir: from.Path}), zkfile.LastZxid(files))
		lacksLog = zkfile.IsDataDir(from.Path) && !zkfile.HasLog(files)
	}
	note := importNote{replacedZxid: last, importedZxid: cmp.Or(imported, last)}
	var errData, errLog error
	note.original.DataDir = absolute(from.Path)
	note.relative.DataDir, errData = filepath.Rel(absolute(d.Path), note.original.DataDir)
	if from.ZooKeeperLogDir != "" {
		note.original.LogDir = absolute(from.ZooKeeperLogDir)
		note.relative.LogDir, errLog = filepath.Rel(absolute(d.Path), note.original.LogDir)
	}
	if err := cmp.Or(errData, errLog); err != nil {
		return err
	}
	progress := zkfile.Progress{}.Raise(note.dirs(d.Path, from)...)
	if lacksLog { // It may be mounted later. Its zxids are unknown, so only a log that begins from now on counts.
		note.replacedZxid, progress.LogTimeMS = unmountedZxid, time.Now().UnixMilli()
	}
	return note.write(d, progress)
}

// runsBesideZooKeeper reports whether a ZooKeeper is meant to run, as the source or as an observer of this cluster.
func runsBesideZooKeeper(cfg *config.Config) bool {
	return len(cfg.FollowZooKeeper) > 0 || cfg.ListenZooKeeperObservers != ""
}

// write writes cluster.ImportedFile. Earlier releases read its first lines, so new ones go to the end.
func (n importNote) write(d cluster.Directory, p zkfile.Progress) error {
	return vfs.WriteAtomic(d.FS, filepath.Join(d.Path, cluster.ImportedFile), func(to io.Writer) error {
		_, err := fmt.Fprintf(to, "%d\n%s\n%s\n%s\n%s\n%d\n%d %d %d\n", n.replacedZxid, n.relative.DataDir, n.relative.LogDir,
			n.original.DataDir, n.original.LogDir, n.importedZxid, p.LogTimeMS, p.SnapshotZxid, p.Epoch)
		return err
	})
}

// readImportNote reads cluster.ImportedFile. It returns false if there is none.
func readImportNote(folder string) (note importNote, found bool) {
	text, err := os.ReadFile(filepath.Join(folder, cluster.ImportedFile))
	lines := strings.Split(string(text), "\n")
	if _, scanErr := fmt.Sscan(lines[0], &note.replacedZxid); errors.Join(err, scanErr) != nil || len(lines) < 3 {
		return importNote{}, false
	}
	lines = append(lines, "", "", "", "") // Earlier releases wrote fewer.
	note.relative = zkfile.Files{DataDir: lines[1], LogDir: lines[2]}
	note.original = zkfile.Files{DataDir: lines[3], LogDir: lines[4]}
	if _, err := fmt.Sscan(lines[5], &note.importedZxid); err != nil {
		note.importedZxid = note.replacedZxid
	}
	var p zkfile.Progress
	if _, err := fmt.Sscan(lines[6], &p.LogTimeMS, &p.SnapshotZxid, &p.Epoch); err == nil {
		note.progress = &p
	}
	return note, true
}

// dirs returns the directories that have a version-2, among those in the settings and in the note of a folder.
func (n importNote) dirs(folder string, configured config.Backup) (dirs []string) {
	all := []string{configured.Path, configured.ZooKeeperLogDir}
	for _, dir := range []string{n.relative.DataDir, n.relative.LogDir} {
		if dir != "" {
			all = append(all, filepath.Join(folder, dir))
		}
	}
	// With another dataDir in zoo.cfg, this member is a copy, and the original ZooKeeper may run.
	if n.original.DataDir == absolute(configured.Path) {
		all = append(all, n.original.LogDir)
	}
	for _, dir := range all {
		if dir != "" && zkfile.IsDataDir(dir) && !slices.Contains(dirs, absolute(dir)) {
			dirs = append(dirs, absolute(dir))
		}
	}
	return dirs
}

// isBehind reports whether the ZooKeeper in the directories may have written since the note.
func (n importNote) isBehind(dirs []string) bool {
	return n.progress != nil && zkfile.Progress{}.Raise(dirs...).MayHaveWrittenSince(*n.progress) ||
		slices.ContainsFunc(dirs, func(dir string) bool { return zkfile.WrittenSince(zkfile.Files{DataDir: dir}, n.replacedZxid) != "" })
}

// requireZooKeeperUnchanged returns an error if the replaced ZooKeeper is ahead of the note.
func (m *startingMember) requireZooKeeperUnchanged() error {
	note, found := readImportNote(m.Directory.Path)
	dirs := note.dirs(m.Directory.Path, m.Config.ReplacedZooKeeper())
	if !found || !note.isBehind(dirs) {
		return nil
	}
	return fmt.Errorf("the ZooKeeper in %s has run again since okapi took its place, so there may be two versions of the data: "+
		"to go on with those of okapi, move version-2 out of %s; "+
		"to go on with those of the ZooKeeper, move %s to another place and import again", dirs[0], strings.Join(dirs, " and "), m.Directory.Path)
}

// updateImportNote records the files that requireZooKeeperUnchanged has accepted. Data that were restored or moved
// here, or are of an earlier release, may get their first note.
func (m *startingMember) updateImportNote() error {
	replaced := m.Config.ReplacedZooKeeper()
	note, found := readImportNote(m.Directory.Path)
	for _, dir := range note.dirs(m.Directory.Path, replaced) {
		if err := zkfile.CheckReadable(dir); err != nil {
			m.Log.Warn("okapi cannot read these ZooKeeper files, which may have newer writes than its own data: make them readable, and restart", "error", err)
		}
	}
	switch {
	case runsBesideZooKeeper(&m.Config) && found && note.importedZxid <= 0:
		m.Log.Warn("a ZooKeeper may run beside this member, so okapi no longer checks its files: after a rollback to it, import again")
		return os.Remove(filepath.Join(m.Directory.Path, cluster.ImportedFile)) // A start without it writes a new note.
	case runsBesideZooKeeper(&m.Config):
		return nil
	case note.replacedZxid == unmountedZxid && zkfile.HasLog(zkfile.Files{DataDir: replaced.Path, LogDir: replaced.ZooKeeperLogDir}):
		return noteReplaced(m.Directory, m.Config, config.Backup{}, note.importedZxid)
	case !found:
		if dirs := note.dirs(m.Directory.Path, replaced); len(dirs) > 0 {
			m.Log.Warn("okapi has no record of these ZooKeeper files, and serves its own data: if you have rolled back to that ZooKeeper, stop okapi and import again",
				"directory", dirs[0])
		}
		return noteReplaced(m.Directory, m.Config, config.Backup{}, unknownZxid)
	}
	before := *cmp.Or(note.progress, &zkfile.Progress{})
	now := before.Raise(note.dirs(m.Directory.Path, replaced)...)
	if now == before || now.LogTimeMS == 0 { // Logs that are only unmounted must not count as new later.
		return nil
	}
	return note.write(m.Directory, now)
}
