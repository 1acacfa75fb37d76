package console

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// fakeCluster keeps the requests that it gets, and has one answer for all.
type fakeCluster struct {
	body    io.ReadCloser
	refused *api.Problem
	got     []Request
}

func (f *fakeCluster) Send(_ context.Context, r Request) (io.ReadCloser, string, *api.Problem) {
	f.got = append(f.got, r)
	return f.body, "application/jsonl", f.refused
}

func relayTo(c *fakeCluster) http.Handler { return Relay{Cluster: c, Key: "secret"}.Handler() }

func TestRelayNeedsKey(t *testing.T) {
	for _, given := range []string{"", "Bearer", "Bearer ", "Bearer secre", "Bearer secret2", "Bearer SECRET", "secret"} {
		c := &fakeCluster{body: http.NoBody}
		w := get(relayTo(c), "http://127.0.0.1:1/okapi/v1/status?key=secret", "Authorization", given)
		if w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "wrong-key") || c.got != nil {
			t.Errorf("with %q: status %d, %s, and the cluster gets %v", given, w.Code, w.Body, c.got)
		}
	}
	w := get(relayTo(nil), "http://127.0.0.1:1/console/settings.json")
	if got := w.Body.String(); strings.Contains(got, "secret") || !strings.Contains(got, `"relay":true`) {
		t.Errorf("the settings, which need no key, are %s", got)
	}
}

func TestRelayChecksHost(t *testing.T) {
	for host, served := range map[string]bool{
		"127.0.0.1:1": true, "localhost:1": true, "localhost": true, "[::1]:1": true,
		"page.example:1": false, "localhost.page.example:1": false, "127.0.0.1.page.example": false,
	} {
		for _, path := range []string{"/okapi/v1/status", Path, Path + "settings.json"} {
			w := get(relayTo(&fakeCluster{body: http.NoBody}), "http://"+host+path, "Authorization", "Bearer secret")
			if want := map[bool]int{true: http.StatusOK, false: http.StatusMisdirectedRequest}[served]; w.Code != want {
				t.Errorf("%s%s: status %d, want %d", host, path, w.Code, want)
			}
		}
	}
}

func TestRelayPassesOn(t *testing.T) {
	c := &fakeCluster{body: io.NopCloser(strings.NewReader("answer"))}
	r, w := httptest.NewRequest(http.MethodPost, "http://localhost/okapi/v1/edit?name=%2Fa+b", strings.NewReader("{}")), httptest.NewRecorder()
	r.Header = http.Header{"Authorization": {"Bearer secret"}}
	relayTo(c).ServeHTTP(w, r)
	if diff := cmp.Diff([]Request{{Method: "POST", Path: "edit?name=%2Fa+b", Body: []byte("{}")}}, c.got); diff != "" {
		t.Errorf("the cluster gets (-want +got):\n%s", diff)
	}
	if h := w.Header(); w.Body.String() != "answer" || h.Get("Content-Type") != "application/jsonl" || h.Get("Cache-Control") != "no-store" || h.Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("the page gets %q with %v", w.Body, h)
	}
	c.refused = &api.Problem{Error: "no", Code: "changed"}
	if w := get(relayTo(c), "http://localhost/okapi/v1/item", "Authorization", "Bearer secret"); w.Code < 400 || w.Body.String() != `{"error":"no","code":"changed"}`+"\n" {
		t.Errorf("a refusal arrives with status %d as %s", w.Code, w.Body)
	}
}

// TestRelayStreams: the page gets the headers and each line before the next one exists. It can tell an answer that was
// cut off from a complete one.
func TestRelayStreams(t *testing.T) {
	for _, end := range []error{nil, errors.New("the member has gone")} {
		body, member := io.Pipe()
		server := httptest.NewServer(relayTo(&fakeCluster{body: body}))
		defer server.Close()
		defer member.Close()
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/okapi/v1/watch", nil)
		r.Header.Set("Authorization", "Bearer secret")
		response, err := server.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		for _, line := range []string{"one\n", "two\n"} {
			got := make([]byte, len(line))
			_, _ = io.WriteString(member, line) // The read shows a failure.
			if _, err := io.ReadFull(response.Body, got); err != nil || string(got) != line {
				t.Fatalf("got %q, %v, want %q", got, err, line)
			}
		}
		member.CloseWithError(end)
		if _, err := io.ReadAll(response.Body); (err == nil) != (end == nil) {
			t.Errorf("the cluster's answer ends with %v, and that for the page with %v", end, err)
		}
	}
}
