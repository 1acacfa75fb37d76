package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const (
	// endName is the file in which NoteEnd stores where the log ends.
	endName  = "end"
	endMagic = "okapiend"
)

// endSeeder is for the only sector of this file. Segment numbers start at 1, so no other sector has this seeder.
func endSeeder(id Identity) seeder { return newSeeder(id, 0) }

// NoteEnd durably stores where the log ends, and whether a cut is recorded. Open refuses a log that ends earlier, or
// whose recorded cut is missing. The end of a log alone does not show this: an older copy of the last segment looks
// complete, and a last batch whose sectors the disk lost looks torn by a crash.
//
// Call it after Open and before a planned Close. After a write error it does nothing, because the end of the log is
// then unknown.
func (l *Log) NoteEnd() error {
	if l.err != nil {
		return l.err
	}
	sector := make([]byte, sectorBytes)
	copy(sector, endMagic)
	binary.LittleEndian.PutUint32(sector[8:], formatVersion)
	if l.cut {
		binary.LittleEndian.PutUint32(sector[12:], 1)
	}
	binary.LittleEndian.PutUint64(sector[16:], l.end.sequence)
	endSeeder(l.id).seal(sector, 0, kindHead)
	if err := replaceSector(l.fs, path.Join(l.dir, endName), sector); err != nil {
		return l.poison(fmt.Errorf("note the end of the log: %w", err))
	}
	return nil
}

// noted is the content of this file: the sequence number after the last batch, and whether a cut was recorded. The zero
// value means that nothing is known.
type noted struct {
	sequence uint64
	cut      bool
}

// readEnd returns what the last NoteEnd stored. A damaged file counts as missing: the file only helps when something
// else is damaged too.
func readEnd(fsys vfs.FS, dir string, id Identity) (noted, error) {
	sector, _, err := readSector(fsys, path.Join(dir, endName), "end")
	if err != nil || sector == nil {
		return noted{}, err
	}
	if !endSeeder(id).valid(sector, 0, kindHead) || !bytes.HasPrefix(sector, []byte(endMagic)) {
		return noted{}, nil
	}
	le := binary.LittleEndian
	return noted{sequence: le.Uint64(sector[16:]), cut: le.Uint32(sector[12:]) == 1}, nil
}

// checkNoted refuses a log that ends before a batch that is known to have been synced. The missing part may have had a
// newer term or vote.
func (r *recovery) checkNoted() error {
	if r.noted.sequence <= r.end.sequence {
		return nil
	}
	s := r.segments[len(r.segments)-1]
	if r.torn != nil {
		s = r.torn.segment
	}
	return s.corrupt(r.end.offset,
		fmt.Sprintf("the log ends at batch %d, but it had batch %d when the member last started or stopped, so its end is missing: "+
			"synced data is gone, or the file is an older copy", r.end.sequence-1, r.noted.sequence-1))
}

// readSector reads a file that has a single sector. sector is nil if the file has another size or does not exist; size
// is -1 if it does not exist. part names the file in errors.
func readSector(fsys vfs.FS, name, part string) (sector []byte, size int64, err error) {
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, -1, nil
	}
	if err != nil {
		return nil, 0, fmt.Errorf("open %s of log: %w", part, err)
	}
	defer f.Close()
	if size, err = f.Size(); err != nil {
		return nil, 0, fmt.Errorf("read %s of log: %w", part, err)
	}
	if size != sectorBytes {
		return nil, size, nil
	}
	sector = make([]byte, sectorBytes)
	if err := readFull(f, sector, 0); err != nil {
		return nil, 0, fmt.Errorf("read %s of log: %w", part, err)
	}
	return sector, size, nil
}

// replaceSector writes a file of one sector, atomically and durably.
func replaceSector(fsys vfs.FS, name string, sector []byte) error {
	f, err := fsys.Create(name + temporarySuffix)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(sector, 0)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(name+temporarySuffix, name); err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}
