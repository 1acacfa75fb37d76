package client

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Endpoints have the same form as for etcdctl.
func TestEndpoints(t *testing.T) {
	for _, c := range []struct{ endpoint, cacert, want string }{
		{"127.0.0.1:2379", "", "http://127.0.0.1:2379"},
		{"127.0.0.1:2379", "ca.pem", "https://127.0.0.1:2379"},
		{"https://a:1/", "", "https://a:1"},
		{"http://a:1", "ca.pem", "http://a:1"},
	} {
		from := Client{http: &http.Client{Transport: http.DefaultTransport}, Settings: Settings{Authorities: c.cacert}}
		if _, got := from.clientFor(c.endpoint); got != c.want {
			t.Errorf("%s with the authorities %q is %s, want %s", c.endpoint, c.cacert, got, c.want)
		}
	}
	if got := (&Client{Settings: Settings{Endpoints: " a:1, b:1,"}}).Addresses(); len(got) != 2 || got[1] != "b:1" {
		t.Errorf("a list with blanks and a comma too many is %q", got)
	}
}

// TestChangeIsSentOnce: if the answer to a change is lost on its way, no other member gets the change, and the user is
// not told that it was not made.
func TestChangeIsSentOnce(t *testing.T) {
	for name, c := range map[string]struct {
		answer func(w http.ResponseWriter)
		others int // how often the other member got the request
	}{
		"the connection breaks": {func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, 0},
		"a proxy has timed out": {func(w http.ResponseWriter) { http.Error(w, "<html>", http.StatusGatewayTimeout) }, 0},
		"a problem that is cut off": {func(w http.ResponseWriter) {
			w.Header().Set("Content-Length", "99")
			w.WriteHeader(503)
			w.Write([]byte(`{"err`))
		}, 0},
		"a member that does not serve yet": {func(w http.ResponseWriter) {
			http.Error(w, "[-]serving failed: it starts", http.StatusServiceUnavailable)
		}, 1},
		"another kind of server": {func(w http.ResponseWriter) { http.NotFound(w, nil) }, 1},
	} {
		made := 0
		server := func(answer func(w http.ResponseWriter)) string {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost {
					answer(w)
				}
			}))
			t.Cleanup(s.Close)
			return s.URL
		}
		var client Client
		if err := client.use(Settings{Endpoints: server(c.answer) + "," + server(func(w http.ResponseWriter) { made++; w.Write([]byte("{}")) })}); err != nil {
			t.Fatal(err)
		}
		err := client.Post(t.Context(), "edit", struct{}{}, new(struct{}))
		var p Problem
		if unknown := errors.As(err, &p) && p.Code == "unknown-outcome"; made != c.others || unknown != (c.others == 0) {
			t.Errorf("%s: the other member was asked %d times, want %d (%v)", name, made, c.others, err)
		}
	}
}

// TestRedirection: a password is sent only to the server that the user has named.
func TestRedirection(t *testing.T) {
	asked := false
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked = true }))
	defer other.Close()
	named := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer named.Close()
	var client Client
	if err := client.use(Settings{Endpoints: named.URL, User: "ann:pw", ZooKeeperUser: "ann:pw"}); err != nil {
		t.Fatal(err)
	}
	if err := client.Get(t.Context(), "item", nil, new(struct{})); asked || err == nil || !strings.Contains(err.Error(), other.URL) {
		t.Errorf("the other server was asked: %v; %v", asked, err)
	}
}

// TestAddressThatIsHere: if members publish localhost as their address, the password is not sent to the server on this
// machine.
func TestAddressThatIsHere(t *testing.T) {
	asked := 0
	here := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { asked++; w.Write([]byte("{}")) }))
	defer here.Close()
	for named, want := range map[string]int{"https://member.example:2379": 0, here.URL: 1, "localhost:1": 1, "unix:///run/okapi.sock": 1, "/run/okapi.sock": 1} {
		var client Client
		if err := client.use(Settings{Endpoints: named, User: "ann:pw"}); err != nil {
			t.Fatal(err)
		}
		asked = 0
		if err := client.GetFrom(t.Context(), here.URL, "status", new(struct{})); asked != want || (err == nil) != (want == 1) {
			t.Errorf("%s: the server here was asked %d times, want %d (%v)", named, asked, want, err)
		}
	}
}

// A user who gives the port of ZooKeeper clients gets an error that says so. A socket may be named by its path.
func TestHungUp(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = conn.Read(make([]byte, 4096))
			conn.Close()
		}
	}()
	var c Client
	if err = c.use(Settings{Endpoints: socket}); err == nil {
		err = c.Get(t.Context(), "item", nil, nil)
	}
	if err == nil || !strings.Contains(err.Error(), "as a port for ZooKeeper clients does") {
		t.Errorf("a server that hangs up: %v", err)
	}
}

