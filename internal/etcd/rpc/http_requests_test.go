package rpc

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// pages are the HTTP handlers of the tests, besides gRPC's calls.
func pages(over chan error) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/same", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusTeapot)
			return
		}
		w.Write(body)
	})
	mux.HandleFunc("/request", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s %s%s %d %q", r.Method, r.Host, r.RequestURI, r.ContentLength, r.Header["Accept"])
	})
	mux.HandleFunc("/large", func(w http.ResponseWriter, r *http.Request) {
		for i := range 1000 {
			if _, err := w.Write(bytes.Repeat([]byte{byte(i)}, 5000)); err != nil {
				over <- err
				return
			}
		}
	})
	mux.HandleFunc("/talk", func(w http.ResponseWriter, r *http.Request) { // answers each part at once
		for b := make([]byte, 100); ; {
			n, err := r.Body.Read(b)
			w.Write(b[:n])
			w.(http.Flusher).Flush()
			if err != nil {
				return
			}
		}
	})
	mux.HandleFunc("/trailer", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "Sum")
		io.WriteString(w, "text")
		w.Header().Set("Sum", "4")
		w.Header().Set(http.TrailerPrefix+"More", "yes")
	})
	mux.HandleFunc("/wait", func(w http.ResponseWriter, r *http.Request) {
		over <- nil
		<-r.Context().Done()
		over <- r.Context().Err()
	})
	mux.HandleFunc("/none", func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusNoContent) })
	return mux
}

// startWeb starts a server for gRPC and HTTP, and an HTTP/2 client of net/http.
func startWeb(t *testing.T, change ...func(*http.Server)) (*fixture, *http.Client, chan error) {
	over := make(chan error, 10)
	like := &http.Server{Handler: pages(over)}
	for _, f := range change {
		f(like)
	}
	f := startWith(t, func(s *Server) { s.ServeWeb(like) })
	only := new(http.Protocols)
	only.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: only}
	t.Cleanup(transport.CloseIdleConnections)
	return f, &http.Client{Transport: transport, Timeout: waittest.Deadline}, over
}

// fetch sends a request and returns the answer with its body.
func fetch(t *testing.T, client *http.Client, method, url string, body io.Reader) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(soon(t), method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(got)
}

// Requests that are not gRPC's are answered over HTTP/2 as net/http answers them over HTTP/1, in any order with calls.
func TestWebAnswersLikeNetHTTP(t *testing.T) {
	f, client, _ := startWeb(t)
	twin := httptest.NewServer(pages(nil))
	defer twin.Close()
	large := strings.Repeat("large", 1<<20)
	for _, c := range []struct{ method, path, body string }{
		{"GET", "/request?a=b%20c", ""}, {"HEAD", "/request", ""}, {"POST", "/request", "four"}, {"PUT", "/same", "text"}, {"POST", "/same", large},
		{"GET", "/none", ""}, {"GET", "/no/such/page", ""}, {"GET", "/large", ""}, {"HEAD", "/large", ""}, {"POST", "/Echo/Same", "x"}, {"GET", "/trailer", ""},
	} {
		var answers [2]string
		for i, address := range []string{f.address, strings.TrimPrefix(twin.URL, "http://")} {
			asks := client
			if i == 1 {
				asks = http.DefaultClient
			}
			var from io.Reader
			if c.body != "" {
				from = strings.NewReader(c.body)
			}
			resp, body := fetch(t, asks, c.method, "http://"+address+c.path, from)
			resp.Header.Del("Date")
			if resp.Header.Del("Content-Length"); c.method != "HEAD" && resp.ContentLength >= 0 && resp.ContentLength != int64(len(body)) {
				t.Errorf("%s %s: %d bytes are said to be %d", c.method, c.path, len(body), resp.ContentLength)
			}
			body = strings.ReplaceAll(body, address, "host")
			answers[i] = fmt.Sprintf("%d %v %v %x", resp.StatusCode, resp.Header, resp.Trailer, sha256.Sum256([]byte(body)))
		}
		if answers[0] != answers[1] {
			t.Errorf("%s %s:\n got %s\nwant %s", c.method, c.path, answers[0], answers[1])
		}
	}
	var out wrapperspb.BytesValue
	if err := f.dial(t).Invoke(soon(t), "/Echo/Same", bytesOf([]byte("call")), &out); err != nil || string(out.Value) != "call" {
		t.Errorf("a call on the same port: %q, %v", out.Value, err)
	}
}

