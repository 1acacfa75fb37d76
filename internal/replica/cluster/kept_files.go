package cluster

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// keptNames are the small files with facts that a start needs. The identity is last: without it, a start is refused.
var keptNames = [...]string{startsFile, peersFile, foundersFile, originFile, ImportedFile, ForcedFolder, IdentityFile}

// KeptFiles has the small files of a running member in memory, and writes them again if another program deletes or
// empties them. They are the oldest files of a directory, so a cleanup job takes them first. It is not safe for
// concurrent use.
type KeptFiles struct {
	dir   Directory
	log   *slog.Logger
	files []*keptFile
	// lock is on a lock file that has replaced the one of the start, or nil.
	lock io.Closer
	// hasFailed says that the last Check could not write a file.
	hasFailed bool
}

// keptFile is a file, or an empty folder, as Check has last seen it.
type keptFile struct {
	path string
	info fs.FileInfo // nil if it was never seen
	text string
	// subject is the file that this one describes, or "". subjectInfo is how that was.
	subject     string
	subjectInfo fs.FileInfo
}

// NewKeptFiles keeps the files of a directory from the first Check on.
func NewKeptFiles(d Directory, log *slog.Logger) *KeptFiles {
	k := &KeptFiles{dir: d, log: log}
	for _, name := range keptNames {
		k.files = append(k.files, &keptFile{path: path.Join(d.Path, name)})
	}
	return k
}

// AddNote also keeps a note about another file, as long as nobody deletes or replaces that one.
func (k *KeptFiles) AddNote(note, subject string) {
	k.files = slices.Insert(k.files, 0, &keptFile{path: note, subject: subject})
}

// Check reads the files that have changed, and writes those that are gone. It reports whether one is still missing.
// Call it regularly, while the directory is locked.
func (k *KeptFiles) Check() (lacks bool) {
	if lock, err := k.dir.FS.Lock(path.Join(k.dir.Path, lockFile)); err == nil { // So the file is a new one.
		k.Close()
		k.lock = lock
	}
	for _, file := range k.files {
		if !file.isGone(k.dir) {
			continue
		}
		if err := file.write(k.dir.FS); err != nil {
			if !k.hasFailed {
				k.log.Error("a file of this member was deleted, and okapi cannot write it again: check the disk; do not stop this member meanwhile",
					"file", file.path, "error", err)
			}
			k.hasFailed = true
			return true
		}
		k.log.Warn("a file of this member was deleted, and okapi has written it again: exclude the data directory from cleanup jobs", "file", file.path)
	}
	k.hasFailed = false
	return false
}

// Close releases the lock that Check has taken.
func (k *KeptFiles) Close() {
	if k.lock != nil {
		_ = k.lock.Close() // The end of the process releases it anyway.
	}
}

// isGone reports whether the file must be written again. If it has changed instead, isGone reads it.
func (f *keptFile) isGone(d Directory) bool {
	info, err := d.FS.Stat(f.path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() && info.Size() == 0 {
		if f.info == nil || f.subject == "" {
			return f.info != nil
		}
		subject, _ := d.FS.Stat(f.subject)
		return isUnchanged(f.subjectInfo, subject)
	}
	if err != nil || isUnchanged(f.info, info) {
		return false
	}
	if !info.IsDir() {
		text, err := d.read(f.path, peersBytesMax)
		if err != nil || text == "" {
			return false
		}
		f.text = text
	}
	if f.info = info; f.subject != "" {
		f.subjectInfo, _ = d.FS.Stat(f.subject)
	}
	return false
}

func isUnchanged(was, now fs.FileInfo) bool {
	return was != nil && now != nil && os.SameFile(was, now) && was.ModTime().Equal(now.ModTime()) && was.Size() == now.Size()
}

func (f *keptFile) write(fsys vfs.FS) error {
	if f.info.IsDir() {
		return vfs.MakeFolder(fsys, f.path)
	}
	return vfs.WriteAtomic(fsys, f.path, func(to io.Writer) error {
		_, err := io.WriteString(to, f.text)
		return err
	})
}
