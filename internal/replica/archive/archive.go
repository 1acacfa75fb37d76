package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Folder is the folder of the parts in the data directory.
const Folder = "archive"

// Log is the log of the member: see wal.Log.
type Log interface {
	consensus.LogReader
	Scan(lo, hi uint64, fn func([]*raftpb.Entry) error) error
}

// Options are what an Archive needs.
type Options struct {
	FS vfs.FS
	// Dir is the data directory, and SnapshotDir the folder of the snapshots.
	Dir, SnapshotDir string
	Log              Log
	Logger           *slog.Logger
	// Age is how long the log is kept; 0 keeps none. Bytes limits the size of the parts and of the snapshots that they
	// need; 0 is a tenth of free space.
	Age   time.Duration
	Bytes int64
	// Seed is for state.New.
	Seed uint64
	// Cluster is the random id of the cluster. Parts of other clusters are not used.
	Cluster uint64
	// LastEdit returns the last entry with a change by okapi's commands: see apply.Store.LastEdit.
	LastEdit func() uint64
	// ReportUnreadable is called if the newest snapshot is damaged. It may be nil.
	ReportUnreadable func(index uint64, err error)
	// CheckMemory is for Replay.
	CheckMemory func(more int64) error
	// MemoryBytes is how much memory the member may use; 0 if that is unknown.
	MemoryBytes int64
	// Read is apply.Store.Read. If it is nil, there is no index.
	Read func(fn func(v state.View))
	// IndexReserve is how many bytes the index leaves free on the disk, and PartReserve how many a new part does.
	IndexReserve, PartReserve int64
}

// Archive has the parts of a member. All methods are safe for concurrent use.
type Archive struct {
	opts Options
	dir  string

	mu    sync.Mutex
	parts []part      // the oldest first
	last  apply.Point // of the newest snapshot: the next part begins there

	opened opened

	keys, znodes index
	excerpting   chan struct{}          // has a token during Excerpt
	floors       atomic.Pointer[floors] // the last result of oldestFloors
}

// part is a file with the entries between two snapshots.
type part struct {
	Span

	name  string // empty for entries that are still in the log
	bytes int64
	// hasBase says that the part begins a chain, so the snapshot at From stays. baseBytes is its size.
	hasBase   bool
	baseBytes int64
}

const partSuffix = snapshot.ArchiveSuffix

var partName = regexp.MustCompile(`^[0-9a-f]{16}\.log(\..*part)?$`)

// isForeign reports whether a file is no part, no unfinished one and no run. It may be the operator's, and stays.
func isForeign(name string) bool { return !partName.MatchString(name) }

// Open returns the archive of a member whose newest snapshot is at last.
func Open(o Options, last apply.Point) (*Archive, error) {
	a := &Archive{opts: o, dir: path.Join(o.Dir, Folder), last: last, excerpting: make(chan struct{}, 1)}
	if file, err := o.FS.Stat(a.snapshotName(last)); err == nil && last.TimeMS == 0 { // A new cluster has no time yet.
		a.last.TimeMS = max(0, file.ModTime().UnixMilli())
	}
	names, err := o.FS.ReadDir(a.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("open the archive: %w", err)
	}
	a.keys.a, a.znodes.a, a.znodes.node = a, a, true
	for _, name := range a.keys.open(a.znodes.open(slices.DeleteFunc(names, isForeign))) {
		name = path.Join(a.dir, name)
		if !strings.HasSuffix(name, partSuffix) || o.Age == 0 {
			a.remove(name) // It was not finished, or is not wanted.
			continue
		}
		p, err := a.describe(name)
		if errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("open the archive: %w", err)
		}
		if errors.Is(err, snapshot.ErrOtherCluster) {
			o.Logger.Warn("a part of the archive belongs to another cluster, and is not used: move it to another place", "file", name)
			continue
		}
		if err == nil && p.To.Index > last.Index {
			err = errors.New("it is newer than the newest snapshot")
		}
		if err == nil {
			err = a.appendPart(p)
		}
		if err != nil {
			o.Logger.Warn("a part of the archive cannot be read: the history has a gap", "file", name, "error", err)
			a.remove(name)
		}
	}
	a.addMissed()
	return a, nil
}

// describe reads the header of a part.
func (a *Archive) describe(name string) (p part, err error) {
	r, err := snapshot.Open(a.opts.FS, name)
	if err != nil {
		return p, err
	}
	defer r.Close()
	if p.Span, _, err = ReadPart(r); err != nil {
		return p, err
	}
	if p.Cluster != 0 && p.Cluster != a.opts.Cluster {
		return p, snapshot.ErrOtherCluster
	}
	p.name, p.bytes = name, r.Size()
	return p, nil
}

func (a *Archive) snapshotName(at apply.Point) string {
	return snapshot.Name(a.opts.SnapshotDir, at.Index, at.Term)
}

// addMissed adds the last part, if the member has ended between a snapshot and its part. The log still has the entries.
func (a *Archive) addMissed() {
	first, _ := a.opts.Log.Bounds()
	if n := len(a.parts); n > 0 && a.parts[n-1].To.Index+1 >= first {
		newest := a.last
		a.last = a.parts[n-1].To
		a.add(newest, true) // The log has not been applied yet, so it may have edits.
	}
}

