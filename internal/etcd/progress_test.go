package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/watch"
)

// noted is a stream that keeps what is sent, and counts the encoded messages.
type noted struct {
	pb.Watch_WatchServer
	sent    []*pb.WatchResponse
	encoded int
	sending func() // called with each encoded message; may be nil
}

func (n *noted) Context() context.Context { return context.Background() }

func (n *noted) SendMsg(any) error {
	n.encoded++
	if n.sending != nil {
		n.sending()
	}
	return nil
}

func (n *noted) Send(r *pb.WatchResponse) error {
	n.sent = append(n.sent, r)
	return nil
}

// A watch with something to read gets progress notifications only after those events.
func TestNoProgressBeforeEvents(t *testing.T) {
	f := newHubFixture(t)
	out := &noted{}
	f.stream.client, f.stream.server = out, &watchServer{replica: f.replica, hub: f.hub}
	w := f.join("a", false, 2)
	w.progress = true
	s := &watchSender{watchStream: f.stream}
	for _, c := range []struct {
		key  string
		told int
	}{{"b", 1}, {"a", 0}} {
		f.apply(put1(c.key, ""))
		f.steps()
		out.sent = nil
		if err := s.sendOverdue(); err != nil {
			t.Fatal(err)
		}
		if len(out.sent) != c.told {
			t.Errorf("after a put of %q the watch of %q is told %v", c.key, "a", out.sent)
		}
	}
}

// A progress request is answered when the hub has read everything that was in the store at that time, and not before.
func TestProgressWaitsForTheHub(t *testing.T) {
	f := newHubFixture(t)
	out := &noted{}
	f.stream.client, f.stream.server = out, &watchServer{replica: f.replica, hub: f.hub}
	f.join("b", false, 2)
	f.apply(put1("a", "")) // 2
	f.stream.requestProgress()
	s := &watchSender{watchStream: f.stream}
	for range 2 {
		if busy, err := s.sendNext(); busy || err != nil || len(out.sent) > 0 {
			t.Fatalf("before the hub has looked: %v, %v, sent %v", busy, err, out.sent)
		}
	}
	f.steps()
	if _, err := s.sendNext(); err != nil || len(out.sent) != 1 || out.sent[0].Header.Revision != 2 {
		t.Errorf("after the hub has looked: %v, sent %v; want revision 2", err, out.sent)
	}
}

// The last watch may end while a progress request waits. Then the hub reads no more changes, so there is nothing to
// wait for.
func TestNoProgressWithoutWatches(t *testing.T) {
	for name, end := range map[string]func(f *hubFixture, s *watchSender, w *watcher) error{
		"cancelled": func(f *hubFixture, s *watchSender, w *watcher) error {
			f.stream.cancel(w.id)
			_, err := s.sendNext()
			return err
		},
		"compacted": func(_ *hubFixture, s *watchSender, w *watcher) error { return s.expire(w, 2) },
	} {
		f := newHubFixture(t)
		f.stream.client, f.stream.server = &noted{}, &watchServer{replica: f.replica, hub: f.hub}
		s := &watchSender{watchStream: f.stream}
		w := f.join("b", false, 2)
		f.apply(put1("a", "")) // 2
		f.stream.requestProgress()
		if err := end(f, s, w); err != nil {
			t.Fatal(err)
		}
		f.steps()
		<-f.stream.work
		busy, err := s.sendNext()
		f.steps()
		if busy || err != nil || len(f.stream.work) > 0 {
			t.Errorf("%s: the stream has sent something (%v, %v) or is woken again", name, busy, err)
		}
	}
}

// After an event, a client must not get a progress notification with a lower revision. That could happen because the
// hub marks a change before it is done with it.
func TestProgressIsNeverBehindWhatWasTold(t *testing.T) {
	f := newHubFixture(t)
	out := &noted{}
	f.stream.client, f.stream.server = out, &watchServer{replica: f.replica, hub: f.hub, events: newEventCache(1000), responseBytes: 1000}
	w := f.join("a", false, 2)
	w.progress = true
	f.apply(put1("b", "")) // 2
	f.stream.requestProgress()
	f.apply(put1("a", "")) // 3
	f.hub.mark(logPlain, []watch.ChangedKey{{Key: "a", Revision: 3}})
	s := &watchSender{watchStream: f.stream}
	sendAll := func() {
		for busy := true; busy; {
			var err error
			if busy, err = s.sendNext(); err != nil {
				t.Fatal(err)
			}
		}
	}
	sendAll()
	f.hub.done.Store(2)
	sendAll()
	if err := errors.Join(s.sendOverdue(), s.sendOverdue()); err != nil || out.encoded != 1 || len(out.sent) > 0 {
		t.Errorf("in the middle of a step of the hub: %d changes are told, and then %v (%v)", out.encoded, out.sent, err)
	}
	f.steps()
	sendAll()
	if err := s.sendOverdue(); err != nil || len(out.sent) != 2 || out.sent[0].Header.Revision != 3 || out.sent[1].Header.Revision != 3 {
		t.Errorf("after it: %v (%v); want what was asked for and what is overdue, at revision 3", out.sent, err)
	}
}

