package client

import (
	"io"
	"iter"
	"net/http"
	"strconv"
)

// inProcessEndpoint is the endpoint of a handler in this process. The name is never looked up.
const inProcessEndpoint = "http://inside"

// UseHandler prepares the client to call a handler in this process instead of members. Call it instead of Open.
func (c *Client) UseHandler(members http.Handler) {
	c.Endpoints, c.http = inProcessEndpoint, &http.Client{Transport: inProcess{members}}
}

// inProcess lets a handler answer requests. The handler runs while its answer is read, and is paused in between: a long
// answer takes no memory. It must write where it was called, and in no goroutine of its own.
type inProcess struct{ members http.Handler }

// RoundTrip implements http.RoundTripper.
func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if r.Body == nil {
		r.Body = http.NoBody // as handlers may expect
	}
	w := &inProcessWriter{header: make(http.Header)}
	next, stop := iter.Pull(func(yield func([]byte) bool) {
		w.yield = yield
		t.members.ServeHTTP(w, r)
		r.Body.Close()
	})
	body := &inProcessBody{next: next, stop: stop}
	body.left, body.more = next()
	if w.status == 0 {
		w.status = http.StatusOK // an empty answer also has a status
	}
	length := int64(-1)
	if n, err := strconv.ParseInt(w.header.Get("Content-Length"), 10, 64); err == nil {
		length = n
	}
	return &http.Response{
		Status: http.StatusText(w.status), StatusCode: w.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: w.header,
		ContentLength: length, Body: body, Request: r,
	}, nil
}

// inProcessWriter passes the answer of the handler to its reader.
type inProcessWriter struct {
	header http.Header
	status int
	yield  func([]byte) bool
}

// Header implements http.ResponseWriter.
func (w *inProcessWriter) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *inProcessWriter) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

// Write implements http.ResponseWriter. It returns when all of b has been read.
func (w *inProcessWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if !w.yield(b) {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}

// inProcessBody is the body of the answer.
type inProcessBody struct {
	next func() ([]byte, bool)
	stop func()
	left []byte // the rest of the last Write
	more bool
}

// Read implements io.Reader.
func (b *inProcessBody) Read(into []byte) (int, error) {
	for b.more && len(b.left) == 0 {
		b.left, b.more = b.next()
	}
	if !b.more {
		return 0, io.EOF
	}
	n := copy(into, b.left)
	b.left = b.left[n:]
	return n, nil
}

// Close implements io.Closer.
func (b *inProcessBody) Close() error {
	b.more = false
	b.stop()
	return nil
}
