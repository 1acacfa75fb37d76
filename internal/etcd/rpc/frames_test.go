package rpc

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/credentials"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestBrokenRules breaks a rule of the protocol on each connection.
func TestBrokenRules(t *testing.T) {
	f := start(t, func(o *Options) { o.StreamsMax, o.HeaderBytesMax = 2, 10_000 })
	message := packed([]byte("x"))
	large := strings.Repeat("x", 9000)
	for name, c := range map[string]struct {
		id   uint32
		do   func(r *frames) error
		want string
	}{
		"data before any call":  {1, func(r *frames) error { return r.WriteData(1, true, message) }, "goaway PROTOCOL_ERROR"},
		"window before a call":  {1, func(r *frames) error { return r.WriteWindowUpdate(1, 5) }, "goaway PROTOCOL_ERROR"},
		"a stream of ours":      {2, func(r *frames) error { r.open(2, "/Echo/Same", true); return nil }, "goaway PROTOCOL_ERROR"},
		"a push":                {1, func(r *frames) error { return r.WriteRawFrame(http2.FramePushPromise, 4, 1, make([]byte, 4)) }, "goaway PROTOCOL_ERROR"},
		"settings of odd size":  {1, func(r *frames) error { return r.WriteRawFrame(http2.FrameSettings, 0, 0, make([]byte, 5)) }, "goaway FRAME_SIZE_ERROR"},
		"a frame of 20,000":     {1, func(r *frames) error { return r.WriteRawFrame(http2.FrameData, 0, 1, make([]byte, 20_000)) }, "goaway FRAME_SIZE_ERROR"},
		"a window beyond all":   {1, func(r *frames) error { return r.WriteWindowUpdate(0, 1<<31-1) }, "goaway FLOW_CONTROL_ERROR"},
		"headers of no sense":   {1, func(r *frames) error { return r.WriteRawFrame(http2.FrameHeaders, 4, 1, []byte{0xff, 0xff, 0xff}) }, "goaway COMPRESSION_ERROR"},
		"capitals in a name":    {1, func(r *frames) error { r.open(1, "/Echo/Same", true, "Name", "x"); return nil }, "PROTOCOL_ERROR"},
		"a header of HTTP/1":    {1, func(r *frames) error { r.open(1, "/Echo/Same", true, "connection", "close"); return nil }, "PROTOCOL_ERROR"},
		"two paths":             {1, func(r *frames) error { r.open(1, "/Echo/Same", true, ":path", "/x"); return nil }, "PROTOCOL_ERROR"},
		"headers that are long": {1, func(r *frames) error { r.open(1, "/Echo/Same", true, "a", large, "b", large); return nil }, "FRAME_SIZE_ERROR"},
		"headers without end":   {1, endlessHeaders, "goaway ENHANCE_YOUR_CALM"},
		"no message":            {1, func(r *frames) error { r.open(1, "/Echo/Same", true); return nil }, "13"},
		"half a message": {1, func(r *frames) error {
			r.open(1, "/Echo/Same", false)
			return r.WriteData(1, true, message[:6])
		}, "13"},
		"two messages": {1, func(r *frames) error {
			r.open(1, "/Echo/Same", false)
			return r.WriteData(1, true, append(packed(nil), message...))
		}, "13"},
		"a message that is packed in no way": {1, func(r *frames) error {
			r.open(1, "/Echo/Same", false)
			return r.WriteData(1, true, append([]byte{1}, message[1:]...))
		}, "13"},
		"more than the window": {1, func(r *frames) error {
			r.open(1, "/Echo/Wait", false)
			return overflow(r)
		}, "FLOW_CONTROL_ERROR"},
		"data after the end": {1, func(r *frames) error {
			r.open(1, "/Echo/Wait", false)
			return errors.Join(r.WriteData(1, true, message), r.WriteData(1, true, message))
		}, "STREAM_CLOSED"},
		"a call too many": {5, func(r *frames) error {
			r.open(1, "/Echo/Up", false)
			r.open(3, "/Echo/Up", false)
			r.open(5, "/Echo/Up", false)
			return nil
		}, "REFUSED_STREAM"},
		"a timeout that is none":     {1, func(r *frames) error { r.open(1, "/Echo/Same", true, "grpc-timeout", "1x"); return nil }, "13"},
		"a message that never comes": {1, func(r *frames) error { r.open(1, "/Echo/Same", false, "grpc-timeout", "10m"); return nil }, "4"},
		"4 GiB": {1, func(r *frames) error {
			r.open(1, "/Echo/Same", false)
			return r.WriteData(1, false, []byte{0, 255, 255, 255, 255})
		}, "8"},
	} {
		t.Run(name, func(t *testing.T) {
			r := f.raw(t)
			r.must(c.do(r))
			if got := r.status(c.id); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func endlessHeaders(r *frames) error {
	err := r.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x83}})
	for range 11 {
		err = errors.Join(err, r.WriteContinuation(1, false, bytes.Repeat([]byte{0x83}, 1000)))
	}
	return err
}

// overflow sends more on stream 1 than its window allows. The frame that completes the message is the one that is too
// large, so the call never starts.
func overflow(r *frames) error {
	err := r.WriteData(1, false, packed(make([]byte, 60_000))[:prefixBytes])
	for range 5 {
		err = errors.Join(err, r.WriteData(1, false, make([]byte, frameBytesMax)))
	}
	return err
}

// TestPadding sends a message of 1 MiB in padded frames, within the windows. Padding counts in the windows, so the
// server must give it back.
func TestPadding(t *testing.T) {
	f := start(t)
	for _, method := range []string{"/Echo/Same", "/Echo/Up"} {
		r := f.raw(t, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 2 << 20})
		r.must(r.WriteWindowUpdate(0, 2<<20))
		r.open(1, method, false)
		left, pad := packed(make([]byte, 1<<20)), make([]byte, 255)
		all, one := windowBytes, windowBytes // the windows of the connection and of the stream
		for len(left) > 0 {
			n := min(len(left), 8000, all-paddingMax, one-paddingMax)
			if n > 0 {
				r.must(r.WriteDataPadded(1, n == len(left), left[:n], pad))
				left, all, one = left[n:], all-n-paddingMax, one-n-paddingMax
				continue
			}
			r.until(func(f http2.Frame, _ map[string]string) bool {
				w, ok := f.(*http2.WindowUpdateFrame)
				if ok && w.StreamID == 0 {
					all += int(w.Increment)
				} else if ok {
					one += int(w.Increment)
				}
				return ok
			})
		}
		if got := r.status(1); got != "0" {
			t.Errorf("%s: %s", method, got)
		}
	}
}

