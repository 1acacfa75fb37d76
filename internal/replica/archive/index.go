package archive

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// index has the changes of the znodes, or of the plain keys, by name (docs/adr/0039).
//
// # Invariants
//
//   - The runs and the batch have every change from the first run up to the cursor. Deltas lead back from the present,
//     so whatever is older than a gap is useless, and is removed.
//   - The member keeps the versions after the cursor in memory: see Archive.Indexed.
//   - It is a cache. Without it, a replay answers.
type index struct {
	a    *Archive
	node bool
	// seq is that of the cursor, and bytes the size of the runs.
	seq   atomic.Uint64
	bytes atomic.Int64

	mu        sync.Mutex // Lock order: mu, then the store or Archive.mu.
	cursor    state.DeltaCursor
	runs      []run // the oldest first
	batch     batch
	batchFrom uint64
	pace      pace
	// backlogEnd is the last change that was in memory when the index began. Those are no flood, however many.
	backlogEnd uint64
}

// suffix ends the names of the runs. Releases without an index take them for unfinished parts and remove them, so no
// forgotten value can stay in one.
func (x *index) suffix() string {
	if x.node {
		return partSuffix + ".znode-index-part"
	}
	return partSuffix + ".key-index-part"
}

// open takes the runs among the files of the archive, and returns the other files. Runs after the newest snapshot are
// written again from the log: their entries may not have reached this disk.
func (x *index) open(names []string) (others []string) {
	o := &x.a.opts
	if x.seq.Store(math.MaxUint64); !x.a.hasIndex() {
		return names
	}
	o.Read(x.restartLocked)
	for _, name := range names {
		r, err := run{}, errNotRun
		if strings.HasSuffix(name, x.suffix()) {
			r, err = describeRun(o.FS, path.Join(x.a.dir, name))
		}
		if err != nil || r.Cluster != o.Cluster || r.HistoryEnd != x.cursor.HistoryEnd || r.To > x.a.last.Change {
			others = append(others, name)
			continue
		}
		if r.From != x.batchFrom {
			x.dropLocked(len(x.runs))
		}
		x.appendLocked(r)
		x.cursor.Seq, x.batchFrom = r.To, r.To
	}
	x.seq.Store(x.cursor.Seq)
	return others
}

// restartLocked moves the cursor to the beginning of the history in memory. The caller drops the runs.
func (x *index) restartLocked(v state.View) {
	x.cursor = v.FirstDelta(x.node)
	x.batch, x.batchFrom, x.backlogEnd = batch{}, x.cursor.Seq, v.Seq()
}

// catchUp adds the changes that the member has applied before the call.
func (x *index) catchUp(ctx context.Context) {
	var head uint64
	x.a.opts.Read(func(v state.View) { head = v.Seq() })
	var breaks clock.Breaks
	for more := true; more; {
		had := x.bytes.Load()
		if more = x.step(head) && ctx.Err() == nil; x.bytes.Load() > had {
			x.a.trimIndex()
		}
		breaks.MaybeTake()
	}
}

// step adds some changes, and reports whether there are more up to head.
func (x *index) step(head uint64) (more bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	continues, isFlood := true, false
	x.a.opts.Read(func(v state.View) {
		if continues = x.cursor.Continues(v); !continues {
			x.restartLocked(v)
		}
		if isFlood = !x.pace.allows(v.Time()); isFlood {
			x.cursor.Seq, x.batch, x.batchFrom = v.Seq(), batch{}, v.Seq()
		} else {
			had, isNew := x.batch, x.cursor.Seq >= x.backlogEnd
			if x.cursor.Step(v, x.batch.add); isNew {
				x.pace.add(len(x.batch.order)-len(had.order), len(x.batch.data)-len(had.data))
			}
		}
		x.seq.Store(x.cursor.Seq)
		more = x.cursor.Seq < min(head, v.Seq())
	})
	if isFlood && len(x.runs) > 0 {
		x.a.opts.Logger.Info("the index of the history gives way to many writes: reads of earlier moments are slower")
	}
	if !continues || isFlood {
		x.dropLocked(len(x.runs))
	}
	if len(x.batch.data) >= runBytes {
		x.flushLocked()
	}
	return more
}

// flush writes the batch, and frees its memory.
func (x *index) flush() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.batch.data) > 0 {
		x.flushLocked()
	}
	x.batch = batch{}
}

// flushLocked writes the batch as a run. If that fails, the index begins after it.
func (x *index) flushLocked() {
	r, err := x.writeLocked()
	if err == nil {
		x.appendLocked(r)
	} else {
		x.dropLocked(len(x.runs))
	}
	if err != nil && !vfs.IsNoSpace(err) {
		x.a.opts.Logger.Warn("the index of the history cannot be written, so reads of the past are slower: check the disk", "error", err)
	}
	x.batch, x.batchFrom = batch{x.batch.data[:0], x.batch.order[:0]}, x.cursor.Seq
}

func (x *index) writeLocked() (run, error) {
	o := &x.a.opts
	h := runHeader{Format: runFormat, Cluster: o.Cluster, HistoryEnd: x.cursor.HistoryEnd, From: x.batchFrom, To: x.cursor.Seq}
	name := path.Join(x.a.dir, fmt.Sprintf("%016x%s", h.To, x.suffix()))
	if err := vfs.MakeFolder(o.FS, x.a.dir); err != nil {
		return run{}, err
	}
	if err := vfs.WriteAtomic(vfs.WithReserve(o.FS, o.IndexReserve), name, func(to io.Writer) error {
		out := bufio.NewWriterSize(to, 16*runFrameBytes)
		return cmp.Or(x.batch.write(out, h), out.Flush())
	}); err != nil {
		return run{}, err
	}
	return describeRun(o.FS, name)
}

func (x *index) appendLocked(r run) {
	x.runs = append(x.runs, r)
	x.bytes.Add(r.bytes)
}

// dropUntil removes the runs that end at a change or before.
func (x *index) dropUntil(seq uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	n := 0
	for n < len(x.runs) && x.runs[n].To <= seq {
		n++
	}
	x.dropLocked(n)
}

// dropOldest removes the oldest run, if there is one.
func (x *index) dropOldest() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.dropLocked(min(1, len(x.runs)))
}

// dropLocked removes the n oldest runs.
func (x *index) dropLocked(n int) {
	for _, r := range x.runs[:n] {
		x.a.remove(r.name)
		x.bytes.Add(-r.bytes)
	}
	x.runs = slices.Delete(x.runs, 0, n)
}

// beginExcerpt returns an Excerpt that has got the batch, and the runs that it may still need. oldest is where the
// history on disk begins. The Excerpt is nil if the index cannot answer.
func (x *index) beginExcerpt(q state.ExcerptQuery, oldest uint64) (e state.Excerpt, runs []run) {
	x.mu.Lock()
	defer x.mu.Unlock()
	from := x.batchFrom
	if len(x.runs) > 0 {
		from = x.runs[0].From
	}
	if oldest < from && q.Seq <= from { // A replay goes back further.
		return nil, nil
	}
	x.a.opts.Read(func(v state.View) {
		if x.cursor.Continues(v) && max(q.Seq, oldest) <= x.cursor.Seq {
			e = state.NewExcerpt(v, q, max(from, oldest), x.cursor.Seq)
		}
	})
	if e == nil || !x.batch.search(q.Name, e.Add) {
		return e, nil
	}
	return e, slices.Clone(x.runs)
}
