package console

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// get sends a GET to a handler, with names and values of headers in turn.
func get(h http.Handler, url string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, url, nil), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func consoleOf(members ...Member) http.Handler {
	return New(func() Settings { return Settings{Name: "prod", Members: members} })
}

func TestPolicy(t *testing.T) {
	if got := get(consoleOf(Member{URL: "http://n1"}), Path).Header().Get("Content-Security-Policy"); !strings.Contains(got, "connect-src 'self';") {
		t.Errorf("the policy is %s, want no other origin", got)
	}
}

func TestHeaders(t *testing.T) {
	for _, c := range []struct {
		file               string
		status             int
		contentType, cache string
	}{
		{"", 200, "text/html; charset=utf-8", "no-store"},
		{"settings.json", 200, "application/json", "no-store"},
		{"console.js", 200, "text/javascript; charset=utf-8", "no-cache"},
		{"console.css", 200, "text/css; charset=utf-8", "no-cache"},
		{"icon.svg", 200, "image/svg+xml", "no-cache"},
		{"licences.txt", 200, "text/plain; charset=utf-8", "no-cache"},
		{"missing.js", 404, "text/plain; charset=utf-8", "no-cache"},
		{"..%2Ffiles.go", 404, "text/plain; charset=utf-8", "no-cache"},
		{"web/package.json", 404, "text/plain; charset=utf-8", ""},
	} {
		w := get(consoleOf(), Path+c.file)
		if w.Code != c.status {
			t.Errorf("%q: status %d, want %d", c.file, w.Code, c.status)
		}
		for name, want := range map[string]string{
			"Content-Type": c.contentType, "Cache-Control": c.cache, "Content-Security-Policy": policy,
			"X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer", "Set-Cookie": "",
		} {
			if got := w.Header().Get(name); got != want {
				t.Errorf("%q: %s is %q, want %q", c.file, name, got, want)
			}
		}
	}
}

// TestPageHasOneAddress: the script finds the API from the address of the page.
func TestPageHasOneAddress(t *testing.T) {
	if w := get(consoleOf(), Path+"index.html"); w.Code != http.StatusFound || w.Header().Get("Location") != "./" {
		t.Errorf("status %d, headers %v, want a redirection to ./", w.Code, w.Header())
	}
}

func TestSettings(t *testing.T) {
	const want = `{"name":"prod","cluster":"0","self":"0","has_leader":false,"members":[{"id":"1f","name":"n1","url":"http://a"}]}` + "\n"
	if got := get(consoleOf(Member{ID: 31, Name: "n1", URL: "http://a"}), Path+"settings.json").Body.String(); got != want {
		t.Errorf("got %s want %s", got, want)
	}
}

func TestCompressionAndTags(t *testing.T) {
	const script = Path + "console.js"
	h := consoleOf()
	want, _ := dist.ReadFile("dist/console.js")
	plain, compressed := get(h, script), get(h, script, "Accept-Encoding", "br, gzip")
	if !bytes.Equal(plain.Body.Bytes(), want) || plain.Header().Get("Content-Encoding") != "" {
		t.Errorf("without gzip: %d bytes with %v, want %d", plain.Body.Len(), plain.Header(), len(want))
	}
	in, err := gzip.NewReader(compressed.Body)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(in); err != nil || !bytes.Equal(got, want) || compressed.Header().Get("Content-Encoding") != "gzip" || compressed.Header().Get("Vary") != "Accept-Encoding" {
		t.Errorf("with gzip: %d bytes (%v) with %v, want %d", len(got), err, compressed.Header(), len(want))
	}
	tag := compressed.Header().Get("ETag")
	for _, c := range []struct {
		url, encoding string
		want          int
	}{{script, "gzip", http.StatusNotModified}, {script, "", http.StatusOK}, {Path + "console.css", "gzip", http.StatusOK}} {
		if w := get(h, c.url, "Accept-Encoding", c.encoding, "If-None-Match", tag); w.Code != c.want {
			t.Errorf("%s in the encoding %q, with the tag of the compressed script: status %d, want %d", c.url, c.encoding, w.Code, c.want)
		}
	}
}

// TestFirstViewIsSmall counts all files of the bundle that a browser may load.
func TestFirstViewIsSmall(t *testing.T) {
	const bytesMax = 150_000
	h, total := consoleOf(), 0
	for name := range newFiles() {
		if name != "licences.txt" {
			total += get(h, Path+strings.TrimSuffix(name, "index.html"), "Accept-Encoding", "gzip").Body.Len()
		}
	}
	if total == 0 || total > bytesMax {
		t.Errorf("the first view takes %d bytes, want at most %d", total, bytesMax)
	}
}
