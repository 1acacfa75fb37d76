package admin

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// live is a store for several requests at a time. It tells a subscriber what is done.
type live struct {
	*store
	mu   sync.Mutex
	tell func(state.Publication)
}

func (l *live) Read(fn func(v state.View)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.store.Read(fn)
}

func (l *live) KeepAlive(ctx context.Context, caller command.Caller, ids []int64) ([]bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.store.KeepAlive(ctx, caller, ids)
}

func (l *live) Subscribe(fn func(state.Publication)) (cancel func()) {
	l.set(fn)
	return func() { l.set(nil) }
}

func (l *live) set(fn func(state.Publication)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tell = fn
}

func (l *live) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, err := l.store.Propose(ctx, caller, c)
	if l.tell != nil {
		l.tell(state.Publication{Events: l.out.Events})
		l.tell(state.Publication{EntryEnd: true})
	}
	return r, err
}

// TestLockWaits: an answer comes when the contender gets the lock or loses its place, and at the latest when its time
// is over.
func TestLockWaits(t *testing.T) {
	for _, name := range []api.Name{{Path: "/a/lock"}, {Key: "a/lock"}} {
		like := map[bool]string{true: " like curator", false: " like etcd"}[name.Node()]
		for _, c := range []struct {
			title string
			wait  api.LockRequest
			leave int // the contender that leaves after a second
			want  string
			took  time.Duration
		}{
			{"the holder leaves", api.LockRequest{WaitMS: 5000}, 1, "0 behind 2" + like, time.Second},
			{"the place is lost", api.LockRequest{WaitMS: 5000}, 2, api.CodeLost, time.Second},
			{"another waits no longer", api.LockRequest{WaitMS: 5000}, 3, "1 behind 1" + like, 5 * time.Second},
			{"the client thinks that it has the lock", api.LockRequest{WaitMS: 5000, Holds: true}, 3, "1 behind 1" + like, 0},
			{"the client does not know the holder", api.LockRequest{WaitMS: 5000, First: "key:other"}, 3, "1 behind 1" + like, 0},
			{"for long", api.LockRequest{WaitMS: 60_000}, 3, "1 behind 1" + like, turnWaitMax},
		} {
			synctest.Test(t, func(t *testing.T) {
				s := &live{store: newStore(t)}
				for contender := 1; contender <= 3; contender++ {
					takeFrom(t, s, contender, api.LockRequest{Name: name, Begin: true})
				}
				go func() {
					time.Sleep(time.Second)
					takeFrom(t, beside{s}, c.leave, api.LockRequest{Name: name, Leave: true})
				}()
				c.wait.Name = name
				began := time.Now()
				if got, took := takeFrom(t, s, 2, c.wait), time.Since(began); got != c.want || took != c.took {
					t.Errorf("%v, %s: %s after %v, want %s after %v", name, c.title, got, took, c.want, c.took)
				}
				time.Sleep(time.Minute) // until the other request has ended
				if s.tell != nil {
					t.Errorf("%v, %s: the request still follows the changes", name, c.title)
				}
			})
		}
	}
}

// beside is a live store for a request that follows no changes.
type beside struct{ *live }

func (beside) Subscribe(func(state.Publication)) (cancel func()) { return func() {} }
