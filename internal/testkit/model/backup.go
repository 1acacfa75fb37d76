package model

import (
	"context"
	"errors"
	"os"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
)

// Backup is the type of backup with which a new cluster can begin.
type Backup int

const (
	// DataDirectory is the data directory of a member. It has everything.
	DataDirectory Backup = iota
	// EtcdSnapshot is a snapshot for etcd's tools. It has plain keys with their history, leases, users and roles.
	EtcdSnapshot
	// ZooKeeperFiles are files for ZooKeeper. They have the znodes and the sessions.
	ZooKeeperFiles
)

// Take writes a backup of a machine and returns a machine with what is read from it. That machine has no members yet:
// see state.StartNewCluster. For a data directory, it is the machine itself.
func (b Backup) Take(m *state.Machine) (*state.Machine, error) {
	if b == DataDirectory {
		return m, nil
	}
	dir, err := os.MkdirTemp("", "backup")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if b == ZooKeeperFiles {
		if _, _, err := zkfile.Write(dir, m.View()); err != nil {
			return nil, err
		}
		m, _, err := zkfile.Read(zkfile.Files{DataDir: dir}, 1)
		return m, err
	}
	name := dir + "/file.db"
	if err := writeEtcd(name, m.View()); err != nil {
		return nil, err
	}
	return etcdfile.Read(name, 1, true)
}

// writeEtcd writes a snapshot for etcd's tools, without the hash at its end.
func writeEtcd(name string, v state.View) error {
	db, err := etcdfile.Collect(v).Write(context.Background(), etcdfile.Place{Folder: os.TempDir()})
	if err != nil {
		return err
	}
	file, err := os.Create(name)
	if err == nil {
		_, err = db.WriteTo(file)
	}
	return errors.Join(err, file.Close(), db.Close())
}
