package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// followed is a store that one watch follows. It frees history as soon as it is compacted and nothing pins it.
type followed struct {
	*store
	wake func() // nil if nothing follows
	pins map[uint64]int
}

func (f *followed) Follow(wake func()) (cancel func()) {
	f.wake = wake
	return func() { f.wake = nil }
}

func (f *followed) PinView(seq uint64, _ func() bool) (release func()) {
	f.pins[seq]++
	return func() {
		if f.pins[seq]--; f.pins[seq] == 0 {
			delete(f.pins, seq)
		}
	}
}

// compact compacts all history.
func (f *followed) compact(t *testing.T) {
	t.Helper()
	f.must(t, command.Caller{}, &command.Compact{Revision: f.machine.View().Revision()})
	for f.machine.View().CompactedHashDue() {
		f.machine.StoreCompactedHash(f.machine.View().CompactedHash())
	}
	oldest := f.machine.View().Seq()
	for seq := range f.pins { // in any order
		oldest = min(oldest, seq)
	}
	for f.machine.Reclaim(1000, oldest) {
	}
}

// TestWatchPinsItsNextChanges: a watch that waits gets the next changes even if they are compacted before it reads
// them. When it has ended, it holds nothing.
func TestWatchPinsItsNextChanges(t *testing.T) {
	for _, name := range []string{"the client goes", "the server drains"} {
		synctest.Test(t, func(t *testing.T) {
			f := &followed{store: newStore(t), pins: map[uint64]int{}}
			f.must(t, command.Caller{}, &command.Put{Key: "a"})
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			cluster, draining, done := &fakeCluster{}, make(chan struct{}), make(chan struct{})
			handler := New(Options{Cluster: cluster, Data: f, Authenticator: deskOf(cluster), Draining: draining})
			answer := httptest.NewRecorder()
			go func() {
				defer close(done)
				handler.ServeHTTP(answer, httptest.NewRequestWithContext(ctx, "GET", "/okapi/v1/watch?name=key:a", nil))
			}()
			for range 2 {
				synctest.Wait()
				if len(f.pins) != 1 {
					t.Fatalf("a watch that waits pins %v, want one view", f.pins)
				}
				f.must(t, command.Caller{}, &command.Put{Key: "a"})
				f.must(t, command.Caller{}, &command.Put{Key: "a"})
				f.compact(t)
				f.wake()
			}
			synctest.Wait()
			if name == "the client goes" {
				leave()
			} else {
				close(draining)
			}
			<-done
			if got := decoded[api.Change](t, answer.Body.String()); len(got) != 4 {
				t.Errorf("the watch got %d changes, want 4: %s", len(got), answer.Body)
			}
			if len(f.pins) > 0 || f.wake != nil {
				t.Errorf("%s: the watch still pins %v, or follows", name, f.pins)
			}
		})
	}
}

// TestWatchOfForgottenChanges: a watch cannot begin where the history no longer reaches, and says so.
func TestWatchOfForgottenChanges(t *testing.T) {
	f := &followed{store: newStore(t), pins: map[uint64]int{}}
	for range 5 {
		f.must(t, command.Caller{}, &command.Put{Key: "a"})
	}
	f.compact(t)
	draining, cluster := make(chan struct{}), &fakeCluster{}
	close(draining) // This lets a watch end that waits for changes.
	served := New(Options{Cluster: cluster, Data: f, Authenticator: deskOf(cluster), Draining: draining})
	for query, want := range map[string]string{"rev=2": "the history of key:a goes back to", "newer=1": "changes of key:a are missing: the history does not reach back to where this watch was"} {
		w := httptest.NewRecorder()
		served.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/watch?name=key:a&"+query, nil))
		if p := problem(t, w.Body.String()); w.Code != http.StatusGone || !strings.HasPrefix(p.Error, want) {
			t.Errorf("%s: status %d, %s, want %s", query, w.Code, p.Error, want)
		}
	}
}
