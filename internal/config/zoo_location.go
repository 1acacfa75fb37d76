package config

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// These files are in ZooKeeper's dataDir.
const (
	// locationFile has two lines: the dataDir and okapi's directory. So okapi finds its data if dataLogDir is set,
	// changed or removed. In a copy of the dataDir, the first line does not match. Earlier releases misread a third.
	locationFile = "okapi.location"
	// startFile has the count of the last start, or what NoteRestore puts in its place.
	startFile = "okapi.last-start"
)

// location is what locationFile and startFile say.
type location struct {
	folder string // empty if it is not known
	start  uint64 // see cluster.Directory.CountStart; 0 if the folder is not known to have had data
}

// NoteLocation updates the directory in locationFile, if the server needs one.
func NoteLocation(c *Config) error {
	if c.replaced.Path == "" && HasRunIn(c.NoteDir()) {
		return nil // It has no locationFile, and the count must stay.
	}
	return NoteStart(c, lastLocation(c.replaced.Path).start)
}

// NoteStart is NoteLocation, and also records the count of a start. 0 says that the server gives up its data.
func NoteStart(c *Config, start uint64) error {
	dir := c.NoteDir()
	if dir != "" && start != 0 && exists(c.DataDir) { // With a dataLogDir, nothing else creates it.
		if err := vfs.MakeFolder(vfs.OS(), dir); err != nil {
			return err
		}
	}
	dataDir, errDir := filepath.Abs(dir)
	own, errOwn := filepath.Abs(c.DataDir)
	last := lastLocation(dataDir)
	if err := cmp.Or(errDir, errOwn); err != nil || !exists(dir) || last == (location{own, start}) {
		return err
	}
	// The count is first, so that a new locationFile never revives the count of a deleted one.
	if err := writeNote(filepath.Join(dir, startFile), fmt.Sprintln(start)); err != nil || c.replaced.Path == "" || last.folder == own {
		return err
	}
	return writeNote(filepath.Join(dir, locationFile), dataDir+"\n"+own+"\n")
}

// NoteRestore records that restored data replace those with which okapi has run in a dataDir. They have no start yet,
// so the number of their directory stands for it.
func NoteRestore(c *Config, id cluster.Identity) error {
	if dir := filepath.Dir(filepath.Clean(c.DataDir)); c.replaced.Path == "" && isSameDirectory(lastLocation(dir).folder, c.DataDir) {
		return writeNote(filepath.Join(dir, startFile), fmt.Sprintln(id.Directory)) // snapshot restore has no zoo.cfg.
	}
	if !HasRunIn(c.NoteDir()) || c.replaced.Path == "" && lastLocation(c.NoteDir()).folder != "" {
		return nil // No server has run here, or it uses another directory.
	}
	return NoteStart(c, id.Directory)
}

// NoteDir returns the dataDir in which NoteStart writes, or "". A container can be in one without ZooKeeper's settings.
func (c *Config) NoteDir() string {
	if dir := filepath.Dir(c.DataDir); c.replaced.Path == "" && filepath.Base(c.DataDir) == "okapi" && exists(filepath.Join(dir, "version-2")) {
		return dir
	}
	return c.replaced.Path
}

// HasRunIn reports whether okapi is known to have run with a dataDir, or with the original of this copy.
func HasRunIn(dataDir string) bool {
	return dataDir != "" && (exists(filepath.Join(dataDir, startFile)) || exists(filepath.Join(dataDir, locationFile)))
}

// LacksLastStart reports whether folder is not the one with which the server of a dataDir last started. The dataDir may
// have been renamed or copied.
func LacksLastStart(dataDir, folder string) bool { return lacksStart(folder, lastStart(dataDir)) }

// RefuseBootstrap returns an error if a server without data has had some, and has a dataLogDir. That disk may not be
// mounted. Data that are missing right beside locationFile were deleted.
func RefuseBootstrap(c *Config) error {
	last := lastLocation(c.replaced.Path)
	if last.start == 0 || last.isIn(c.replaced.Path) && last.isIn(filepath.Dir(c.DataDir)) {
		return nil
	}
	return fmt.Errorf("okapi's data are missing from %s: mount the disk of dataLogDir, or restore a backup. To start empty, delete %s and restart",
		last.folder, filepath.Join(c.replaced.Path, locationFile))
}

// NotedFolder returns the directory with the newest data of the server of a dataDir, or "" if that is not known. The
// directory may be missing.
func NotedFolder(dataDir string) string {
	last := lastLocation(dataDir)
	if own := filepath.Join(dataDir, "okapi"); last.folder != "" && hasOkapiData(own) && !last.mayBeNewerThan(own) {
		return own // It was moved here after the last start.
	}
	return last.folder
}

// lastLocation reads the locationFile of a dataDir.
func lastLocation(dataDir string) location {
	text, err := os.ReadFile(filepath.Join(dataDir, locationFile))
	lines := strings.Split(string(text), "\n")
	if err != nil || len(lines) < 3 || !isSameDirectory(lines[0], dataDir) {
		return location{}
	}
	return location{lines[1], lastStart(dataDir)}
}

// lastStart reads the startFile of a dataDir. It returns 0 if there is none.
func lastStart(dataDir string) uint64 {
	text, _ := os.ReadFile(filepath.Join(dataDir, startFile))
	start, _ := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return start
}

func writeNote(name, text string) error {
	return vfs.WriteAtomic(vfs.OS(), name, func(to io.Writer) error {
		_, err := io.WriteString(to, text)
		return err
	})
}

func (l location) isIn(dir string) bool { return isSameDirectory(filepath.Dir(l.folder), dir) }

// mayBeNewerThan reports whether another directory may be an old copy. After a move, the noted directory has no data,
// and the other one has the noted start.
func (l location) mayBeNewerThan(other string) bool {
	return hasOkapiData(l.folder) || lacksStart(other, l.start)
}

func lacksStart(folder string, start uint64) bool {
	d := cluster.Directory{FS: vfs.ReadOnly(), Path: folder}
	id, _ := d.Load() // A start reports the errors.
	starts, _, err := d.LoadStarts()
	return err == nil && start != 0 && start != id.Directory && !slices.Contains(starts, start)
}

// checkLocation refuses to use the directory own if the server's newest data may be elsewhere.
func (r *zooReader) checkLocation(setting, dataDir, own string) {
	noted := lastLocation(dataDir)
	inDataDir, last := filepath.Join(dataDir, "okapi"), noted.folder
	note := filepath.Join(dataDir, locationFile)
	full, _ := filepath.Abs(own) // Without a working directory, it counts as moved.
	hasMoved := last != "" && last != full && !isSameDirectory(last, own)
	switch {
	case hasMoved && hasOkapiData(own) && noted.mayBeNewerThan(own):
		r.problem(setting, "okapi last ran in %s, so %s may be an old copy: set dataLogDir=%s again, with its disk mounted. If the copy is current, delete %s",
			last, own, filepath.Dir(last), note)
	case hasOkapiData(own):
	case hasMoved && !noted.isIn(dataDir): // If the data are gone from dataDir, the server may restore or join.
		r.problem(setting, "okapi's data are in %s: move this directory to %s, or set dataLogDir=%s again. "+
			"If it is missing, mount its disk. To go on without these data, delete %s", last, own, filepath.Dir(last), note)
	case hasOkapiData(inDataDir):
		r.problem(setting, "okapi's data are in %s: move this directory to %s, or remove the setting", inDataDir, own)
	}
}

func isSameDirectory(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
