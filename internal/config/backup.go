package config

import (
	"math"
	"path/filepath"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/backup"
)

const groupBackups = "Backups"

func (c *Config) backupRows() []row {
	return []row{
		{"backup-to", groupBackups, "Where the leader writes snapshots and, every few seconds, the Raft log: s3://BUCKET/PREFIX, or a directory that " +
			"all members share. Give it to all members.", "no backups", text{&c.BackupTo}},
		{"backup-every", groupBackups, "Time between two snapshots in --backup-to. A restore applies the Raft log since the last one.",
			"", duration{&c.BackupEvery}},
		{"backup-keep", groupBackups, "How many hourly, daily and weekly snapshots are kept. The Raft log is kept from the oldest hourly one on, so " +
			"every point in time since then can be restored.", "", text{&c.BackupKeep}},
		{"backup-key-file", groupBackups, "File with the key that encrypts the backups; okapi backup key makes one. More keys in later lines only decrypt.",
			"not encrypted", text{&c.BackupKeyFile}},
		{"backup-rate", groupBackups, "Limit, in bytes a second, for sending a snapshot to --backup-to; 0 is no limit.", "", size{&c.BackupRate}},
	}
}

// backupEveryMin is the shortest time between two snapshots in the backups.
const backupEveryMin = time.Second

func (v *validator) backups() {
	c := v.config
	v.problem(c.BackupEvery >= backupEveryMin, "backup-every", "%v: want %v or more", c.BackupEvery, backupEveryMin)
	_, err := backup.ParseKeep(c.BackupKeep)
	v.problem(err == nil, "backup-keep", "%v", err)
	v.within("backup-rate", &c.BackupRate, 0, math.MaxInt64)
	if c.BackupTo == "" {
		v.warn(c.BackupKeyFile == "", "backup-key-file", "there are no backups to encrypt: set --backup-to")
		return
	}
	err = bucket.CheckLocation(c.BackupTo)
	v.problem(err == nil, "backup-to", "%v", err)
	v.warn(c.History > 0, "history", "with 0, a busy member may drop log before it is backed up, and the backups get gaps: set 1h or more")
	v.warn(bucket.IsS3(c.BackupTo) || !isInside(c.BackupTo, c.DataDir), "backup-to",
		"%s is in the data directory, and would be lost with it: name a directory on another machine", c.BackupTo)
}

// isInside reports whether a path is a folder, or in it.
func isInside(path, folder string) bool {
	path, _ = filepath.Abs(path) // Without a working directory, both are empty.
	folder, _ = filepath.Abs(folder)
	return strings.HasPrefix(path+"/", folder+"/")
}
