package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func unsigned(*http.Request) {}

// askHandler sends a GET to a handler, with names and values of headers in turn.
func askHandler(t *testing.T, h http.Handler, path string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	r, w := httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/"+path, nil), httptest.NewRecorder()
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func TestCaller(t *testing.T) {
	g := newGuardedDoor(t)
	_, off := newStore(t).get(t, "caller")
	const open = `{"authentication":false,"manages":true,"monitors":true}`
	for _, c := range []struct{ name, got, want string }{
		{"ann", g.ask("GET caller", "caller", g.token("ann", "old")).Body.String(), `{"authentication":true,"user":"ann","roles":["part"],"manages":false,"monitors":false,"limited":true,"readable":["key:open/","/one/single","/open","/services/open","/services/seen"]}`},
		{"root", g.ask("GET caller", "caller", g.token("root", "pw")).Body.String(), `{"authentication":true,"user":"root","roles":["root"],"manages":true,"monitors":true}`},
		{"without authentication", off, open},
		{"a backup with users", askHandler(t, New(Options{Cluster: g.cluster, Data: g.store, Open: true}), "caller").Body.String(), open},
		{"another server", askHandler(t, NewForeign(Foreign{}), "caller").Body.String(), open},
	} {
		if strings.TrimSpace(c.got) != c.want {
			t.Errorf("%s: %s, want %s", c.name, c.got, c.want)
		}
	}
}

func TestLogin(t *testing.T) {
	g := newGuardedDoor(t)
	w := g.ask("POST login", `login {"name":"ann","password":"old"}`, func(r *http.Request) { r.Header.Set("Authorization", "Bearer expired") })
	token := decoded[api.Token](t, w.Body.String())[0].Token
	if w = g.ask("GET caller", "caller", func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }); !strings.Contains(w.Body.String(), `"user":"ann"`) {
		t.Errorf("with the token %q: %s, want the user ann", token, w.Body)
	}
	for _, body := range []string{`{"name":"ann","password":"pw"}`, `{"name":"nobody","password":"old"}`, `{}`} {
		if w := g.ask("POST login", "login "+body, unsigned); w.Code != 401 || problem(t, w.Body.String()) != (Problem{Error: "wrong user or password", Code: "unauthenticated"}) {
			t.Errorf("%s: status %d, %s, want 401", body, w.Code, w.Body)
		}
	}
	if status, body := newStore(t).send(t, "POST", "login", `{}`); status != 409 || problem(t, body).Code != "authentication-off" {
		t.Errorf("without authentication: status %d, %s", status, body)
	}
}

// TestNoDialogForScripts: a browser opens its own dialog for a 401 with WWW-Authenticate.
func TestNoDialogForScripts(t *testing.T) {
	g := newGuardedDoor(t)
	for route, request := range map[string]string{"GET caller": "caller", "GET status": "status", "POST login": "login {}"} {
		plain, script := g.ask(route, request, unsigned), g.ask(route, request, func(r *http.Request) { r.Header.Set("X-Requested-With", "okapi") })
		if plain.Header().Get("WWW-Authenticate") == "" || script.Header().Get("WWW-Authenticate") != "" || script.Code != 401 {
			t.Errorf("%s: headers %v, and for a script %v with status %d", route, plain.Header(), script.Header(), script.Code)
		}
	}
}
