package etcd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

// Watches only share what was read if each of them would read the same.
func TestBatchsAreForWatchesThatAreAlike(t *testing.T) {
	caller := new(command.Caller)
	for name, differ := range map[string]func(w *watcher){
		"nothing":                   func(*watcher) {},
		"the keys":                  func(w *watcher) { w.cursor = watch.NewCursor(watch.Span{Key: "a", End: "b"}, 2, 0) },
		"the filter":                func(w *watcher) { w.cursor = watch.NewCursor(watch.Span{Key: "a"}, 2, watch.NoPut) },
		"the state before":          func(w *watcher) { w.prev = true },
		"who asks":                  func(w *watcher) { w.caller = new(command.Caller) },
		"the key space":             func(w *watcher) { w.tree = true },
		"the place in history":      func(w *watcher) { w.behind = true },
		"what was read already":     func(w *watcher) { w.cursor.Skip(4) },
		"the first revision":        func(w *watcher) { w.from = 4 },
		"the last revision":         func(w *watcher) { w.to = 6 },
		"that it was just canceled": func(w *watcher) { w.ended = true },
	} {
		s := &watchSender{watchStream: &watchStream{}}
		for i := range 2 {
			w := &watcher{caller: caller, from: 3, to: 5, cursor: watch.NewCursor(watch.Span{Key: "a"}, 2, 0)}
			if i > 0 {
				differ(w)
			}
			s.unread.push(w)
		}
		want := map[bool]int{true: 2, false: 1}[name == "nothing"]
		if s.gatherLocked(s.unread.pop()); len(s.batch.watches) != want {
			t.Errorf("two watches differ in %s: %d have the turn, want %d", name, len(s.batch.watches), want)
		}
	}
}

// A watch that catches up reads up to the newest change, even if other watches are not marked for it yet. They must
// still get it.
func TestBatchAfterCatchingUp(t *testing.T) {
	f := newHubFixture(t)
	client := &scriptedWatch{ctx: t.Context(), codec: newCodec()}
	f.stream.client = client
	f.stream.server = &watchServer{turns: budget.New(budget.Options{}).Watches, replica: f.replica, hub: f.hub, events: newEventCache(1 << 20), responseBytes: 1 << 20}
	f.apply(put1("a", "1")) // 2
	f.stream.watches.catchUp(f.join("a", false, 2), true)
	f.join("a", false, 3)
	f.apply(put1("a", "2")) // 3
	s := &watchSender{watchStream: f.stream}
	for range 2 {
		for busy := true; busy; {
			var err error
			if busy, err = s.sendNext(); err != nil {
				t.Fatal(err)
			}
		}
		f.steps()
	}
	told := map[int64][]int64{}
	for _, r := range client.sent {
		for _, e := range r.Events {
			told[r.WatchId] = append(told[r.WatchId], e.Kv.ModRevision)
		}
	}
	if diff := cmp.Diff(map[int64][]int64{0: {2, 3}, 1: {3}}, told); diff != "" {
		t.Errorf("revisions by watch (-want +got):\n%s", diff)
	}
}

// Many equal watches get each change once, in order and with their own id, whatever the size of the events.
func TestBatchTellsAll(t *testing.T) {
	const watches = 3*batchWatchesMax + 1
	f := newHubFixture(t)
	client := &scriptedWatch{ctx: t.Context(), codec: newCodec()}
	f.stream.client = client
	f.stream.server = &watchServer{turns: budget.New(budget.Options{}).Watches, replica: f.replica, hub: f.hub, events: newEventCache(1 << 20), responseBytes: 1 << 20}
	for range watches {
		f.join("a", false, 2).caller = new(command.Caller)
	}
	shared := f.stream.watches.live[0].caller
	for _, w := range f.stream.watches.live {
		w.caller = shared
	}
	s := &watchSender{watchStream: f.stream}
	for round, value := range []string{"", "short", string(make([]byte, shareBytes))} {
		revision := int64(2*round + 2)
		f.apply(put1("a", value), put1("a", value))
		f.steps()
		client.sent = nil
		for busy := true; busy; {
			var err error
			if busy, err = s.sendNext(); err != nil {
				t.Fatal(err)
			}
		}
		if len(client.sent) != watches {
			t.Fatalf("%d responses, want %d", len(client.sent), watches)
		}
		slices.SortFunc(client.sent, func(a, b *pb.WatchResponse) int { return int(a.WatchId - b.WatchId) })
		for id, got := range client.sent {
			want := &pb.WatchResponse{Header: at(revision + 1), WatchId: int64(id), Events: []*mvccpb.Event{
				putEvent("a", value, 2, revision, revision-1), putEvent("a", value, 2, revision+1, revision),
			}}
			if !proto.Equal(want, got) {
				t.Fatalf("watch %d (-want +got):\n%s", id, cmp.Diff(want, got, protocmp.Transform()))
			}
		}
	}
}

