package replica

import (
	"errors"
	"path"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
)

// errLacksSnapshot is a part of the error for a log whose snapshot is missing.
var errLacksSnapshot = errors.New("lacks the snapshot")

// IsBadSnapshot reports whether OpenDisk has failed because the newest snapshot is damaged or missing.
func IsBadSnapshot(err error) bool {
	return errors.As(err, new(*snapshot.CorruptError)) || errors.Is(err, state.ErrSnapshot) || errors.Is(err, errLacksSnapshot)
}

// openOlder opens a data directory at an intact snapshot from which the log leads to the newest one. So it lacks no
// entry. It returns nil if there is no such snapshot.
func openOlder(o DiskOptions) *Disk {
	d := &Disk{FS: o.FS, Dir: o.Dir, Cluster: o.Identity.ClusterID, Seed: o.Seed, Feature: o.Feature}
	have, err := snapshot.List(d.FS, d.SnapshotDir())
	if err != nil || len(have) == 0 {
		return nil
	}
	log, found, err := wal.Open(o.FS, path.Join(o.Dir, walFolder), o.Identity, wal.Options{SegmentBytes: o.SegmentBytes})
	if err != nil {
		return nil
	}
	// With the last entry of the newest snapshot, the log has only committed entries before it.
	end := found.Mark
	if newest := have[len(have)-1]; newest.Index > end.Index {
		end = wal.Mark{Index: newest.Index, Term: newest.Term}
	}
	first, _ := log.Bounds()
	term, err := log.Term(end.Index)
	for _, older := range slices.Backward(have) {
		if err != nil || term != end.Term || older.Index+1 < first {
			break
		}
		if conf, err := d.readState(older, o); err == nil {
			d.Log, d.Boot = log, consensus.Boot{SnapshotIndex: older.Index, SnapshotTerm: older.Term, Conf: conf}
			return d
		}
	}
	_ = log.Close() // The caller reports why the newest snapshot has failed.
	return nil
}
