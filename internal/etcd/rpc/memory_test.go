package rpc

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// madeAnswer counts how many answers are encoded.
type madeAnswer struct {
	bytesAnswer
	made *atomic.Int64
}

func (a madeAnswer) AppendTo(b []byte) []byte {
	a.made.Add(1)
	return a.bytesAnswer.AppendTo(b)
}

// TestSmallAnswersAreBounded has a client that makes many small calls and opens no window. Only few answers may be
// encoded. When the client reads, it gets all of them, and all memory is free again.
func TestSmallAnswersAreBounded(t *testing.T) {
	const asked, answerBytes = 400, 60_000
	memory, made := budget.New(budget.Options{}).Memory, new(atomic.Int64)
	f := startWith(t, func(s *Server) {
		s.Direct("/Echo/Same", func(c Call) bool {
			c.Answer(madeAnswer{make([]byte, answerBytes), made})
			return true
		})
	}, func(o *Options) { o.Memory, o.StreamsMax = memory, 1000 })
	r := f.raw(t, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0})
	for id := uint32(1); id < 2*asked; id += 2 {
		r.open(id, "/Echo/Same", false)
		r.must(r.WriteData(id, true, packed(nil)))
	}
	r.must(r.WritePing(false, [8]byte{1}))
	r.until(func(f http2.Frame, _ map[string]string) bool { p, is := f.(*http2.PingFrame); return is && p.IsAck() })
	if n, most := made.Load(), int64((smallUnreadMax+sendBudgetBytes)/answerBytes+1); n > most || memory.Used() == 0 {
		t.Errorf("%d answers are made for a client that reads nothing, want %d at most; %d bytes are counted", n, most, memory.Used())
	}
	r.must(r.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20}))
	r.must(r.WriteWindowUpdate(0, 1<<30))
	ended := 0
	r.until(func(f http2.Frame, fields map[string]string) bool {
		if fields["grpc-status"] == "0" {
			ended++
		}
		return ended == asked
	})
	if used := memory.Used(); used != 0 {
		t.Errorf("%d bytes are used when everything was read", used)
	}
}

// TestHeadersAreBounded starts calls with large headers, which take few bytes on the network. Calls above the limit are
// refused until an earlier one has ended.
func TestHeadersAreBounded(t *testing.T) {
	const calls, fields = 40, 260
	memory := budget.New(budget.Options{}).Memory
	f := start(t, func(o *Options) { o.Memory, o.StreamsMax = memory, 1000 })
	r := f.raw(t)
	large := make([]string, 0, 2*fields)
	for range fields {
		large = append(large, "x-bin", base64.RawStdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 2900)))
	}
	refused := func(from, to uint32) (n int) {
		for id := from; id < to; id += 2 {
			r.open(id, "/Echo/Same", false, large...)
		}
		r.must(r.WritePing(false, [8]byte{1}))
		r.until(func(f http2.Frame, _ map[string]string) bool {
			if reset, is := f.(*http2.RSTStreamFrame); is && reset.ErrCode == http2.ErrCodeEnhanceYourCalm {
				n++
			}
			p, is := f.(*http2.PingFrame)
			return is && p.IsAck()
		})
		return n
	}
	if n := refused(1, 2*calls); n < calls-5 || n == calls {
		t.Errorf("%d of %d calls are refused", n, calls)
	}
	r.must(r.WriteRSTStream(1, http2.ErrCodeCancel))
	if n := refused(2*calls+1, 2*calls+3); n != 0 {
		t.Error("a call is refused after another one has ended")
	}
	r.Close()
	waittest.Until(t, "all memory is free", func() bool { return memory.Used() == 0 })
}

