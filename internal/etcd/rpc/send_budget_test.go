package rpc

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// roomy makes streams of a connection that has no socket.
func roomy() (c *conn, open func() *stream) {
	c = &conn{server: new(Server), wake: make(chan struct{}, 1), resume: make(chan struct{}, 1), streams: make(map[uint32]*stream)}
	return c, func() *stream {
		c.lastID += 2
		st := &stream{conn: c, id: c.lastID, head: &callHeaders{method: &method{}}}
		c.streams[st.id] = st
		return st
	}
}

// TestBudgetIsBounded has streams that use the send budget and end in any order. The budget is never exceeded, and
// waiting streams are admitted as soon as the first of them fits.
func TestBudgetIsBounded(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		c, open := roomy()
		r := &c.budgets[0]
		var all []*stream
		for range rapid.IntRange(1, 50).Draw(t, "steps") {
			if len(all) > 0 && rapid.Bool().Draw(t, "end") {
				i := rapid.IntRange(0, len(all)-1).Draw(t, "which")
				all[i].closeLocked()
				all = append(all[:i], all[i+1:]...)
			} else {
				st := open()
				all = append(all, st)
				st.acquireLocked(rapid.IntRange(1, sendBudgetBytes*3/2).Draw(t, "bytes"), &budgetWaiter{admitted: make(chan struct{})})
			}
			held, holders := 0, 0
			for _, st := range all {
				if held += st.held; st.held > 0 {
					holders++
				}
			}
			if r.held != held || held > sendBudgetBytes && holders > 1 {
				t.Fatalf("%d bytes are held by %d streams, counted as %d", held, holders, r.held)
			}
			if holders+len(r.waiting) != len(all) || len(r.waiting) > 0 && (held == 0 || held+r.waiting[0].bytes <= sendBudgetBytes) {
				t.Fatalf("%d of %d streams wait beside %d bytes", len(r.waiting), len(all), held)
			}
		}
	})
}

// TestReservedBudget has two handlers that want to reserve more than the budget has.
func TestReservedBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, open := roomy()
		handler := func(st *stream) (context.Context, context.CancelFunc) {
			ctx, cancel := context.WithCancel(t.Context())
			return grpc.NewContextWithServerTransportStream(ctx, (*call)(st)), cancel
		}
		one, two := open(), open()
		first, _ := handler(one)
		second, cancel := handler(two)
		if !TryReserve(first, sendBudgetBytes) || TryReserve(second, sendBudgetBytes) || TryReserveNext(second, SmallBytes+1) || !TryReserveNext(second, SmallBytes) {
			t.Fatal("the first has all the room, and only what is small needs none")
		}
		ended := make(chan error, 1)
		go func() { ended <- Reserve(second, sendBudgetBytes) }()
		synctest.Wait()
		cancel()
		if err := <-ended; status.Code(err) != codes.Canceled {
			t.Errorf("waiting for room ended with %v", err)
		}
		second, _ = handler(open())
		go func() { ended <- Reserve(second, sendBudgetBytes) }()
		synctest.Wait()
		two.closeLocked() // otherwise it would be admitted next
		Release(first)
		if err := <-ended; err != nil || one.held != 0 {
			t.Errorf("behind the first: %v; it holds %d bytes", err, one.held)
		}
		// All that the second sends is covered now, until it releases its bytes.
		if held, err := streamOf(second).acquireFor(second, sendBudgetBytes); held != 0 || err != nil || !TryReserveNext(second, sendBudgetBytes) || c.budgets[0].held != sendBudgetBytes {
			t.Errorf("what is covered takes %d bytes more, %v; %d are held", held, err, c.budgets[0].held)
		}
		if Release(second); c.budgets[0].held != 0 {
			t.Errorf("%d bytes are held after the release", c.budgets[0].held)
		}
		if held, err := streamOf(second).acquireFor(second, SmallBytes+1); held != SmallBytes+1 || err != nil || c.budgets[0].held != held {
			t.Errorf("after the release, a message takes %d bytes, %v; %d are held", held, err, c.budgets[0].held)
		}
		if !TryReserve(context.Background(), sendBudgetBytes) {
			t.Error("a call from inside is bounded")
		}
	})
}

