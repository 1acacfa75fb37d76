package host

import (
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"time"
)

// These constants set how much garbage may gather before Go collects it, as a percentage of the live heap (GOGC). The
// store is a large live heap that changes slowly:
//
//   - Go's default of 100 per cent would double its memory.
//   - A fixed amount would make collections more expensive with each key, because a collection walks all live data.
//
// So the garbage grows with the square root of the live heap: 90 MiB at 64 MiB, 202 at 320, 362 at 1 GiB. That is the
// best trade of memory for time (Kirisame et al., Optimal Heap Limits for Reducing Browser Memory Use, 2022).
// RunTrimmer returns it to the system when the member is idle.
//
// There is a maximum too: a heap that grows fast may be collected once with the setting from the collection before.
const (
	gcPercentMin  = 20
	gcPercentMax  = 200
	headroomBytes = 128 << 20
)

// gcPercent returns the setting for a live heap of this many bytes.
func gcPercent(live uint64) int {
	bytes := max(1, float64(live))
	return int(min(gcPercentMax, max(gcPercentMin, 100*math.Sqrt(bytes*headroomBytes)/bytes)))
}

// followHeap calls collected after each collection, with the size of the live heap in bytes. A finalizer is the only
// signal that Go gives for that.
func followHeap(collected func(live uint64)) {
	type sentinel struct{ _ [24]byte } // Smaller objects share a block with others, and live as long as those do.
	var again func(*sentinel)
	again = func(s *sentinel) {
		collected(uint64(heapBytes("/gc/heap/live:bytes")))
		runtime.SetFinalizer(s, again)
	}
	again(new(sentinel))
}

const (
	// largePagesMax limits the part of the heap that has large pages. A quarter of the usable memory is another limit.
	largePagesMax = 8 << 30
	// Go needs 1.2 MiB of tables for each GiB that is marked, and never frees them. So a member with little data marks
	// only largePagesSmallMax. It cannot mark more while it serves: the buffer of mark suspends garbage collection.
	largePagesSmallMax = 1 << 30
	smallHeapBytes     = 32 << 20
)

// A member whose collections are rareCollections apart saves no CPU by more headroom than gcPercentIdle.
const (
	rareCollections = 20 * time.Second
	gcPercentIdle   = 100
)

// TuneMemory sets the garbage collector and the page size for a process that runs one member. Call it once, at the
// start, with the folders of the member's snapshots and log. The environment variables GOGC and GOMEMLIMIT take
// precedence.
func TuneMemory(log *slog.Logger, folders ...string) {
	var stored int64
	for _, f := range folders {
		stored += folderBytes(f)
	}
	var large largePages
	marked := min(UsableMemory()/4, largePagesMax)
	if stored < smallHeapBytes {
		marked = min(marked, largePagesSmallMax)
	}
	large.mark(marked)
	debug.FreeOSMemory() // Marking large pages has used some heap.
	percent, given, last := 0, os.Getenv("GOGC") != "", time.Now()
	trims := forcedCollections()
	followHeap(func(live uint64) {
		p, since := gcPercent(live), time.Since(last)
		if now := forcedCollections(); now != trims { // RunTrimmer has found the member idle.
			trims, since = now, rareCollections
		}
		if since >= rareCollections {
			p = min(p, gcPercentIdle)
		}
		if p != percent && !given {
			percent = p
			debug.SetGCPercent(p)
		}
		large.follow(live, since)
		last = time.Now()
	})
	limitMemory(log)
}

// forcedCollections returns how many collections the process has asked for.
func forcedCollections() int64 { return heapBytes("/gc/cycles/forced:gc-cycles") }
