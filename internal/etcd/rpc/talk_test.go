package rpc

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"golang.org/x/net/http2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// talk is a client that makes many calls at once and keeps all rules. It sends no more than it may, and checks that the
// server sends no more than it may.
//
// One goroutine reads frames and passes on their meaning. The other one does everything else, so nothing is shared.
type talk struct {
	*frames
	random *rand.Rand
	heard  chan func()
	calls  map[uint32]*saying
	order  []*saying // calls that have not ended
	next   uint32
	// may is what the client may send on all streams, and wants what the server may; a call has its own two.
	may, wants int
	// begins is the first window of a call. After it come the values of later settings, in order, until the server has
	// acknowledged them.
	begins int
	later  []int
	over   int // ended calls
}

// saying is a call of talk.
type saying struct {
	id         uint32
	all, left  []byte // the message with its prefix, and what is still to be sent of it
	endless    bool   // the client never ends its stream
	ended      bool   // the client has ended its stream
	may, wants int
	got        []byte
}

// startTalkative starts a server that serves Echo/Same directly. The first byte of a message decides whether it is
// answered at once, later, or by the handler. Requests that are not gRPC's get their body back.
func startTalkative(t testing.TB) *fixture {
	return startWith(t, func(s *Server) {
		s.ServeWeb(&http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })})
		s.Direct("/Echo/Same", func(c Call) bool {
			in := new(wrapperspb.BytesValue)
			if proto.Unmarshal(c.Request(), in) != nil || len(in.Value) > 0 && in.Value[0] == 0 {
				return false
			}
			if len(in.Value) > 0 && in.Value[0] == 1 {
				go c.Answer(bytesAnswer(in.Value))
			} else {
				c.Answer(bytesAnswer(in.Value))
			}
			return true
		})
	})
}

// TestTalk makes random calls in all the ways that clients may. Messages come in parts, padded, and with their end
// alone or without one. Calls are cancelled. Windows are small, closed, and moved by settings. Each call must get its
// own message back.
func TestTalk(t *testing.T) {
	t.Parallel()
	f := startTalkative(t)
	for i := range effort.Pick[uint64](2, 200) {
		seed := effort.Seed()<<16 + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) { newTalk(t, f, seed).run(300) })
	}
}

func newTalk(t *testing.T, f *fixture, seed uint64) *talk {
	c := &talk{
		frames: f.raw(t), random: rand.New(rand.NewPCG(seed, 0)), heard: make(chan func(), 1<<16), calls: map[uint32]*saying{},
		next: 1, may: windowBytes, wants: windowBytes, begins: windowBytes,
		later: []int{windowBytes}, // the settings with which the connection began
	}
	go c.read()
	return c
}

// read passes on what arrives, until the connection ends.
func (c *talk) read() {
	defer close(c.heard)
	for {
		f, err := c.ReadFrame()
		if err != nil {
			return
		}
		id := f.Header().StreamID
		switch f := f.(type) {
		case *http2.DataFrame:
			data := bytes.Clone(f.Data())
			c.heard <- func() { c.takeData(id, data) }
		case *http2.HeadersFrame:
			fields, err := c.decoder.DecodeFull(f.HeaderBlockFragment())
			ended, status := f.StreamEnded(), ""
			for _, field := range fields {
				if field.Name == "grpc-status" {
					status = field.Value
				}
			}
			c.heard <- func() { c.takeHead(id, ended, status, err) }
		case *http2.RSTStreamFrame:
			code := f.ErrCode
			c.heard <- func() { c.takeReset(id, code) }
		case *http2.WindowUpdateFrame:
			more := int(f.Increment)
			c.heard <- func() {
				if id == 0 {
					c.may += more
				} else if call := c.calls[id]; call != nil {
					call.may += more
				}
			}
		case *http2.SettingsFrame:
			if f.IsAck() {
				c.heard <- c.settled
			}
		case *http2.GoAwayFrame:
			code := f.ErrCode
			c.heard <- func() { c.t.Fatalf("sent away: %v", code) }
		}
	}
}

// run makes the given number of calls, and waits until all have ended.
func (c *talk) run(calls int) {
	for c.over < calls {
		if len(c.heard) == 0 && c.act(calls) {
			continue
		}
		take, ok := <-c.heard
		if !ok {
			c.t.Fatalf("the connection has ended, or says nothing any more, after %d calls; %d are open", c.over, len(c.order))
		}
		take()
	}
	c.Conn.Close()
	for range c.heard { // until the reader has ended
	}
}

