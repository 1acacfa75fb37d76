package boot

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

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

// noteReplaced records the last zxid of the ZooKeeper that this member replaces, if there is one. imported is the last
// zxid of the data with which the member begins. These may be older, from a backup. It is 0 if there are none.
func noteReplaced(d cluster.Directory, cfg config.Config, from config.Backup, imported int64) error {
	switch replaced := cfg.ReplacedZooKeeper(); {
	case from.InPlace:
		return noteImport(d, from, imported)
	case replaced.Path != "":
		last := zkfile.LastZxid(zkfile.Files{DataDir: replaced.Path, LogDir: replaced.ZooKeeperLogDir})
		return noteImport(d, replaced, max(imported, last))
	}
	return nil
}

// noteImport writes cluster.ImportedFile. It has the last zxid that was imported from the ZooKeeper that this member
// replaces. Then it has the dataDir and the dataLogDir of that ZooKeeper, as paths from the data directory: all of them
// may move together. Last, it has their absolute paths, in case the data directory moves alone.
func noteImport(d cluster.Directory, from config.Backup, zxid int64) error {
	own, err := filepath.Abs(d.Path)
	lines := []string{fmt.Sprint(zxid)}
	var absolute []string
	for _, folder := range []string{from.Path, from.ZooKeeperLogDir} {
		if folder != "" && err == nil {
			folder, err = filepath.Abs(folder)
		}
		if absolute = append(absolute, folder); folder != "" && err == nil {
			folder, err = filepath.Rel(own, folder)
		}
		lines = append(lines, folder)
	}
	if err != nil {
		return err
	}
	return vfs.WriteAtomic(d.FS, filepath.Join(d.Path, cluster.ImportedFile), func(to io.Writer) error {
		_, err := fmt.Fprintln(to, strings.Join(append(lines, absolute...), "\n"))
		return err
	})
}

// importedFrom reads cluster.ImportedFile. It returns false if there is none.
func importedFrom(folder string) (from zkfile.Files, zxid int64, imported bool) {
	text, err := os.ReadFile(filepath.Join(folder, cluster.ImportedFile))
	lines := strings.Split(string(text), "\n")
	if _, scanErr := fmt.Sscan(lines[0], &zxid); errors.Join(err, scanErr) != nil || len(lines) < 3 {
		return from, 0, false
	}
	from.DataDir = filepath.Join(folder, lines[1])
	if lines[2] != "" {
		from.LogDir = filepath.Join(folder, lines[2])
	}
	return from, zxid, true
}

// originalFiles returns the absolute paths in cluster.ImportedFile. They count only while zoo.cfg has the same dataDir.
// Otherwise this member is a copy, and the ZooKeeper there may run.
func (m *startingMember) originalFiles() (from zkfile.Files, found bool) {
	text, errRead := os.ReadFile(filepath.Join(m.Directory.Path, cluster.ImportedFile))
	dataDir, errDir := filepath.Abs(m.Config.ReplacedZooKeeper().Path)
	lines := strings.Split(string(text), "\n")
	if errRead != nil || errDir != nil || len(lines) < 5 || lines[3] != dataDir {
		return from, false
	}
	return zkfile.Files{DataDir: dataDir, LogDir: lines[4]}, true
}

// requireZooKeeperUnchanged returns an error if the ZooKeeper has run again since its data were imported. Then there
// are two versions of the data, and clients would miss the writes of one of them.
func (m *startingMember) requireZooKeeperUnchanged() error {
	from, zxid, imported := importedFrom(m.Directory.Path)
	if !imported {
		return nil
	}
	newer := zkfile.WrittenSince(from, zxid)
	if original, found := m.originalFiles(); newer == "" && found {
		from, newer = original, zkfile.WrittenSince(original, zxid)
	}
	if newer == "" {
		return nil
	}
	return fmt.Errorf("the ZooKeeper in %s has run again since okapi took its place, so there are two versions of the data (see %s): "+
		"to go on with those of okapi, move ZooKeeper's directory %s to another place; "+
		"to go on with those of the ZooKeeper, move %s to another place and import again", from.DataDir, newer, filepath.Dir(newer), m.Directory.Path)
}
