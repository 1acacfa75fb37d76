package boot

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Export writes the znodes and sessions of a backup to a dataDir for ZooKeeper. It implements cli.Program.Export.
func Export(from config.Backup, dataDir string, out io.Writer) error {
	if err := vfs.RequireLocal(dataDir); err != nil {
		return err
	}
	m, read, err := readOwnBackup(from)
	if err != nil {
		return err
	}
	name, notes, err := zkfile.Write(dataDir, m.View())
	if err != nil {
		return fmt.Errorf("write ZooKeeper's files: %w", err)
	}
	n, leased := m.View().Count(), countLeasedZnodes(m.View())
	if leased > 0 {
		notes = append(notes, fmt.Sprintf("the export omits %d znodes with an etcd lease, because ZooKeeper has no leases", leased))
	}
	fmt.Fprintf(out, "%s has %d znodes and %d sessions\n", name, n.Nodes-leased, n.Sessions)
	fmt.Fprintf(out, "start ZooKeeper with dataDir=%s, or give each server of an ensemble a copy; it has znodes only, not the keys of etcd clients\n", dataDir)
	for _, note := range append(notes, read...) {
		fmt.Fprintln(out, note)
	}
	return nil
}

// countLeasedZnodes counts the znodes that zkfile.Write omits.
func countLeasedZnodes(v state.View) (n int) {
	v.Znodes(func(_ string, z *state.Znode) {
		if _, isSession := v.Session(z.Owner); z.Owner != 0 && !isSession {
			n++
		}
	})
	return n
}

// ExportEtcd writes the keys, leases and users of a backup to a file, as etcdctl snapshot save would. It implements
// cli.Program.ExportEtcd.
func ExportEtcd(from config.Backup, name string, out io.Writer) error {
	if err := vfs.RequireLocal(name); err != nil {
		return err
	}
	if _, err := os.Lstat(name); err == nil {
		return fmt.Errorf("%s exists: name a new file", name)
	}
	m, notes, err := readOwnBackup(from)
	if err != nil {
		return err
	}
	db, err := etcdfile.Collect(m.View()).Write(context.Background(), etcdfile.Place{Folder: filepath.Dir(name)})
	if err != nil {
		return fmt.Errorf("write etcd's snapshot: %w", err)
	}
	defer db.Close()
	err = vfs.WriteAtomic(vfs.OS(), name, func(to io.Writer) error {
		sum := sha256.New() // etcd's tools want it at the end.
		_, err := db.WriteTo(io.MultiWriter(to, sum))
		if err == nil {
			_, err = to.Write(sum.Sum(nil))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("write etcd's snapshot: %w", err)
	}
	n := m.View().Count()
	fmt.Fprintf(out, "%s has %d keys and %d leases at revision %d, and no znodes\n", name, n.Keys, n.Leases, m.View().Revision())
	fmt.Fprintf(out, "make an etcd of it: etcdutl snapshot restore %s --data-dir DIRECTORY\n", telemetry.ShellWord(name))
	for _, note := range notes {
		fmt.Fprintln(out, note)
	}
	return nil
}

// readOwnBackup reads a backup of okapi. Other files, such as snapshots of an etcd, would give an empty tree.
func readOwnBackup(from config.Backup) (m *state.Machine, notes []string, err error) {
	if err := checkTarget(from); err != nil {
		return nil, nil, err
	}
	switch info, missing := os.Stat(from.Path); {
	case HasSeries(from.Path):
		return checkDigests(from, readSeries)
	case missing != nil || info.IsDir():
		return checkDigests(from, readMember)
	case snapshot.Is(vfs.ReadOnly(), from.Path):
		return checkDigests(from, readOwnFile)
	default:
		return nil, nil, fmt.Errorf("%s is not a backup of okapi: "+
			"name a file from okapi snapshot save, the destination of --backup-to, or the data directory of a stopped member", from.Path)
	}
}
