package etcd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

func answerTeapot(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }

// consoleAccess returns the access of a member whose cluster has client URLs of each kind. console may be nil.
func consoleAccess(console http.Handler, cors ...string) *access {
	f := newFakeReplica()
	f.apply(&command.PublishMember{ID: 3, Name: "n3", ClientURLs: []string{"http://n1:2379", "https://N2.example/", "http://127.0.0.1:22379", "unix://n4:2379"}})
	return newAccess(&Options{Replica: f, Console: console, Origins: cors}, newTally(io.Discard).Refusals, http.HandlerFunc(answerTeapot))
}

// askFromPage sends a request as a browser does. site is its Sec-Fetch-Site, and origin may be empty.
func askFromPage(a *access, method, url, site, origin string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, url, nil), httptest.NewRecorder()
	r.Header.Set("Sec-Fetch-Site", site)
	if origin != "" {
		r.Header.Set("Origin", origin)
	}
	a.ServeHTTP(w, r)
	return w
}

// TestConsoleOrigins: no page of another origin may use the API, not even that of a member, whatever --cors says.
func TestConsoleOrigins(t *testing.T) {
	for _, origin := range []string{"http://n1:2379", "http://localhost:3000", "null"} {
		for _, method := range []string{"GET", "POST", "OPTIONS"} {
			for _, site := range []string{"cross-site", ""} {
				w := askFromPage(consoleAccess(http.HandlerFunc(answerTeapot), "*", origin), method, "http://10.0.0.3:2379/okapi/v1/edit", site, origin)
				if got := w.Header().Get("Access-Control-Allow-Origin"); w.Code != http.StatusForbidden || got != "" {
					t.Errorf("%s from %q (%q): %d, shared with %q", method, origin, site, w.Code, got)
				}
			}
		}
	}
}

// TestConsoleBehindProxy: the proxy has no TLS, and sends the member's address as Host.
func TestConsoleBehindProxy(t *testing.T) {
	a := consoleAccess(http.HandlerFunc(answerTeapot))
	a.hosts = []string{"*", "tools.example"}
	for origin, isKnown := range map[string]bool{"http://tools.example:8080": true, "http://10.0.0.9": true, "http://rebound.example": false} {
		if w := askFromPage(a, "GET", "http://10.0.0.3:2379/console/console.js", "", origin); w.Code != http.StatusTeapot {
			t.Errorf("the script for %s: status %d", origin, w.Code)
		}
		r, w := httptest.NewRequest("POST", "http://10.0.0.3:2379/okapi/v1/edit", nil), httptest.NewRecorder()
		r.Header = http.Header{"Origin": {origin}, "X-Requested-With": {"console"}}
		if a.ServeHTTP(w, r); (w.Code == http.StatusTeapot) != isKnown || strings.Contains(w.Body.String(), "--host-whitelist") == isKnown {
			t.Errorf("a change from %s: %d %s", origin, w.Code, w.Body)
		}
	}
}

func TestConsoleLinksAndHostNames(t *testing.T) {
	for _, c := range []struct {
		name, url, site, origin string
		want                    int
	}{
		{"a link from another site", "http://n1:2379/console/", "cross-site", "", http.StatusTeapot},
		{"the script for the page", "http://n1:2379/console/console.js", "same-origin", "", http.StatusTeapot},
		{"DNS rebinding: the page", "http://page.example:2379/console/", "same-origin", "", http.StatusMisdirectedRequest},
		{"DNS rebinding: the settings", "http://page.example:2379/console/settings.json", "same-origin", "", http.StatusMisdirectedRequest},
		{"a member's page at an unknown name", "http://page.example:2379/okapi/v1/status", "cross-site", "http://n1:2379", http.StatusMisdirectedRequest},
	} {
		if w := askFromPage(consoleAccess(http.HandlerFunc(answerTeapot)), http.MethodGet, c.url, c.site, c.origin); w.Code != c.want {
			t.Errorf("%s: status %d, want %d", c.name, w.Code, c.want)
		}
	}
}

func TestConsoleOff(t *testing.T) {
	if status, _, body := serve(t, func(*Options) {}).fetch(t, "GET", "/console/"); status != http.StatusNotFound || !strings.Contains(body, "start it with --console, or run okapi console") {
		t.Errorf("got %d %q, want 404 and what to do", status, body)
	}
}

// TestConsoleBeforeServing: the console can show what a member waits for.
func TestConsoleBeforeServing(t *testing.T) {
	s := serve(t, func(o *Options) {
		o.Serving, o.NotServingReason = make(chan struct{}), func() string { return "there is no leader" }
		o.Console, o.Admin = http.HandlerFunc(answerTeapot), http.HandlerFunc(answerTeapot)
	})
	for _, path := range []string{"/console/", "/console/settings.json", "/okapi/v1/status", "/okapi/v1/findings", "/okapi/v1/caller", "/okapi/v1/login", "/okapi/v1/timeline"} {
		if status, _, body := s.fetch(t, "GET", path); status != http.StatusTeapot {
			t.Errorf("%s is not served: %d %s", path, status, body)
		}
	}
	if status, _, _ := s.fetch(t, "GET", "/okapi/v1/item"); status != http.StatusServiceUnavailable {
		t.Errorf("an item: status %d, want 503", status)
	}
}
