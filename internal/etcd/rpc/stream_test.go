package rpc

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// newTestConn returns a connection that nobody reads or writes.
func newTestConn(t *testing.T, f *fixture) *conn {
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close(); far.Close() })
	c := newConn(f.Server, near)
	c.replies = newHeadWriter()
	return c
}

// TestLateFromTheBeginning has calls that are overdue when they arrive. Each must free its place. Whether one ends
// before it has started is up to the scheduler, once in a few thousand times.
func TestLateFromTheBeginning(t *testing.T) {
	f := start(t, func(o *Options) { o.StreamsMax = 1 << 20 })
	c := newTestConn(t, f)
	late := &callHeaders{method: f.methods["/Echo/Same"], ctx: context.Background()}
	c.heads.timeout = 1
	for i := range effort.Pick[uint32](5_000, 100_000) {
		c.heads.id = 2*i + 1
		if err := c.begin(late); err != nil {
			t.Fatal(err)
		}
	}
	waittest.Eventually(t, "the overdue calls are gone", func() string {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.streams) > 0 {
			return fmt.Sprint(len(c.streams), " are left")
		}
		return ""
	})
}

// TestClosedStreamsAreForgotten resets calls whose answers wait for the window of the connection. They must leave
// nothing behind.
func TestClosedStreamsAreForgotten(t *testing.T) {
	f := start(t)
	for name, c := range map[string]struct {
		window int64
		out    int
	}{
		"the client's window is closed": {0, 0},
		"its socket is full":            {1 << 20, outBytes},
	} {
		t.Run(name, func(t *testing.T) {
			waits := newTestConn(t, f)
			waits.window, waits.out = c.window, make([]byte, c.out)
			waits.mu.Lock()
			defer waits.mu.Unlock()
			var open []*stream
			for id := range uint32(10_000) {
				st := &stream{conn: waits, id: id, head: &callHeaders{}, window: 1, headSent: true}
				waits.streams[id] = st
				st.pushLocked(message{left: prefixBytes, next: -1})
				st.sendLocked()
				if id%1000 > 0 {
					st.closeLocked()
				} else {
					open = append(open, st)
				}
			}
			listed := append(waits.ready, waits.stalled...)
			if len(listed) > 3*len(open)+1 {
				t.Errorf("%d streams wait, of which %d are open", len(listed), len(open))
			}
			for _, st := range open {
				if !slices.Contains(listed, st) {
					t.Errorf("stream %d waits no more", st.id)
				}
			}
		})
	}
}

// TestLongHeadersAreNotRemembered has a header block of a few bytes that stands for many fields: each byte refers to
// the same table entry.
func TestLongHeadersAreNotRemembered(t *testing.T) {
	f := start(t)
	for _, c := range []struct{ repeated, remembered int }{{1, 1}, {40, 0}} {
		h := newHeadReader(f.Server, context.Background())
		var block bytes.Buffer
		encoder := hpack.NewEncoder(&block)
		for range 2 { // the second time all fields are in the table
			block.Reset()
			for _, field := range [][2]string{{":method", "POST"}, {":path", "/Echo/Same"}, {"content-type", contentType}} {
				if err := encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}); err != nil {
					t.Fatal(err)
				}
			}
			for range c.repeated {
				if err := encoder.WriteField(hpack.HeaderField{Name: "a-bin", Value: strings.Repeat("AAAA", 500)}); err != nil {
					t.Fatal(err)
				}
			}
			if head, err := h.read(block.Bytes()); head == nil || err != nil {
				t.Fatal(head, err)
			}
		}
		if len(h.known) != c.remembered {
			t.Errorf("with a field %d times, %d blocks are remembered, want %d", c.repeated, len(h.known), c.remembered)
		}
	}
}