// TestLongTexts fails calls with longer texts than clients accept as headers. The client must get a shortened text that
// can be read.
func TestLongTexts(t *testing.T) {
	f := start(t)
	text := "begin" + strings.Repeat("ü", 5000) + "end"
	for _, c := range []struct{ named, bound, least int }{{0, listBytes, 400}, {600, 600, 10}, {1 << 20, listBytes, 400}, {200, 200, 0}} {
		r := f.raw(t)
		if c.named > 0 {
			r.must(r.WriteSettings(http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: uint32(c.named)}))
		}
		r.open(1, "/Echo/Same", false, "fail-bin", base64.StdEncoding.EncodeToString([]byte(text)))
		r.must(r.WriteData(1, true, packed([]byte("x"))))
		r.until(func(f http2.Frame, fields map[string]string) bool {
			if fields["grpc-status"] == "" {
				return false
			}
			bytes := 0
			for name, value := range fields {
				bytes += len(name) + len(value) + 32
			}
			got, err := url.PathUnescape(fields["grpc-message"])
			whole := strings.HasPrefix(got, "begin") && strings.HasSuffix(got, "end") && strings.Contains(got, "bytes left out") && strings.Count(got, "ü") > c.least
			if bytes > c.bound || err != nil || !utf8.ValidString(got) || whole != (c.least > 0) {
				t.Errorf("a client that takes %d bytes gets %d: %q (%v)", c.named, bytes, got, err)
			}
			return true
		})
	}
}

// TestSettingsTwice sends a setting twice in one frame. The last one counts.
func TestSettingsTwice(t *testing.T) {
	r := start(t).raw(t, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1000})
	r.open(1, "/Echo/Same", false)
	r.must(r.WriteData(1, true, packed([]byte("x"))))
	if got := r.status(1); got != "0" {
		t.Error(got)
	}
}