// TestUserIsSent: a member gets the request with both users of the settings, and without any if none is set.
func TestUserIsSent(t *testing.T) {
	got := ""
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/version" {
			return // The client only checks whether the member answers.
		}
		body, _ := io.ReadAll(r.Body)
		got = strings.Join([]string{r.Method, r.RequestURI, r.Header.Get("Authorization"), strings.Join(r.Header.Values(api.AccessHeader), ","), string(body)}, "|")
		_, _ = io.WriteString(w, `"done"`) // The client notices an error.
	}))
	defer member.Close()
	for settings, want := range map[Settings]string{
		{User: "ann:p:w", ZooKeeperUser: "bob:x"}: "POST|/okapi/v1/edit|Basic " + base64.StdEncoding.EncodeToString([]byte("ann:p:w")) + `|digest bob:x|{"to":"b"}`,
		{User: "ann"}: `POST|/okapi/v1/edit|||{"to":"b"}`,
	} {
		var client Client
		settings.Endpoints = member.URL
		if err := client.use(settings); err != nil {
			t.Fatal(err)
		}
		answer := ""
		if err := client.Post(t.Context(), "edit", map[string]string{"to": "b"}, &answer); err != nil || answer != "done" || got != want {
			t.Errorf("the member gets %s, want %s; the answer is %q, %v", got, want, answer, err)
		}
	}
}

// TestRefusals: the error says what kind of server has answered, and what to do.
func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		status         int
		body           string
		get, post, why string // The beginning of the text is the same for a GET and a POST, unless post is set.
	}{
		{409, `{"error":"it is taken\n","code":"changed"}`, `"it is taken\n"`, "", ""},
		{503, "[-]serving failed: there is no leader\n", "no member answers", "", " at URL (URL does not serve yet: there is no leader"},
		{503, "there are too many client connections: see \x1b", "no member answers", "", ` at URL (URL takes no more clients: "there are too many client connections: see \x1b"`},
		{500, "there are too many client connections", "no member answers", "URL has not answered (it says 500 Internal Server Error). The change may or may not have happened", " at URL (URL answers 500 Internal Server Error: it does not seem to be an okapi server"},
		{502, "", "no member answers", "URL has not answered (it says 502 Bad Gateway)", " at URL (URL answers 502 Bad Gateway: it does not seem"},
		{404, `{"message":"none"}`, "no member answers", "", " at URL (URL answers 404 Not Found: it does not seem to be an okapi server"},
		{204, "", "no member answers", "", " at URL (URL answers 204 No Content: it does not seem to be an okapi server"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/version" {
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.body) // The client notices an error.
			}
		}))
		var client Client
		if err := client.use(Settings{Endpoints: server.URL}); err != nil {
			t.Fatal(err)
		}
		get, post := client.Get(t.Context(), "item", nil, nil), client.Post(t.Context(), "edit", nil, nil)
		server.Close()
		for _, one := range []struct {
			err         error
			begins, has string
		}{{get, c.get, c.why}, {post, cmp.Or(c.post, c.get), map[bool]string{true: c.why}[c.post == ""]}} {
			text := strings.ReplaceAll(fmt.Sprint(one.err), server.URL, "URL")
			if !strings.HasPrefix(text, one.begins) || !strings.Contains(text, one.has) {
				t.Errorf("%d %q: %s; want %s…%s", c.status, c.body, text, one.begins, one.has)
			}
		}
	}
}

// TestIsLocal: an address is local if it is a different server on each machine.
func TestIsLocal(t *testing.T) {
	for address, want := range map[string]bool{
		"localhost": true, "localhost:2379": true, "http://localhost:2379": true, "127.0.0.2:1": true, "http://[::1]:2379": true, "0.0.0.0:2379": true, "http://[::]:2379": true, "unix:///run/s": true, "/run/s": true, "okapi.sock": true,
		"10.0.0.1:2379": false, "http://10.0.0.1": false, "https://db.example:2379": false, "db.example:2379": false, "localhost.example": false,
	} {
		if got := IsLocal(address); got != want {
			t.Errorf("%s is local: %v, want %v", address, got, want)
		}
	}
}

// TestHistoryOfAnotherMember: if a member does not go back far enough, the others are asked. If none does, the user
// gets the text of the first, even if the last one is down.
func TestHistoryOfAnotherMember(t *testing.T) {
	server := func(status int, body string) *httptest.Server {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprintln(w, body)
		}))
		t.Cleanup(s.Close)
		return s
	}
	late, later := server(http.StatusGone, `{"error":"late","code":"compacted"}`), server(http.StatusServiceUnavailable, `{"error":"later","code":"unreadable"}`)
	down := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer down.Close()
	for last, want := range map[string]string{server(http.StatusOK, `"old"`).URL: "old <nil>", down.URL: " late"} {
		c, got := Client{http: late.Client(), Settings: Settings{Endpoints: late.URL + "," + later.URL + "," + last}}, ""
		if err := c.Get(t.Context(), "item", nil, &got); fmt.Sprint(got, " ", err) != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
}

func TestHistoryIDEndsWithItsMember(t *testing.T) {
	server := func(id string) *httptest.Server {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(api.HistoryHeader, id)
			_, _ = w.Write([]byte("{}"))
		}))
		t.Cleanup(s.Close)
		return s
	}
	first := server("5c1f0e")
	var client Client
	if err := client.use(Settings{Endpoints: first.URL + "," + server("").URL}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"5c1f0e", ""} {
		if err := client.Get(t.Context(), "item", nil, new(struct{})); err != nil || client.HistoryID() != want {
			t.Errorf("the history id is %q, want %q (%v)", client.HistoryID(), want, err)
		}
		first.Close()
	}
}