// act does one thing. It returns false if it can only wait.
func (c *talk) act(calls int) bool {
	more := int(c.next/2) < calls && len(c.order) < 50
	switch at := c.random.IntN(100); {
	case at < 20 && more:
		c.begin()
	case at < 22:
		c.resize()
	case at < 24:
		c.resize(http2.Setting{ID: http2.SettingHeaderTableSize, Val: []uint32{0, 100, tableBytes}[c.random.IntN(3)]})
	case at < 25 && len(c.order) > 0: // cancels a call
		call := c.order[c.random.IntN(len(c.order))]
		c.must(c.WriteRSTStream(call.id, http2.ErrCodeCancel))
		c.end(call)
	case at < 40:
		c.allow()
	default:
		return c.say() || more || c.allow()
	}
	return true
}

// begin starts a call.
func (c *talk) begin() {
	size := []int{0, 1, 50, 2000, 20_000, 100_000}[c.random.IntN(6)]
	body := make([]byte, size)
	for i := range body {
		body[i] = byte(c.random.IntN(256))
	}
	if size > 0 {
		body[0] %= 3
	}
	call := &saying{id: c.next, all: packed(body), endless: c.random.IntN(10) == 0, may: windowBytes, wants: c.begins}
	call.left = call.all
	c.next += 2
	c.calls[call.id], c.order = call, append(c.order, call)
	c.open(call.id, "/Echo/Same", false, "grpc-timeout", fmt.Sprint(1000+c.random.IntN(100), "S"))
}

// say sends more of a call, if the windows allow it.
func (c *talk) say() bool {
	for _, i := range c.random.Perm(len(c.order)) {
		call := c.order[i]
		n := min(1+c.random.IntN(frameBytesMax-paddingMax), len(call.left), c.may-paddingMax, call.may-paddingMax)
		if c.random.IntN(3) == 0 {
			n = min(n, 10)
		}
		alone := len(call.left) == 0 && !call.ended && !call.endless
		if n <= 0 && !alone {
			continue
		}
		n = max(n, 0)
		data, pad := call.left[:n], []byte(nil)
		if n > 0 && c.random.IntN(4) == 0 {
			pad = make([]byte, c.random.IntN(paddingMax-1))
		}
		call.left = call.left[n:]
		call.ended = alone || len(call.left) == 0 && !call.endless && c.random.IntN(2) == 0
		used := n
		if pad != nil {
			used += 1 + len(pad)
		}
		c.may, call.may = c.may-used, call.may-used
		c.must(c.WriteDataPadded(call.id, call.ended, data, pad))
		return true
	}
	return false
}

// allow opens a small window.
func (c *talk) allow() bool {
	more := 1 + c.random.IntN(200_000)
	if c.wants < 100_000 {
		c.wants += more
		c.must(c.WriteWindowUpdate(0, uint32(more)))
		return true
	}
	for _, i := range c.random.Perm(len(c.order)) {
		if call := c.order[i]; call.wants < 100_000 {
			call.wants += more
			c.must(c.WriteWindowUpdate(call.id, uint32(more)))
			return true
		}
	}
	return false
}

// resize changes the first window of streams, and other settings.
func (c *talk) resize(more ...http2.Setting) {
	to := []int{0, 1, 100, windowBytes, 200_000}[c.random.IntN(5)]
	c.must(c.WriteSettings(append(more, http2.Setting{ID: http2.SettingInitialWindowSize, Val: uint32(to)})...))
	c.later = append(c.later, to)
}

// settled notes that the server has acknowledged the oldest open settings.
func (c *talk) settled() {
	to := c.later[0]
	for _, call := range c.order {
		call.wants += to - c.begins
	}
	c.begins, c.later = to, c.later[1:]
}

// takeData handles a part of an answer. It must be within the windows, whichever settings the server knows.
func (c *talk) takeData(id uint32, data []byte) {
	c.wants -= len(data)
	call := c.calls[id]
	if call == nil {
		return // it was cancelled
	}
	call.wants -= len(data)
	call.got = append(call.got, data...)
	if most := slices.Max(append(c.later, c.begins)); len(data) > 0 && (c.wants < 0 || call.wants+most-c.begins < 0) {
		c.t.Fatalf("%d bytes for call %d are more than the windows allow", len(data), id)
	}
}

// takeHead handles the headers or trailers of an answer.
func (c *talk) takeHead(id uint32, ended bool, status string, err error) {
	c.must(err)
	call := c.calls[id]
	if call == nil || !ended {
		return
	}
	if status != "0" || !bytes.Equal(call.got, call.all) {
		c.t.Fatalf("call %d of %d bytes ends with status %s and %d bytes", id, len(call.all), status, len(call.got))
	}
	c.end(call)
}

// takeReset handles a reset. The server may send one only after its answer.
func (c *talk) takeReset(id uint32, code http2.ErrCode) {
	if c.calls[id] != nil || code != http2.ErrCodeNo {
		c.t.Fatalf("call %d is reset: %v", id, code)
	}
}

func (c *talk) end(call *saying) {
	delete(c.calls, call.id)
	c.order = slices.DeleteFunc(c.order, func(other *saying) bool { return other == call })
	c.over++
}
