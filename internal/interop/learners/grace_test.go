package learners

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// nextTouched returns the sessions that are touched in the next second.
func (b *bench) nextTouched() []int64 {
	synctest.Wait()
	b.mu.Lock()
	b.touched = nil
	b.mu.Unlock()
	time.Sleep(2 * pingInterval)
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(b.touched)))
}

// After each election, sessions are kept alive until the observer has joined, and no longer than graceMax.
func TestGrace(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		want := func(when string, isKept bool) {
			if touched := b.nextTouched(); slices.Contains(touched, 9) != isKept {
				t.Errorf("%s: the touched sessions are %v, want 9: %v", when, touched, isKept)
			}
		}
		b.must(command.Caller{}, &command.OpenSession{ID: 9, Timeout: 4000})
		want("at first", true)
		time.Sleep(graceMax)
		want("after the limit", false)
		b.term++
		b.must(command.Caller{}, &command.Put{Key: "a"})
		want("after an election", true)
		b.join(t, 0)
		want("with the observer", false)
	})
}

// A silent observer keeps the sessions that were alive there, and have not moved since.
func TestGraceOfSilentObserver(t *testing.T) {
	const reported, dead, moved, fresh = 5, 6, 7, 8
	leading(t, func(t *testing.T, b *bench) {
		o := b.join(t, 0)
		defer o.from.Close()
		open := func(id int64) { o.request(id, 0, jute.OpCreateSession, jute.AppendInt32(nil, 4000)) }
		open(reported)
		open(dead)
		for range 10 {
			o.until(quorum.TypePing)
		}
		open(moved)
		open(fresh)
		b.must(command.Caller{}, &command.AttachSession{ID: moved, Password: zkfile.SessionPassword(moved), Timeout: 4000})
		time.Sleep(silenceMax / 2)
		if got := b.nextTouched(); !slices.Equal(got, []int64{reported, fresh}) {
			t.Errorf("during the silence, the sessions %v are kept", got)
		}
		time.Sleep(silenceMax)
		if got := b.nextTouched(); len(got) > 0 {
			t.Errorf("after the connection, the sessions %v are kept", got)
		}
	})
}

// An observer that has just joined has had no ping to answer, so its report is not overdue.
func TestNoGraceOfNewObserver(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		o := b.join(t, 0)
		defer o.from.Close()
		o.request(6, 0, jute.OpCreateSession, jute.AppendInt32(nil, 4000))
		time.Sleep(pingInterval)
		synctest.Wait()
		if len(b.touched) > 0 {
			t.Errorf("the sessions %v are kept", b.touched)
		}
	})
}
