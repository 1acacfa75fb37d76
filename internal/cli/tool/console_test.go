package tool

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
)

// runningConsole is an okapi console that has printed its address.
type runningConsole struct {
	base, key string
	// stop does what Ctrl-C does, and returns the error of the command.
	stop func() error
}

// startConsole runs okapi console, which prints to out. What it prints is read from printed.
func startConsole(ctx context.Context, t *testing.T, out io.WriteCloser, printed io.Reader, args []string) runningConsole {
	t.Helper()
	ctx, cancel := context.WithCancel(ctx)
	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer out.Close()
		err = streams{out: out}.okapi(ctx, args[0], append([]string{"console"}, args[1:]...)...)
	}()
	stop := func() error {
		cancel()
		<-ended
		return err
	}
	t.Cleanup(func() { _ = stop() })
	line, _ := bufio.NewReader(printed).ReadString('\n')
	found := regexp.MustCompile(`^(http://127\.0\.0\.1:\d+)/console/#key=(\w{26})\s+$`).FindStringSubmatch(line)
	if found == nil {
		t.Fatalf("it prints %q, and ends with %v", line, stop())
	}
	return runningConsole{found[1], found[2], stop}
}

// pipedConsole is startConsole without a terminal. The first argument is the endpoint.
func pipedConsole(ctx context.Context, t *testing.T, args ...string) runningConsole {
	t.Helper()
	printed, out := io.Pipe()
	return startConsole(ctx, t, out, printed, args)
}

// get returns the answer to a request of the page.
func (c runningConsole) get(t *testing.T, path string) string {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, c.base+path, nil)
	r.Header, r.Close = http.Header{"Authorization": {"Bearer " + c.key}}, true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestConsole(t *testing.T) {
	t.Parallel()
	endpoint := "http://" + porttest.FreeAddress(t)
	serveMember(t, "listen-client-urls="+endpoint, "root-password=secret", "bcrypt-cost=4", "console-name=prod-eu")
	for user, want := range map[string]string{"": "--user", "root:wrong": "password"} {
		if err := failingConsole(t.Context(), endpoint, "--user="+user); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("as %q it ends with %v, want an error with %q", user, err, want)
		}
	}
	c := pipedConsole(t.Context(), t, endpoint, "--user=root:secret")
	if got := c.get(t, "/okapi/v1/caller"); !strings.Contains(got, `"user":"root"`) {
		t.Errorf("the member answers %s, want the user root", got)
	}
	if got := c.get(t, "/console/settings.json"); strings.Contains(got, "secret") || strings.Contains(got, "foreign") || !strings.Contains(got, "--endpoints=") {
		t.Errorf("the settings are %s", got)
	}
	if got := c.get(t, "/console/settings.json"); !strings.Contains(got, `"name":"prod-eu"`) {
		t.Errorf("the settings are %s, want the members' --console-name", got)
	}
	if err := c.stop(); err != nil {
		t.Errorf("Ctrl-C ends it with %v", err)
	}
}

// withForeign returns a context in which each server without okapi's API is a foreign one. That refuses to read znodes
// and keys with the given codes.
func withForeign(t *testing.T, znodeCode, keyCode string) context.Context {
	foreign := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code := map[bool]string{false: znodeCode, true: keyCode}[strings.HasPrefix(r.FormValue("name"), "key:")]
		if r.URL.Path != "/okapi/v1/item" || code == "" {
			_, _ = io.WriteString(w, "{}")
			return
		}
		w.WriteHeader(http.StatusConflict)
		_ = json.NewEncoder(w).Encode(api.Problem{Error: "refused as " + code, Code: code})
	})
	return Context(t.Context(), Program{OpenForeign: func(context.Context, *client.Client, bool) (*client.Foreign, error) {
		return &client.Foreign{Handler: foreign, Close: func() {}}, nil
	}})
}

// failingConsole runs an okapi console that must not start, and returns its error. A console that prints an
// address is ended.
func failingConsole(ctx context.Context, endpoint string, flags ...string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return streams{out: cancellingWriter(cancel)}.okapi(ctx, endpoint, append([]string{"console"}, flags...)...)
}

type cancellingWriter context.CancelFunc

func (c cancellingWriter) Write(b []byte) (int, error) {
	c()
	return len(b), nil
}

func TestConsoleAtForeignServers(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, c := range []struct{ znodeCode, keyCode, want string }{
		{"", "", "zookeeper"}, {"permission-denied", "", "zookeeper"}, {"no-node", "key-not-found", "etcd"}, {"no-node", "permission-denied", "etcd"},
	} {
		got := pipedConsole(withForeign(t, c.znodeCode, c.keyCode), t, server.URL).get(t, "/console/settings.json")
		if !strings.Contains(got, `"foreign":"`+c.want+`"`) {
			t.Errorf("%+v: the settings are %s", c, got)
		}
	}
	for _, znodeCode := range []string{"no-node", "unauthenticated"} {
		if err := failingConsole(withForeign(t, znodeCode, "unauthenticated"), server.URL); err == nil || !strings.Contains(err.Error(), "refused as unauthenticated") {
			t.Errorf("without a login, and with %s for znodes, it ends with %v", znodeCode, err)
		}
	}
}

// TestConsoleAtOlderRelease: such a member also speaks etcd's API, and must not be taken for an etcd.
func TestConsoleAtOlderRelease(t *testing.T) {
	t.Parallel()
	for status, body := range map[int]string{http.StatusOK: `{}`, http.StatusForbidden: `{"error":"only for root","code":"permission-denied"}`} {
		old := http.NewServeMux()
		old.HandleFunc("GET /okapi/v1/status", func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		})
		server := httptest.NewServer(old)
		defer server.Close()
		if err := failingConsole(withForeign(t, "no-node", ""), server.URL); err == nil || err.Error() != errTooOldForConsole.Error() {
			t.Errorf("if its status is %s, it ends with %v", body, err)
		}
	}
}
