// Package host knows the process and the machine under it: files, memory, disks and names. It tunes the memory of the
// process. It knows nothing about clusters.
package host

import (
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// Process describes this process to the ZooKeeper server; it implements zk.Host. It leaves out what the system does
// not show. All methods are safe for concurrent use.
type Process struct {
	// SnapshotFolder and LogFolder are the folders of the snapshots and of the log.
	SnapshotFolder, LogFolder string
	// Clock is needed by Descriptors only.
	Clock clock.Clock

	mu sync.Mutex
	// open is the number of descriptors that were open at countedAt.
	open      int64
	countedAt time.Time
}

// countInterval is the greatest age of a count of descriptors. With tens of thousands of them, the kernel takes
// milliseconds to list them. So requests that arrive together share one count: many requests must not start many
// threads.
const countInterval = time.Second

// Folders implements zk.Host. It returns absolute paths.
func (p *Process) Folders() (snapshots, log string) {
	return absolute(p.SnapshotFolder), absolute(p.LogFolder)
}

func absolute(folder string) string {
	if path, err := filepath.Abs(folder); err == nil {
		return path
	}
	return folder
}

// Sizes implements zk.Host.
func (p *Process) Sizes() (snapshots, log int64) {
	return folderBytes(p.SnapshotFolder), folderBytes(p.LogFolder)
}

// folderBytes returns the total size of the files in a folder, without those in folders below it. Files that are
// deleted meanwhile do not count.
func folderBytes(dir string) (bytes int64) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			bytes += info.Size()
		}
	}
	return bytes
}

// Descriptors implements zk.Host. The count of open descriptors may be countInterval old.
func (p *Process) Descriptors() (open, limit int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.Clock.Now(); p.countedAt.IsZero() || now.Sub(p.countedAt) >= countInterval {
		p.open, p.countedAt = OpenFiles(), now
	}
	return p.open, MaxFiles()
}

// Environment implements zk.Host. The names are ZooKeeper's, which takes them from Java. Those that only Java has are
// left out.
func (*Process) Environment() (pairs [][2]string) {
	add := func(name, value string, err error) {
		if err != nil || value == "" {
			value = "<NA>"
		}
		pairs = append(pairs, [2]string{name, value})
	}
	name, err := os.Hostname()
	add("host.name", name, err)
	add("go.version", runtime.Version(), nil)
	add("os.name", strings.ToUpper(runtime.GOOS[:1])+runtime.GOOS[1:], nil)
	add("os.arch", runtime.GOARCH, nil)
	release, err := fs.ReadFile(os.DirFS("/proc/sys/kernel"), "osrelease")
	add("os.version", strings.TrimSpace(string(release)), err)
	me, err := user.Current()
	if err != nil {
		me = &user.User{}
	}
	add("user.name", me.Username, err)
	add("user.home", me.HomeDir, err)
	dir, err := os.Getwd()
	add("user.dir", dir, err)
	return pairs
}

// BuildTime returns the time to show as that of the program's build: the time of its commit, or that of its file if Go
// has recorded no commit.
func BuildTime(commit time.Time) time.Time {
	if !commit.IsZero() {
		return commit
	}
	if program, err := os.Executable(); err == nil {
		if info, err := os.Stat(program); err == nil {
			return info.ModTime()
		}
	}
	return commit
}
