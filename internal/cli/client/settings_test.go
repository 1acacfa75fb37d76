package client

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/testkit/porttest"
)

// A cluster that the user names is used, with the user from the same source.
func TestWhichCluster(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	saved := Contexts{Current: "prod", Contexts: map[string]Settings{"prod": {Endpoints: "http://prod:1", User: "ann:p"}, "test": {Endpoints: "http://test:1"}}}
	if err := saved.Save(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, flags, environment, want, cluster string }{
		{"the current context", "", "", "http://prod:1 ann:p", "prod"},
		{"a flag", "--endpoints http://f:1", "", "http://f:1 ", "at http://f:1"},
		{"a flag before all others", "--endpoints http://f:1 --context test", "OKAPI_ENDPOINTS=http://e:1", "http://f:1 ", "at http://f:1"},
		{"a flag beside a context", "--endpoints http://f:1 --context prod", "", "http://f:1 ann:p", "at http://f:1"},
		{"a context before the environment", "--context test", "OKAPI_ENDPOINTS=http://e:1 OKAPI_USER=bob:x", "http://test:1 ", "test"},
		{"a context in the environment", "", "OKAPI_CONTEXT=test", "http://test:1 ", "test"},
		{"a flag before a context in the environment", "--endpoints http://f:1", "OKAPI_CONTEXT=prod", "http://f:1 ", "at http://f:1"},
		{"the environment before the current context", "", "OKAPI_ENDPOINTS=http://e:1", "http://e:1 ", "at http://e:1"},
		{"variables of etcdctl", "", "ETCDCTL_ENDPOINTS=http://e:1 ETCDCTL_USER=bob:x", "http://e:1 bob:x", "at http://e:1"},
		{"an unknown context", "--context tset", "", `there is no context "tset": you have prod, test`, ""},
		{"a variable that is not set", "--endpoints=", "", "--endpoints is empty", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			for one := range strings.FieldsSeq(c.environment) {
				name, value, _ := strings.Cut(one, "=")
				t.Setenv(name, value)
			}
			var client Client
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			client.Add(flags)
			if err := flags.Parse(strings.Fields(c.flags)); err != nil {
				t.Fatal(err)
			}
			err := client.Open()
			if got := client.Endpoints + " " + client.User; err == nil && got != c.want || err != nil && !strings.HasPrefix(err.Error(), c.want) {
				t.Errorf("got %s, %v, want %s", got, err, c.want)
			}
			if got := client.Cluster(); err == nil && got != "the cluster "+c.cluster {
				t.Errorf("a question is about %q, want the cluster %s", got, c.cluster)
			}
		})
	}
}

// If no cluster is named, the server on this machine is used, even if it has no port for etcd clients.
func TestLocalServer(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	socket := filepath.Join(t.TempDir(), "okapi.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(`"here"`)) }))
	server.Listener.Close()
	server.Listener = l
	server.Start()
	defer server.Close()
	c := Client{Local: func() ([]string, error) { return []string{"unix://" + socket}, nil }, isDefault: true}
	if err := c.use(Settings{Endpoints: "http://" + porttest.FreeAddress(t)}); err != nil {
		t.Fatal(err)
	}
	answer := ""
	if err := c.Get(t.Context(), "item", nil, &answer); err != nil || answer != "here" {
		t.Errorf("answer %q, %v", answer, err)
	}
}

// TestCommandStaysAtItsServer: if the server on this machine ends while a command runs, the next request of the command
// goes to no other server. That one may have other data.
func TestCommandStaysAtItsServer(t *testing.T) {
	here := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) }))
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the other server gets %s", r.URL) }))
	defer other.Close()
	c := Client{Local: func() ([]string, error) { return []string{other.URL}, nil }, isDefault: true}
	if err := c.use(Settings{Endpoints: here.URL}); err != nil {
		t.Fatal(err)
	}
	if err := c.Get(t.Context(), "item", nil, new(struct{})); err != nil {
		t.Fatal(err)
	}
	here.Close()
	c.http.CloseIdleConnections()
	if err := c.Post(t.Context(), "remove", struct{}{}, new(struct{})); !errors.Is(err, ErrNoAnswer) || c.Endpoints != here.URL {
		t.Errorf("the request ends with %v, and went to %s", err, c.Endpoints)
	}
}

// TestNamesCluster: the variable that selects the cluster is named, in the order in which they count.
func TestNamesCluster(t *testing.T) {
	for _, name := range []string{"ETCDCTL_ENDPOINTS", "OKAPI_ENDPOINTS", "OKAPI_CONTEXT"} {
		t.Setenv(name, "")
	}
	if got := NamesCluster(); got != "" {
		t.Errorf("without a variable: %s", got)
	}
	for _, name := range []string{"ETCDCTL_ENDPOINTS", "OKAPI_ENDPOINTS", "OKAPI_CONTEXT"} {
		t.Setenv(name, "x")
		if got := NamesCluster(); got != name {
			t.Errorf("%s is set: got %q", name, got)
		}
	}
}

// TestOpenContext: a client for a context has all of its settings, and nothing from the environment.
func TestOpenContext(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	t.Setenv("OKAPI_USER", "bob:x")
	want := Settings{Endpoints: "http://prod:1", ZooKeeperUser: "ann:p"}
	if err := (Contexts{Contexts: map[string]Settings{"prod": want}}).Save(); err != nil {
		t.Fatal(err)
	}
	if c, err := OpenContext("prod", nil); err != nil || c.Settings != want || c.isDefault {
		t.Errorf("%+v, %v, want %+v", c, err, want)
	}
	if c, err := OpenContext("test", nil); err == nil || err.Error() != `there is no context "test": you have prod` {
		t.Errorf("an unknown context: %+v, %v", c, err)
	}
	if err := os.WriteFile(filepath.Join(home, "okapi", "contexts.yaml"), []byte("contexts: 7"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := OpenContext("prod", nil); err == nil || !strings.Contains(err.Error(), "contexts.yaml cannot be read: correct it, or remove it") {
		t.Errorf("a file with a mistake: %+v, %v", c, err)
	}
}

// TestChrootIsRefused: a path after a server is the root for names in the connect strings of ZooKeeper clients. If it
// was ignored, okapi would read and remove other znodes.
func TestChrootIsRefused(t *testing.T) {
	for endpoints, refused := range map[string]bool{
		"zk1:2181,zk2:2181/kafka": true, "zk1:2181/kafka, zk2:2181": true, "[::1]:2181/a/b": true,
		"zk1:2181,zk2:2181": false, "zk1:2181/": false, "https://proxy:443/okapi": false, "/var/lib/okapi.sock": false, "unix:///run/okapi.sock": false, "run/okapi.sock": false,
	} {
		_, err := settingsOf(func(setting string) string { return map[string]string{endpointsSetting: endpoints}[setting] })
		if refused != (err != nil && strings.Contains(err.Error(), "in front of the names")) || !refused && err != nil {
			t.Errorf("%s: %v", endpoints, err)
		}
	}
}
