package cli

import (
	"errors"
	"net/http"
	"os"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/backup"
)

// openBackup opens a backup for the commands that read a cluster: see tool.Program. After the dataDir of a ZooKeeper,
// the name may have a comma and its dataLogDir.
func (p Program) openBackup(asked tool.Backup) (members http.Handler, notes []string, err error) {
	o, notes, err := p.OpenBackup(backupSource(asked))
	if err != nil {
		return nil, nil, err
	}
	if asked.RestoresZnodes && lacksTree(o.Data) {
		return nil, nil, errors.New("it has no znodes to restore: etcd's files have only keys, with names such as key:/app")
	}
	return admin.New(o), notes, nil
}

// lacksTree reports whether a backup has only the built-in znodes, and neither a time nor a zxid, as etcd's files do.
// A tree that was saved empty has one of the two.
func lacksTree(data admin.Data) (lacks bool) {
	unused := state.New(0).View()
	data.Read(func(v state.View) {
		lacks = v.Time() == 0 && v.Zxid() == unused.Zxid() && v.Count().Nodes == state.SystemNodes
	})
	return lacks
}

// backupSource returns the files that a user has named.
func backupSource(asked tool.Backup) config.Backup {
	from := config.Backup{Path: asked.Name, KeyFile: asked.KeyFile, Target: backup.Target{Revision: asked.Revision}}
	from.RestoresChange = asked.RestoresChange
	if !asked.At.IsZero() {
		from.Target = backup.TargetAt(asked.At)
	}
	if _, err := os.Stat(asked.Name); err != nil && !bucket.IsS3(asked.Name) {
		from.Path, from.ZooKeeperLogDir, _ = strings.Cut(asked.Name, ",")
	}
	return from
}
