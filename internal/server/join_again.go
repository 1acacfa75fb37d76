package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/cluster"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/vfs"
)

// A cluster may refuse a member for good: it was removed, or its data directory is an old copy. With --auto-join, such
// a member joins again as a new one. So does a removed server of a zoo.cfg, because ZooKeeper's reconfig adds a server
// again without a new data directory.
//
// The member keeps its old data until the cluster has accepted it as a new member, which needs a majority. Until then,
// these may be the only data that are left. So the member founds no cluster, and tells members without data that it has
// data.
//
// Then a new data directory takes the place of the old one. That of a removed member is deleted: all its committed
// entries are in the log of the cluster. An old copy is kept: if other members came back from copies too, it may have
// entries that they lack.

const (
	// The suffixes are those of data directories beside --data-dir: the new one until it is complete, the old one if it
	// is kept, and the old one until it is deleted.
	nextSuffix    = ".next"
	formerSuffix  = ".former"
	removedSuffix = ".removed"
)

// errRefused matches each rejoinReason in errors.Is.
var errRefused = errors.New("the cluster refuses this member with its old data")

// rejoinReason is the reason why a member joins again: its cluster has refused it for good.
type rejoinReason struct {
	error
	former cluster.Identity
	others []config.Member // the other members that this one knew
	cfg    config.Config   // with which the refused member ran
}

// Unwrap returns what the cluster said.
func (r *rejoinReason) Unwrap() []error { return []error{errRefused, r.error} }

// removedError is the error with which a server of a zoo.cfg ends if it was removed while it served.
type removedError struct{ error }

// Error says what to do.
func (removedError) Error() string {
	return "this server was removed from the ensemble: to have it back, start it again, and add it (reconfig -add of zkCli.sh)"
}

// Unwrap returns what the cluster said.
func (r removedError) Unwrap() error { return r.error }

// asRejoinReason returns a rejoinReason if this member is to join again. Otherwise it returns the error with which this
// member ends. A member that was removed while it served does not join again by itself: an operator has removed it, and
// can start it again to add it.
func (m *member) asRejoinReason(reason error) error {
	removed := errors.Is(reason, replica.ErrRemoved)
	select {
	case <-m.replica.Serving():
		if removed && m.cfg.ByName() {
			return removedError{reason}
		}
		if removed {
			return reason
		}
	default:
	}
	r := &rejoinReason{error: reason, former: m.identity, cfg: m.cfg, others: slices.Clone(m.cfg.InitialCluster)}
	for _, one := range membersOf(m.replica).Members {
		if one.ID != m.identity.MemberID && !slices.Equal(one.PeerURLs, m.cfg.InitialAdvertisePeerURLs) {
			r.others = append(r.others, config.Member{Name: strconv.FormatUint(one.ID, 16), PeerURLs: one.PeerURLs})
		}
	}
	r.others = slices.DeleteFunc(r.others, func(one config.Member) bool { return one.Name == m.cfg.Name })
	rejoins := m.cfg.AutoJoin && (removed || errors.Is(reason, replica.ErrDirectoryRefused)) || m.cfg.ByName() && removed
	if !rejoins || len(r.others) == 0 {
		return reason
	}
	if err := canSwapDataDir(filepath.Clean(m.directory.Path), removed); err != nil {
		return fmt.Errorf("%w; it cannot join again by itself: %w", reason, err)
	}
	return r
}

// rejoin waits until the cluster has accepted the refused member as a new one.
func (m *member) rejoin(ctx context.Context) error {
	cfg := m.cfg
	cfg.InitialCluster, cfg.InitialClusterState = m.refused.others, config.StateExisting
	j := joiner{cfg: cfg, network: m.network, tls: m.tls, log: m.log, former: m.refused.former, founder: newFounder(m.directory, m.log)}
	defer j.close()
	clusterID, memberID, err := j.askUntilDecided(ctx)
	m.setIdentity(&j, clusterID, memberID)
	return err
}

// makeDirectory makes the data directory of a new member, and locks it. It does nothing for a member that has one.
func (m *member) makeDirectory() (err error) {
	if m.lock != nil {
		return nil
	}
	if m.refused != nil {
		if err := m.swapDataDir(filepath.Clean(m.directory.Path)); err != nil {
			return fmt.Errorf("put a new data directory in the place of the former one: %w", err)
		}
	}
	if m.lock, err = m.directory.Lock(); err != nil {
		return err
	}
	if err := noteReplaced(m.directory, m.cfg, config.Backup{}, 0); err != nil || m.refused != nil {
		return err
	}
	return m.create(m.directory)
}

