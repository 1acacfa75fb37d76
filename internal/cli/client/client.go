// Package client sends requests of okapi's commands to members of a cluster, over HTTP. It finds the endpoints and the
// user in the settings, and tries another member if one does not answer.
package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Client sends requests to members over HTTP. After the first answer, several requests may run at the same time.
type Client struct {
	Settings

	// Local returns the endpoints of the servers on this machine; nil for none. It is called only if the user has not
	// named a cluster, and DefaultEndpoint does not answer.
	Local func() ([]string, error)
	// OpenForeign connects to a ZooKeeper, or else to an etcd, at the client's endpoints; nil if the caller cannot use
	// them. It returns nil if there is none. It is called at most once, when the endpoints are none of okapi.
	OpenForeign func(ctx context.Context, c *Client, zooKeeper bool) (*Foreign, error)
	// Progress gets the number of items that were read from a ZooKeeper, from time to time until the answer begins,
	// and then 0. It may be nil.
	Progress func(items int64)

	// AskPassword asks for the password of a user whom the settings name without one; nil if nobody can be asked.
	AskPassword func(whose string) (string, error)

	flags       *pflag.FlagSet
	contextFlag string // --context
	contextName string // the context that has the endpoints; empty if they come from elsewhere
	http        *http.Client
	foreign     *Foreign    // nil if the endpoints are members
	waits       atomic.Bool // for the beginning of an answer of foreign
	progressed  atomic.Bool // Progress got a number since then
	isDefault   bool        // the user has not named the endpoints
	token       string      // for etcd's API; empty without a login
	speaksHTTP  sync.Map    // has the endpoints that have passed the probe

	mu sync.Mutex
	// unanswered are the endpoints that have not answered. They are tried last.
	unanswered []string
	// answered says that an endpoint has answered.
	answered bool
	// historyID is that of historyFrom, the last endpoint that has answered.
	historyID, historyFrom string
}

// HistoryID returns the api.HistoryID of the cluster. It is empty before the first answer, and at older members.
func (c *Client) HistoryID() string {
	if c.foreign != nil && c.foreign.HistoryID != nil {
		return c.foreign.HistoryID()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.historyID
}

// Add makes the flags.
func (c *Client) Add(flags *pflag.FlagSet) {
	c.flags = flags
	AddSettings(flags)
	flags.StringVar(&c.contextFlag, "context", "", "Use the settings that have this name; see okapi context.")
}

// RefuseEmpty returns an error if one of some flags is given without a value. Its default could do harm.
func RefuseEmpty(flags *pflag.FlagSet, names ...string) error {
	for _, name := range names {
		if flags.Changed(name) && flags.Lookup(name).Value.String() == "" {
			return errors.New("--" + name + " is empty: perhaps a shell variable is not set")
		}
	}
	return nil
}

// Open prepares the client from the flags, the environment and the contexts. Flags come first. A context that the user
// names comes before the environment. The current context counts only if nothing else names a cluster, so that a
// password is never sent to another cluster than its own.
func (c *Client) Open() error {
	if err := RefuseEmpty(c.flags, endpointsSetting, "context"); err != nil {
		return err
	}
	sources, name := []source{flagSource(c.flags)}, c.contextFlag
	// A cluster that is named for one command comes before the variable for all commands.
	if name == "" && !c.flags.Changed(endpointsSetting) {
		name = os.Getenv(contextVariable)
	}
	if name == "" {
		sources = append(sources, environment)
	}
	s, err := settingsOf(sources...)
	if err != nil {
		return err
	}
	if name != "" || s.Endpoints == "" {
		all, err := LoadContexts()
		if err != nil {
			return err
		}
		if name = cmp.Or(name, all.Current); name != "" {
			chosen, err := all.Named(name)
			if err != nil {
				return err
			}
			if s, err = settingsOf(append(sources, chosen.source())...); err != nil {
				return err
			}
			if s.Endpoints != "" && s.Endpoints == chosen.Endpoints {
				c.contextName = name
			}
		}
	}
	if err := c.use(s); err != nil {
		return err
	}
	return c.askPasswords()
}

// VariableAsFlag returns the flag that selects the same cluster as the environment does; "" if that selects none.
func VariableAsFlag(flags *pflag.FlagSet) string {
	if flags.Changed(endpointsSetting) || flags.Changed("context") {
		return ""
	}
	if name := os.Getenv(contextVariable); name != "" {
		return "--context=" + telemetry.ShellWord(name)
	}
	if s, err := settingsOf(environment); err == nil && s.Endpoints != "" {
		return "--endpoints=" + telemetry.ShellWord(s.Endpoints)
	}
	return ""
}

// use prepares the client from settings.
func (c *Client) use(s Settings) (err error) {
	s.mapPaths(ExpandHome)
	if c.Settings = s; s.Endpoints == "" {
		c.Endpoints, c.isDefault = DefaultEndpoint, true
	}
	c.http, err = s.client()
	return err
}

// Cluster says which cluster the client uses, as a person would: by the name of its context, or else by its endpoints.
func (c *Client) Cluster() string {
	if c.contextName != "" {
		return "the cluster " + telemetry.Line(c.contextName)
	}
	return "the cluster at " + telemetry.Line(c.Endpoints)
}

// ClusterName is the name of the client's context, or else its first endpoint.
func (c *Client) ClusterName() string {
	first, _, _ := strings.Cut(c.Endpoints, ",")
	return cmp.Or(c.contextName, strings.TrimPrefix(strings.TrimPrefix(first, "http://"), "https://"))
}

// ErrNoAnswer says that none of the endpoints answers.
var ErrNoAnswer = errors.New("no member answers")

// Problem is an error that a member has answered.
type Problem struct{ api.Problem }

// Error returns the member's text.
func (p Problem) Error() string { return telemetry.Line(p.Problem.Error) }

// CodeOf returns the code of an error that is a Problem, and "" for any other error.
func CodeOf(err error) string {
	var p Problem
	if errors.As(err, &p) {
		return p.Code
	}
	return ""
}

// Within sets a time limit for a command; 0 is no limit.
func Within(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// send sends one request to one member. path is the part behind /okapi/v1/, or begins with a slash. If the answer to a
// change is lost, the change may have been made. Then send returns a Problem, so that the caller does not try another
// member, which would refuse to make the change twice.
func (c *Client) send(ctx context.Context, method, endpoint, path string, body any) (*http.Response, error) {
	if err := c.mayAsk(endpoint); err != nil {
		return nil, err
	}
	if err := c.probe(ctx, endpoint); err != nil {
		return nil, fmt.Errorf("ask: %w", err)
	}
	var in io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		in = bytes.NewReader(text)
	}
	client, base := c.clientFor(endpoint)
	sent := false
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent = true }})
	if !strings.HasPrefix(path, "/") {
		path = "/okapi/v1/" + path
	}
	request, err := http.NewRequestWithContext(traced, method, base+path, in)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	c.addCredentials(request, path)
	response, err := client.Do(request)
	if err != nil && sent && method != http.MethodGet {
		return nil, unknownOutcome(endpoint, err.Error())
	}
	if err != nil {
		return nil, fmt.Errorf("ask: %w", err)
	}
	c.mu.Lock()
	if id := response.Header.Get(api.HistoryHeader); id != "" || endpoint != c.historyFrom {
		c.historyID, c.historyFrom = id, endpoint
	}
	c.mu.Unlock()
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	defer response.Body.Close()
	return nil, refusal(method, endpoint, response)
}

