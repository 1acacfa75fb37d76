package recipes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Barrier makes clients wait until somebody removes it. It stays when the client that has set it ends.
//
// Its counterparts are Curator's DistributedBarrier, kazoo's Barrier, and etcd's recipes.Barrier.
type Barrier struct{ recipe recipe }

// Barrier returns the barrier with a name. It does no I/O.
func (c *Client) Barrier(name string) *Barrier { return &Barrier{c.recipe(name)} }

// Set sets the barrier, unless it is set. After [ErrUnknownOutcome], it may have been set and removed again.
func (b *Barrier) Set(ctx context.Context) error {
	return b.recipe.do(ctx, "set", func(ctx context.Context) error { return b.recipe.client.ensure(ctx, b.recipe.path) })
}

// Remove removes the barrier if it is set.
func (b *Barrier) Remove(ctx context.Context) error {
	return b.recipe.do(ctx, "remove", func(ctx context.Context) error { return b.recipe.client.remove(ctx, b.recipe.path) })
}

// Wait returns when the barrier is not set, or when it was removed and set again.
func (b *Barrier) Wait(ctx context.Context) error {
	return b.recipe.do(ctx, "wait at", func(ctx context.Context) error {
		return b.recipe.client.awaitDeletion(ctx, b.recipe.path, 0)
	})
}

// DoubleBarrier lets a number of participants begin together, and end together. Use a new name for each round.
//
// Its counterparts are Curator's DistributedDoubleBarrier, kazoo's DoubleBarrier, and etcd's recipes.DoubleBarrier.
type DoubleBarrier struct {
	recipe recipe
	count  int
}

// readyName is the entry below a double barrier that says that all have entered.
const readyName = "ready"

// DoubleBarrier returns the double barrier with a name for count participants. It does no I/O.
func (c *Client) DoubleBarrier(name string, count int) *DoubleBarrier {
	b := &DoubleBarrier{c.recipe(name), count}
	if count < 1 {
		b.recipe.invalid = fmt.Errorf("the double barrier %s has %d participants: it needs at least 1", name, count)
	}
	return b
}

// Enter waits until all participants have entered. ctx limits only the wait. The caller must call Leave.
func (b *DoubleBarrier) Enter(ctx context.Context) (*Participant, error) {
	h, err := b.recipe.acquire(ctx, "enter", b.enter)
	if err != nil {
		return nil, err
	}
	return &Participant{b, h}, nil
}

// enter keeps its lease when an answer is lost. The others may have counted its entry, and would leave without it.
func (b *DoubleBarrier) enter(ctx context.Context, lease store.Lease) (own leasedEntry, err error) {
	for backoff := b.recipe.client.backoff(); ; {
		own, err = b.enterOnce(ctx, lease)
		if !errors.Is(err, ErrUnknownOutcome) || backoff.Wait(ctx) != nil {
			return own, err
		}
	}
}

func (b *DoubleBarrier) enterOnce(ctx context.Context, lease store.Lease) (own leasedEntry, err error) {
	c, ready := b.recipe.client, b.recipe.path+"/"+readyName
	own.path = b.folder() + "/" + lease.ID()
	if own.Entry, _, err = c.store.Get(ctx, own.path); err == nil && !own.Exists() {
		own, err = c.create(ctx, lease, store.Op{Path: own.path, Value: []byte(c.settings.identity), Container: c.layout.containers})
	}
	if err != nil {
		return own, err
	}
	entered, err := b.participants(ctx)
	if err != nil {
		return own, err
	}
	if len(entered) >= b.count {
		return own, c.ensure(ctx, ready)
	}
	return own, c.awaitEntry(ctx, ready, store.Entry.Exists)
}

func (b *DoubleBarrier) folder() string {
	return b.recipe.path + b.recipe.client.layout.participantFolder
}

// participants returns the entries of those who have entered, in the order of the counterparts: by age on etcd,
// and by name on ZooKeeper. With another order, two participants could each wait for the other to leave.
func (b *DoubleBarrier) participants(ctx context.Context) ([]store.Entry, error) {
	entries, _, err := b.recipe.client.store.List(ctx, b.folder())
	slices.SortFunc(entries, func(a, b store.Entry) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.Name, b.Name))
	})
	return slices.DeleteFunc(entries, func(entry store.Entry) bool { return entry.Name == readyName }), err
}

// Participant is a client between Enter and Leave of a [DoubleBarrier].
type Participant struct {
	barrier *DoubleBarrier
	hold    *Hold
}

// Context returns a context that ends before the other participants can leave without this one. It is like
// [Hold.Context].
func (p *Participant) Context() context.Context { return p.hold.Context() }

// Leave waits until all participants have left or failed. It returns [ErrLost] at once if the others may have left
// without this one. If ctx ends, the participant has left, but Leave does not wait for the others. So do not
// pass the participant's own context.
func (p *Participant) Leave(ctx context.Context) error {
	if err := context.Cause(p.Context()); errors.Is(err, ErrLost) {
		return err
	}
	b := p.barrier
	defer p.hold.end(ErrReleased)
	return b.recipe.do(ctx, "leave", func(ctx context.Context) error {
		for {
			all, err := b.participants(ctx)
			if err != nil {
				return err
			}
			if len(all) == 0 {
				return b.recipe.client.remove(ctx, b.recipe.path+"/"+readyName)
			}
			// The first participant goes last. Curator and kazoo wait for it, and for no other.
			awaited := all[0]
			if awaited.Name == p.hold.entry.Name && len(all) > 1 {
				awaited = all[len(all)-1]
			} else {
				p.hold.end(ErrReleased) // It deletes the entry.
			}
			if err := b.recipe.client.awaitDeletion(ctx, b.folder()+"/"+awaited.Name, awaited.Created); err != nil {
				return err
			}
		}
	})
}