// create makes a data directory of this member.
func (m *member) create(d cluster.Directory) error {
	return d.CreateWith(m.identity, func() error { return errors.Join(d.SaveOrigin(m.origin), d.SaveAcceptor(m.agreed)) })
}

// swapDataDir puts a new data directory in the place of the one that the cluster has refused.
func (m *member) swapDataDir(folder string) error {
	former, err := m.directory.Lock()
	if err != nil {
		return err
	}
	defer former.Close()
	next := cluster.Directory{FS: m.directory.FS, Path: folder + nextSuffix}
	if err := os.RemoveAll(next.Path); err != nil {
		return err
	}
	if err := m.create(next); err != nil {
		return err
	}
	suffix := formerSuffix
	if errors.Is(m.refused, replica.ErrRemoved) {
		suffix = removedSuffix
	}
	if err := os.Rename(folder, folder+suffix); err != nil {
		return err
	}
	if suffix == formerSuffix {
		m.log.Warn("this member has joined again and keeps its old data: delete them if nothing is missing", "data", folder+formerSuffix)
	}
	return finishSwap(m.directory.FS, folder)
}

// canSwapDataDir returns an error if the data directory cannot be renamed, for example because it is a volume. It is
// called before the member asks to join again.
func canSwapDataDir(folder string, removed bool) error {
	if err := refuseFormerData(folder, folder+formerSuffix, formerSuffix); err != nil && !removed {
		return err
	}
	if err := errors.Join(os.RemoveAll(folder+nextSuffix), os.RemoveAll(folder+removedSuffix)); err != nil {
		return err
	}
	if err := os.Rename(folder, folder+nextSuffix); err != nil {
		return fmt.Errorf("%w: set --data-dir to a folder in the volume, not to the volume itself", err)
	}
	return os.Rename(folder+nextSuffix, folder) // After a crash, finishSwap does this.
}

// finishSwap renames the new data directory to --data-dir, if there is none. That is so during a swap, and after a
// crash in one.
func finishSwap(fsys vfs.FS, folder string) error {
	if _, err := os.Lstat(folder); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Lstat(folder + nextSuffix); err != nil {
		return nil
	}
	for _, suffix := range []string{formerSuffix, removedSuffix} {
		if err := moveLog(folder+suffix, suffix); err != nil {
			return err
		}
	}
	if err := errors.Join(os.Rename(folder+nextSuffix, folder), fsys.SyncDir(filepath.Dir(folder))); err != nil {
		return err
	}
	log, _ := os.Readlink(filepath.Join(folder+removedSuffix, logFolder)) // It fails if the log is not in --wal-dir.
	if log != "" {
		_ = os.RemoveAll(log) // The next swap tries again.
	}
	_ = os.RemoveAll(folder + removedSuffix)
	return nil
}

// refuseFormerData returns an error if the place where this member would keep its former data has older ones already. A
// log in --wal-dir stays there, so it can be in the way even if an operator has moved the rest.
func refuseFormerData(folder, former, suffix string) error {
	kept := []string{former}
	if log, err := os.Readlink(filepath.Join(folder, logFolder)); err == nil {
		kept = append(kept, log+suffix)
	}
	if i := slices.IndexFunc(kept, exists); i >= 0 {
		return fmt.Errorf("%s has former data of this member: move them away, or delete them if you do not need them", kept[i])
	}
	return nil
}

// moveLog renames the log of a former data directory if it is in --wal-dir. The log of the new member gets its place.
func moveLog(former, suffix string) error {
	link := filepath.Join(former, logFolder)
	log, err := os.Readlink(link)
	if err != nil || filepath.Ext(log) == suffix {
		return nil // The log is in the data directory, or was renamed before.
	}
	if _, err := os.Lstat(log); err == nil {
		if suffix == removedSuffix {
			_ = os.RemoveAll(log + suffix) // A crash may have left it.
		}
		if err := os.Rename(log, log+suffix); err != nil { // It fails if the target has files.
			return err
		}
	}
	return errors.Join(os.Remove(link), os.Symlink(log+suffix, link))
}