// A large revision comes in one response, between the revisions around it. Each watch of a batch gets it once. A watch
// whose filter drops all its changes gets no response for it.
func TestLargeRevisionKeepsItsPlace(t *testing.T) {
	const keys = 3000 // large for a watch.Reader
	f := newHubFixture(t)
	client := &scriptedWatch{ctx: t.Context(), codec: newCodec()}
	f.stream.client = client
	f.stream.server = &watchServer{turns: budget.New(budget.Options{}).Watches, replica: f.replica, hub: f.hub, events: newEventCache(1 << 20), responseBytes: 1 << 20}
	for i := range keys {
		f.apply(put1(fmt.Sprint("k", i), "v"))
	}
	const start = keys + 2
	caller := new(command.Caller)
	for id, filter := range []watch.Filter{0, 0, watch.NoDelete} {
		w := &watcher{stream: f.stream, id: int64(id), caller: caller, start: start, cursor: watch.NewCursor(watch.Span{Key: "k", End: "l"}, start, filter)}
		f.hub.join(w, func(int64) { f.stream.watches.add(w) })
	}
	f.apply(put1("k0", "before"), &command.DeleteRange{Key: "k", End: "l"}, put1("k0", "after"))
	f.steps()
	s := &watchSender{watchStream: f.stream}
	for busy := true; busy; {
		var err error
		if busy, err = s.sendNext(); err != nil {
			t.Fatal(err)
		}
	}
	type response struct{ Header, First, Events int64 }
	got := map[int64][]response{}
	for _, r := range client.sent {
		got[r.WatchId] = append(got[r.WatchId], response{r.Header.Revision, r.Events[0].Kv.ModRevision, int64(len(r.Events))})
	}
	before, large, after := response{start, start, 1}, response{start + 1, start + 1, keys}, response{start + 2, start + 2, 1}
	if diff := cmp.Diff(map[int64][]response{0: {before, large, after}, 1: {before, large, after}, 2: {before, after}}, got); diff != "" {
		t.Errorf("responses by watch (-want +got):\n%s", diff)
	}
}

// What several streams have sent is sent by others without reading the log again, but only to watches that need exactly
// that.
func TestStreamsShareWhatTheyTell(t *testing.T) {
	f := newHubFixture(t)
	server := &watchServer{turns: budget.New(budget.Options{}).Watches, replica: f.replica, hub: f.hub, events: newEventCache(1 << 20), responseBytes: 1 << 20}
	client := &scriptedWatch{ctx: t.Context(), codec: newCodec()}
	f.apply(put1("a", "0")) // 2
	told := func(start int64, change func(w *watcher)) func() []*mvccpb.Event {
		stream := newWatchStream(server, client)
		w := &watcher{stream: stream, caller: new(command.Caller), start: start, cursor: watch.NewCursor(watch.Span{Key: "a"}, start, 0)}
		change(w)
		f.hub.join(w, func(int64) { stream.watches.add(w) })
		if start == 2 {
			stream.markLocked(w, 2, 2)
		}
		s := &watchSender{watchStream: stream}
		return func() []*mvccpb.Event {
			client.sent = nil
			if _, err := s.sendNext(); err != nil || len(client.sent) != 1 {
				t.Fatalf("%v, %v", client.sent, err)
			}
			return client.sent[0].Events
		}
	}
	same := func(*watcher) {}
	alike := []func() []*mvccpb.Event{told(3, same), told(3, same), told(3, same)}
	late, later := told(3, same), told(3, same)
	withPrev := told(3, func(w *watcher) { w.prev = true })
	older := told(2, same)
	wider := told(3, func(w *watcher) { w.cursor = watch.NewCursor(watch.Span{Key: "a", End: "c"}, 3, 0) })

	f.apply(put1("a", "1"), put1("b", "1")) // 3, 4
	f.steps()
	first, second := putEvent("a", "1", 2, 3, 2), putEvent("a", "2", 2, 5, 3)
	for i, tell := range alike {
		read := false
		f.replica.after = func() { read = true }
		if diff := cmp.Diff([]*mvccpb.Event{first}, tell(), protocmp.Transform()); diff != "" || read != (i < 2) {
			t.Errorf("stream %d has read the log: %v (-want +got):\n%s", i, read, diff)
		}
	}

	f.apply(put1("a", "2")) // 5
	f.steps()
	firstToo, secondToo := putEvent("a", "1", 2, 3, 2), putEvent("a", "2", 2, 5, 3)
	firstToo.PrevKv, secondToo.PrevKv = keyValue("a", "0", 2, 2, 1), keyValue("a", "1", 2, 3, 2)
	for _, c := range []struct {
		name string
		tell func() []*mvccpb.Event
		want []*mvccpb.Event
	}{
		{"newer changes", late, []*mvccpb.Event{first, second}},
		{"the same", later, []*mvccpb.Event{first, second}},
		{"the state before", withPrev, []*mvccpb.Event{firstToo, secondToo}},
		{"older changes", older, []*mvccpb.Event{putEvent("a", "0", 2, 2, 1), first, second}},
		{"other keys", wider, []*mvccpb.Event{first, putEvent("b", "1", 4, 4, 1), second}},
	} {
		if diff := cmp.Diff(c.want, c.tell(), protocmp.Transform()); diff != "" {
			t.Errorf("who wants %s (-want +got):\n%s", c.name, diff)
		}
	}
}

// TestManyWatchesOfAKey has more watches of a key than their events fit in one frame. Each gets the event once.
func TestManyWatchesOfAKey(t *testing.T) {
	const watches = 100
	s := serve(t, nil)
	w := s.watch(t)
	for id := range int64(watches) {
		w.create(&pb.WatchCreateRequest{Key: []byte("k"), WatchId: id + 1})
	}
	for range watches {
		if r := w.next(); !r.Created {
			t.Fatalf("a watch was answered by %v", r)
		}
	}
	value := strings.Repeat("v", 900)
	s.apply(t, put1("k", value))
	got := map[int64]int{}
	for range watches {
		r := w.next()
		if want := (&pb.WatchResponse{Header: at(2), WatchId: r.WatchId, Events: []*mvccpb.Event{putEvent("k", value, 2, 2, 1)}}); !proto.Equal(want, r) {
			t.Fatalf("watch %d gets %v", r.WatchId, r)
		}
		got[r.WatchId]++
	}
	if len(got) != watches {
		t.Errorf("%d of %d watches have got the event", len(got), watches)
	}
}