// TestPackings has clients that compress their messages. With gzip, answers are compressed too.
func TestPackings(t *testing.T) {
	r := start(t).raw(t)
	for i, c := range []struct{ sent, answered, status string }{{"gzip", "gzip", "0"}, {"identity", "", "0"}, {"snappy", "", "12"}} {
		id, body := uint32(2*i+1), packed([]byte("x"))
		if c.sent == "gzip" {
			parts, err := protoCodec{}.Encode(bytesOf([]byte("x")))
			r.must(err)
			m, err := encoded(parts, compressorOf(c.sent))
			r.must(err)
			body = m.moveTo(nil, m.left)
		}
		r.open(id, "/Echo/Same", false, "grpc-encoding", c.sent)
		r.must(r.WriteData(id, true, body))
		var how, status string
		var got []byte
		for status == "" {
			r.until(func(f http2.Frame, fields map[string]string) bool {
				if d, ok := f.(*http2.DataFrame); ok {
					got = append(got, d.Data()...)
				}
				how, status = how+fields["grpc-encoding"], fields["grpc-status"]
				return true
			})
		}
		if how != c.answered || status != c.status || status == "0" && !bytes.Equal(got, body) {
			t.Errorf("%s is answered with %q, status %s and %x; want %q, %s and %x", c.sent, how, status, got, c.answered, c.status, body)
		}
	}
}

// TestNoEnd sends one message without ending the stream. It must be answered.
func TestNoEnd(t *testing.T) {
	r := start(t).raw(t)
	for i, method := range []string{"/Echo/Same", "/Echo/Down"} {
		id := uint32(2*i + 1)
		r.open(id, method, false)
		r.must(r.WriteData(id, false, packed([]byte("3"))))
		if got := r.status(id); got != "0" {
			t.Errorf("%s: %s", method, got)
		}
	}
}

// TestWindowsOfTheClient has a client with windows of a few bytes. The server must stay within them.
func TestWindowsOfTheClient(t *testing.T) {
	f := start(t)
	r := f.raw(t, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 10})
	r.open(1, "/Echo/Same", false)
	whole := packed(bytes.Repeat([]byte("abc"), 100))
	r.must(r.WriteData(1, true, whole))
	var got []byte
	take := func(n int) {
		t.Helper()
		for n > 0 {
			r.until(func(f http2.Frame, _ map[string]string) bool {
				d, ok := f.(*http2.DataFrame)
				if ok {
					got = append(got, d.Data()...)
					n -= len(d.Data())
				}
				return ok
			})
		}
		if n < 0 {
			t.Fatalf("%d bytes more than the window", -n)
		}
		r.must(r.WritePing(false, [8]byte{1}))
		r.until(func(f http2.Frame, _ map[string]string) bool {
			if _, ok := f.(*http2.DataFrame); ok {
				t.Fatal("more than the window")
			}
			p, ok := f.(*http2.PingFrame)
			return ok && p.IsAck()
		})
	}
	take(10)
	r.must(r.WriteWindowUpdate(1, 7))
	take(7)
	r.must(r.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 30})) // 20 more for open streams
	take(20)
	// the window of open streams falls to -30
	r.must(r.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}))
	take(0)
	r.must(r.WriteWindowUpdate(1, 31))
	take(1)
	r.must(r.WriteWindowUpdate(1, 1000))
	take(len(whole) - len(got))
	if !bytes.Equal(got, whole) {
		t.Errorf("%d bytes came, and they are not those that were sent", len(got))
	}
}

// TestWindowOfTheConnection has many answers that wait for the one window of their connection.
func TestWindowOfTheConnection(t *testing.T) {
	f := start(t)
	r := f.raw(t, http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 20})
	const calls, size = 20, 10_000
	for i := range uint32(calls) {
		r.open(2*i+1, "/Echo/Same", false)
		r.must(r.WriteData(2*i+1, true, packed(make([]byte, size))))
	}
	got, ended, pinged := 0, 0, false
	for ended < calls {
		r.until(func(f http2.Frame, _ map[string]string) bool {
			switch f := f.(type) {
			case *http2.DataFrame:
				got += len(f.Data())
				if got == windowBytes { // the server may send no more until there is a window update
					r.must(r.WritePing(false, [8]byte{1}))
				} else if got > windowBytes && !pinged {
					t.Fatalf("%d bytes have come, more than the window", got)
				}
			case *http2.PingFrame:
				pinged = true
				r.must(r.WriteWindowUpdate(0, 1<<20))
			case *http2.HeadersFrame:
				if f.StreamEnded() {
					ended++
				}
				return f.StreamEnded()
			}
			return false
		})
	}
	if want := calls * len(packed(make([]byte, size))); got != want || !pinged {
		t.Errorf("%d bytes have come, want %d", got, want)
	}
}