// TestHandlersThatOutliveTheirStreams ends the only call that a client may have, and makes another one before the
// handler has returned. The client cannot know that the handler still runs, so the call must not be refused.
func TestHandlersThatOutliveTheirStreams(t *testing.T) {
	f := start(t, func(o *Options) { o.StreamsMax = 1 })
	f.echo.over = make(chan error) // the handler returns when this is read
	r := f.raw(t)
	r.open(1, "/Echo/Wait", false)
	r.must(r.WriteData(1, true, packed(nil)))
	<-f.echo.began
	r.must(r.WriteRSTStream(1, http2.ErrCodeCancel))
	r.open(3, "/Echo/Same", false)
	r.must(r.WriteData(3, true, packed(nil)))
	waittest.Until(t, "the second call has arrived", func() (arrived bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		for c := range f.conns {
			c.mu.Lock()
			arrived = c.lastID == 3
			c.mu.Unlock()
		}
		return arrived
	})
	<-f.echo.over
	if got := r.status(3); got != "0" {
		t.Errorf("the second call ends with %s", got)
	}
}

// text describes a frame: its kind, its content, and END if it is the last one of its stream. A date is
// "now".
func (r *frames) text(f http2.Frame) string {
	r.t.Helper()
	out := f.Header().Type.String()
	switch f := f.(type) {
	case *http2.HeadersFrame:
		all, err := r.decoder.DecodeFull(f.HeaderBlockFragment())
		r.must(err)
		var fields []string
		for _, field := range all {
			if _, err := http.ParseTime(field.Value); err == nil && field.Name == "date" {
				field.Value = "now"
			}
			fields = append(fields, field.Name+"="+field.Value)
		}
		slices.Sort(fields) // metadata comes in any order
		out += " " + strings.Join(fields, " ")
	case *http2.DataFrame:
		out += fmt.Sprint(" ", len(f.Data()))
	case *http2.RSTStreamFrame:
		out += " " + f.ErrCode.String()
	case *http2.WindowUpdateFrame:
		out += fmt.Sprint(" ", f.Increment)
	}
	if f.Header().Flags.Has(http2.FlagDataEndStream) && f.Header().Type <= http2.FrameHeaders {
		out += " END"
	}
	return out
}

// next returns the next frame of a stream.
func (r *frames) next(id uint32) string {
	r.t.Helper()
	for {
		f, err := r.ReadFrame()
		r.must(err)
		if text := r.text(f); f.Header().StreamID == id {
			return text
		}
	}
}

// known returns the frames of a stream that the server has sent by now, up to the answer to a ping.
func (r *frames) known(id uint32) (got []string) {
	r.t.Helper()
	r.must(r.WritePing(false, [8]byte{9}))
	for {
		f, err := r.ReadFrame()
		r.must(err)
		if p, is := f.(*http2.PingFrame); is && p.IsAck() {
			return got
		}
		if text := r.text(f); f.Header().StreamID == id {
			got = append(got, text)
		}
	}
}

// whole returns all frames of a stream, also those that come after its end.
func (r *frames) whole(id uint32) (got []string) {
	r.t.Helper()
	for {
		f, err := r.ReadFrame()
		r.must(err)
		text := r.text(f)
		if f.Header().StreamID != id {
			continue
		}
		if got = append(got, text); strings.HasSuffix(text, " END") || f.Header().Type == http2.FrameRSTStream {
			return append(got, r.known(id)...)
		}
	}
}

const (
	headOK   = "HEADERS :status=200 content-type=application/grpc"
	ended    = "HEADERS grpc-status=0 END"
	stopsYou = "RST_STREAM NO_ERROR" // tells a client that it need not send the rest
)

// refusal returns the only frame of a call that is refused.
func refusal(http string, code codes.Code, text string) string {
	return fmt.Sprintf("HEADERS :status=%s content-type=application/grpc grpc-message=%s grpc-status=%d END", http, text, code)
}

