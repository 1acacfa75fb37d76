package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// A handler in this process answers as a member does: line by line, with its problems, and until the answer is no
// longer read.
func TestInside(t *testing.T) {
	var ended error
	var members http.ServeMux
	members.HandleFunc("GET /okapi/v1/endless", func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; ; i++ {
			if _, err := fmt.Fprintf(w, `{"number":%d}`+"\n", i); err != nil {
				ended = err
				return
			}
		}
	})
	members.HandleFunc("POST /okapi/v1/echo", func(w http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		w.WriteHeader(http.StatusConflict)
		fmt.Fprintf(w, `{"error":%q,"code":"no"}`, text)
	})
	var c Client
	c.UseHandler(&members)

	enough, sum := errors.New("enough"), uint64(0)
	err := Lines(t.Context(), &c, "endless", nil, func(line *api.Change) error {
		if sum += line.Number; line.Number == 10 {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || sum != 55 {
		t.Errorf("ten lines: %v, and the sum is %d, want 55", err, sum)
	}
	if !errors.Is(ended, io.ErrClosedPipe) {
		t.Errorf("the handler ends with %v", ended)
	}
	if err := c.Post(t.Context(), "echo", "hello", nil); err == nil || err.Error() != `"hello"` {
		t.Errorf("a problem is %v", err)
	}
}

// TestReach: a URL without a port has that of its scheme, and an endpoint without either has port 2379. With https
// there is TLS, with the settings of the client.
func TestReach(t *testing.T) {
	c := &Client{http: &http.Client{Transport: &http.Transport{TLSClientConfig: new(tls.Config)}}}
	for endpoint, want := range map[string]string{
		"127.0.0.1:2379": "tcp 127.0.0.1:2379", "http://db.example:1/": "tcp db.example:1", "db.example": "tcp db.example:2379", "http://db.example": "tcp db.example:80", "https://db.example": "tcp db.example:443",
		"http://[::1]": "tcp [::1]:80", "[::1]:2379": "tcp [::1]:2379", "/run/okapi": "unix /run/okapi", "data/okapi/okapi.sock": "unix data/okapi/okapi.sock",
	} {
		if network, address, secure := c.Reach(endpoint); network+" "+address != want || (secure != nil) != strings.HasPrefix(endpoint, "https") {
			t.Errorf("%s is reached at %s %s, want %s; TLS %+v", endpoint, network, address, want, secure)
		}
	}
	own := c.http.Transport.(*http.Transport).TLSClientConfig
	own.MinVersion = tls.VersionTLS13
	for endpoint, name := range map[string]string{"unixs:///run/okapi": "localhost", "https://db.example": ""} {
		if _, _, secure := c.Reach(endpoint); secure == nil || secure.ServerName != name || secure.MinVersion != own.MinVersion || own.ServerName != "" {
			t.Errorf("%s is reached with %+v, want the name %q", endpoint, secure, name)
		}
	}
}
