package tool

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/console"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

func consoleCommand() *cobra.Command {
	c := &cobra.Command{
		Use:        "console",
		SuggestFor: []string{"web", "gui", "dashboard"},
		Short:      "Open the web console for a cluster, a ZooKeeper or an etcd",
		Long: "console serves the web console on this machine, opens it in a browser, and runs until Ctrl-C. It passes the requests of the page on to the\n" +
			"cluster, with the user and the certificates of this command. So the members need no --console, and it works with a plain ZooKeeper or etcd.\n\n" +
			"The address that it prints has a secret key. Anybody on this machine who has that address can do all that you may do.",
		Example: "  okapi console\n  okapi console --endpoints zk1:2181\n  okapi console --context prod --port 8379 --no-browser",
	}
	var port uint16
	var noBrowser bool
	return command(ClusterGroup, c, func(*session) {
		c.Flags().Uint16Var(&port, "port", 0, "Port on 127.0.0.1; 0 is any free one.")
		c.Flags().BoolVar(&noBrowser, "no-browser", false, "Only print the address.")
	}, func(ctx context.Context, s *session, args []string) error {
		if len(args) > 0 {
			return fmt.Errorf("%s takes no arguments, but got %q: name a cluster with --endpoints or --context", c.CommandPath(), args[0])
		}
		settings, err := consoleSettings(ctx, s)
		if err != nil {
			return err
		}
		settings.Flags = connection(c.Flags())
		listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
		if err != nil {
			return fmt.Errorf("%w: choose another --port", err)
		}
		relay := console.Relay{Cluster: &relayedCluster{client: &s.Client}, Settings: settings, Key: rand.Text()}
		address := fmt.Sprintf("http://%s%s#key=%s", listener.Addr(), console.Path, relay.Key)
		fmt.Fprintf(s.errs, "the console for %s runs until Ctrl-C, at:\n", s.Cluster())
		fmt.Fprintln(s.out, address)
		if !noBrowser && terminal.Is(s.out) {
			cleanUp := openBrowser(address)
			defer cleanUp()
		}
		return serveUntilDone(ctx, listener, relay.Handler())
	})
}

var errTooOldForConsole = errors.New("this cluster runs a release of okapi that is too old for the web console: upgrade its members")

// consoleSettings finds out what kind of server answers. It fails at once if none does, or if a login is missing.
func consoleSettings(ctx context.Context, s *session) (console.Settings, error) {
	s.Progress = nil // The page shows it.
	if open := s.OpenForeign; open != nil {
		// An okapi of an older release lacks the request below, and would pass for an etcd.
		s.OpenForeign = func(ctx context.Context, c *client.Client, zooKeeper bool) (*client.Foreign, error) {
			if !zooKeeper && hasOkapiStatus(ctx, c) {
				return nil, errTooOldForConsole
			}
			return open(ctx, c, zooKeeper)
		}
	}
	var caller api.Caller
	err := s.Get(ctx, "caller", nil, &caller)
	if errors.Is(err, errTooOldForConsole) {
		err = errTooOldForConsole // The client has added that no member answers.
	}
	settings := console.Settings{Name: cmp.Or(caller.ClusterName, s.ClusterName())}
	if err == nil && s.IsForeign() {
		settings.Foreign, err = foreignKind(ctx, s)
	}
	return settings, err
}

// statusProbeTimeout is how long hasOkapiStatus waits for one endpoint.
const statusProbeTimeout = 5 * time.Second

// hasOkapiStatus reports whether an endpoint knows okapi's request for the status. All releases have it.
func hasOkapiStatus(ctx context.Context, c *client.Client) bool {
	return slices.ContainsFunc(c.Addresses(), func(endpoint string) bool {
		ctx, cancel := context.WithTimeout(ctx, statusProbeTimeout)
		defer cancel()
		err := c.GetFrom(ctx, endpoint, "status", new(json.RawMessage))
		return err == nil || codeOf(err) != ""
	})
}

// foreignKind returns "zookeeper" or "etcd". It reads an item, because only then does the server check the login. Other
// errors do not keep the console from showing the cluster.
func foreignKind(ctx context.Context, s *session) (string, error) {
	read := func(name string) error { return s.Get(ctx, "item", url.Values{"name": {name}}, new(api.Item)) }
	kind, err := "zookeeper", read("/")
	if isMissing(err) {
		kind, err = "etcd", read("key:okapi")
	}
	if codeOf(err) == api.CodeUnauthenticated {
		return "", err
	}
	return kind, nil
}

func serveUntilDone(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, BaseContext: func(net.Listener) context.Context { return ctx }}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// openBrowser opens an address in the user's browser, if there is one. Other users of the machine can read the
// arguments of a program. So the browser gets a file that only this user can read, which leads to the address.
// cleanUp removes that file.
func openBrowser(address string) (cleanUp func()) {
	program := "xdg-open"
	switch {
	case runtime.GOOS == "darwin":
		program = "open"
	case runtime.GOOS == "windows":
		program = "explorer"
	case os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") == "":
		return func() {}
	}
	// The address is printed, so the user can open it if any of this fails.
	file, err := os.CreateTemp("", "okapi-console-*.html")
	if err != nil {
		return func() {}
	}
	fmt.Fprintf(file, "<!doctype html><title>okapi</title><meta http-equiv=refresh content=\"0;url=%s\">\n", address)
	if file.Close() == nil {
		_ = exec.Command(program, file.Name()).Start()
	}
	return func() { os.Remove(file.Name()) }
}

// relayedCluster implements console.Cluster.
type relayedCluster struct{ client *client.Client }

// Send implements console.Cluster.
func (c *relayedCluster) Send(ctx context.Context, r console.Request) (io.ReadCloser, string, *api.Problem) {
	body, contentType, err := c.send(ctx, r)
	if refused, is := errors.AsType[client.Problem](err); is {
		return nil, "", &refused.Problem
	}
	if err != nil {
		return nil, "", &api.Problem{Code: "no-answer", Error: err.Error()}
	}
	return body, contentType, nil
}

func (c *relayedCluster) send(ctx context.Context, r console.Request) (io.ReadCloser, string, error) {
	if u, err := url.Parse(r.Path); err == nil && r.Method == http.MethodGet && u.Query().Get("member") == api.AllMembers {
		all, err := gather(ctx, c.client, u.Path, u.Query())
		if err != nil {
			return nil, "", err
		}
		text, err := json.Marshal(all)
		return io.NopCloser(bytes.NewReader(text)), "application/json", err
	}
	var body any
	if len(r.Body) > 0 {
		body = json.RawMessage(r.Body)
	}
	response, err := c.client.First(ctx, c.client.Addresses(), r.Method, r.Path, body)
	if err != nil {
		return nil, "", err
	}
	return response.Body, response.Header.Get("Content-Type"), nil
}
