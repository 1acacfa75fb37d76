package server

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// openDisk reads the data. The data directory exists and is locked.
func (m *member) openDisk() error {
	if err := m.placeLog(); err != nil {
		return err
	}
	began := m.clock.Now()
	disk, err := replica.OpenDisk(replica.DiskOptions{
		FS: m.directory.FS, Dir: m.directory.Path,
		Identity: wal.Identity{ClusterID: m.identity.ClusterID, MemberID: m.identity.MemberID},
		Founders: m.founders(), Feature: command.LevelNewest, Seed: randomBits(),
	})
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: give this user read and write access to all of --data-dir %s", err, m.cfg.DataDir)
	}
	if err != nil {
		return err
	}
	m.disk, m.loading = disk, m.clock.Now().Sub(began)
	if err := m.compareFlags(disk.Boot.Membership); err != nil {
		return err
	}
	if err := errors.Join(m.directory.Finish(), m.directory.EndFounding()); err != nil {
		return err
	}
	if err := disk.Log.NoteEnd(); err != nil {
		return err
	}
	if err := m.directory.ClaimLog(); err != nil { // A member must start on a full disk.
		m.log.Warn("the log does not name its data directory, so okapi cannot refuse a copy that shares it: check the disk", "error", err)
	}
	if disk.Cut != nil {
		m.log.Warn("the last write before the stop was incomplete and was removed", "index", disk.Cut.Index, "term", disk.Cut.Term)
	}
	if d := disk.Dropped; d != nil {
		m.log.Warn("an old part of the log is damaged and was removed: check the disk; nothing is lost, because the newest snapshot has it all", "file", d.File, "offset", d.Offset, "reason", d.Reason)
	}
	if m.peerDirectories, err = m.directory.OpenPeerDirectories(); err != nil {
		return err
	}
	if err := m.peerDirectories.Expect(m.agreed.Value.Others(m.identity.MemberID)); err != nil {
		return err
	}
	m.linkForEarlierRelease()
	if m.former = m.directory.FormerData(); len(m.former) > 0 {
		m.log.Info("former data take disk space: if this member runs out of it, move them to another disk", "data_dir", m.directory.Path, "folders", m.former)
	}
	if m.starts, err = m.directory.CountStart(randomBits()); err != nil {
		return err
	}
	m.latestStarts, _, err = m.directory.LoadStarts()
	return err
}

// openMember opens the data directory of a member that does not run. The caller closes the member.
func openMember(name string, fsys vfs.FS) (*member, error) {
	m := &member{directory: cluster.Directory{FS: fsys, Path: name}}
	if err := m.directory.RefuseSharedLog(); err != nil {
		return nil, err
	}
	err := m.openDirectory()
	occupied := (*cluster.OccupiedError)(nil)
	switch {
	case lacksIdentity(err):
		err = m.openByLog()
	case errors.As(err, &occupied):
		err = foreign(occupied)
	}
	if err == nil && m.lock == nil {
		err = fmt.Errorf("%s: %w", name, cluster.ErrNoIdentity)
	}
	if err == nil {
		m.disk, err = openDisk(m.directory.FS, name, m.identity)
	}
	if err != nil && m.directory.IsRetiring() && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("the member of %s was interrupted while it replaced its data, as for --force-new-cluster: its next start finishes that", name)
	}
	if err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

// openDisk opens the data of an existing member.
func openDisk(fsys vfs.FS, name string, id cluster.Identity) (*replica.Disk, error) {
	return replica.OpenDisk(replica.DiskOptions{
		FS: fsys, Dir: name, Identity: wal.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, Feature: command.LevelNewest, Seed: randomBits(),
	})
}

// replayed returns the state in the data directory, which the caller has locked. It does not change the files.
func (m *member) replayed() (*state.Machine, error) {
	disk, err := readDisk(m.directory, m.identity)
	if err != nil {
		return nil, err
	}
	defer disk.Log.Close()
	return disk.Replay()
}

// readDisk opens a data directory without changing its files.
func readDisk(d cluster.Directory, id cluster.Identity) (*replica.Disk, error) {
	if d.IsEmpty(snapshotFolder) {
		return nil, fmt.Errorf("the data in %s are empty, because the first start of this member was interrupted", d.Path)
	}
	return openDisk(unchanged(d.Path), d.Path, id)
}

// formerData returns the folders with data that this member has replaced. A hung disk must not block the status, so it
// reads the directory only if the start has found some.
func (m *member) formerData() []string {
	if len(m.former) == 0 || m.replica.Status().DiskHangs {
		return m.former
	}
	return m.directory.FormerData()
}
