package host

import (
	"context"
	"runtime/debug"
	"sync"
	"time"
)

// A member is idle if within idleInterval it has applied nothing and allocated less than idleBytes. A member that only
// answers reads is not idle: it would need the returned memory again at once.
const (
	idleInterval = 5 * time.Second
	idleBytes    = 16 << 20
)

// trimEntriesMin is the number of entries that must be applied before another trim is worth its time.
const trimEntriesMin = 1000

// RunTrimmer returns garbage to the system when the member has become idle, once after each period of work. Otherwise
// a heap that grew while data was loaded would keep its greatest size. applied returns the number of applied entries.
// RunTrimmer returns nil when ctx ends.
func RunTrimmer(ctx context.Context, applied func() uint64) error {
	ticker := time.NewTicker(idleInterval)
	defer ticker.Stop()
	t := trimmer{applied: applied(), allocated: allocatedBytes(), isFresh: true}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if t.due(applied(), allocatedBytes()) {
			debug.FreeOSMemory()
		}
	}
}

// trimmer decides when to return garbage to the system.
type trimmer struct {
	applied, allocated uint64 // at the last call of due
	trimmed            uint64 // applied at the last trim
	isFresh            bool   // the garbage of the start is still there
}

// due reports whether it is time for a trim. Call it after each idleInterval, with the entries applied and the bytes
// allocated since the start.
func (t *trimmer) due(applied, allocated uint64) bool {
	idle := applied == t.applied && allocated-t.allocated < idleBytes
	t.applied, t.allocated = applied, allocated
	if !idle || !t.isFresh && applied <= t.trimmed+trimEntriesMin {
		return false
	}
	t.trimmed, t.isFresh = applied, false
	return true
}

// allocatedBytes returns how much this process has allocated since it began, garbage included.
func allocatedBytes() uint64 { return uint64(heapBytes("/gc/heap/allocs:bytes")) }

// FreeMemory collects garbage and returns free memory to the system. That takes a whole collection. So a call that
// finds another one running waits for it and does no work of its own. All calls must pass the same mutex.
func FreeMemory(running *sync.Mutex) {
	if !running.TryLock() {
		running.Lock()
		running.Unlock() //lint:ignore SA2001 the wait is all that is wanted
		return
	}
	defer running.Unlock()
	debug.FreeOSMemory()
}
