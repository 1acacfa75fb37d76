package archive

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// run is a file of an index. It has the format of a snapshot's file, with a state.Delta in each record. They are sorted
// by the hash of their name, and then the newest first.
type run struct {
	runHeader

	name  string
	bytes int64
}

// runHeader says which deltas a run has: those after the change From, up to To.
type runHeader struct {
	Format, Cluster, HistoryEnd, From, To uint64
}

const (
	// runFormat is raised when runs or deltas change. Runs of other formats are removed.
	runFormat = 1
	// runBytes is how many bytes of deltas are collected for a run. A search unpacks some frames of runFrameBytes.
	runBytes, runFrameBytes = 4 << 20, 16 << 10
	// deltaRecord is the kind of a record with a delta.
	deltaRecord = 2
)

// errNotRun says that a file is no run that this program reads.
var errNotRun = errors.New("it is no file of the index")

func hashOf(name []byte) uint32 { return crc32.Checksum(name, crc32.MakeTable(crc32.Castagnoli)) }

// batch has the deltas for the next run.
type batch struct {
	data []byte // each delta follows its length
	// order has the hash of each name, and below it the inverted offset. Sorted, that is the order of a run.
	order []uint64
}

func (b *batch) add(d state.Delta) {
	b.order = append(b.order, uint64(hashOf(d.Name()))<<32|uint64(^uint32(len(b.data))))
	b.data = append(binary.LittleEndian.AppendUint32(b.data, uint32(len(d))), d...)
}

func (b *batch) at(order uint64) state.Delta {
	rest := b.data[^uint32(order):]
	return rest[4:][:binary.LittleEndian.Uint32(rest)]
}

// search calls fn with the deltas of a name, the newest first, as long as it wants more.
func (b *batch) search(name string, fn func(state.Delta) bool) (more bool) {
	hash := hashOf([]byte(name))
	for _, o := range slices.Backward(b.order) {
		if uint32(o>>32) == hash && string(b.at(o).Name()) == name && !fn(b.at(o)) {
			return false
		}
	}
	return true
}

// write writes the batch as a run. Afterwards, search does not work.
func (b *batch) write(to io.Writer, h runHeader) error {
	header, _ := binary.Append(nil, binary.LittleEndian, h) // Its size is fixed.
	w, err := snapshot.NewEncoder(to, snapshot.Meta{Payload: header})
	if err != nil {
		return err
	}
	w.Quick, w.FrameBytes = true, runFrameBytes
	slices.Sort(b.order)
	for _, o := range b.order {
		if err := w.Record(deltaRecord, b.at(o)); err != nil {
			return err
		}
	}
	return w.Finish()
}

// describeRun reads the header of a run.
func describeRun(disk vfs.FS, name string) (run, error) {
	file, err := snapshot.Open(disk, name)
	if err != nil {
		return run{}, err
	}
	defer file.Close()
	r := run{name: name, bytes: file.Size()}
	if _, err := binary.Decode(file.Meta().Payload, binary.LittleEndian, &r.runHeader); err != nil || r.Format != runFormat {
		return run{}, errNotRun
	}
	return r, nil
}

// search is like batch.search.
func (r *run) search(disk vfs.FS, buffers *snapshot.Buffers, name string, fn func(state.Delta) bool) (more bool, err error) {
	file, err := snapshot.Open(disk, r.name)
	if err != nil {
		return false, err
	}
	defer file.Close()
	defer file.Borrow(buffers)()
	hash := hashOf([]byte(name))
	if err := file.Search(float64(hash)/(1<<32), func(d []byte) bool { return hashOf(state.Delta(d).Name()) < hash }); err != nil {
		return false, err
	}
	for {
		_, d, err := file.Next()
		switch found := state.Delta(d).Name(); {
		case errors.Is(err, io.EOF), hashOf(found) > hash:
			return true, nil
		case err != nil:
			return false, err
		case string(found) == name && !fn(d):
			return false, nil
		}
	}
}
