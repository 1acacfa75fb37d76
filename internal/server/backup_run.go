package server

import (
	"context"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// makeBackups returns what makes the backups of --backup-to.
func (m *member) makeBackups() *backup.Runner {
	keep, _ := backup.ParseKeep(m.cfg.BackupKeep) // Load has checked it.
	return &backup.Runner{
		Options: backup.Options{
			Member: m.replica, Cluster: m.identity.ClusterID, Every: m.cfg.BackupEvery, Keep: keep, BytesPerSecond: m.cfg.BackupRate,
			Clock: clock.Shifted{Clock: m.clock, Offset: m.clockOffset}, Logger: m.log,
		},
		Open:        func() (backup.Place, error) { return backup.Open(m.cfg.BackupTo, m.cfg.BackupKeyFile) },
		Leads:       func() bool { s := m.replica.Status(); return s.Leads && s.Serving },
		Hurry:       m.replica.BackupDue(),
		CheckMemory: host.CheckMemory, Seed: randomBits(),
	}
}

// runBackups makes backups in the background. Call stop while the log is still open: it sends the last entries.
func (m *member) runBackups(core context.Context) (stop func()) {
	if m.cfg.BackupTo == "" {
		return func() {}
	}
	if _, err := m.backups.Open(); err != nil { // Only the leader would notice it later.
		m.log.Error("this member cannot make backups when it leads", "error", err)
	}
	ctx, cancel := context.WithCancel(core)
	var part errgroup.Group
	part.Go(func() error {
		return m.surveyor.whenCleared(ctx, func(ctx context.Context) error { m.backups.Run(ctx); return nil })
	})
	return func() {
		cancel()
		_ = part.Wait() // It never fails.
	}
}

// backups checks the settings of the backups. It connects to no server.
func (c *preflight) backups() {
	if c.cfg.BackupTo == "" {
		return
	}
	if _, err := backup.Open(c.cfg.BackupTo, c.cfg.BackupKeyFile); err != nil {
		c.add(api.Warning, "The server would make no backups: "+err.Error(), "")
	}
	if bucket.IsS3(c.cfg.BackupTo) {
		return
	}
	parent := filepath.Dir(filepath.Clean(c.cfg.BackupTo))
	switch _, noParent := os.Stat(parent); {
	case noParent != nil:
		c.add(api.Warning, "The folder above --backup-to "+c.cfg.BackupTo+" does not exist. The server would make it on this machine.", "Check the name, and whether the shared folder is mounted.")
	case !exists(c.cfg.BackupTo) && (!isFolder(parent) || !vfs.CanWrite(parent)):
		c.add(api.Warning, "The server would make no backups: this user cannot create --backup-to "+c.cfg.BackupTo+".", "")
	case exists(c.cfg.BackupTo) && !(isFolder(c.cfg.BackupTo) && vfs.CanWrite(c.cfg.BackupTo)):
		c.add(api.Warning, "The server would make no backups: --backup-to "+c.cfg.BackupTo+" is not a folder that this user may write to.", "")
	}
}

// readBackups adds the figures of the backups.
func (m *member) readBackups(r *telemetry.Reading) {
	s := m.backups.Status()
	r.BackupWanted, r.BackupLag, r.BackupProblem, r.BackupWrong = m.cfg.BackupTo != "", -1, s.Problem != "", s.VerifyProblem != ""
	r.BackupUnpruned = s.PruneProblem != ""
	if s.Active {
		r.BackupLag = s.Lag.Seconds()
	}
	if !s.Complete.IsZero() {
		r.LastBackup = max(r.LastBackup, s.Complete.Unix())
	}
	if !s.Verified.IsZero() {
		r.BackupVerified = s.Verified.Unix()
	}
}

// describeBackups returns the status of the backups; nil without --backup-to.
func (m *member) describeBackups() *api.BackupStatus {
	if m.cfg.BackupTo == "" {
		return nil
	}
	s := m.backups.Status()
	setup := ""
	if _, err := m.backups.Open(); err != nil {
		setup = err.Error()
	}
	return &api.BackupStatus{
		To: m.cfg.BackupTo, Encrypts: m.cfg.BackupKeyFile != "", SetupProblem: setup, Active: s.Active, Series: s.Series, LagMS: s.Lag.Milliseconds(), Verified: s.Verified.UTC(), Problem: s.Problem, VerifyProblem: s.VerifyProblem,
		PruneProblem: s.PruneProblem,
	}
}
