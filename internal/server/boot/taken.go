package boot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const (
	// takenFile is beside the database of an etcd whose data okapi has taken over, and has a takenNote. If an operator
	// restores the folder of the database, the file is gone.
	takenFile = "member/snap/okapi.taken"
	// takenUnfinished ends the second line of the file until the data of okapi are complete.
	takenUnfinished = "unfinished\n"
)

// takenNote says which data of an etcd okapi has taken over.
type takenNote struct {
	applied    uint64 // the last entry of etcd's log
	checksum   uint32 // of the database
	unfinished bool
	replaces   uint64 // while unfinished: the id of the directory whose data are to be replaced, or 0
}

// noteTaken writes takenFile, with the checksum that the database has now.
func (m *startingMember) noteTaken(dir string, note takenNote) error {
	text := fmt.Sprintln(note.applied, etcdfile.MetaChecksum(dir))
	if note.unfinished {
		text += fmt.Sprint(note.replaces, " ", takenUnfinished)
	}
	return vfs.WriteAtomic(m.Directory.FS, filepath.Join(dir, takenFile), func(to io.Writer) error {
		_, err := io.WriteString(to, text)
		return err
	})
}

func readTaken(dir string) (note takenNote, err error) {
	text, err := os.ReadFile(filepath.Join(dir, takenFile))
	if err == nil {
		_, err = fmt.Sscan(string(text), &note.applied, &note.checksum)
	}
	if note.unfinished = strings.HasSuffix(string(text), takenUnfinished); note.unfinished {
		_, _ = fmt.Sscan(string(text), &note.applied, &note.checksum, &note.replaces) // Earlier releases have no id.
	}
	return note, err
}

// matches reports whether the files of the etcd have not changed since the note.
func (n takenNote) matches(dir, walDir string) bool {
	return etcdfile.MetaChecksum(dir) == n.checksum && !etcdfile.HasWritten(dir, walDir, n.applied)
}

// refuseSecondTakeover returns an error if okapi has taken over these data before, and has lost its own since.
func (m *startingMember) refuseSecondTakeover(dir string) error {
	if err := m.Directory.RefuseBootstrap(); err != nil && mayTakeOver(m.Directory) {
		return err
	}
	if !isTakenOver(dir, m.Config.WALDir) {
		return nil
	}
	return fmt.Errorf("okapi has taken over the data of the etcd in %s before, but its own data in %s are gone, with all later writes: put them back. "+
		"If they are lost and other members have the data, move %s to another place and replace this member (okapi member replace). "+
		"If no member has them, restore a backup into a new --data-dir. "+
		"To go on with the older data of the etcd, delete %s", dir, m.Directory.Path, filepath.Join(dir, "member"), filepath.Join(dir, takenFile))
}

// isTakenOver reports whether okapi may have served the data that the etcd in dir has now. A damaged note counts.
func isTakenOver(dir, walDir string) bool {
	note, err := readTaken(dir)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return !note.unfinished && note.matches(dir, walDir)
}