// A handler may answer while the client still sends.
func TestWebSpeaksBothWays(t *testing.T) {
	f, client, _ := startWeb(t)
	hears, says := io.Pipe()
	r, err := http.NewRequestWithContext(soon(t), "POST", "http://"+f.address+"/talk", hears)
	if err != nil {
		t.Fatal(err)
	}
	go io.WriteString(says, "first")
	resp, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for _, word := range []string{"first", "then more", "last"} {
		if word != "first" {
			io.WriteString(says, word)
		}
		got := make([]byte, len(word))
		if _, err := io.ReadFull(resp.Body, got); err != nil || string(got) != word {
			t.Fatalf("said %q, heard %q, %v", word, got, err)
		}
	}
	says.Close()
	if rest, err := io.ReadAll(resp.Body); err != nil || len(rest) > 0 {
		t.Errorf("the answer ends with %q, %v", rest, err)
	}
}

// When a client gives up, the context of its handler ends.
func TestWebCancel(t *testing.T) {
	f, client, over := startWeb(t)
	ctx, cancel := context.WithCancel(t.Context())
	r, err := http.NewRequestWithContext(ctx, "GET", "http://"+f.address+"/wait", nil)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		<-over
		cancel()
	}()
	if resp, err := client.Do(r); !errors.Is(err, context.Canceled) {
		if err == nil {
			resp.Body.Close()
		}
		t.Errorf("the client got %v", err)
	}
	if err := <-over; !errors.Is(err, context.Canceled) {
		t.Errorf("the handler got %v", err)
	}
}

// ask sends the headers of a request that is not gRPC's.
func (r *frames) ask(id uint32, end bool, fields ...string) {
	r.t.Helper()
	r.block.Reset()
	for i := 0; i < len(fields); i += 2 {
		r.must(r.encoder.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]}))
	}
	r.must(r.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: r.block.Bytes(), EndHeaders: true, EndStream: end}))
}

// end reads to the end of a stream, and returns its HTTP status, how it ended, and the body.
func (r *frames) end(id uint32) (got, body string) {
	r.t.Helper()
	for {
		f, err := r.ReadFrame()
		r.must(err)
		if h, ok := f.(*http2.HeadersFrame); ok {
			fields, err := r.decoder.DecodeFull(h.HeaderBlockFragment())
			r.must(err)
			for _, field := range fields {
				if field.Name == ":status" {
					got += field.Value + " "
				}
			}
		}
		if f.Header().StreamID != id {
			continue
		}
		if d, ok := f.(*http2.DataFrame); ok {
			body += string(d.Data())
		}
		if reset, ok := f.(*http2.RSTStreamFrame); ok {
			return got + reset.ErrCode.String(), body
		}
		if f.Header().Flags.Has(http2.FlagDataEndStream) && f.Header().Type <= http2.FrameHeaders {
			return got + "end", body
		}
	}
}

// An invalid HTTP/2 request is refused, and the connection goes on.
func TestWebBadRequests(t *testing.T) {
	f, _, _ := startWeb(t)
	r := f.raw(t)
	get := []string{":method", "GET", ":scheme", "http", ":authority", "x", ":path", "/same"}
	post := append([]string{":method", "POST"}, get[2:]...)
	id := uint32(1)
	for _, c := range []struct {
		name   string
		fields []string
		body   []byte // nil if the headers end the request
		want   string
	}{
		{"a good one", get, nil, "200 end"},
		{"no path", get[:6], nil, "400 end"},
		{"a path that is none", append(get[:6:6], ":path", "%"), nil, "400 end"},
		{"no method", get[2:], nil, "400 end"},
		{"CONNECT", []string{":method", "CONNECT", ":authority", "x"}, nil, "400 end"},
		{"a header of HTTP/1", append(get[:8:8], "transfer-encoding", "chunked"), nil, "400 end"},
		{"a length that is none", append(post[:8:8], "content-length", "many"), []byte("x"), "400 end"},
		{"a body that is too short", append(post[:8:8], "content-length", "5"), []byte("four"), "418 end"},
		{"a body that is too long", append(post[:8:8], "content-length", "3"), []byte("four"), "418 end"},
		{"a client that waits for a word", append(post[:8:8], "expect", "100-continue"), []byte{}, "100 200 end"},
		{"a good one again", post, []byte("x"), "200 end"},
	} {
		r.ask(id, c.body == nil, c.fields...)
		if strings.HasPrefix(c.want, "100") {
			r.until100()
			c.want = c.want[4:]
		}
		if c.body != nil {
			r.must(r.WriteData(id, true, c.body))
		}
		if got, _ := r.end(id); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
		id += 2
	}
}

// until100 reads until the server asks for the body.
func (r *frames) until100() {
	r.t.Helper()
	for {
		f, err := r.ReadFrame()
		r.must(err)
		if h, ok := f.(*http2.HeadersFrame); ok {
			fields, err := r.decoder.DecodeFull(h.HeaderBlockFragment())
			r.must(err)
			if fields[0].Value != "100" {
				r.t.Errorf("the server says %v", fields)
			}
			return
		}
	}
}

