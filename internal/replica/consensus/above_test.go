package consensus

import (
	"fmt"
	"io"
	"log/slog"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// above is what the tests of whole members need of the packages above this one. Those import this package, so its own
// tests cannot import them: TestMain, which belongs to package consensus_test, calls SetAbove.
var above Above

// Above makes the parts of a member that stand above its node.
type Above struct {
	OpenDisk   func(DiskOptions) (*Disk, error)
	NewWaiters func(first uint64) Waiters
	NewStore   func(*state.Machine, *raftpb.ConfState) Store
	NewApplier func(member uint64, s Store, w Waiters) Applier
	// NewWriter makes what writes to the log. Its Release lets all go at once.
	NewWriter func(*Disk) Writer
	Logger    func(*slog.Logger) raft.Logger

	WriteSnapshot func(fs vfs.FS, dir string, s Store) (SnapshotTaken, error)
	OpenSnapshot  func(fs vfs.FS, dir string, frame []byte) (io.ReadCloser, error)
	StoreSnapshot func(fs vfs.FS, dir string, applied uint64, frame []byte, body io.Reader) error
	Restore       func(fs vfs.FS, dir string, m *state.Machine) error
}

// SetAbove has the tests of this package use the parts that a makes.
func SetAbove(a Above) { above = a }

// DiskOptions say where the disk of a member is, and whose; see replica.DiskOptions.
type DiskOptions struct {
	FS              vfs.FS
	Cluster, Member uint64
	Founders        []state.Member
	SegmentBytes    int64
}

// Disk is a replica.Disk.
type Disk struct {
	FS      vfs.FS
	Log     *wal.Log
	Hard    wal.HardState
	Machine *state.Machine
	Boot    Boot
}

// SnapshotDir is the folder of the snapshots.
func (d *Disk) SnapshotDir() string { return "data/snap" }

// Waiters are apply.Waiters, Store is an apply.Store, Applier an apply.Applier, and Writer a replica.Persister.
type (
	Waiters interface {
		PendingCommands
		Add(done func(state.Result, error)) uint64
	}
	Store interface {
		Read(fn func(v state.View))
		Digest() (index, digest uint64)
		Subscribe(fn func(state.Publication)) (now state.Publication, cancel func())
	}
	Applier interface {
		Apply(*Apply) (Applied, error)
		Install(fs vfs.FS, dir string, job *Append) (Appended, error)
		Conf() *raftpb.ConfState
	}
	Writer interface {
		Write(...*Append) (sync bool, err error)
		Sync() error
		Release() error
		Idle() error
	}
)

// bootIndex and bootTerm are those of the entry behind which a new cluster starts.
const bootIndex, bootTerm = 1, 1

// founders are members 1 to n.
func founders(n uint64) (list []state.Member) {
	for id := uint64(1); id <= n; id++ {
		list = append(list, state.Member{ID: id, Name: fmt.Sprintf("n%d", id), PeerURLs: []string{fmt.Sprintf("http://p%d:1", id)}})
	}
	return list
}

// openDisk opens the disk of member 1 of three.
func openDisk(fs vfs.FS) (*Disk, error) {
	return above.OpenDisk(DiskOptions{FS: fs, Cluster: 9, Member: 1, Founders: founders(3), SegmentBytes: 64 << 10})
}
