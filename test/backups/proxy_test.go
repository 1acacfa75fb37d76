package backups

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// fault is what the proxy does to requests.
type fault string

const (
	healthy      fault = ""
	lostAnswer   fault = "the store takes a file, and the connection breaks before its answer"
	silence      fault = "the store takes a file, and its answer never comes"
	slowLink     fault = "the link is slow"
	fullBucket   fault = "the bucket is full"
	overload     fault = "the store is overloaded"
	cutDownloads fault = "downloads break in the middle"
)

// slowBytesPerSecond is the speed of a slow link.
const slowBytesPerSecond = 1 << 20

// proxy stands between okapi and the store.
type proxy struct {
	url, store string
	transport  http.Transport
	// pieces counts the pieces of large files, and plain the files of data that are not encrypted.
	pieces, plain atomic.Int64

	mu    sync.Mutex
	fault fault
	hits  int // requests that the fault has hit
}

func startProxy(t *testing.T, store string) *proxy {
	p := &proxy{store: store, transport: http.Transport{DisableCompression: true, DisableKeepAlives: true}}
	server := httptest.NewServer(p)
	p.url = server.URL
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return p
}

func (p *proxy) set(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault, p.hits = f, 0
}

// waitHits waits until the present fault has hit n requests.
func (p *proxy) waitHits(t *testing.T, n int) {
	t.Helper()
	waittest.Eventually(t, "the fault hits requests", func() string {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.hits < n {
			return fmt.Sprintf("%s: %d of %d", p.fault, p.hits, n)
		}
		return ""
	})
}

// faultFor returns what happens to a request.
func (p *proxy) faultFor(r *http.Request) fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	applies := r.Method == http.MethodPut || r.Method == http.MethodPost
	switch p.fault {
	case overload:
		applies = true
	case cutDownloads:
		applies = r.Method == http.MethodGet && r.URL.RawQuery == "" && r.Header.Get("Range") == ""
	}
	if !applies {
		return healthy
	}
	p.hits++
	return p.fault
}

// ServeHTTP implements http.Handler.
func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	breakOn(err)
	p.count(r, body)
	f := p.faultFor(r)
	switch f {
	case fullBucket:
		http.Error(w, "<Error><Code>QuotaExceeded</Code><Message>The bucket is full.</Message></Error>", http.StatusForbidden)
		return
	case overload:
		http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
		return
	case slowLink:
		time.Sleep(time.Second + time.Duration(len(body))*time.Second/slowBytesPerSecond)
	}
	forward := r.Clone(r.Context()) // It keeps the header Host, which is signed.
	forward.URL.Scheme, forward.URL.Host, forward.Body = "http", p.store, http.NoBody
	if len(body) > 0 {
		forward.Body = io.NopCloser(bytes.NewReader(body))
	}
	answer, err := p.transport.RoundTrip(forward)
	breakOn(err)
	defer answer.Body.Close()
	content, err := io.ReadAll(answer.Body)
	breakOn(err)
	switch f {
	case silence:
		<-r.Context().Done()
		return
	case lostAnswer:
		panic(http.ErrAbortHandler)
	case cutDownloads:
		content = content[:len(content)/2] // The server closes the connection, because Content-Length has promised more.
	}
	maps.Copy(w.Header(), answer.Header)
	w.WriteHeader(answer.StatusCode)
	_, _ = w.Write(content) // The client may have been killed.
}

func (p *proxy) count(r *http.Request, body []byte) {
	piece := r.URL.Query().Get("partNumber")
	if piece != "" {
		p.pieces.Add(1)
	}
	isBeginning := r.Method == http.MethodPut && (piece == "" || piece == "1") && !strings.Contains(r.URL.Path, "/verified/")
	if isBeginning && !bytes.HasPrefix(body, []byte("age-encryption.org/v1\n")) {
		p.plain.Add(1)
	}
}

// breakOn closes the connection to the client if there is an error.
func breakOn(err error) {
	if err != nil {
		panic(http.ErrAbortHandler)
	}
}
