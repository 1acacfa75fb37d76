package sim

import (
	"iter"

	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// snapshotRun is a snapshot that a member writes while it applies more entries. Between two writes to the disk anything
// may happen. It runs in a coroutine, so that the order of events depends on the seed alone.
type snapshotRun struct {
	node *node
	// until is the time from which the snapshot is written without further pauses.
	until int64
	next  func() (struct{}, bool)
	stop  func()
	done  consensus.SnapshotTaken
	err   error
}

// newSnapshotRun prepares a snapshot of the current state.
func newSnapshotRun(n *node) *snapshotRun {
	s := &snapshotRun{node: n, until: n.world.now + n.world.between(0, n.world.snapshotTime())}
	s.next, s.stop = iter.Pull(func(yield func(struct{}) bool) {
		disk := pausingFS{FS: vfs.WithReserve(n.fs, diskReserve/4), pause: func() { yield(struct{}{}) }}
		s.done, s.err = apply.WriteSnapshot(disk, n.disk.SnapshotDir(), n.store)
	})
	return s
}

// goOn writes the next part.
func (s *snapshotRun) goOn() {
	for {
		if _, more := s.next(); !more {
			s.node.saved(s)
			return
		}
		if left := s.until - s.node.world.now; left > 0 {
			s.node.later(s.node.world.between(0, left), s.goOn)
			return
		}
	}
}

// pausingFS is a file system whose files pause before each write.
type pausingFS struct {
	vfs.FS
	pause func()
}

// Create implements vfs.Files.
func (f pausingFS) Create(name string) (vfs.File, error) {
	file, err := f.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return &pausingFile{File: file, pause: f.pause}, nil
}

type pausingFile struct {
	vfs.File
	pause func()
}

// WriteAt implements vfs.File.
func (f *pausingFile) WriteAt(p []byte, offset int64) (int, error) {
	f.pause()
	return f.File.WriteAt(p, offset)
}
