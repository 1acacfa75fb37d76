package recipes

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Semaphore is a lock with a limited number of holders. Contenders get a permit in the order in which they came.
//
// Its counterparts are Curator's InterProcessSemaphoreV2 and kazoo's Semaphore. etcd's client has none.
type Semaphore struct {
	recipe recipe
	limit  int
}

// Semaphore returns the semaphore with a name and a number of permits. It does no I/O. All clients must give the same
// limit. Only the layout [Kazoo] stores the limit, and refuses another one.
func (c *Client) Semaphore(name string, limit int) *Semaphore {
	s := &Semaphore{c.recipe(name), limit}
	if limit < 1 {
		s.recipe.invalid = fmt.Errorf("the limit of the semaphore %s is %d: it must be at least 1", name, limit)
	}
	return s
}

// Acquire waits until it holds a permit. ctx limits only the wait. The caller must release the hold.
func (s *Semaphore) Acquire(ctx context.Context) (*Hold, error) {
	return s.recipe.acquire(ctx, "acquire", func(ctx context.Context, lease store.Lease) (lock leasedEntry, err error) {
		if lock, err = s.lock(ctx, lease); err != nil {
			return lock, err
		}
		if err := s.awaitPermits(ctx, func(taken int) bool { return taken < s.limit }); err != nil {
			return lock, err
		}
		return s.takePermit(ctx, lease, lock)
	})
}

// TryAcquire is like Acquire, but returns [ErrLocked] instead of waiting when all permits are taken. It still waits for
// the servers, and for earlier contenders to take a permit that is free.
func (s *Semaphore) TryAcquire(ctx context.Context) (*Hold, error) {
	return s.recipe.acquire(ctx, "acquire", func(ctx context.Context, lease store.Lease) (lock leasedEntry, err error) {
		if err := s.checkFree(ctx); err != nil {
			return lock, err
		}
		if lock, err = s.lockUnlessFull(ctx, lease); err != nil {
			return lock, err
		}
		if err := s.checkFree(ctx); err != nil {
			return lock, err
		}
		return s.takePermit(ctx, lease, lock)
	})
}

// lock takes the semaphore's lock, whose holder gets the next permit.
func (s *Semaphore) lock(ctx context.Context, lease store.Lease) (leasedEntry, error) {
	if err := s.checkLimit(ctx); err != nil {
		return leasedEntry{}, err
	}
	queue := s.recipe.lockAttempt(s.recipe.client.layout.mutex)
	queue.folder += s.recipe.client.layout.permitQueue
	lock, err := queue.acquire(ctx, lease)
	if err != nil {
		return leasedEntry{}, err
	}
	return lock, s.checkLayout(ctx)
}

// lockUnlessFull is like lock, but gives up with ErrLocked when all permits are taken. A try at the lock would not do:
// each contender holds it for a moment, also when many permits are free.
func (s *Semaphore) lockUnlessFull(ctx context.Context, lease store.Lease) (lock leasedEntry, _ error) {
	results := make(chan error, 2)
	_ = runUntilFirst(ctx, []store.Waiter{ // The first result has the error of ctx.
		func(ctx context.Context) (err error) {
			lock, err = s.lock(ctx, lease)
			results <- err
			return nil
		},
		func(ctx context.Context) error {
			results <- cmp.Or(s.awaitPermits(ctx, func(taken int) bool { return taken >= s.limit }), ErrLocked)
			return nil
		},
	})
	return lock, <-results
}

// checkFree returns ErrLocked if all permits are taken.
func (s *Semaphore) checkFree(ctx context.Context) error {
	permits, _, err := s.recipe.client.store.List(ctx, s.folder())
	if len(permits) >= s.limit {
		return ErrLocked
	}
	return err
}

// awaitPermits waits until the number of permits that are taken meets a condition.
func (s *Semaphore) awaitPermits(ctx context.Context, condition func(taken int) bool) error {
	for {
		permits, wait, err := s.recipe.client.store.List(ctx, s.folder())
		if err != nil || condition(len(permits)) {
			return err
		}
		if err := wait(ctx); err != nil {
			return err
		}
	}
}

func (s *Semaphore) folder() string { return s.recipe.path + s.recipe.client.layout.permitFolder }

// takePermit exchanges the semaphore's lock for a permit.
func (s *Semaphore) takePermit(ctx context.Context, lease store.Lease, lock leasedEntry) (leasedEntry, error) {
	c, folder := s.recipe.client, s.folder()
	permit := store.Op{
		Path: folder + "/" + c.layout.entryName(c.layout.permitName, lease), Value: []byte(c.settings.identity),
		Sequential: c.layout.permitNumbered, Container: c.layout.containers,
	}
	return c.create(ctx, lease, permit, store.Op{Kind: store.Delete, Path: lock.path, Was: lock.Entry})
}

// checkLimit stores the limit, or compares it with the stored one, if the layout has one.
func (s *Semaphore) checkLimit(ctx context.Context) error {
	c := s.recipe.client
	if !c.layout.storesLimit {
		return nil
	}
	entry, _, err := c.store.Get(ctx, s.recipe.path)
	if err != nil {
		return err
	}
	if !entry.Exists() {
		return c.store.Commit(ctx, store.Op{Kind: store.Create, Path: s.recipe.path, Value: formatDecimal(int64(s.limit))})
	}
	if stored, err := parseDecimal(entry.Value); err == nil && stored != int64(s.limit) {
		return fmt.Errorf("the semaphore has the limit %d, not %d", stored, s.limit)
	}
	return nil
}

// checkLayout looks for entries of another layout or recipe. kazoo has its permits directly below the semaphore, and
// the others have two folders there.
func (s *Semaphore) checkLayout(ctx context.Context) error {
	c := s.recipe.client
	entries, _, err := c.store.List(ctx, s.recipe.path)
	for _, entry := range entries {
		first, _, _ := strings.Cut(entry.Name, "/")
		if hasFolders := c.layout.permitFolder != ""; hasFolders != isSemaphoreFolder(first) {
			return fmt.Errorf("%w: %s is no part of this client's semaphore", ErrMixedLayouts, entry.Name)
		}
	}
	return err
}

func isSemaphoreFolder(name string) bool { return name == "locks" || name == "leases" }
