package recipes

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// Hold is the possession of a lock, of a permit of a semaphore, or of the leadership. It lasts until it is released
// or lost, or the client is closed. The context passed to Lock does not end it. A hold that has ended never comes back.
type Hold struct {
	recipe recipe
	lease  store.Lease
	entry  leasedEntry
	token  int64
	ctx    context.Context
	end    context.CancelCauseFunc
	// released is closed when the entry is deleted, or releaseErr says why it is not.
	released   chan struct{}
	releaseErr error

	mu sync.Mutex
	// until is the time before which the lease cannot expire.
	until time.Time
	timer *time.Timer
}

// leasedEntry is an entry that a lease has created.
type leasedEntry struct {
	store.Entry
	path string
}

// create creates an entry for a lease, in one commit with other operations.
func (c *Client) create(ctx context.Context, lease store.Lease, create store.Op, others ...store.Op) (leasedEntry, error) {
	create.Kind = store.Create
	entry, err := lease.Commit(ctx, append(others, create)...)
	folder, _ := path.Split(create.Path)
	return leasedEntry{entry, folder + entry.Name}, err
}

// acquire calls attempt with a new lease, and makes a hold of the entry that it returns. If the lease expires, or the
// attempt does not know which entries it has, acquire closes the lease and begins again.
func (r recipe) acquire(ctx context.Context, verb string, attempt func(context.Context, store.Lease) (leasedEntry, error)) (h *Hold, _ error) {
	c, values := r.client, context.WithoutCancel(ctx)
	err := r.do(ctx, verb, func(ctx context.Context) error {
		for backoff := c.backoff(); ; {
			lease, err := c.store.NewLease(ctx)
			if err != nil {
				return err
			}
			h = &Hold{recipe: r, lease: lease, released: make(chan struct{})}
			if err = h.obtain(ctx, attempt); err == nil {
				h.start(values)
				return nil
			}
			// The caller's next attempt must not find this entry. If ctx ends first, the entry goes in the background.
			_ = c.closeLease(ctx, lease)
			if !isAny(err, store.ErrExpired, store.ErrConflict, ErrUnknownOutcome) {
				return err
			}
			if err := backoff.Wait(ctx); err != nil {
				return err
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return h, nil
}

// obtain makes one attempt, and confirms that the lease is still alive after it.
func (h *Hold) obtain(ctx context.Context, attempt func(context.Context, store.Lease) (leasedEntry, error)) (err error) {
	alive, cancel := store.MergeCancel(ctx, h.lease.Context())
	defer cancel()
	if h.entry, err = attempt(alive, h.lease); err == nil {
		h.until, err = h.lease.Confirm(alive)
	}
	if err != nil && ctx.Err() == nil && h.lease.Context().Err() != nil {
		return store.ErrExpired
	}
	return err
}

// start begins to guard the hold.
func (h *Hold) start(values context.Context) {
	c := h.recipe.client
	h.ctx, h.end = context.WithCancelCause(values)
	h.mu.Lock()
	h.timer = time.AfterFunc(store.Remaining(h.until), h.checkTime)
	h.mu.Unlock()
	c.run(h.confirmLease)
	c.run(h.watchEntry)
	c.run(h.releaseAtEnd)
}

// confirmLease extends the hold for as long as the servers confirm the lease.
func (h *Hold) confirmLease() {
	for until := h.until; store.Sleep(h.ctx, store.Remaining(until)/5) == nil; {
		confirmed, err := h.lease.Confirm(h.ctx)
		if store.IsMisconfigured(err) {
			continue // The refusal may pass. Otherwise the timer ends the hold.
		}
		if until = confirmed; err != nil {
			h.lose(err)
			return
		}
		h.checkTime() // A hold whose time was over for a moment must not come back.
		h.mu.Lock()
		h.until = until
		h.timer.Reset(store.Remaining(until))
		h.mu.Unlock()
	}
}

// watchEntry ends the hold when another client deletes its entry.
func (h *Hold) watchEntry() {
	c := h.recipe.client
	for c.awaitDeletion(h.ctx, h.entry.path, h.entry.Created) != nil {
		if store.SleepUpTo(h.ctx, c.settings.TTL) != nil { // The servers may refuse reads for a while.
			return
		}
	}
	h.lose(errors.New("its entry is gone"))
}

// releaseAtEnd deletes the entry when the hold has ended. The lease may well be alive after a loss.
func (h *Hold) releaseAtEnd() {
	c := h.recipe.client
	select {
	case <-h.ctx.Done():
	case <-h.lease.Context().Done():
		h.lose(store.ErrExpired)
	case <-c.ctx.Done():
		h.end(ErrClosed)
	}
	h.timer.Stop()
	h.releaseErr = c.closeLease(c.ctx, h.lease)
	close(h.released)
}

// checkTime ends the hold if the lease may expire by now.
func (h *Hold) checkTime() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if store.Remaining(h.until) <= 0 {
		h.lose(errors.New("the servers have not confirmed it in time"))
	}
}

func (h *Hold) lose(reason error) {
	if h.ctx.Err() == nil {
		h.end(fmt.Errorf("recipes: %s: %w: %v", h.recipe.name, ErrLost, reason))
	}
}

// Context returns a context that ends when the hold does. Its [context.Cause] wraps [ErrLost], or is [ErrReleased] or
// [ErrClosed]. It has the values of the context with which the hold was acquired.
//
// If the client is cut off, the context ends before the servers can give the lock to another client. Its Err and Done
// look at the clock, so they are right even just after the process was paused. If another client deletes the entry by
// force, the context ends only when this client hears of it.
func (h *Hold) Context() context.Context { return holdContext{h.ctx, h} }

// Token returns the fencing token. It is higher for each new holder. Send it with each write to another system, which
// can then refuse writes with a lower number. Only this stops a holder that pauses between its check and its write.
//
// The token is the zxid or the revision at which the holder's entry was created. So it starts again in a new cluster.
// It is 0 for a read lock and for a semaphore, because they have several holders.
func (h *Hold) Token() int64 { return h.token }

// Path returns the znode or key of the hold, with the prefix of the client's URL. No other hold ever has this path. So
// another library can guard a transaction by checking that it exists.
func (h *Hold) Path() string { return h.entry.path }

// Release ends the context of the hold, and then lets the next contender in. It may be called more than once. If ctx
// ends before the servers answer, the release goes on in the background.
//
// Release returns an error that wraps [ErrLost] at once if the hold was lost before.
func (h *Hold) Release(ctx context.Context) error {
	h.checkTime()
	h.end(ErrReleased)
	if cause := context.Cause(h.ctx); errors.Is(cause, ErrLost) {
		return cause
	}
	if errors.Is(context.Cause(ctx), ErrReleased) { // ctx is the hold's own context.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
	}
	select {
	case <-h.released:
	case <-ctx.Done():
	}
	select {
	case <-h.released:
		if h.recipe.client.ctx.Err() != nil {
			return nil // Client.Close deletes the entry.
		}
		return h.recipe.wrap("release", h.releaseErr)
	default:
		return h.recipe.wrap("release", ctx.Err())
	}
}

// during calls work with a context that ends with ctx or the hold. It releases the hold only after work has returned.
func (h *Hold) during(ctx context.Context, work func(context.Context, *Hold) error) error {
	defer func() { _ = h.Release(h.ctx) }() // A release that fails goes on in the background.
	working, cancel := store.MergeCancel(h.ctx, ctx)
	defer cancel()
	return work(holdContext{working, h}, h)
}

// holdContext looks at the clock whenever it is asked. After a pause of the process, a timer may fire too late.
type holdContext struct {
	context.Context
	hold *Hold
}

// Done implements context.Context.
func (c holdContext) Done() <-chan struct{} {
	c.hold.checkTime()
	return c.Context.Done()
}

// Err implements context.Context.
func (c holdContext) Err() error {
	c.hold.checkTime()
	return c.Context.Err()
}