// TestTablesOfTheClient has clients with header tables of all sizes, which change.
func TestTablesOfTheClient(t *testing.T) {
	f := start(t)
	for _, size := range []uint32{0, 50, 70, 4096, 1 << 16} {
		r := f.raw(t, http2.Setting{ID: http2.SettingHeaderTableSize, Val: size})
		r.decoder.SetAllowedMaxDynamicTableSize(1 << 16)
		for i := range uint32(30) {
			id, want := 2*i+1, "0"
			method := "/Echo/Same"
			if i%3 == 1 {
				method, want = "/Echo/None", "12"
			}
			if i == 20 {
				r.must(r.WriteSettings(http2.Setting{ID: http2.SettingHeaderTableSize, Val: 4096 - size%4096}))
			}
			r.open(id, method, false)
			r.must(r.WriteData(id, true, packed([]byte("x"))))
			if got := r.status(id); got != want {
				t.Errorf("table of %d, call %d: %s, want %s", size, i, got, want)
			}
		}
	}
}

// TestKnownHeaders sends the same header block again after the header table has changed. It has another meaning then.
func TestKnownHeaders(t *testing.T) {
	r := start(t).raw(t)
	id := uint32(1)
	call := func(block []byte, want string) {
		t.Helper()
		r.must(r.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block, EndHeaders: true, EndStream: true}))
		if got := r.status(id); got != want {
			t.Errorf("call %d: %s, want %s", id, got, want)
		}
		id += 2
	}
	const served, unknown = "13", "12" // the statuses Internal, because the message is missing, and Unimplemented
	for _, c := range []struct{ path, want string }{{"/Echo/Same", served}, {"/Echo/None", unknown}, {"/Echo/Wait", served}} {
		literal := []byte{0x83, 0x86} // POST and http
		for _, field := range []struct {
			name  byte // its number in the static table; the value enters the dynamic one
			value string
		}{{4, c.path}, {1, "x"}, {31, contentType}} {
			literal = append(append(literal, 0x40|field.name, byte(len(field.value))), field.value...)
		}
		call(literal, c.want)
		for range 3 {
			call([]byte{0x83, 0x86, 0x80 | 64, 0x80 | 63, 0x80 | 62}, c.want)
		}
	}
}

// TestUnreadAnswers has a client that pings and does not read. The server must stop reading.
func TestUnreadAnswers(t *testing.T) {
	t.Parallel()
	f := start(t, func(o *Options) { o.PingMin = 0 })
	r := f.raw(t)
	r.must(r.Conn.(*net.TCPConn).SetReadBuffer(1 << 10))
	r.open(1, "/Echo/Up", false) // so that the client may ping
	var b bytes.Buffer
	for range 1000 {
		r.must(http2.NewFramer(&b, nil).WritePing(false, [8]byte{}))
	}
	r.must(r.SetWriteDeadline(time.Now().Add(effort.Pick(500*time.Millisecond, 2*time.Second))))
	const most = 64 << 20 // more than the buffers of both sockets
	for sent := 0; ; sent += b.Len() {
		if _, err := r.Conn.Write(b.Bytes()); err != nil {
			if !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the server hung up: %v", err)
			}
			return
		}
		if sent > most {
			t.Fatal("the server goes on reading")
		}
	}
}

// asIfSecured are credentials that treat every client as one with TLS.
type asIfSecured struct {
	credentials.TransportCredentials
}

func (asIfSecured) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, credentials.TLSInfo{}, nil
}

// TestPings pings more often than is allowed, with and without a call.
func TestPings(t *testing.T) {
	f := start(t)
	for _, busy := range []bool{false, true} {
		r := f.raw(t)
		if busy {
			r.open(1, "/Echo/Up", false)
		}
		for range 5 {
			r.must(r.WritePing(false, [8]byte{}))
		}
		if got := r.status(99); got != "goaway ENHANCE_YOUR_CALM" {
			t.Errorf("busy %v: %s", busy, got)
		}
	}
	r := start(t, func(o *Options) { o.Credentials = asIfSecured{o.Credentials} }).raw(t)
	for range 20 {
		r.must(r.WritePing(false, [8]byte{}))
	}
	r.open(1, "/Echo/Same", false)
	r.must(r.WriteData(1, true, packed(nil)))
	if got := r.status(1); got != "0" {
		t.Errorf("with TLS: %s", got)
	}
	r = f.raw(t)
	for i := range uint32(20) { // a client that measures its bandwidth pings after each answer
		r.open(2*i+1, "/Echo/Same", false)
		r.must(r.WriteData(2*i+1, true, packed(nil)))
		if got := r.status(2*i + 1); got != "0" {
			t.Fatalf("call %d: %s", i, got)
		}
		r.must(r.WritePing(false, [8]byte{}))
	}
}

