package apply

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// encodeConf encodes the payload of a snapshot: the configuration at its entry.
func encodeConf(conf *raftpb.ConfState) []byte {
	var b []byte
	for _, ids := range [][]uint64{conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing(), conf.GetLearnersNext()} {
		b = binary.AppendUvarint(b, uint64(len(ids)))
		for _, id := range ids {
			b = binary.BigEndian.AppendUint64(b, id)
		}
	}
	if conf.GetAutoLeave() {
		return append(b, 1)
	}
	return append(b, 0)
}

// errConf says that the payload of a snapshot is not a configuration.
var errConf = errors.New("malformed configuration in a snapshot")

func decodeConf(b []byte) (*raftpb.ConfState, error) {
	conf := new(raftpb.ConfState)
	for _, ids := range []*[]uint64{&conf.Voters, &conf.Learners, &conf.VotersOutgoing, &conf.LearnersNext} {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > uint64(len(b)-size)/8 {
			return nil, errConf
		}
		b = b[size:]
		for range n {
			*ids = append(*ids, binary.BigEndian.Uint64(b))
			b = b[8:]
		}
	}
	if len(b) != 1 || b[0] > 1 {
		return nil, errConf
	}
	conf.AutoLeave = proto.Bool(b[0] == 1)
	return conf, nil
}

// SnapshotMeta describes a snapshot of a view.
func SnapshotMeta(v state.View, conf *raftpb.ConfState) snapshot.Meta {
	// The newest record format in files of the first format; each later one has a file format of its own.
	const readByAll = 4
	meta := snapshot.Meta{Format: snapshot.FirstFormat + uint32(max(v.Format(), readByAll)-readByAll), Payload: encodeConf(conf)}
	if v.Level() >= command.LevelClusterID {
		meta.Format++ // The header has the cluster id.
	}
	meta.Index, meta.Term = v.Index()
	return meta
}

// WriteSnapshot writes a durable snapshot of the store, and describes it. The store goes on applying meanwhile.
func WriteSnapshot(fs vfs.FS, dir string, store *Store) (consensus.SnapshotTaken, error) {
	return WriteAwaitedSnapshot(fs, dir, store, func() bool { return false })
}

// WriteAwaitedSnapshot is WriteSnapshot, but takes more CPUs once isAwaited says that a member waits for a snapshot.
func WriteAwaitedSnapshot(fs vfs.FS, dir string, store *Store, isAwaited func() bool) (done consensus.SnapshotTaken, err error) {
	var saved Point
	store.Export(func(v state.View, conf *raftpb.ConfState) (sink state.Sink, finish func(error)) {
		done.Conf, saved = conf, PointOf(store.machine) // Export holds the locks.
		done.Index, done.Term = v.Index()
		file := &snapshotFile{fs: fs, dir: dir, meta: SnapshotMeta(v, conf), frameBytes: v.Bounds().RecordBytes, isAwaited: isAwaited}
		file.meta.Cluster = store.Cluster
		return file, func(xerr error) { err = file.end(xerr) }
	})
	if err != nil {
		return done, makeRoom(fs, dir, done.Index, fmt.Errorf("write snapshot: %w", err))
	}
	store.saved.Store(&saved)
	return done, store.Purge(fs, dir, done.Index)
}

// snapshotFile is the file of a snapshot of this member's own state. It is created with the first record. Before that,
// the state is locked, and a hanging disk must not block the readers.
type snapshotFile struct {
	fs         vfs.FS
	dir        string
	meta       snapshot.Meta
	frameBytes int
	isAwaited  func() bool
	w          *snapshot.Writer // nil before the first record
}

// Record implements state.Sink.
func (f *snapshotFile) Record(kind uint8, data []byte) (err error) {
	if f.w == nil {
		if f.w, err = snapshot.Create(f.fs, f.dir, f.meta); err != nil {
			return err
		}
		f.w.FrameBytes = f.frameBytes
	}
	if f.isAwaited() {
		f.w.PackAhead()
	}
	return f.w.Record(kind, data)
}

// end makes the file durable. If err is not nil, something is missing, and the file is removed.
func (f *snapshotFile) end(err error) error {
	if err == nil {
		err = f.w.Commit()
	}
	if err != nil && f.w != nil {
		f.w.Abort()
	}
	return err
}

// makeRoom frees disk space if err says that there was none for a snapshot. It removes all snapshots except the newest
// one of the present state, which is at index. So the next try may succeed. Otherwise a disk with space for two
// snapshots would never take another one, and the log would fill it.
func makeRoom(fs vfs.FS, dir string, index uint64, err error) error {
	if !vfs.IsNoSpace(err) {
		return err
	}
	return errors.Join(err, snapshot.Purge(fs, dir, index, 1))
}

// snapshotBody is an open snapshot file as a stream.
type snapshotBody struct {
	io.Reader
	io.Closer
}

// OpenSnapshot opens the snapshot that a frame announces, to stream it to another member.
func OpenSnapshot(fs vfs.FS, dir string, frame []byte) (io.ReadCloser, error) {
	mark, err := consensus.Announced(frame)
	if err != nil {
		return nil, err
	}
	name, err := snapshot.Find(fs, dir, mark.Index, mark.Term)
	if err != nil {
		return nil, err
	}
	file, err := snapshot.Open(fs, name)
	if err != nil {
		return nil, err
	}
	return snapshotBody{file.Bytes(), file}, nil
}

// StoreSnapshot stores the snapshot that a frame announces and another member streams, and makes it durable. applied is
// the index of the state here.
func StoreSnapshot(fs vfs.FS, dir string, applied uint64, frame []byte, body io.Reader) error {
	mark, err := consensus.Announced(frame)
	if err != nil {
		return err
	}
	return makeRoom(fs, dir, applied, snapshot.Receive(fs, dir, mark.Index, mark.Term, body))
}

// ReadSnapshot loads the machine and the configuration from a snapshot of a member. The seed is for state.Load.
func ReadSnapshot(fs vfs.FS, name string, seed uint64) (*state.Machine, *raftpb.ConfState, error) {
	r, err := snapshot.Open(fs, name)
	if err != nil {
		return nil, nil, err
	}
	defer r.Close()
	r.ReadAhead()
	return Load(r, name, seed)
}

// ReadBackup loads the machine from a backup. The seed is for state.Load.
func ReadBackup(fs vfs.FS, name string, seed uint64) (*state.Machine, error) {
	r, err := snapshot.OpenBackup(fs, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	m, _, err := Load(r, name, seed)
	return m, err
}

// Records is an open snapshot.
type Records interface {
	state.Source
	Meta() snapshot.Meta
}

// Load loads the machine and the configuration from an open snapshot with this name. The seed is for state.Load.
// With a state.DigestError, it returns the configuration too.
func Load(r Records, name string, seed uint64) (*state.Machine, *raftpb.ConfState, error) {
	conf, err := decodeConf(r.Meta().Payload)
	if err != nil {
		return nil, nil, fmt.Errorf("read %s: %w", name, err)
	}
	m, err := state.Load(r, seed)
	if err != nil {
		return nil, conf, fmt.Errorf("load %s: %w", name, err)
	}
	if _, _, err := r.Next(); err != io.EOF {
		return nil, nil, fmt.Errorf("load %s: %w after the last record", name, errors.Join(err, errTrailing))
	}
	return m, conf, nil
}

// errTrailing says that a snapshot has records after its end.
var errTrailing = errors.New("more records")
