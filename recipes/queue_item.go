package recipes

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Item is an item of a queue that this client has claimed.
type Item struct {
	// Value is what the producer has put.
	Value []byte

	claim *Hold
	// done takes the item out of the queue.
	done store.Op

	// isDone is true after done has committed.
	isDone atomic.Bool

	// mu is held during a call of Done.
	mu sync.Mutex
	// maybeDone is true after a commit whose outcome is unknown.
	maybeDone bool
}

// ID identifies the item within its queue. It is the same at each delivery, so a consumer can recognize work that was
// done before. It has a revision, so like a fencing token it may recur in a new or restored cluster.
func (it *Item) ID() string { return fmt.Sprintf("%s.%d", it.done.Was.Name, it.done.Was.Revision) }

// Context returns a context that ends before another consumer can get the item. It is like [Hold.Context].
func (it *Item) Context() context.Context { return it.claim.Context() }

// Done deletes the item from the queue. It may be called more than once.
//
// It returns [ErrLost] if the claim was lost, so that another consumer gets the item, or if the item was deleted. If
// an answer is lost, Done tries again. It returns [ErrUnknownOutcome] if ctx or the claim ends first. After an error,
// call Done again, or Release.
func (it *Item) Done(ctx context.Context) error {
	it.mu.Lock()
	defer it.mu.Unlock()
	if it.isDone.Load() {
		return nil
	}
	err := it.claim.recipe.do(ctx, "finish an item of", it.commit)
	if err == nil {
		it.isDone.Store(true)
		_ = it.claim.Release(ctx) // The claim is of no use any more, so losing it does no harm.
	}
	return err
}

// checkClaim returns the operation that checks that the claim exists.
func (it *Item) checkClaim() store.Op {
	return store.Op{Kind: store.Check, Path: it.claim.entry.path, Was: it.claim.entry.Entry, NameRecurs: true}
}

// commit deletes the item while the claim exists. The claim stays until its release, or until a new item has its name.
// So if a second attempt finds the claim and no item, the first one has deleted the item.
func (it *Item) commit(ctx context.Context) error {
	h := it.claim
	claimed := h.recipe.withGuard(it.checkClaim())
	held, cancel := store.MergeCancel(ctx, h.Context())
	defer cancel()
	for backoff := h.recipe.client.backoff(); ; {
		err := cmp.Or(held.Err(), h.recipe.guardErr())
		if err == nil {
			_, err = h.lease.Commit(held, append(claimed, it.done)...)
		}
		if it.maybeDone && errors.Is(err, store.ErrConflict) {
			_, err = h.lease.Commit(held, claimed...)
		}
		if !errors.Is(err, ErrUnknownOutcome) && errors.Is(err, context.Canceled) && h.ctx.Err() != nil {
			err = context.Cause(h.ctx)
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrUnknownOutcome):
			if it.maybeDone = true; backoff.Wait(held) != nil {
				return err
			}
		case it.maybeDone:
			return errors.Join(ErrUnknownOutcome, ctx.Err())
		case isAny(err, store.ErrConflict, store.ErrExpired, ErrLost):
			h.lose(err)
			return ErrLost
		default:
			return err
		}
	}
}

// Release gives up the claim, so that another consumer gets the item. After Done it does nothing, so it can be
// deferred.
func (it *Item) Release(ctx context.Context) error {
	if it.isDone.Load() {
		return nil
	}
	return it.claim.Release(ctx)
}

// ReleaseAfter is like Release, but no consumer gets the item until a delay is over. Use it after a failure, so that
// the item does not block those behind it. It does not wait for the delay, which outlasts this client. It gives up the
// claim even if it returns an error. Then the item may come back at once.
//
// The consumers' clocks must agree. Consumers that use Curator, kazoo or a version of this package without ReleaseAfter
// ignore the delay. It is stored among the claims, so delete those too when you purge a queue.
func (it *Item) ReleaseAfter(ctx context.Context, delay time.Duration) error {
	if it.isDone.Load() || errors.Is(context.Cause(it.claim.ctx), ErrReleased) {
		return it.Release(ctx)
	}
	h, checkItem := it.claim, it.done
	checkItem.Kind = store.Check
	held, cancel := store.MergeCancel(ctx, h.Context())
	defer cancel()
	err := h.recipe.write(held, "delay an item of", func(ctx context.Context) error {
		err := h.recipe.commit(ctx, it.checkClaim(), checkItem, createMarker(h.entry.path, delay))
		if errors.Is(err, store.ErrConflict) {
			return ErrLost
		}
		return err
	})
	return cmp.Or(err, it.Release(ctx))
}

// The frame of Curator's ItemSerializer is a version, each value after a mark and its length, and a last mark.
const (
	frameVersion = 0x00010001
	frameValue   = 1
	frameEnd     = 2
)

func frameItems(values [][]byte) []byte {
	frame := binary.BigEndian.AppendUint32(nil, frameVersion)
	for _, value := range values {
		frame = append(binary.BigEndian.AppendUint32(append(frame, frameValue), uint32(len(value))), value...)
	}
	return append(frame, frameEnd)
}

// unframeItems returns the values of a frame. Curator's putMulti writes several. It returns nil if the bytes are no
// frame.
func unframeItems(frame []byte) (values [][]byte) {
	if len(frame) < 4 || binary.BigEndian.Uint32(frame) != frameVersion {
		return nil
	}
	rest := frame[4:]
	for len(rest) >= 5 && rest[0] == frameValue {
		size := uint64(binary.BigEndian.Uint32(rest[1:]))
		if rest = rest[5:]; size > uint64(len(rest)) {
			return nil
		}
		values, rest = append(values, rest[:size:size]), rest[size:]
	}
	if len(rest) != 1 || rest[0] != frameEnd {
		return nil
	}
	return values
}
