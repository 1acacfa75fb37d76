package boot

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// openDisk reads the data. The data directory exists and is locked.
func (m *startingMember) openDisk() error {
	if err := m.placeLog(); err != nil {
		return err
	}
	began := m.Clock.Now()
	disk, err := replica.OpenDisk(replica.DiskOptions{
		FS: m.Directory.FS, Dir: m.Directory.Path,
		Identity: wal.Identity{ClusterID: m.Identity.ClusterID, MemberID: m.Identity.MemberID},
		Founders: m.Founders(), Feature: command.LevelNewest, Seed: cluster.RandomID(),
	})
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: give this user read and write access to all of --data-dir %s", err, m.Config.DataDir)
	}
	if err != nil {
		return adviseRestore(err, m.Directory.Path)
	}
	m.Disk, m.Loading = disk, m.Clock.Now().Sub(began)
	if err := m.loadCommitted(); err != nil {
		return err
	}
	if err := m.compareFlags(disk.Boot.Membership); err != nil {
		return err
	}
	if err := errors.Join(m.Directory.Finish(), m.Directory.EndFounding()); err != nil {
		return err
	}
	if err := disk.Log.NoteEnd(); err != nil {
		return err
	}
	if err := m.Directory.ClaimLog(); err != nil { // A member must start on a full disk.
		m.Log.Warn("the log does not name its data directory, so okapi cannot refuse a copy that shares it: check the disk", "error", err)
	}
	if disk.Cut != nil {
		m.Log.Warn("the last write before the stop was incomplete and was removed", "index", disk.Cut.Index, "term", disk.Cut.Term)
	}
	if d := disk.Dropped; d != nil {
		m.Log.Warn("an old part of the log is damaged and was removed: check the disk; nothing is lost, because the newest snapshot has it all",
			"file", d.File, "offset", d.Offset, "reason", d.Reason)
	}
	if m.PeerDirectories, err = m.Directory.OpenPeerDirectories(); err != nil {
		return err
	}
	if err := m.PeerDirectories.Expect(m.Agreed.Value.Others(m.Identity.MemberID)); err != nil {
		return err
	}
	m.linkForEarlierRelease()
	if m.Former = m.Directory.FormerData(); len(m.Former) > 0 {
		m.Log.Info("former data take disk space: if this member runs out of it, move them to another disk", "data_dir", m.Directory.Path, "folders", m.Former)
	}
	return m.countStart()
}

// countStart records this start.
func (m *startingMember) countStart() (err error) {
	if m.Starts, err = m.Directory.CountStart(cluster.RandomID()); err != nil {
		return err
	}
	m.Committed.Start = m.Starts
	if err := m.Directory.SaveCommittedLog(m.Committed); err != nil { // A member must start on a full disk.
		m.Log.Warn("the terms of the log are not stored, so okapi may miss members with older copies: check the disk", "error", err)
	}
	m.noteStart(m.Starts)
	m.LatestStarts, _, err = m.Directory.LoadStarts()
	return err
}

// openMember opens the data directory of a member that does not run. The caller closes the member.
func openMember(name string, fsys vfs.FS) (*startingMember, error) {
	return openMemberWith(replica.DiskOptions{FS: fsys, Dir: name})
}

// openMemberWith is openMember with options for openDisk.
func openMemberWith(o replica.DiskOptions) (*startingMember, error) {
	name := o.Dir
	m := &startingMember{Member: Member{Directory: cluster.Directory{FS: o.FS, Path: name}}}
	if err := m.Directory.RefuseSharedLog(); err != nil {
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
		m.Disk, err = openDisk(o, m.Identity)
	}
	if err != nil && m.Directory.IsRetiring() && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("the member of %s was interrupted while it replaced its data, as for --force-new-cluster: its next start finishes that", name)
	}
	if err != nil {
		m.close()
		return nil, err
	}
	return m, nil
}

// openDisk opens the data of an existing member. o says where they are.
func openDisk(o replica.DiskOptions, id cluster.Identity) (*replica.Disk, error) {
	o.Identity, o.Feature, o.Seed = wal.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, command.LevelNewest, cluster.RandomID()
	return replica.OpenDisk(o)
}

// replayed returns the state in the data directory, which the caller has locked. It does not change the files.
func (m *startingMember) replayed() (*state.Machine, error) {
	disk, err := readDisk(m.Directory, m.Identity)
	if err != nil {
		return nil, err
	}
	defer disk.Log.Close()
	return disk.Replay()
}

// readDisk opens a data directory without changing its files.
func readDisk(d cluster.Directory, id cluster.Identity) (*replica.Disk, error) {
	if d.IsEmpty(cluster.SnapshotFolder) {
		return nil, fmt.Errorf("the data in %s are empty, because the first start of this member was interrupted", d.Path)
	}
	disk, err := openDisk(replica.DiskOptions{FS: unchanged(d.Path), Dir: d.Path}, id)
	return disk, adviseRestore(err, d.Path)
}

// adviseRestore adds the next step to the error of a bad snapshot. A restore can use an older snapshot and the log. In
// a cluster, other members and the backups may have later writes.
func adviseRestore(err error, dir string) error {
	if !replica.IsBadSnapshot(err) {
		return err
	}
	cause, flag := "", ""
	if errors.As(err, new(state.DigestError)) {
		cause, flag = " This member may have had corrupt memory.", " --skip-hash-check"
	}
	return fmt.Errorf("%w.%s In a cluster, see %soperating/damage.md#in-a-cluster. "+
		"On a single server, try this before any backup: okapi snapshot restore %s%s --data-dir NEW", err, cause, version.Docs, dir, flag)
}