// refusal returns the error for an answer that is not successful.
func refusal(method, endpoint string, response *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	var p api.Problem
	if err == nil && json.Unmarshal(text, &p) == nil && p.Error != "" {
		return Problem{p}
	}
	if p := etcdProblem(endpoint, text); p != nil {
		return p
	}
	reason, opening := strings.CutPrefix(strings.TrimSpace(string(text)), "[-]serving failed: ")
	switch to := response.Header.Get("Location"); {
	case response.StatusCode == http.StatusBadRequest:
		return fmt.Errorf("%s answers %s: %w", endpoint, response.Status, errBadRequest)
	case response.StatusCode == http.StatusServiceUnavailable && strings.HasPrefix(reason, "there are too many client connections"):
		return fmt.Errorf("%s takes no more clients: %s", endpoint, telemetry.Line(reason))
	case response.StatusCode == http.StatusMisdirectedRequest && strings.HasPrefix(reason, "okapi: "):
		return fmt.Errorf("%s refuses: %s", endpoint, telemetry.Line(strings.TrimPrefix(reason, "okapi: ")))
	case opening:
		return fmt.Errorf("%s does not serve yet: %s", endpoint, reason)
	case method != http.MethodGet && response.StatusCode >= http.StatusInternalServerError:
		// Maybe from a proxy that has passed on the change.
		return unknownOutcome(endpoint, "it says "+response.Status)
	case err != nil:
		return fmt.Errorf("read answer of %s: %w", endpoint, err)
	case to != "":
		return fmt.Errorf("%s sends its clients to %s: if that is your cluster, name it with --endpoints", endpoint, telemetry.Line(to))
	}
	return fmt.Errorf("%s answers %s: %w", endpoint, response.Status, errNotOkapi)
}

// unknownOutcome returns the Problem for a change that was sent and whose outcome is unknown.
func unknownOutcome(endpoint, why string) Problem {
	return Problem{api.Problem{Code: api.CodeUnknownOutcome, Error: fmt.Sprintf(
		"%s has not answered (%s). The change may or may not have happened: look before you try again", endpoint, telemetry.Line(why))}}
}