// TestSmallMessagesNeedNoBudget has messages at the limit from which the send budget counts them.
func TestSmallMessagesNeedNoBudget(t *testing.T) {
	for bytes, want := range map[int]int{SmallBytes: 0, SmallBytes + 1: SmallBytes + 1} {
		for name, reserve := range map[string]func(context.Context, int) bool{
			"at once": TryReserve, "ahead": TryReserveNext, "waits": func(ctx context.Context, n int) bool { return Reserve(ctx, n) == nil },
		} {
			c, open := roomy()
			if ctx := grpc.NewContextWithServerTransportStream(t.Context(), (*call)(open())); !reserve(ctx, bytes) || c.budgets[0].held != want {
				t.Errorf("%d bytes, %s: %d are held, want %d", bytes, name, c.budgets[0].held, want)
			}
		}
	}
}

// TestEndedStreamsHoldNothing has a handler that goes on after its stream has ended. It must not return the bytes of
// the send budget twice, or the client could leave more and more unread.
func TestEndedStreamsHoldNothing(t *testing.T) {
	c, open := roomy()
	st := open()
	ctx := grpc.NewContextWithServerTransportStream(t.Context(), (*call)(st))
	if !TryReserveNext(ctx, 2*SmallBytes) || c.budgets[0].held != 2*SmallBytes {
		t.Fatalf("%d bytes are held", c.budgets[0].held)
	}
	st.closeLocked()
	if !TryReserveNext(ctx, 2*SmallBytes) || !TryReserve(ctx, 2*SmallBytes) || c.budgets[0].held != 0 {
		t.Errorf("%d bytes are held after the end", c.budgets[0].held)
	}
	if Release(ctx); c.budgets[0].held != 0 {
		t.Errorf("%d bytes are held after a release", c.budgets[0].held)
	}
}

// TestBudgetAhead checks that a stream sends without waiting what it has reserved before, also in parts. No other
// stream may get those bytes.
func TestBudgetAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, open := roomy()
		one, two := open(), open()
		first, second := grpc.NewContextWithServerTransportStream(t.Context(), (*call)(one)), grpc.NewContextWithServerTransportStream(t.Context(), (*call)(two))
		const half = sendBudgetBytes / 2
		for range 2 { // unsent bytes are returned
			if !TryReserveNext(first, 2*half) || TryReserveNext(second, half) {
				t.Fatal("both are told that there is room, and the second would wait")
			}
		}
		for range 2 {
			if held, err := one.acquireFor(first, half); held != half || err != nil {
				t.Fatalf("a part holds %d bytes, %v", held, err)
			}
		}
		c.mu.Lock()
		one.returnLocked(half)
		c.mu.Unlock()
		if !TryReserveNext(second, half) || one.held != half || two.held != half {
			t.Errorf("behind a part that is sent, they hold %d and %d bytes", one.held, two.held)
		}
	})
}

// TestResetUnread checks that a handler can end its call because the client reads nothing.
func TestResetUnread(t *testing.T) {
	ResetUnread(t.Context()) // a call from inside the process has no client
	service := grpc.ServiceDesc{ServiceName: "Unread", HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{{StreamName: "Down", ServerStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
		ResetUnread(s.Context())
		<-s.Context().Done()
		return s.Context().Err()
	}}}}
	r := startWith(t, func(s *Server) { s.RegisterService(&service, nil) }).raw(t)
	r.open(1, "/Unread/Down", false)
	r.must(r.WriteData(1, true, packed(nil)))
	if diff := cmp.Diff([]string{"RST_STREAM ENHANCE_YOUR_CALM"}, r.whole(1)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