// TestFramesOfAnswers compares all frames of an answer with those that gRPC's clients expect. Each call is made twice
// on a connection, because the second time its headers are known.
func TestFramesOfAnswers(t *testing.T) {
	f := start(t)
	post := []string{":method", "POST", ":scheme", "http", ":path", "/Echo/Same", ":authority", "x", "content-type", contentType}
	with := func(name, value string) []string {
		fields := slices.Clone(post)
		if i := slices.Index(fields, name); i >= 0 {
			fields[i+1] = value
			return fields
		}
		return append(fields, name, value)
	}
	message := packed([]byte("x"))
	for _, c := range []struct {
		name   string
		fields []string
		body   []byte // nil if the headers end the request
		open   bool   // the client does not end its stream
		want   []string
	}{
		{"a call", post, message, false, []string{headOK, "DATA 8", ended}},
		{"a client that does not end its stream", post, message, true, []string{headOK, "DATA 8", ended, stopsYou}},
		{"no message", post, nil, false, []string{refusal("200", codes.Internal, "cardinality violation: received no request")}},
		{"half a message", post, message[:6], false, []string{refusal("200", codes.Internal, "unexpected EOF")}},
		{"two messages", post, slices.Concat(message, message), false, []string{refusal("200", codes.Internal, "cardinality violation: received more than one request")}},
		{"a flag that does not exist", post, append([]byte{2}, message[1:]...), false, []string{refusal("200", codes.Internal, "grpc: received unexpected payload format 2")}},
		{"packed, without saying how", post, append([]byte{1}, message[1:]...), false, []string{refusal("200", codes.Internal, "grpc: compressed flag set with identity or empty encoding")}},
		{"4 GiB", post, []byte{0, 255, 255, 255, 255}, false, []string{refusal("200", codes.ResourceExhausted, "grpc: received message larger than max (4294967295 vs. 2097152)")}},
		{"the beginning of 4 GiB", post, []byte{0, 255, 255, 255, 255}, true, []string{refusal("200", codes.ResourceExhausted, "grpc: received message larger than max (4294967295 vs. 2097152)"), stopsYou}},
		{"an unknown method", with(":path", "/Echo/None"), nil, false, []string{refusal("200", codes.Unimplemented, "unknown method None for service Echo")}},
		{"the same with a message", with(":path", "/Echo/None"), []byte{}, true, []string{refusal("200", codes.Unimplemented, "unknown method None for service Echo"), stopsYou}},
		{"an unknown service", with(":path", "/a/b/None"), nil, false, []string{refusal("200", codes.Unimplemented, "unknown service a/b")}},
		{"a path without a service", with(":path", "/Same"), nil, false, []string{refusal("200", codes.Unimplemented, `malformed method name: "/Same"`)}},
		{"a path without a slash", with(":path", "Echo/Same"), nil, false, []string{refusal("200", codes.Unimplemented, `malformed method name: "Echo/Same"`)}},
		{"GET", with(":method", "GET"), nil, false, []string{refusal("405", codes.Internal, `Received a HEADERS frame with :method "GET" which should be POST`)}},
		{"a page", with("content-type", "text/html"), nil, false, []string{refusal("415", codes.InvalidArgument, `invalid gRPC request content-type "text/html"`)}},
		{"nearly gRPC", with("content-type", contentType+"x"), nil, false, []string{refusal("415", codes.InvalidArgument, `invalid gRPC request content-type "application/grpcx"`)}},
		{"with the name of a codec", with("content-type", contentType+"+proto"), message, false, []string{headOK, "DATA 8", ended}},
		{"with a parameter", with("content-type", contentType+";a=b"), message, false, []string{headOK, "DATA 8", ended}},
		{"no host", append(post[:6:6], "content-type", contentType), nil, false, []string{refusal("400", codes.Internal, "no host or :authority header present")}},
		{"a host of HTTP/1", append(post[:6:6], "host", "x", "content-type", contentType), message, false, []string{headOK, "DATA 8", ended}},
		{"two of them", append(post[:6:6], "host", "x", "host", "y", "content-type", contentType), nil, false, []string{refusal("400", codes.Internal, "more than one :authority or host")}},
		{"a timeout that is none", with("grpc-timeout", "1x"), nil, false, []string{refusal("400", codes.Internal, `malformed grpc-timeout: "1x" is no number with a unit`)}},
		{"an endless timeout", with("grpc-timeout", "123456789S"), nil, false, []string{refusal("400", codes.Internal, `malformed grpc-timeout: "123456789S" is too short or too long`)}},
		{"bytes that are none", with("a-bin", "?"), nil, false, []string{refusal("400", codes.Internal, `malformed binary metadata "?" in header "a-bin": illegal base64 data at input byte 0`)}},
		{"packed in an unknown way", with("grpc-encoding", "snappy"), nil, false, []string{refusal("200", codes.Unimplemented, `grpc: Decompressor is not installed for grpc-encoding "snappy"`)}},
		{"not packed", with("grpc-encoding", "identity"), message, false, []string{headOK, "DATA 8", ended}},
	} {
		r := f.raw(t)
		for id := uint32(1); id < 5; id += 2 {
			r.ask(id, c.body == nil, c.fields...)
			if c.body != nil {
				r.must(r.WriteData(id, !c.open, c.body))
			}
			if diff := cmp.Diff(c.want, r.whole(id)); diff != "" {
				t.Errorf("%s, call %d (-want +got):\n%s", c.name, id, diff)
			}
		}
	}
}