// The hub may be behind for a while. Watches still get progress notifications.
func TestProgressOfABusyHub(t *testing.T) {
	f := newHubFixture(t)
	f.join("a", false, 2)
	for range 3 * stepEntries {
		f.apply(put1("b", ""))
	}
	for step := range int64(3) {
		f.hub.step()
		if got, least := f.hub.done.Load(), step*stepEntries; got < least {
			t.Errorf("after step %d the hub is done up to revision %d, want at least %d", step+1, got, least)
		}
	}
}

// Whoever reads the hub's revision must find all watches marked for everything up to it. The watch here has a change in
// each revision, which is the last of many, so its mark comes as late as possible.
func TestHubIsDoneAfterItsMarks(t *testing.T) {
	f := newHubFixture(t)
	w := f.join("z", false, 2)
	var txn command.Txn
	for i := range stepEntries - 1 {
		key := fmt.Sprintf("k%03d", i)
		f.join(key, false, 2)
		txn.Success = append(txn.Success, put1(key, ""))
	}
	txn.Success = append(txn.Success, put1("z", ""))
	const rounds = 200
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for range rounds {
			f.apply(&txn)
			f.steps()
		}
	}()
	for running := true; running; {
		select {
		case <-ended:
			running = false
		default:
		}
		done := f.hub.done.Load()
		f.stream.mu.Lock()
		marked := w.to
		f.stream.mu.Unlock()
		if done > 1 && marked < done {
			t.Errorf("the hub is done up to revision %d, but the watch is marked up to %d", done, marked)
			<-ended
			return
		}
	}
	if done := f.hub.done.Load(); done != rounds+1 {
		t.Errorf("the hub is done up to %d, want %d", done, rounds+1)
	}
}

// A watch that catches up gets everything in the store, also what the hub has not read yet. Its header has the newest
// revision, and clients continue from there. Then it has caught up, however many changes have come meanwhile.
func TestCatchUpReachesItsHeader(t *testing.T) {
	f := newHubFixture(t)
	out := &noted{}
	f.stream.client, f.stream.server = out, &watchServer{replica: f.replica, hub: f.hub, events: newEventCache(1000), responseBytes: 1000}
	f.join("b", false, 2)
	f.apply(put1("a", "")) // 2
	f.steps()
	w := f.join("a", false, 2)
	f.stream.watches.catchUp(w, true)
	f.apply(put1("a", ""), put1("b", "")) // 3, 4
	out.sending = func() {
		out.sending = nil
		f.apply(put1("a", "")) // 5
		f.steps()
	}
	s := &watchSender{watchStream: f.stream}
	if busy, err := s.sendNext(); !busy || err != nil {
		t.Fatal(busy, err)
	}
	if next := w.cursor.Next(); next != 5 || w.sentRevision != 4 || w.behind {
		t.Errorf("the watch is told revision %d, and goes on with %d; want 4 and 5. It is behind: %v", w.sentRevision, next, w.behind)
	}
}

// A stream that always has events still answers progress requests: after the events that were there before, and before
// later ones.
func TestProgressOfABusyStream(t *testing.T) {
	f := newHubFixture(t)
	out := &noted{}
	f.stream.client, f.stream.server = out, &watchServer{replica: f.replica, hub: f.hub, events: newEventCache(1000), responseBytes: 1000}
	watches := []*watcher{f.join("a", false, 2), f.join("b", false, 2), f.join("c", false, 2)}
	s := &watchSender{watchStream: f.stream}
	f.apply(put1("a", ""), put1("b", "")) // 2, 3
	f.steps()
	f.stream.requestProgress()
	for turn := range 100 {
		f.apply(put1(string("abc"[turn%3]), ""))
		f.steps()
		if busy, err := s.sendNext(); !busy || err != nil {
			t.Fatal(busy, err)
		}
		if len(out.sent) == 0 {
			continue
		}
		at := out.sent[0].Header.Revision
		for i, w := range watches {
			if next := w.cursor.Next(); w.sentRevision > at || w.to > 0 && w.from <= at {
				t.Errorf("progress to revision %d is told, and watch %d was told revision %d and goes on with %d", at, i, w.sentRevision, next)
			}
		}
		if at < 3 {
			t.Errorf("who asks at revision 3 is answered with %d", at)
		}
		for range 10 { // the rest follows
			if _, err := s.sendNext(); err != nil {
				t.Fatal(err)
			}
		}
		if out.encoded < turn || watches[0].to+watches[1].to+watches[2].to > 0 {
			t.Errorf("%d answers to %d changes", out.encoded, turn+3)
		}
		return
	}
	t.Error("the request is never answered")
}
