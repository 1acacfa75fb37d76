package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Queue hands out items in the order in which they were put. A consumer claims an item, works on it, and then deletes
// it. If the consumer fails before that, another one gets the item. So delivery is at least once: two
// consumers may work on one item, but only one can delete it.
//
// Each Take reads the names of all items, so keep a queue below some thousand items.
//
// Its counterparts are kazoo's LockingQueue, and Curator's DistributedQueue whose lock path is the name followed by
// "-locks". Producers may use etcd's recipes.Queue. Consumers may not, because it knows no claims.
type Queue struct{ recipe recipe }

// Queue returns the queue with a name. It does no I/O.
func (c *Client) Queue(name string) *Queue { return &Queue{c.recipe(name)} }

// Guarded returns the same queue, with writes that succeed only while a hold of the same client lasts. See the
// package's section on guarded writes. The guard also covers Take, and Done and ReleaseAfter of its items.
func (q *Queue) Guarded(hold *Hold) *Queue { return &Queue{q.recipe.guarded(hold)} }

// Len returns the number of items that are not done, including claimed and delayed ones. It reads the names of all. A
// batch from Curator's putMulti counts as one.
func (q *Queue) Len(ctx context.Context) (n int, _ error) {
	c := q.recipe.client
	err := q.recipe.do(ctx, "count the items of", func(ctx context.Context) error {
		entries, _, err := c.store.List(ctx, q.recipe.path+c.layout.itemFolder)
		for _, entry := range entries {
			if _, isItem := c.layout.itemPriority(entry.Name); isItem {
				n++
			}
		}
		return err
	})
	return n, err
}

// Take waits for the first item that nobody has claimed, and claims it. ctx limits only the wait. The caller must call
// Done or Release of the item.
func (q *Queue) Take(ctx context.Context) (*Item, error) { return q.take(ctx, runUntilFirst) }

// TryTake is like Take, but returns [ErrEmpty] instead of waiting for an item. It still waits for the servers.
func (q *Queue) TryTake(ctx context.Context) (*Item, error) {
	return q.take(ctx, func(context.Context, []store.Waiter) error { return ErrEmpty })
}

// idleFunc is what a consumer does if no item is ready. The waiters return when one may be.
type idleFunc func(context.Context, []store.Waiter) error

func (q *Queue) take(ctx context.Context, idle idleFunc) (*Item, error) {
	item := &Item{}
	h, err := q.recipe.acquire(ctx, "take from", func(ctx context.Context, lease store.Lease) (leasedEntry, error) {
		return q.claimNext(ctx, lease, item, idle)
	})
	if err != nil {
		return nil, err
	}
	item.claim = h
	return item, nil
}

// claimNext waits until it has claimed an item, which it describes in item.
func (q *Queue) claimNext(ctx context.Context, lease store.Lease, item *Item, idle idleFunc) (leasedEntry, error) {
	c := q.recipe.client
	for backoff := c.backoff(); ; {
		free, waiters, err := q.unclaimed(ctx)
		if err := cmp.Or(err, q.recipe.guardErr()); err != nil {
			return leasedEntry{}, err
		}
		for _, listed := range free[:min(len(free), claimAttemptsMax)] {
			claim, err := q.claim(ctx, lease, listed, item)
			if err == nil {
				return claim, q.checkDelay(ctx, listed.Name)
			}
			if !errors.Is(err, store.ErrConflict) {
				return claim, err
			}
		}
		if len(free) > 0 {
			err = backoff.Wait(ctx) // Other consumers were faster.
		} else {
			backoff.Reset()
			err = idle(ctx, append(waiters, q.recipe.guardWaiters()...))
		}
		if err != nil {
			return leasedEntry{}, err
		}
	}
}

// claimAttemptsMax is how many items a consumer tries before it reads the list again.
const claimAttemptsMax = 16

// unclaimed returns the items without a claim in their order, and waiters for changes of both.
func (q *Queue) unclaimed(ctx context.Context) ([]store.Entry, []store.Waiter, error) {
	c := q.recipe.client
	items, itemsWaiter, err := c.store.List(ctx, q.recipe.path+c.layout.itemFolder)
	if err != nil {
		return nil, nil, err
	}
	claimed, claimsWaiter, err := q.claimed(ctx, items)
	if err != nil {
		return nil, nil, err
	}
	type candidate struct {
		store.Entry
		priority string
	}
	var free []candidate
	for _, entry := range items {
		if priority, ok := c.layout.itemPriority(entry.Name); ok && !claimed[entry.Name] {
			free = append(free, candidate{entry, priority})
		}
	}
	slices.SortFunc(free, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.priority, b.priority), cmp.Compare(a.Created, b.Created), cmp.Compare(a.Name, b.Name))
	})
	entries := make([]store.Entry, len(free))
	for i := range free {
		entries[i] = free[i].Entry
	}
	return entries, []store.Waiter{itemsWaiter, claimsWaiter}, nil
}

