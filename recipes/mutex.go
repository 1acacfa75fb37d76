package recipes

import "context"

// Mutex is a lock with one holder at a time. Contenders get it in the order in which they came.
//
// Its counterparts are Curator's InterProcessMutex and LeaderSelector, kazoo's Lock, and etcd's concurrency.Mutex.
type Mutex struct{ recipe recipe }

// Mutex returns the lock with a name. It does no I/O.
func (c *Client) Mutex(name string) *Mutex { return &Mutex{c.recipe(name)} }

// Lock waits until it holds the lock. ctx limits only the wait. The caller must release the hold.
func (m *Mutex) Lock(ctx context.Context) (*Hold, error) {
	return m.recipe.lock(ctx, "lock", m.recipe.lockAttempt(m.recipe.client.layout.mutex))
}

// TryLock is like Lock, but returns [ErrLocked] instead of waiting for another holder. It still waits for the servers.
func (m *Mutex) TryLock(ctx context.Context) (*Hold, error) {
	return m.recipe.tryLock(ctx, "lock", m.recipe.client.layout.mutex)
}

// RWMutex is a lock with one writer or any number of readers. A reader waits for the writers that came before it, so
// writers do not starve.
//
// Its counterparts are Curator's InterProcessReadWriteLock, kazoo's ReadLock and WriteLock, and etcd's recipes.RWMutex.
type RWMutex struct{ recipe recipe }

// RWMutex returns the read-write lock with a name. It does no I/O.
func (c *Client) RWMutex(name string) *RWMutex { return &RWMutex{c.recipe(name)} }

// Lock waits until it is the only holder. ctx limits only the wait. The caller must release the hold.
func (m *RWMutex) Lock(ctx context.Context) (*Hold, error) {
	return m.recipe.lock(ctx, "lock", m.recipe.lockAttempt(m.recipe.client.layout.writer))
}

// RLock waits until it holds the lock for reading. ctx limits only the wait. The caller must release the hold.
func (m *RWMutex) RLock(ctx context.Context) (*Hold, error) {
	return m.recipe.lock(ctx, "read-lock", m.recipe.lockAttempt(m.recipe.client.layout.reader))
}

// TryLock is like Lock, but returns [ErrLocked] instead of waiting for another holder.
func (m *RWMutex) TryLock(ctx context.Context) (*Hold, error) {
	return m.recipe.tryLock(ctx, "lock", m.recipe.client.layout.writer)
}

// TryRLock is like RLock, but returns [ErrLocked] instead of waiting for a writer.
func (m *RWMutex) TryRLock(ctx context.Context) (*Hold, error) {
	return m.recipe.tryLock(ctx, "read-lock", m.recipe.client.layout.reader)
}

func (r recipe) tryLock(ctx context.Context, verb string, kind contenderKind) (*Hold, error) {
	attempt := r.lockAttempt(kind)
	attempt.noWait = true
	return r.lock(ctx, verb, attempt)
}

func (r recipe) lockAttempt(kind contenderKind) lockAttempt {
	return lockAttempt{client: r.client, folder: r.path, kind: kind, value: r.client.settings.identity}
}

func (r recipe) lock(ctx context.Context, verb string, attempt lockAttempt) (*Hold, error) {
	h, err := r.acquire(ctx, verb, attempt.acquire)
	if err == nil && !attempt.kind.shared {
		h.token = h.entry.Created
	}
	return h, err
}