// First returns the index of the oldest snapshot that the archive needs; 0 if it needs none.
func (a *Archive) First() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.parts) == 0 {
		return 0
	}
	return a.parts[0].From.Index
}

// Needs reports whether the snapshot of an entry must stay, because a chain begins there or may.
func (a *Archive) Needs(index uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.parts) > 0 && index >= a.last.Index || slices.ContainsFunc(a.parts, func(p part) bool { return p.hasBase && p.From.Index == index })
}

// Add puts the log up to a new snapshot into the archive, and removes what is too old. With keep false, it removes
// all parts instead: they may have a forgotten value. Only one call may run at a time.
func (a *Archive) Add(taken apply.Point, keep bool) {
	if !keep || a.opts.Age == 0 {
		a.Clear()
		a.SkipTo(taken)
		return
	}
	a.mu.Lock()
	from := a.last.Index
	a.mu.Unlock()
	a.add(taken, a.opts.LastEdit() > from)
	a.trimIndex()
}

// add writes the part that ends at a snapshot, and removes what is too old.
func (a *Archive) add(taken apply.Point, hasEdits bool) {
	a.mu.Lock()
	span := Span{From: a.last, To: taken, HasEdits: hasEdits, Cluster: a.opts.Cluster}
	a.mu.Unlock()
	defer a.SkipTo(taken)
	if taken.Index <= span.From.Index {
		return
	}
	p, err := a.write(span)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		if err = a.appendPart(p); err != nil {
			a.remove(p.name)
		}
	}
	if err != nil {
		a.opts.Logger.Warn("the log cannot be archived: the history has a gap", "from", span.From.Index, "to", taken.Index, "error", err)
	}
	a.removeOld(min(span.From.TimeMS, taken.TimeMS)) // The clock may be ahead. The next part decides.
}

// write writes the file of a part. The entries come from the log. Names sort by the last entry.
func (a *Archive) write(s Span) (part, error) {
	name := path.Join(a.dir, fmt.Sprintf("%016x%s", s.To.Index, partSuffix))
	if err := vfs.MakeFolder(a.opts.FS, a.dir); err != nil {
		return part{}, err
	}
	a.mu.Lock()
	limited := vfs.LimitedWriter{Left: a.bytesMax()} // A larger part would fill the disk, and be removed at once.
	a.mu.Unlock()
	err := vfs.WriteAtomic(vfs.WithReserve(a.opts.FS, a.opts.PartReserve), name, func(to io.Writer) error {
		limited.To = to
		return WritePart(&limited, s, func(fn func([]*raftpb.Entry) error) error { return a.entries(&part{Span: s}, fn) })
	})
	if limited.Left < 0 {
		return part{}, errors.New("it is larger than the space of the history: raise --history-bytes, or lower --snapshot-bytes")
	}
	if err != nil {
		return part{}, err
	}
	p, err := a.describe(name)
	if err != nil {
		a.remove(name)
	}
	return p, err
}

// SkipTo lets the next part begin at a snapshot, such as one from another member. Older parts stay.
func (a *Archive) SkipTo(snapshot apply.Point) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if snapshot.Index >= a.last.Index {
		a.last = snapshot
	}
}

// Clear removes all parts and runs, and frees the state that was opened from them.
func (a *Archive) Clear() {
	a.mu.Lock()
	a.removeParts(0, len(a.parts))
	a.mu.Unlock()
	a.shrinkIndexTo(0)
	a.releaseOpened()
}

// RemoveStrays removes the files that belong to no part or run, such as those that could not be removed before, and the
// runs from before a Forget. Do not call it beside Add.
func (a *Archive) RemoveStrays(ctx context.Context) error {
	a.UpdateIndex(ctx)
	a.keys.mu.Lock()
	defer a.keys.mu.Unlock()
	a.znodes.mu.Lock()
	defer a.znodes.mu.Unlock()
	names, err := a.opts.FS.ReadDir(a.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	isUsed := map[string]bool{}
	for _, r := range slices.Concat(a.keys.runs, a.znodes.runs) {
		isUsed[r.name] = true
	}
	for i := range a.parts {
		isUsed[a.parts[i].name] = true
	}
	for _, name := range slices.DeleteFunc(names, isForeign) {
		if name = path.Join(a.dir, name); !isUsed[name] {
			err = errors.Join(err, a.opts.FS.Remove(name))
		}
	}
	return errors.Join(err, a.opts.FS.SyncDir(a.dir))
}

// Since returns the time from which on every moment can be opened, in milliseconds since the epoch, and the size of the
// archive. Parts before a gap do not count for the time. It is 0 if no log is kept.
func (a *Archive) Since() (ms, bytes int64) {
	if a.opts.Age == 0 {
		return 0, 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	from := a.last
	for _, p := range slices.Backward(a.parts) {
		if p.To.Index == from.Index {
			from = p.From
		}
	}
	return from.TimeMS, bytesOf(a.parts) + a.indexBytes()
}

// remove removes a file. If that fails, the next start tries again.
func (a *Archive) remove(name string) {
	if err := a.opts.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.opts.Logger.Warn("a file of the archive cannot be removed", "file", name, "error", err)
	}
}
