package cli

import (
	"errors"
	"fmt"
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

// requireTree returns an error if a backup may lack znodes only because of its format, or because a log is missing.
// A restore would remove those. A tree that okapi saved empty has a time.
func requireTree(data admin.Data, from config.Backup) (err error) {
	files := zkfile.Named(from.Path, from.ZooKeeperLogDir)
	isDataDir := zkfile.IsDataDir(files.DataDir)
	if zkfile.IsSnapshot(from.Path) || isDataDir && zkfile.HasLog(files) {
		return nil
	}
	if files.LogDir != "" {
		return fmt.Errorf("%s has no transaction log, so the latest writes would be missing: name the dataLogDir of that ZooKeeper", files.LogDir)
	}
	data.Read(func(v state.View) {
		switch {
		case v.Time() != 0 || v.Count().Nodes != state.SystemNodes:
		case isDataDir:
			err = errors.New("it has no znodes to restore, and no transaction log: if that ZooKeeper has a dataLogDir, write DATADIR,DATALOGDIR. " +
				"To restore an empty tree, name its snapshot file")
		default:
			err = errors.New("it has no znodes to restore: etcd's files have only keys, with names such as key:/app")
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
