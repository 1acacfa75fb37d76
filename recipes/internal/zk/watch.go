package zk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

const (
	// watchRecursive is the mode of addWatch for a znode and all below it. watchAny makes removeWatches remove all
	// kinds.
	watchRecursive = 1
	watchAny       = 3
	// readsMax is how many reads of one watch are under way at a time. Other requests of the client wait behind them.
	readsMax = 256
)

// entryWaiter waits until a znode no longer has a revision. The revision of a missing znode is 0.
func (c *conn) entryWaiter(at string, revision int64) store.Waiter {
	return c.waiter(at, func(ctx context.Context) (bool, error) {
		if revision == 0 {
			_, err := c.call(ctx, opExists, pathRecord(at).bool(true))
			return err != nil, unless(err, codeNoNode)
		}
		// Unlike exists, getData leaves no watch on a znode that is gone for ever.
		entry, err := c.awaitEntry(ctx, at, c.send(opGetData, pathRecord(at).bool(true)))
		return entry.Revision == revision, err
	})
}

// childrenWaiter waits until the children of a znode have changed after a zxid.
func (c *conn) childrenWaiter(folder string, zxid int64) store.Waiter {
	return c.waiter(folder, func(ctx context.Context) (bool, error) {
		_, changed, err := c.children(ctx, folder, true)
		return changed == zxid, unless(err, codeNoNode)
	})
}

// waiter waits for an event at a path. setWatch reports whether the znode is still as it was read.
func (c *conn) waiter(at string, setWatch func(context.Context) (unchanged bool, err error)) store.Waiter {
	return func(ctx context.Context) error {
		event := c.watch(at)
		unchanged, err := setWatch(ctx)
		if err != nil && !errors.Is(err, errDisconnected) && ctx.Err() == nil {
			return store.SleepUpTo(ctx, c.timeout/10) // The server refuses the watch, so the caller polls.
		}
		if !unchanged {
			c.fire(at) // No event may ever come that removes the channel.
			return ctx.Err()
		}
		select {
		case <-event:
		case <-c.ctx.Done():
		case <-ctx.Done():
		}
		return ctx.Err()
	}
}

// subscription collects the names of the children that have changed. The mutex of its connection guards changed.
type subscription struct {
	changed map[string]bool
	wake    chan struct{}
}

// Watch implements store.Store.
func (s *Store) Watch(ctx context.Context, folder string, apply func(store.Change)) error {
	connecting, cancel := context.WithTimeout(ctx, store.ConnectWait)
	defer cancel()
	c, err := s.contact.Await(connecting)
	if store.IsMisconfigured(err) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: %v", store.ErrNoContact, cmp.Or(s.ContactError(), err))
	}
	err = c.watchFolder(ctx, folder, apply)
	if errors.Is(err, errDisconnected) {
		return fmt.Errorf("%w: %v", store.ErrNoContact, context.Cause(c.ctx))
	}
	return err
}

func (c *conn) watchFolder(ctx context.Context, folder string, apply func(store.Change)) error {
	sub := c.subscribe(folder)
	defer c.unsubscribe(folder, sub)
	c.send(opSync, pathRecord(folder))
	if _, err := c.call(ctx, opAddWatch, pathRecord(folder).int32(watchRecursive)); err != nil {
		return err
	}
	names, _, err := c.children(ctx, folder, false)
	if err := unless(err, codeNoNode); err != nil {
		return err
	}
	for whole := true; ; whole = false {
		change, err := c.readAll(ctx, folder, names)
		if err != nil {
			return err
		}
		change.Whole = whole
		apply(change)
		select {
		case <-sub.wake:
			names = c.takeChanged(sub)
		case <-c.ctx.Done():
			return errDisconnected
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// readAll reads children of a folder. One that the client may not read counts as deleted.
func (c *conn) readAll(ctx context.Context, folder string, names []string) (change store.Change, _ error) {
	for batch := range slices.Chunk(names, readsMax) {
		requests := make([]*call, len(batch))
		for i, name := range batch {
			requests[i] = c.send(opGetData, pathRecord(path.Join(folder, name)).bool(false))
		}
		for i, name := range batch {
			entry, err := c.awaitEntry(ctx, name, requests[i])
			switch {
			case unless(err, codeNoAuth) != nil:
				return change, err
			case entry.Exists():
				change.Put = append(change.Put, entry)
			default:
				change.Deleted = append(change.Deleted, name)
			}
		}
	}
	return change, nil
}

func (c *conn) subscribe(folder string) *subscription {
	c.mu.Lock()
	defer c.mu.Unlock()
	sub := &subscription{changed: map[string]bool{}, wake: make(chan struct{}, 1)}
	c.subscriptions[folder] = append(c.subscriptions[folder], sub)
	return sub
}

// unsubscribe removes the server's watch together with the last subscription.
func (c *conn) unsubscribe(folder string, sub *subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subscriptions[folder] = slices.DeleteFunc(c.subscriptions[folder], func(s *subscription) bool { return s == sub })
	if len(c.subscriptions[folder]) == 0 {
		delete(c.subscriptions, folder)
		c.sendLocked(opRemoveWatches, pathRecord(folder).int32(watchAny))
		c.fireLocked(folder) // The request also removes one-time watches.
	}
}

func (c *conn) takeChanged(sub *subscription) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Collect(maps.Keys(sub.changed))
	clear(sub.changed)
	return names
}
