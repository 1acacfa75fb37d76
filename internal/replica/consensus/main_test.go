package consensus_test

import (
	"io"
	"log/slog"
	"runtime/debug"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// TestMain gives the tests of the node the parts of a member that stand above it.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // The tests allocate much and keep little.
	consensus.SetAbove(consensus.Above{
		OpenDisk:   openDisk,
		NewWaiters: func(first uint64) consensus.Waiters { return apply.NewWaiters(first) },
		NewStore:   func(m *state.Machine, conf *raftpb.ConfState) consensus.Store { return apply.NewStore(m, conf, 0) },
		NewApplier: func(member uint64, s consensus.Store, w consensus.Waiters) consensus.Applier {
			return apply.NewApplier(member, 0, s.(*apply.Store), w.(*apply.Waiters))
		},
		NewWriter: func(d *consensus.Disk) consensus.Writer { return replica.NewPersister(wholeRelease{d.Log}, d.Hard) },
		Logger:    func(log *slog.Logger) raft.Logger { return replica.RaftLogger(log) },
		WriteSnapshot: func(fs vfs.FS, dir string, s consensus.Store) (consensus.SnapshotTaken, error) {
			return apply.WriteSnapshot(fs, dir, s.(*apply.Store))
		},
		OpenSnapshot: func(fs vfs.FS, dir string, frame []byte) (io.ReadCloser, error) {
			return apply.OpenSnapshot(fs, dir, frame)
		},
		StoreSnapshot: apply.StoreSnapshot,
		Restore:       replica.Restore,
	})
	m.Run()
}

func openDisk(o consensus.DiskOptions) (*consensus.Disk, error) {
	d, err := replica.OpenDisk(replica.DiskOptions{
		FS: o.FS, Dir: "data", Identity: wal.Identity{ClusterID: o.Cluster, MemberID: o.Member}, Founders: o.Founders, SegmentBytes: o.SegmentBytes,
	})
	if err != nil {
		return nil, err
	}
	return &consensus.Disk{FS: d.FS, Log: d.Log, Hard: d.Hard, Machine: d.Machine, Boot: d.Boot}, nil
}

// wholeRelease is a log that lets go at once what it may, and not file by file.
type wholeRelease struct{ *wal.Log }

// Release implements replica.Log.
func (l wholeRelease) Release(index uint64) (deleted bool, err error) {
	for more := true; more && err == nil; {
		more, err = l.Log.Release(index)
	}
	return false, err
}
