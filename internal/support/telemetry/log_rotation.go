package telemetry

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Rotation has the settings of etcd's --log-rotation-config-json.
type Rotation struct {
	// MaxMegabytes is the largest size of a file. 0 stands for 100.
	MaxMegabytes int `json:"maxsize"`
	// MaxDays is how long old files are kept, MaxFiles how many. 0 is no limit.
	MaxDays  int `json:"maxage"`
	MaxFiles int `json:"maxbackups"`
	// LocalTime says that the names of old files have the local time, not UTC. Compress says that they are compressed.
	LocalTime bool `json:"localtime"`
	Compress  bool `json:"compress"`
}

// ParseRotation parses a Rotation.
func ParseRotation(text string) (r Rotation, err error) {
	if err := json.Unmarshal([]byte(text), &r); err != nil || min(r.MaxMegabytes, r.MaxDays, r.MaxFiles) < 0 {
		return r, errors.New(`want JSON such as {"maxsize": 100, "maxage": 7, "maxbackups": 5, "compress": true}`)
	}
	return r, nil
}

const (
	megabytesDefault = 100
	// oldFileTime is the time in the name of an old file, as etcd writes it: okapi-2006-01-02T15-04-05.000.log.
	oldFileTime      = "2006-01-02T15-04-05.000"
	compressedEnding = ".gz"
)

// rotatedFile is a log file that is renamed when it is full, and then is begun again. No line is lost: if the new file
// cannot be created, the old one grows.
type rotatedFile struct {
	name     string
	rotation Rotation
	bytesMax int64

	mu      sync.Mutex
	file    *os.File
	size    int64
	cleanUp sync.WaitGroup // the goroutines that remove and compress old files
	working sync.Mutex     // held by the goroutine that is at work: one at a time
}

// openRotated takes an open log file, to which it appends.
func openRotated(file *os.File, r Rotation) (*rotatedFile, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	f := &rotatedFile{name: file.Name(), rotation: r, bytesMax: int64(cmp.Or(r.MaxMegabytes, megabytesDefault)) << 20, file: file, size: info.Size()}
	f.runCleanUp()
	return f, nil
}

// Write implements io.Writer. It never splits a line between two files.
func (f *rotatedFile) Write(lines []byte) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for n < len(lines) && err == nil {
		part := fittingLines(lines[n:], f.bytesMax-f.size)
		switch {
		case len(part) > 0:
		case f.size == 0:
			part = firstLine(lines[n:]) // The line alone is larger than a file may be.
		case f.rotateLocked() == nil:
			continue
		default:
			part = lines[n:]
		}
		var written int
		written, err = f.file.Write(part)
		n += written
		f.size += int64(written)
	}
	return n, err
}

// fittingLines returns the first lines that fit into space, in bytes.
func fittingLines(lines []byte, space int64) []byte {
	if int64(len(lines)) <= space {
		return lines
	}
	return lines[:bytes.LastIndexByte(lines[:max(space, 0)], '\n')+1]
}

// firstLine returns the first line, with its end.
func firstLine(lines []byte) []byte {
	if end := bytes.IndexByte(lines, '\n'); end >= 0 {
		return lines[:end+1]
	}
	return lines
}

// rotateLocked renames the file and begins a new one with the same mode and owner. If it returns an error, the file is
// as before.
func (f *rotatedFile) rotateLocked() error {
	info, err := f.file.Stat()
	if err != nil {
		return err
	}
	old := f.oldName(time.Now())
	if err := os.Rename(f.name, old); err != nil && !errors.Is(err, fs.ErrNotExist) { // Somebody may have moved it.
		return err
	}
	next, err := os.OpenFile(f.name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return errors.Join(err, os.Rename(old, f.name))
	}
	// The system may not let this process change the mode or the owner. The lines matter more.
	_ = next.Chmod(info.Mode().Perm())
	_ = next.Chown(vfs.Owner(info))
	_ = f.file.Close() // Each write has said whether it succeeded.
	f.file, f.size = next, 0
	f.runCleanUp()
	return nil
}

// oldName returns an unused name for the file that is full.
func (f *rotatedFile) oldName(now time.Time) string {
	if !f.rotation.LocalTime {
		now = now.UTC()
	}
	ending := filepath.Ext(f.name)
	for {
		name := strings.TrimSuffix(f.name, ending) + "-" + now.Format(oldFileTime) + ending
		_, err := os.Lstat(name)
		_, compressedErr := os.Lstat(name + compressedEnding)
		if err != nil && compressedErr != nil {
			return name
		}
		now = now.Add(time.Millisecond)
	}
}

// Close closes the file, and waits until old files are removed and compressed.
func (f *rotatedFile) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cleanUp.Wait()
	return f.file.Close()
}

// runCleanUp removes and compresses old files in the background. After an error, the next rotation tries again.
func (f *rotatedFile) runCleanUp() {
	f.cleanUp.Go(func() {
		f.working.Lock()
		defer f.working.Unlock()
		for i, old := range f.oldFiles() {
			tooMany := f.rotation.MaxFiles > 0 && i >= f.rotation.MaxFiles
			tooOld := f.rotation.MaxDays > 0 && time.Since(old.time) > time.Duration(f.rotation.MaxDays)*24*time.Hour
			switch {
			case tooMany || tooOld:
				_ = os.Remove(old.name)
				_ = os.Remove(old.name + compressedEnding)
			case f.rotation.Compress:
				_ = compressFile(old.name)
			}
		}
	})
}

// oldFile is an old log file: its name before it was compressed, and the time in it.
type oldFile struct {
	name string
	time time.Time
}

// oldFiles returns the old files, the newest first.
func (f *rotatedFile) oldFiles() (all []oldFile) {
	zone := time.UTC
	if f.rotation.LocalTime {
		zone = time.Local
	}
	entries, _ := os.ReadDir(filepath.Dir(f.name)) // If the folder cannot be read, nothing is removed.
	ending := filepath.Ext(f.name)
	beginning := strings.TrimSuffix(filepath.Base(f.name), ending) + "-"
	for _, e := range entries {
		name := strings.TrimSuffix(e.Name(), compressedEnding)
		middle, isOld := strings.CutPrefix(strings.TrimSuffix(name, ending), beginning)
		at, err := time.ParseInLocation(oldFileTime, middle, zone)
		if isOld && strings.HasSuffix(name, ending) && err == nil {
			all = append(all, oldFile{filepath.Join(filepath.Dir(f.name), name), at})
		}
	}
	slices.SortFunc(all, func(a, b oldFile) int { return b.time.Compare(a.time) })
	return slices.Compact(all) // A file may be there twice if its compression was interrupted.
}

// compressFile replaces a file by a compressed one. It does nothing if the file is compressed already.
func compressFile(name string) error {
	from, err := os.Open(name)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return err
	}
	to, err := os.OpenFile(name+compressedEnding, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return err
	}
	_ = to.Chown(vfs.Owner(info)) // The system may not allow it.
	packed := gzip.NewWriter(to)
	_, err = io.Copy(packed, from)
	if err := errors.Join(err, packed.Close(), to.Close()); err != nil {
		return errors.Join(err, os.Remove(to.Name()))
	}
	return os.Remove(name)
}
