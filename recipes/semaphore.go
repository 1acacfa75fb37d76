package recipes

import (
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
	return s.recipe.acquire(ctx, "acquire", s.takePermit)
}

// takePermit takes the semaphore's lock, waits for a free permit, and exchanges the lock for it.
func (s *Semaphore) takePermit(ctx context.Context, lease store.Lease) (leasedEntry, error) {
	c, folder := s.recipe.client, s.recipe.path+s.recipe.client.layout.permitFolder
	if err := s.checkLimit(ctx); err != nil {
		return leasedEntry{}, err
	}
	queue := s.recipe.lockAttempt(c.layout.mutex)
	queue.folder += c.layout.permitQueue
	lock, err := queue.acquire(ctx, lease)
	if err != nil {
		return leasedEntry{}, err
	}
	if err := s.checkLayout(ctx); err != nil {
		return leasedEntry{}, err
	}
	for {
		permits, wait, err := c.store.List(ctx, folder)
		if err != nil {
			return leasedEntry{}, err
		}
		if len(permits) < s.limit {
			break
		}
		if err := wait(ctx); err != nil {
			return leasedEntry{}, err
		}
	}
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
		if hasFolders := c.layout.permitFolder != ""; hasFolders != isSemaphoreFolder(first) && first != keepName {
			return fmt.Errorf("%w: %s is no part of this client's semaphore", ErrMixedLayouts, entry.Name)
		}
	}
	return err
}

func isSemaphoreFolder(name string) bool { return name == "locks" || name == "leases" }
