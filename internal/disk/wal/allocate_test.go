package wal_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Crash tests run in memory, where zeros are written. They hold for allocated space if the files are the same.
func TestAllocatedSpaceEqualsWrittenZeros(t *testing.T) {
	var files [2][]byte
	for i, fsys := range []vfs.FS{vfs.OS(), vfs.NewMem(1)} {
		folder, index := []string{t.TempDir(), "wal"}[i], uint64(0)
		for range 3 {
			l, _, err := wal.Open(fsys, folder, owner(), wal.Options{SegmentBytes: 3 << 20})
			must(t, err)
			for _, size := range []int{100_000, 100_000, 10, 300_000, 1 << 20, 10, 70_000} {
				index++
				appendSync(t, l, wal.HardState{Term: 1}, []*raftpb.Entry{{Index: new(index), Term: new(uint64(1)), Data: bytes.Repeat([]byte{7}, size)}})
			}
			must(t, l.Close())
		}
		names, err := fsys.ReadDir(folder)
		must(t, err)
		for _, name := range names {
			f, err := fsys.Open(folder + "/" + name)
			must(t, err)
			content, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
			must(t, errors.Join(err, f.Close()))
			files[i] = append(files[i], content...)
		}
	}
	if len(files[0]) < 4<<20 || !bytes.Equal(files[0], files[1]) {
		t.Errorf("the files differ: %d bytes on disk, %d in memory", len(files[0]), len(files[1]))
	}
}