// TestStalledClientsMakeRoom has clients that read nothing. They can delay a large answer to another client only for a
// limited time.
func TestStalledClientsMakeRoom(t *testing.T) {
	memory := budget.New(budget.Options{MemoryBytes: budget.MemoryBytesMin}).Memory
	s := &Server{conns: map[*conn]struct{}{}}
	join := func() *stream {
		c, open := roomy()
		c.server = s
		c.openMemory(memory)
		s.conns[c] = struct{}{}
		return open()
	}
	stalled, waits := join(), join()
	if !stalled.acquireLocked(budget.MemoryBytesMin, nil) {
		t.Fatal("a large answer is not let in while nothing is used")
	}
	in := make(chan struct{})
	if waits.acquireLocked(1<<20, &budgetWaiter{admitted: in}) {
		t.Fatal("all memory is used, and another answer is let in")
	}
	s.admitWaiting(0)
	for now := stallTime / 2; now <= stallTime; now += stallTime / 2 {
		if s.admitWaiting(int64(now)); stalled.closed {
			t.Fatalf("a client has lost its answer after %v", now)
		}
	}
	s.admitWaiting(int64(stallTime) + 1)
	s.admitWaiting(int64(stallTime) + 2)
	select {
	case <-in:
	default:
		t.Error("an answer waits for ever for clients that do not read")
	}
	if !stalled.closed || waits.closed {
		t.Error("the wrong answer was dropped")
	}
}

// TestStalledClientsLoseAnswersInTurn checks that the answers which then get the memory are not all encoded at once.
func TestStalledClientsLoseAnswersInTurn(t *testing.T) {
	const clients = 3
	s, streams, spared := &Server{conns: map[*conn]struct{}{}, starving: true}, []*stream{}, []*stream{}
	for range clients {
		c, open := roomy()
		c.server = s
		s.conns[c] = struct{}{}
		st := open()
		st.acquireLocked(1<<20, nil)
		streams = append(streams, st)
		idle, more := roomy()
		idle.server = s
		s.conns[idle] = struct{}{}
		spared = append(spared, open(), more()) // without a large answer
	}
	for lost := range clients {
		s.hasWaiters.Store(true)
		s.starving = true
		s.admitWaiting(int64(stallTime) + 1 + int64(lost)*int64(stallInterval))
		n := 0
		for _, st := range streams {
			if st.closed {
				n++
			}
		}
		if n != lost+1 {
			t.Errorf("%d clients have lost their answers after %d intervals", n, lost)
		}
	}
	if slices.ContainsFunc(spared, func(st *stream) bool { return st.closed }) {
		t.Error("a call without a large answer has ended")
	}
}

// TestUnfinishedRequestsAreBounded has a client that starts large requests and does not finish them. Their memory is
// counted before the client may send them, calls above the limit are refused, and all memory is free in the end.
func TestUnfinishedRequestsAreBounded(t *testing.T) {
	const calls, requestBytes = 100, 1 << 20
	memory := budget.New(budget.Options{MemoryBytes: budget.MemoryBytesMin}).Memory
	f := start(t, func(o *Options) { o.Memory, o.StreamsMax, o.MessageBytesMax = memory, 1000, 2*requestBytes })
	r := f.raw(t)
	begins := packed(make([]byte, requestBytes))[:100]
	refused := 0
	for id := uint32(1); id < 2*calls; id += 2 {
		r.open(id, "/Echo/Same", false)
		r.must(r.WriteData(id, false, begins))
	}
	r.must(r.WritePing(false, [8]byte{1}))
	r.until(func(f http2.Frame, _ map[string]string) bool {
		if reset, is := f.(*http2.RSTStreamFrame); is && reset.ErrCode == http2.ErrCodeRefusedStream {
			refused++
		}
		p, is := f.(*http2.PingFrame)
		return is && p.IsAck()
	})
	if used := memory.Used(); refused < calls/2 || refused == calls || used < requestBytes || used > budget.MemoryBytesMin {
		t.Errorf("%d of %d calls are refused, and %d bytes are taken", refused, calls, used)
	}
	r.Close()
	waittest.Until(t, "all memory is free", func() bool { return memory.Used() == 0 })
}