// TestHeadersInParts sends the headers of a call in three frames, again and again.
func TestHeadersInParts(t *testing.T) {
	r := start(t).raw(t)
	for id := uint32(1); id < 9; id += 2 {
		r.block.Reset()
		for _, field := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", "/Echo/Same"}, {":authority", "x"}, {"content-type", contentType}, {"number", fmt.Sprint(id)}} {
			r.must(r.encoder.WriteField(headerField(field[0], field[1])))
		}
		block := r.block.Bytes()
		r.must(r.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block[:2]}))
		r.must(r.WriteContinuation(id, false, block[2:5]))
		r.must(r.WriteContinuation(id, true, block[5:]))
		r.must(r.WriteData(id, true, packed([]byte("x"))))
		if diff := cmp.Diff([]string{headOK, "DATA 8", ended}, r.whole(id)); diff != "" {
			t.Errorf("call %d (-want +got):\n%s", id, diff)
		}
	}
}

// TestTrailersOfTheClient has clients that end their messages with trailers. gRPC's clients do not, but may.
func TestTrailersOfTheClient(t *testing.T) {
	f := start(t)
	for _, c := range []struct {
		name     string
		ended    bool // the client has ended its stream before
		trailers []string
		ends     bool
		want     []string
	}{
		{"trailers", false, []string{"sum", "1"}, true, []string{headOK, "DATA 8", ended}},
		{"trailers that do not end the stream", false, []string{"sum", "1"}, false, []string{"RST_STREAM PROTOCOL_ERROR"}},
		{"trailers after the end", true, []string{"sum", "1"}, true, []string{"RST_STREAM PROTOCOL_ERROR"}},
		{"trailers with capitals", false, []string{"Sum", "1"}, true, []string{"RST_STREAM PROTOCOL_ERROR"}},
	} {
		r, method := f.raw(t), "/Echo/Up"
		if c.ended {
			method = "/Echo/Wait" // there is no answer yet
		}
		r.open(1, method, false)
		r.must(r.WriteData(1, c.ended, packed([]byte("x"))))
		r.ask(1, c.ends, c.trailers...)
		if diff := cmp.Diff(c.want, r.whole(1)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
		r.ask(1, true, "sum", "1") // they were on their way when the call ended
		r.open(3, "/Echo/Same", false)
		r.must(r.WriteData(3, true, packed([]byte("x"))))
		if diff := cmp.Diff([]string{headOK, "DATA 8", ended}, r.whole(3)); diff != "" {
			t.Errorf("after %s (-want +got):\n%s", c.name, diff)
		}
	}
}

// TestHeadersBeforeTheAnswer has handlers that send their headers first, and the answer when the test wants it.
func TestHeadersBeforeTheAnswer(t *testing.T) {
	sent, release := make(chan error), make(chan struct{})
	early := metadata.Pairs("early", "yes")
	late := metadata.Pairs("late", "yes")
	unary := grpc.MethodDesc{MethodName: "One", Handler: func(_ any, ctx context.Context, dec func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		in := new(wrapperspb.BytesValue)
		if err := dec(in); err != nil {
			return nil, err
		}
		sent <- grpc.SendHeader(ctx, early)
		<-release
		sent <- grpc.SetHeader(ctx, early)
		return in, grpc.SetTrailer(ctx, late)
	}}
	stream := grpc.StreamDesc{StreamName: "Many", ServerStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
		in := new(wrapperspb.BytesValue)
		if err := s.RecvMsg(in); err != nil {
			return err
		}
		sent <- s.SendHeader(early)
		<-release
		sent <- s.SendHeader(early)
		s.SetTrailer(late)
		return s.SendMsg(in)
	}}
	f := startWith(t, func(s *Server) {
		s.RegisterService(&grpc.ServiceDesc{ServiceName: "Early", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{unary}, Streams: []grpc.StreamDesc{stream}}, nil)
	})
	for _, method := range []string{"/Early/One", "/Early/Many"} {
		r := f.raw(t)
		r.open(1, method, false)
		r.must(r.WriteData(1, true, packed([]byte("x"))))
		if err := <-sent; err != nil {
			t.Fatal(err)
		}
		if first, more := r.next(1), r.known(1); first != headOK+" early=yes" || len(more) > 0 {
			t.Errorf("%s: before the answer comes %s, and then %q", method, first, more)
		}
		release <- struct{}{}
		if err := <-sent; status.Code(err) != codes.Internal {
			t.Errorf("%s: a second header: %v", method, err)
		}
		if diff := cmp.Diff([]string{"DATA 8", "HEADERS grpc-status=0 late=yes END"}, r.whole(1)); diff != "" {
			t.Errorf("%s, the answer (-want +got):\n%s", method, diff)
		}
	}
}

