package replica

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// snapshotSize is the size that a snapshot would have had at an entry. One above the reserve is only a lower bound.
type snapshotSize struct {
	index uint64
	bytes int64
	// until is how long it stands for later entries too.
	until time.Time
}

// knownSize returns the last measurement, or nil if that is out of date.
func (a *snapshotter) knownSize() *snapshotSize {
	size := a.measured.Load()
	if size == nil || size.index < a.r.store.Saved().Index || size.index != a.r.store.Applied() && a.r.opts.Clock.Now().After(size.until) {
		return nil
	}
	return size
}

// measureSize packs the state, because nothing else tells how well it packs.
func (a *snapshotter) measureSize(ctx context.Context) {
	if a.knownSize() != nil {
		return
	}
	index, counter := a.r.store.Applied(), vfs.LimitedWriter{To: discardUntil(ctx.Done()), Left: a.r.opts.DiskReserve}
	_ = apply.WriteBackup(&counter, a.r.store) // It ends at the limit.
	if ctx.Err() == nil {
		a.measured.Store(&snapshotSize{index, a.r.opts.DiskReserve - counter.Left, a.r.opts.Clock.Now().Add(patienceTime)})
	}
}

// discardUntil is an io.Discard that fails once it is closed.
type discardUntil <-chan struct{}

// Write implements io.Writer.
func (done discardUntil) Write(p []byte) (int, error) {
	select {
	case <-done:
		return 0, context.Canceled
	default:
		return len(p), nil
	}
}
