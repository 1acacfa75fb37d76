package recipes

import (
	"context"
	"fmt"
)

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

// Guarded is like [Queue.Guarded].
func (q *PriorityQueue) Guarded(hold *Hold) *PriorityQueue {
	return &PriorityQueue{*q.queue.Guarded(hold)}
}

// Put adds an item with a priority from 0 to 999. After [ErrUnknownOutcome], the item may be in the queue.
func (q *PriorityQueue) Put(ctx context.Context, value []byte, priority int) error {
	if err := q.checkPriority(priority); err != nil {
		return err
	}
	return q.queue.put(ctx, value, priority)
}

// PutOnce is like [Queue.PutOnce], with a priority from 0 to 999.
func (q *PriorityQueue) PutOnce(ctx context.Context, key string, value []byte, priority int) error {
	if err := q.checkPriority(priority); err != nil {
		return err
	}
	return q.queue.putOnce(ctx, key, value, priority)
}

// Len is like [Queue.Len].
func (q *PriorityQueue) Len(ctx context.Context) (int, error) { return q.queue.Len(ctx) }

// Take is like [Queue.Take].
func (q *PriorityQueue) Take(ctx context.Context) (*Item, error) { return q.queue.Take(ctx) }

// TryTake is like [Queue.TryTake].
func (q *PriorityQueue) TryTake(ctx context.Context) (*Item, error) { return q.queue.TryTake(ctx) }

func (q *PriorityQueue) checkPriority(priority int) error {
	if priority < 0 || priority > priorityMax {
		return q.queue.recipe.wrap("put into", fmt.Errorf("the priority is %d: it must be from 0 to %d", priority, priorityMax))
	}
	return nil
}
