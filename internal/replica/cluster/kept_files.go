package cluster

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"path"
)

// keptNames are the small files with facts that a start needs. The identity is last, as in a new directory.
var keptNames = [...]string{startsFile, peersFile, foundersFile, originFile, ImportedFile, IdentityFile}

// KeptFiles has the small files of a running member in memory, and writes them again if another program deletes them.
// They are the oldest files of a directory, so a cleanup job takes them first. It is not safe for concurrent use.
type KeptFiles struct {
	Directory Directory
	Log       *slog.Logger

	files [len(keptNames)]keptFile
	// lock is on a lock file that has replaced the one of the start, or nil.
	lock io.Closer
}

// keptFile is a file as Check has last seen it.
type keptFile struct {
	info fs.FileInfo
	text string
	// hasFailed says that the last attempt to write it has failed.
	hasFailed bool
}

// Check reads the files that have changed, and writes those that are gone. Call it regularly, while the directory is
// locked.
func (k *KeptFiles) Check() {
	if lock, err := k.Directory.FS.Lock(path.Join(k.Directory.Path, lockFile)); err == nil { // So the file is a new one.
		k.Close()
		k.lock = lock
	}
	for i, name := range keptNames {
		file, full := &k.files[i], path.Join(k.Directory.Path, name)
		switch info, err := k.Directory.FS.Stat(full); {
		case file.info != nil && (errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0):
			k.restore(name, file)
		case err != nil, file.info != nil && info.ModTime().Equal(file.info.ModTime()) && info.Size() == file.info.Size():
		default:
			if text, err := k.Directory.read(full, peersBytesMax); err == nil {
				*file = keptFile{info: info, text: text}
			}
		}
	}
}

// Close releases the lock that Check has taken.
func (k *KeptFiles) Close() {
	if k.lock != nil {
		_ = k.lock.Close() // The end of the process releases it anyway.
	}
}

func (k *KeptFiles) restore(name string, file *keptFile) {
	err := k.Directory.replace(name, file.text)
	if err == nil {
		k.Log.Warn("a file of this member was deleted, and okapi has written it again: exclude the data directory from cleanup jobs",
			"data_dir", k.Directory.Path, "file", name)
	} else if !file.hasFailed {
		k.Log.Error("a file of this member was deleted, and okapi cannot write it again: check the disk; do not stop this member meanwhile",
			"data_dir", k.Directory.Path, "file", name, "error", err)
	}
	file.hasFailed = err != nil
}