// A client that does not read its answer, or does not finish its request, can hold a handler only until the server's
// timeout.
func TestWebTimeLimits(t *testing.T) {
	over, now := make(chan error, 1), clock.NewManual(time.Unix(1e9, 0))
	like := &http.Server{Handler: pages(over), ReadTimeout: time.Second, WriteTimeout: 2 * time.Second}
	f := startWith(t, func(s *Server) { s.ServeWeb(like) }, func(o *Options) { o.Clock = now })
	r := f.raw(t)
	get := []string{":method", "GET", ":scheme", "http", ":authority", "x", ":path", "/large"}
	r.ask(1, true, get...)
	waittest.Until(t, "the window is used up", func() bool { return f.windowOf(1) == 0 })
	waittest.Until(t, "the handler gives up", func() bool { now.Advance(time.Second); return len(over) > 0 })
	if got, body := r.end(1); got != "200 CANCEL" || len(body) != windowBytes {
		t.Errorf("an answer that is not taken ends with %s after %d bytes", got, len(body))
	}
	if err := <-over; !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the handler got %v", err)
	}
	const timers = 1 // the server's own, for its pings
	r.ask(3, false, append([]string{":method", "POST"}, append(get[2:6:6], ":path", "/same")...)...)
	r.must(r.WriteWindowUpdate(0, 1<<20))
	waittest.Until(t, "the request has arrived", func() bool { return f.windowOf(3) >= 0 })
	waittest.Until(t, "the handler waits for the body", func() bool { return now.Waiting() > timers })
	now.Advance(like.ReadTimeout)
	if got, body := r.end(3); !strings.HasPrefix(got, "418 ") || !strings.Contains(body, os.ErrDeadlineExceeded.Error()) {
		t.Errorf("a body that does not come ends with %s %q", got, body)
	}
}

// windowOf returns how many bytes the server may still send on a stream, or -1 if there is no such stream.
func (f *fixture) windowOf(id uint32) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	window := int64(-1)
	for c := range f.conns {
		c.mu.Lock()
		if st := c.streams[id]; st != nil {
			window = st.window
		}
		c.mu.Unlock()
	}
	return window
}

// TestWebCutAnswers: an answer that the server cuts off does not end like a whole one, else a client would take a part
// of a list for all of it. A handler cuts its answer off with a write deadline in the past.
func TestWebCutAnswers(t *testing.T) {
	deadlines := make(chan []time.Time)
	f, client, _ := startWeb(t, func(like *http.Server) {
		like.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "a part")
			w.(http.Flusher).Flush()
			select {
			case all := <-deadlines: // the client has the part
				for _, by := range all {
					_ = http.NewResponseController(w).SetWriteDeadline(by)
				}
			case <-r.Context().Done():
			}
		})
	})
	past, future := time.Unix(1, 0), time.Now().Add(time.Hour)
	for _, c := range []struct {
		name      string
		deadlines []time.Time
		cut       bool
	}{
		{"no deadline", nil, false},
		{"a deadline in the past", []time.Time{past}, true},
		{"one in the past that is lifted", []time.Time{past, {}}, true},
		{"one in the future", []time.Time{future}, false},
		{"one in the future that is lifted", []time.Time{future, {}}, false},
	} {
		r, err := client.Get("http://" + f.address + "/")
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.ReadFull(r.Body, make([]byte, len("a part")))
		if err != nil {
			t.Fatal(err)
		}
		deadlines <- c.deadlines
		if rest, err := io.ReadAll(r.Body); (err != nil) != c.cut || len(rest) > 0 {
			t.Errorf("%s: the answer ends with %q, %v; want an error: %v", c.name, rest, err, c.cut)
		}
		r.Body.Close()
	}
}

// A server that is not ready sends its settings only to a client that has made a request. A client that waits for the
// settings first must not take it for a ready server.
func TestServerThatIsNotReady(t *testing.T) {
	ready, like := make(chan struct{}), &http.Server{Handler: pages(nil)}
	f := startWith(t, func(s *Server) { s.ServeWeb(like) }, func(o *Options) { o.Ready = ready })
	quiet, asks := f.raw(t), f.raw(t)
	asks.ask(1, true, ":method", "GET", ":scheme", "http", ":authority", "x", ":path", "/none")
	if got, _ := asks.end(1); got != "204 end" {
		t.Errorf("who asks gets %s", got)
	}
	quiet.must(quiet.SetReadDeadline(time.Now().Add(50 * time.Millisecond)))
	if f, err := quiet.ReadFrame(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("who asks for nothing gets %v, %v", f, err)
	}
	close(ready)
	quiet.must(quiet.SetReadDeadline(time.Now().Add(waittest.Deadline)))
	if f, err := quiet.ReadFrame(); err != nil || f.Header().Type != http2.FrameSettings {
		t.Errorf("when the server is ready, the client gets %v, %v", f, err)
	}
}
