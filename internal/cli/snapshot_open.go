package cli

import (
	"net/http"
	"os"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/config"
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
	return admin.New(o), notes, nil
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
