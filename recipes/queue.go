package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

// Put adds an item. After [ErrUnknownOutcome], the item may be in the queue.
func (q *Queue) Put(ctx context.Context, value []byte) error { return q.put(ctx, value, noPriority) }

// Take waits for the first item that nobody has claimed, and claims it. ctx limits only the wait. The caller must call
// Done or Release of the item.
func (q *Queue) Take(ctx context.Context) (*Item, error) {
	item := &Item{}
	h, err := q.recipe.acquire(ctx, "take from", func(ctx context.Context, lease store.Lease) (leasedEntry, error) {
		return q.claimNext(ctx, lease, item)
	})
	if err != nil {
		return nil, err
	}
	item.claim = h
	return item, nil
}

// PriorityQueue is like a [Queue], but hands out items with a lower priority number first.
//
// Its counterparts are kazoo's LockingQueue, Curator's DistributedPriorityQueue, and the producers of etcd's
// recipes.PriorityQueue.
type PriorityQueue struct{ queue Queue }

// priorityMax is the highest number that all layouts can store.
const priorityMax = 999

// PriorityQueue returns the priority queue with a name. It does no I/O.
func (c *Client) PriorityQueue(name string) *PriorityQueue {
	return &PriorityQueue{Queue{c.recipe(name)}}
}

// Put adds an item with a priority from 0 to 999. After [ErrUnknownOutcome], the item may be in the queue.
func (q *PriorityQueue) Put(ctx context.Context, value []byte, priority int) error {
	if priority < 0 || priority > priorityMax {
		return q.queue.recipe.wrap("put into", fmt.Errorf("the priority is %d: it must be from 0 to %d", priority, priorityMax))
	}
	return q.queue.put(ctx, value, priority)
}

// Take is like [Queue.Take].
func (q *PriorityQueue) Take(ctx context.Context) (*Item, error) { return q.queue.Take(ctx) }

func (q *Queue) put(ctx context.Context, value []byte, priority int) error {
	c := q.recipe.client
	if c.layout.framesItems {
		value = frameItems([][]byte{value})
	}
	return q.recipe.do(ctx, "put into", func(ctx context.Context) error {
		for {
			path := q.recipe.path + c.layout.itemFolder + "/" + c.layout.itemName(priority)
			err := c.store.Commit(ctx, store.Op{Kind: store.Create, Path: path, Value: value, Sequential: c.layout.isZooKeeper})
			// On etcd, another producer may have chosen the same name.
			if c.layout.isZooKeeper || !errors.Is(err, store.ErrConflict) {
				return err
			}
		}
	})
}

// claimNext waits until it has claimed an item, which it describes in item.
func (q *Queue) claimNext(ctx context.Context, lease store.Lease, item *Item) (leasedEntry, error) {
	c := q.recipe.client
	for backoff := c.backoff(); ; {
		names, waiters, err := q.unclaimed(ctx)
		if err != nil {
			return leasedEntry{}, err
		}
		for _, name := range names[:min(len(names), claimAttemptsMax)] {
			if claim, err := q.claim(ctx, lease, name, item); !errors.Is(err, store.ErrConflict) {
				return claim, err
			}
		}
		if len(names) > 0 {
			err = backoff.Wait(ctx) // Other consumers were faster.
		} else {
			backoff.Reset()
			err = runUntilFirst(ctx, waiters)
		}
		if err != nil {
			return leasedEntry{}, err
		}
	}
}

// claimAttemptsMax is how many items a consumer tries before it reads the list again.
const claimAttemptsMax = 16

// unclaimed returns the names of the items without a claim in their order, and waiters for changes of both.
func (q *Queue) unclaimed(ctx context.Context) ([]string, []store.Waiter, error) {
	c := q.recipe.client
	items, itemsWaiter, err := c.store.List(ctx, q.recipe.path+c.layout.itemFolder)
	if err != nil {
		return nil, nil, err
	}
	claims, claimsWaiter, err := c.store.List(ctx, q.recipe.path+c.layout.claimFolder)
	if err != nil {
		return nil, nil, err
	}
	claimed := make(map[string]bool, len(claims))
	for _, claim := range claims {
		claimed[claim.Name] = true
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
	names := make([]string, len(free))
	for i := range free {
		names[i] = free[i].Name
	}
	return names, []store.Waiter{itemsWaiter, claimsWaiter}, nil
}

// claim claims one item. It returns store.ErrConflict if the item is claimed or gone.
func (q *Queue) claim(ctx context.Context, lease store.Lease, name string, item *Item) (leasedEntry, error) {
	c := q.recipe.client
	path := q.recipe.path + c.layout.itemFolder + "/" + name
	entry, _, err := c.store.Get(ctx, path)
	if err != nil || !entry.Exists() {
		return leasedEntry{}, cmp.Or(err, store.ErrConflict)
	}
	item.Value, item.done = entry.Value, store.Op{Kind: store.Delete, Path: path, Was: entry, NameRecurs: true}
	if values := unframeItems(entry.Value); c.layout.framesItems && len(values) > 0 {
		if item.Value = values[0]; len(values) > 1 {
			item.done.Kind, item.done.Value = store.Update, frameItems(values[1:])
		}
	}
	claim := store.Op{Path: q.recipe.path + c.layout.claimFolder + "/" + name, Value: []byte(c.settings.identity)}
	return c.create(ctx, lease, claim, store.Op{Kind: store.Check, Path: path, Was: entry})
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