// TestHeadersOfAFailure checks that the headers of a handler arrive even if it fails afterwards.
func TestHeadersOfAFailure(t *testing.T) {
	r := start(t).raw(t)
	binary := base64.RawStdEncoding.EncodeToString
	r.open(1, "/Echo/Same", false, "give", "1", "give-bin", binary([]byte("two")), "fail-bin", binary([]byte("why: 100%")))
	r.must(r.WriteData(1, true, packed([]byte("x"))))
	got := r.whole(1)
	if len(got) != 2 || got[0] != headOK+" given-bin="+binary([]byte("two"))+" given=1" ||
		!strings.HasPrefix(got[1], "HEADERS given-bin="+binary([]byte("two"))+" given=1 grpc-message=why: 100%25 grpc-status-details-bin=") || !strings.HasSuffix(got[1], " grpc-status=10 END") {
		t.Errorf("the answer is %q", got)
	}
}

// TestWindowForALargeMessage checks how much a client may send of a large message: the rest of it, and some padding.
func TestWindowForALargeMessage(t *testing.T) {
	r := start(t).raw(t)
	all := packed(make([]byte, 200_000))
	r.open(1, "/Echo/Same", false)
	r.must(r.WriteData(1, false, all[:100]))
	if diff := cmp.Diff([]string{fmt.Sprint("WINDOW_UPDATE ", len(all)+paddingMax-windowBytes)}, r.known(1)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// TestFirstFrames checks what the server says first: its limits, and the window of the connection.
func TestFirstFrames(t *testing.T) {
	r := start(t, func(o *Options) { o.StreamsMax, o.HeaderBytesMax = 77, 10_000 }).raw(t)
	r.open(1, "/Echo/Same", true)
	f, err := r.ReadFrame()
	r.must(err)
	s, is := f.(*http2.SettingsFrame)
	if !is || s.NumSettings() != 2 {
		t.Fatalf("the first frame is %v", f)
	}
	streams, _ := s.Value(http2.SettingMaxConcurrentStreams)
	list, _ := s.Value(http2.SettingMaxHeaderListSize)
	if window := r.next(0); streams != 77 || list != 10_000 || window != fmt.Sprint("WINDOW_UPDATE ", connWindowBytes-windowBytes) {
		t.Errorf("%d streams, headers of %d bytes, and then %s", streams, list, window)
	}
}