// TestTimeForRequestsAlone checks that a large request has limited time to arrive, while its handler may take any time.
func TestTimeForRequestsAlone(t *testing.T) {
	f := start(t)
	r := f.raw(t)
	whole := packed(make([]byte, 2*SmallBytes))
	due := func() (due int64, begun bool) {
		f.Server.mu.Lock()
		defer f.Server.mu.Unlock()
		for c := range f.Server.conns { // there may be another one, without streams
			c.mu.Lock()
			if st := c.streams[1]; st != nil {
				due, begun = st.due, st.begun
			}
			c.mu.Unlock()
		}
		return due, begun
	}
	r.open(1, "/Echo/Wait", false)
	r.must(r.WriteData(1, false, whole[:100]))
	r.until(func(f http2.Frame, _ map[string]string) bool {
		_, is := f.(*http2.WindowUpdateFrame)
		return is && f.Header().StreamID == 1
	})
	if at, begun := due(); at == 0 || begun {
		t.Errorf("half a request is due at %d; its call has begun: %v", at, begun)
	}
	for rest := whole[100:]; len(rest) > 0; {
		n := min(len(rest), 16<<10)
		r.must(r.WriteData(1, n == len(rest), rest[:n]))
		rest = rest[n:]
	}
	r.must(r.WritePing(false, [8]byte{1}))
	r.until(func(f http2.Frame, _ map[string]string) bool { p, is := f.(*http2.PingFrame); return is && p.IsAck() })
	if at, begun := due(); at != 0 || !begun {
		t.Errorf("a whole request is due at %d; its call has begun: %v", at, begun)
	}
}

// TestSmallAnswersThatNeedABudget has the limits from which a small answer needs a place in the send budget, because
// the client has left too many unread.
func TestSmallAnswersThatNeedABudget(t *testing.T) {
	for _, c := range []struct {
		unread, others int64
		bytes          int
		want           bool
	}{
		{0, 0, SmallBytes, false}, {0, 0, SmallBytes + 1, true}, {smallUnreadMax - 100, 0, 100, false}, {smallUnreadMax - 100, 0, 101, true},
		{0, budget.MemoryBytesMin, SmallBytes, false}, {1, budget.MemoryBytesMin, SmallBytes, true},
	} {
		memory := budget.New(budget.Options{MemoryBytes: budget.MemoryBytesMin}).Memory
		others := memory.Account()
		others.Add(c.others)
		conn, _ := roomy()
		conn.openMemory(memory)
		if conn.memory.small.Add(c.unread); conn.needsBudgetLocked(c.bytes) != c.want {
			t.Errorf("%d bytes, beside %d that are unread and %d of other clients: %v", c.bytes, c.unread, c.others, !c.want)
		}
	}
}

// TestMemoryOfRunningCalls checks what running calls count: a stream of messages more than a call with one, and headers
// only if they are too long to be cached.
func TestMemoryOfRunningCalls(t *testing.T) {
	f := start(t, func(o *Options) { o.PingMin = 0 })
	r, long := f.raw(t), strings.Repeat("x", knownFieldsMax)
	counted := func(calls, headers int64) {
		t.Helper()
		r.must(r.WritePing(false, [8]byte{1}))
		r.until(func(f http2.Frame, _ map[string]string) bool { p, is := f.(*http2.PingFrame); return is && p.IsAck() })
		f.Server.mu.Lock()
		defer f.Server.mu.Unlock()
		for c := range f.Server.conns {
			c.mu.Lock()
			if got, list := c.memory.streams.Used(), c.memory.headers.Used(); got != calls || list != headers {
				t.Errorf("%d bytes are counted for calls and %d for headers, want %d and %d", got, list, calls, headers)
			}
			c.mu.Unlock()
		}
	}
	r.open(1, "/Echo/Wait", false)
	r.must(r.WriteData(1, true, packed(nil)))
	counted(callBytes, 0)
	r.open(3, "/Echo/Up", false)
	counted(callBytes+handlerBytes, 0)
	size := int64(len("a") + len(long) + fieldBytes)
	for _, field := range []string{":methodPOST", ":schemehttp", ":path/Echo/Up", ":authorityx", "content-type" + contentType} {
		size += int64(len(field) + fieldBytes)
	}
	r.open(5, "/Echo/Up", false, "a", long)
	counted(callBytes+2*handlerBytes, size)
	r.must(r.WriteRSTStream(5, http2.ErrCodeCancel))
	r.must(r.WriteRSTStream(1, http2.ErrCodeCancel))
	counted(handlerBytes, 0)
}