// TestSilentClient lets hours pass. A client that answers pings keeps its connection; one that does not loses it.
func TestSilentClient(t *testing.T) {
	hours := clock.NewManual(time.Unix(1e9, 0))
	here, there := net.Pipe()
	defer there.Close()
	c := newConn(start(t, func(o *Options) { o.Clock = hours }).Server, here)
	asked := func(after time.Duration) bool {
		hours.Advance(after)
		c.out = nil
		c.checkAlive()
		asks := bytes.HasSuffix(c.out, alivePing[:])
		if asks != (len(c.wake) > 0) {
			t.Errorf("it is asked: %v, and the writer is told: %v", asks, !asks)
		}
		select {
		case <-c.wake:
		default:
		}
		return asks
	}
	for _, step := range []struct {
		after time.Duration
		asked bool
	}{
		{59 * time.Minute, false}, {time.Minute, true}, {59 * time.Second, false},
	} {
		if got := asked(step.after); got != step.asked {
			t.Fatalf("%v later it is asked: %v", step.after, got)
		}
	}
	c.lastRead.Store(c.server.now()) // as if the client had sent something
	if asked(59*time.Minute) || !asked(time.Minute) || asked(59*time.Second) {
		t.Error("a client that has answered is asked at another time than an hour later")
	}
	asked(time.Second)
	if _, err := there.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a client that does not answer is kept: %v", err)
	}
}

// TestHandshake sends a wrong preface, or none.
func TestHandshake(t *testing.T) {
	t.Parallel()
	f := start(t, func(o *Options) { o.HandshakeTimeout = 100 * time.Millisecond })
	for _, begin := range []string{"", "PRI", "GET / HTTP/1.1\r\nHost: x\r\n\r\n", http2.ClientPreface, http2.ClientPreface + "\x00\x00\x08\x06\x00\x00\x00\x00\x0012345678"} {
		conn, err := net.Dial("tcp", f.address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write([]byte(begin)); err != nil {
			t.Error(err)
		}
		if err := conn.SetReadDeadline(time.Now().Add(waittest.Deadline)); err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		if _, err := b.ReadFrom(conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%q: the connection is still open", begin)
		}
		conn.Close()
	}
}

// FuzzFrames sends anything after a valid preface. The server must survive, serve others, and end the connection when
// the client does.
func FuzzFrames(f *testing.F) {
	server := startTalkative(f)
	f.Add([]byte("\x00\x00\x04\x08\x00\x00\x00\x00\x01\x00\x00\x00\x01"))
	// POST / with a body
	f.Add([]byte("\x00\x00\x03\x01\x04\x00\x00\x00\x05\x83\x84\x86\x00\x00\x04\x00\x01\x00\x00\x00\x05text"))
	for _, body := range []string{"\x00handler", "\x01later", "\x02at once"} {
		var b bytes.Buffer
		w, message := http2.NewFramer(&b, nil), packed([]byte(body))
		if err := errors.Join(w.WriteData(3, false, message[:3]), w.WriteData(3, false, message[3:]), w.WriteData(3, true, nil), w.WriteWindowUpdate(3, 10)); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		r := server.raw(t)
		r.open(1, "/Echo/Both", false)
		r.open(3, "/Echo/Same", false, "grpc-timeout", "50m") // is served directly
		if _, err := r.Conn.Write(in); err != nil {
			return // the server has closed the connection
		}
		r.must(r.Conn.(*net.TCPConn).CloseWrite())
		var b bytes.Buffer
		if _, err := b.ReadFrom(r.Conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the connection is still open")
		}
		again := server.raw(t)
		again.open(1, "/Echo/Same", false)
		again.must(again.WriteData(1, true, packed([]byte("x"))))
		if got := again.status(1); got != "0" {
			t.Error(fmt.Sprint("another client gets ", got))
		}
	})
}
