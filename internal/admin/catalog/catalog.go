// Package catalog keeps the instances of all services of a member up to date, for lists, streams and DNS.
//
// # Idea
//
// Entries may be anywhere, so the first request walks over everything that has a session or lease. From then on the
// catalog reads the change log, and decodes only what has changed. It walks again only if the log is gone.
//
// # Invariants
//
//   - A list shows one state, which has everything that the member had applied before the request.
//   - The index has the entries of all users. A list has only those that its caller may read in that state.
//   - During a copy from a followed server, reads return state.Incomplete. Its end wakes all watchers.
//   - Lock order: the catalog, then the store.
//
// # Why not simpler
//
// An index in the state machine would make each write pay for decoding, also in clusters without services.
package catalog

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Catalog is safe for concurrent use.
type Catalog struct {
	options      Options
	started      chan struct{} // gets a token with each new index; Run takes it before it can drop that
	watcherCount atomic.Int64

	mu        sync.Mutex
	index     *index // nil while nobody uses the catalog
	usedAt    time.Time
	watchers  sets[string, *func()] // by label
	items     itemWatchers
	overviews map[string]*overviewSlot // by Overview.Viewer
	readers   []*Reader
	// These are from the last update. Their changes concern all lists.
	users   *state.Auth
	isStale bool
	copying struct{ znodes, keys bool }
}

// Store is the state of a member. admin.Data describes the methods.
type Store interface {
	Read(fn func(v state.View))
	PinView(seq uint64, stop func() bool) (release func())
	Follow(wake func()) (cancel func())
}

// Options are what New needs.
type Options struct {
	Store Store
	Roots services.Roots
}

const (
	// pollInterval is how often Run reads the change log, at least.
	pollInterval = 50 * time.Millisecond
	// While there are watchers, a write ends that wait. Run then pauses for pauseMin, or pauseFactor times as long as
	// it has worked, so that a busy cluster does not keep it busy too.
	pauseMin    = 500 * time.Microsecond
	pauseFactor = 4
	// idleTime is how long the index is kept after the last request.
	idleTime = 10 * time.Minute
)

// New returns a catalog. Lists work at once. Watches need Run.
func New(o Options) *Catalog {
	return &Catalog{
		options: o, started: make(chan struct{}, 1), watchers: sets[string, *func()]{}, overviews: map[string]*overviewSlot{},
		items: itemWatchers{byPrefix: sets[api.Name, *itemWatcher]{}, lengths: map[int]int{}},
	}
}

// Roots returns where entries count.
func (c *Catalog) Roots() services.Roots { return c.options.Roots }

// Run follows the changes while the catalog is in use, until ctx ends. It wakes all watchers when the result of isStale
// changes.
func (c *Catalog) Run(ctx context.Context, isStale func() bool) error {
	for {
		select {
		case <-c.started:
			c.follow(ctx, isStale)
		case <-ctx.Done():
			return nil
		}
	}
}

// follow polls until the index is dropped, or ctx ends.
func (c *Catalog) follow(ctx context.Context, isStale func() bool) {
	applied, pause := make(chan struct{}, 1), pauseMin
	defer c.options.Store.Follow(func() {
		if c.watcherCount.Load() > 0 {
			wait.Signal(applied)
		}
	})()
	for release := func() {}; release != nil; {
		var next func()
		if wait.Sleep(ctx, pause) && wait.SleepOrWake(ctx, clock.Real{}, pollInterval-pause, applied) {
			began := time.Now()
			next = c.poll(isStale())
			pause = min(max(pauseFactor*time.Since(began), pauseMin), pollInterval)
		}
		release()
		release = next
	}
}

// poll updates the index, and pins the log from there on, so that a compaction causes no walk. It returns nil if it has
// dropped the index.
func (c *Catalog) poll(isStale bool) (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watcherCount.Load() == 0 && len(c.readers) == 0 && time.Since(c.usedAt) > idleTime {
		c.index = nil
		clear(c.overviews)
		return nil
	}
	if c.isStale != isStale {
		c.isStale = isStale
		c.wakeAllLocked()
	}
	c.options.Store.Read(func(v state.View) {
		c.updateLocked(v)
		release = c.options.Store.PinView(v.Seq(), nil)
	})
	return release
}

// Watch returns a channel that gets a token when the list of a query may have changed. Call it before List.
func (c *Catalog) Watch(q Query) (changed <-chan struct{}, stop func()) {
	wake := make(chan struct{}, 1)
	return wake, c.OnChange(q, func() { wait.Signal(wake) })
}

// OnChange is Watch for a caller with many queries. wake must neither block nor call the catalog.
func (c *Catalog) OnChange(q Query, wake func()) (stop func()) {
	return c.addWatcher(func() { c.watchers.add(q.label, &wake) }, func() { c.watchers.remove(q.label, &wake) })
}

// addWatcher calls add, and later remove, with the lock.
func (c *Catalog) addWatcher(add, remove func()) (stop func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.useLocked()
	add()
	c.watcherCount.Add(1)
	return sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		remove()
		c.watcherCount.Add(-1)
		c.usedAt = time.Now()
	})
}

// useLocked builds the index if there is none.
func (c *Catalog) useLocked() {
	if c.usedAt = time.Now(); c.index == nil {
		c.index = newIndex(c.options.Roots, &c.items)
		c.started <- struct{}{}
		c.options.Store.Read(c.updateLocked) // A walk may miss what changes meanwhile. The next update finds it.
	}
}

// read brings the index to the newest view. It calls locked with the lock, and then unlocked in the same view.
func (c *Catalog) read(locked, unlocked func(v state.View)) {
	c.mu.Lock()
	c.useLocked()
	c.options.Store.Read(func(v state.View) {
		c.updateLocked(v)
		locked(v)
		c.mu.Unlock()
		unlocked(v)
	})
}

func (c *Catalog) updateLocked(v state.View) {
	wasPartial, wasCopying := c.index.partialFolders(), c.copying
	b := state.Browse(v, nil)
	c.copying.znodes, c.copying.keys = b.IsIncomplete(true), b.IsIncomplete(false)
	labels := c.index.update(v)
	for label := range labels {
		c.wakeLocked(label)
	}
	if len(labels) > 0 {
		c.wakeLocked(anyLabel)
	}
	if c.users != v.Auth() || c.copying != wasCopying || !slices.Equal(wasPartial, c.index.partialFolders()) {
		c.users = v.Auth()
		c.wakeAllLocked()
	}
}

func (c *Catalog) wakeAllLocked() {
	c.items.wakeAll()
	c.wakeLocked(anyLabel)
	for label := range c.watchers {
		c.wakeLocked(label)
	}
	for label := range c.index.byLabel {
		c.wakeLocked(label)
	}
}

func (c *Catalog) wakeLocked(label string) {
	c.index.invalidate(label)
	for _, r := range c.readers {
		r.noteLocked(label)
	}
	for wake := range c.watchers.of(label) {
		(*wake)()
	}
}
