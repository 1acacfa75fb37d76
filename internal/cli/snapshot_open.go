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
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/replica/backup"
)

// openBackup opens a backup for the commands that read a cluster: see tool.Program. After the dataDir of a ZooKeeper,
// the name may have a comma and its dataLogDir.
func (p Program) openBackup(asked tool.Backup) (members http.Handler, notes []string, err error) {
	from := backupSource(asked)
	o, notes, err := p.OpenBackup(from)
	if err != nil {
		return nil, nil, err
	}
	if asked.RestoresZnodes {
		if err := requireTree(o.Data, from); err != nil {
			return nil, nil, err
		}
	}
	return admin.New(o), notes, nil
}

// requireTree returns an error if a backup may be without znodes only because of its format, or because a log is
// missing. A restore would remove them all. A tree that okapi saved empty has a time.
func requireTree(data admin.Data, from config.Backup) (err error) {
	if files := zkfile.Named(from.Path, from.ZooKeeperLogDir); zkfile.IsDataDir(files.DataDir) && zkfile.HasLog(files) {
		return nil
	}
	data.Read(func(v state.View) {
		if v.Time() == 0 && v.Count().Nodes == state.SystemNodes {
			err = errors.New("it has no znodes to restore: etcd's files have only keys, with names such as key:/app. " +
				"ZooKeeper's snapshots need their logs: name its dataDir, or DATADIR,DATALOGDIR")
		}
	})
	return err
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