// claimed returns the names of the items that are claimed or delayed. The waiter also returns when a delay is over.
func (q *Queue) claimed(ctx context.Context, items []store.Entry) (map[string]bool, store.Waiter, error) {
	c, folder := q.recipe.client, q.recipe.path+q.recipe.client.layout.claimFolder
	claims, wait, err := c.store.List(ctx, folder)
	if err != nil {
		return nil, nil, err
	}
	names, err := c.liveClaims(ctx, folder, claims, items)
	if err != nil {
		return nil, nil, err
	}
	delays, over := findMarkers(claims)
	for _, delay := range over[:min(len(over), sweepMax)] {
		_ = c.sweep(ctx, folder, delay) // Another consumer was faster, or the next one tries again.
	}
	if len(delays) == 0 {
		return names, wait, nil
	}
	for _, delay := range delays {
		names[delay.subject] = true
	}
	first := slices.MinFunc(delays, func(a, b marker) int { return a.until.Compare(b.until) })
	return names, func(ctx context.Context) error {
		waiting, cancel := context.WithDeadline(ctx, first.until)
		defer cancel()
		_ = wait(waiting) // The error is that of the context.
		return ctx.Err()
	}, nil
}

// liveClaims returns the names of the claims, and deletes those that are older than their item. etcd's PriorityQueue
// uses the name of a finished item again, and the last claim would hide the new one.
func (c *Client) liveClaims(ctx context.Context, folder string, claims, items []store.Entry) (map[string]bool, error) {
	created, names := make(map[string]int64, len(items)), make(map[string]bool, len(claims))
	for _, item := range items {
		created[item.Name] = item.Created
	}
	for _, claim := range claims {
		if claim.Created == 0 || claim.Created >= created[claim.Name] {
			names[claim.Name] = true
			continue
		}
		claim.Revision = claim.Created // It is written only once.
		err := c.store.Commit(ctx, store.Op{Kind: store.Delete, Path: folder + "/" + claim.Name, Was: claim})
		if err != nil && !errors.Is(err, store.ErrConflict) {
			return nil, err
		}
	}
	return names, nil
}

// claim claims one item. It returns store.ErrConflict if the item is claimed, gone or replaced.
func (q *Queue) claim(ctx context.Context, lease store.Lease, listed store.Entry, item *Item) (leasedEntry, error) {
	c, name := q.recipe.client, listed.Name
	path := q.recipe.path + c.layout.itemFolder + "/" + name
	entry, _, err := c.store.Get(ctx, path)
	if err != nil || !entry.Exists() || listed.Created != 0 && listed.Created != entry.Created {
		return leasedEntry{}, cmp.Or(err, store.ErrConflict)
	}
	item.Value, item.done = entry.Value, store.Op{Kind: store.Delete, Path: path, Was: entry, NameRecurs: true}
	if values := unframeItems(entry.Value); c.layout.framesItems && len(values) > 0 {
		if item.Value = values[0]; len(values) > 1 {
			item.done.Kind, item.done.Value = store.Update, frameItems(values[1:])
		}
	}
	claim := store.Op{Path: q.recipe.path + c.layout.claimFolder + "/" + name, Value: []byte(c.settings.identity)}
	own, err := c.create(ctx, lease, claim, q.recipe.withGuard(store.Op{Kind: store.Check, Path: path, Was: entry})...)
	return own, q.recipe.blameGuard(ctx, err)
}

// checkDelay returns store.ErrConflict if another consumer has taken and delayed an item between this one's list and
// its claim.
func (q *Queue) checkDelay(ctx context.Context, name string) error {
	claims, _, err := q.recipe.client.store.List(ctx, q.recipe.path+q.recipe.client.layout.claimFolder)
	if delays, _ := findMarkers(claims); slices.ContainsFunc(delays, func(m marker) bool { return m.subject == name }) {
		return store.ErrConflict
	}
	return err
}

// runUntilFirst waits until one of the waiters returns.
func runUntilFirst(ctx context.Context, waiters []store.Waiter) error {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	var all sync.WaitGroup
	for _, wait := range waiters {
		all.Go(func() {
			_ = wait(waiting) // The error is that of the context.
			cancel()
		})
	}
	all.Wait()
	return ctx.Err()
}
