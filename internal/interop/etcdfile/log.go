package etcdfile

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// etcdLog has what must be known about an etcd's log before its database is used.
//
// The log consists of files. The name of a file has its number and the first entry for which it was made. A file
// consists of frames: length, record, and bytes that fill the frame up to a multiple of 8. Zeros follow the last frame.
// A record has a kind, bytes, and a checksum over the bytes of all records so far. Each file begins with this checksum
// (etcd: server/storage/wal).
type etcdLog struct {
	cluster, member uint64
	// beyond has the indexes of non-empty entries that are not in the database yet, in order. If an etcd has run again
	// for a long time, there can be millions.
	beyond []uint64
	// v2 says that one of these entries is a write of a client of the version 2 API.
	v2 bool
	// term is the last term of Raft, and snapshot the last entry in a snapshot.
	term, snapshot uint64
	// end is the index after the highest one that the log has reached.
	end uint64
}

// The kinds of records.
const (
	recordMetadata = 1
	recordEntry    = 2
	recordState    = 3
	recordSum      = 4
	recordSnapshot = 5
)

// ErrNoLog says that there is no etcd log in the expected place.
var ErrNoLog = errors.New("there is no log of etcd")

var errDamagedLog = errors.New("etcd's log is damaged, or its last write was cut off")

// readLog reads the log in a folder. It begins with the last file that has the first entry after applied, which is the
// last entry in the database.
func readLog(folder string, applied uint64) (*etcdLog, error) {
	files, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	l := &etcdLog{}
	var names []string // in the order of their numbers
	for _, f := range files {
		var number, begins uint64
		if n, _ := fmt.Sscanf(f.Name(), "%16x-%16x.wal", &number, &begins); n < 2 || filepath.Ext(f.Name()) != ".wal" {
			continue // for example a prepared file
		}
		if begins <= applied+1 {
			names, l.end = nil, begins
		}
		names = append(names, filepath.Join(folder, f.Name()))
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%w in %s", ErrNoLog, folder)
	}
	for _, name := range names {
		if err := l.readFile(name, applied); err != nil {
			return nil, err
		}
	}
	if l.member == 0 || l.cluster == 0 {
		return nil, fmt.Errorf("%w: %s does not say whose it is", errDamagedLog, names[0])
	}
	return l, nil
}

// readFile reads one file to its end.
func (l *etcdLog) readFile(name string, applied uint64) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	in, left, sum := bufio.NewReaderSize(f, 1<<20), info.Size(), uint32(0)
	for {
		at := info.Size() - left
		frame, err := readFrame(in, &left)
		if frame == nil && err == nil {
			return nil
		}
		var record fields
		if err == nil {
			record, err = readFields(frame)
		}
		if record.number[1] == recordSum {
			sum = uint32(record.number[2])
		} else {
			sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), record.bytes)
		}
		if err != nil || sum != uint32(record.number[2]) {
			return fmt.Errorf("%w (%s at offset %d)", errDamagedLog, name, at)
		}
		if err := l.take(&record, applied); err != nil {
			return fmt.Errorf("%w (%s at offset %d)", errDamagedLog, name, at)
		}
	}
}

// readFrame returns the record in the next frame, or nil after the last one. left is how many bytes of the file are
// left. readFrame updates it.
func readFrame(in io.Reader, left *int64) ([]byte, error) {
	var length [8]byte
	if _, err := io.ReadFull(in, length[:]); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint64(length[:])
	if n == 0 {
		return nil, nil
	}
	bytes, filling := int64(n&(1<<56-1)), int64(0)
	if n>>63 == 1 {
		filling = int64(n >> 56 & 7)
	}
	if *left -= int64(len(length)) + bytes + filling; *left < 0 {
		return nil, errDamagedLog
	}
	frame := make([]byte, bytes+filling)
	_, err := io.ReadFull(in, frame)
	return frame[:bytes], err
}

// take processes one record. An entry replaces an earlier one with the same index and all entries after that.
func (l *etcdLog) take(record *fields, applied uint64) error {
	content, err := readFields(record.bytes)
	switch record.number[1] {
	case recordMetadata:
		l.member, l.cluster = content.number[1], content.number[2]
	case recordSnapshot: // the database may not have a snapshot from the leader yet
		l.snapshot, l.end = content.number[1], max(l.end, content.number[1]+1)
		if index := content.number[1]; index > applied && (len(l.beyond) == 0 || index > l.beyond[len(l.beyond)-1]) {
			l.beyond = append(l.beyond, index)
		}
	case recordEntry:
		index := content.number[3]
		l.end = max(l.end, index+1)
		for len(l.beyond) > 0 && l.beyond[len(l.beyond)-1] >= index {
			l.beyond = l.beyond[:len(l.beyond)-1]
		}
		if index > applied && len(content.bytes) > 0 {
			l.v2 = l.v2 || writesV2File(content.bytes)
			l.beyond = append(l.beyond, index)
		}
	case recordState:
		l.term = content.number[1]
	case recordSum:
	default: // the checksum does not cover the kind
		return errDamagedLog
	}
	return err
}
