package client

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// network has the answers of members by host. A member without an answer refuses connections, and one whose answer is
// empty hangs.
type network struct {
	answers map[string]string
	asked   []string
}

var errRefused = errors.New("connection refused")

// RoundTrip implements http.RoundTripper.
func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	n.asked = append(n.asked, r.Method+" "+r.URL.Host+r.URL.Path)
	answer, there := n.answers[r.URL.Host]
	switch {
	case !there:
		return nil, errRefused
	case answer == "":
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	_, _ = w.WriteString(answer) // It is only in memory.
	return w.Result(), nil
}

// TestFirstThatAnswers: members are asked in turn until one answers. Those that have not answered are asked last. A
// member that hangs is left after its share of the time, and after two seconds at most.
func TestFirstThatAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(network)
		c := Client{Settings: Settings{Endpoints: "http://a,http://b"}, http: &http.Client{Transport: n}}
		for _, step := range []struct {
			what    string
			answers map[string]string
			path    string
			limit   time.Duration // for the command; 0 for none
			asked   []string
			took    time.Duration
			err     string // the end of the error
		}{
			{"the first one refuses", map[string]string{"b": "{}"}, "item", 0, []string{"GET a/version", "GET b/version", "GET b/okapi/v1/item"}, 0, ""},
			{"it is asked last then", map[string]string{"b": "{}"}, "item", 0, []string{"GET b/version", "GET b/okapi/v1/item"}, 0, ""},
			{"the other one hangs", map[string]string{"a": "{}", "b": ""}, "item", 0, []string{"GET b/version", "GET a/okapi/v1/item"}, 2 * time.Second, ""},
			{"the list of members needs no question before it", map[string]string{"a": "{}"}, "members", 0, []string{"GET a/okapi/v1/members"}, 0, ""},
			{"the first one hangs again", map[string]string{"a": "", "b": "{}"}, "members", 0, []string{"GET a/okapi/v1/members", "GET b/okapi/v1/members"}, 2 * time.Second, ""},
			{"both hang", map[string]string{"a": "", "b": ""}, "members", 8 * time.Second, []string{"GET b/okapi/v1/members", "GET a/okapi/v1/members"}, 3500 * time.Millisecond, "no member answers at http://a,http://b (http://a has not answered within 1.5s): check --endpoints, and the log of the member: it may wait for others"},
			{"the time is short", map[string]string{"a": "", "b": ""}, "item", 3 * time.Second, []string{"GET a/version", "GET b/okapi/v1/item"}, 3 * time.Second, "(context deadline exceeded): check --endpoints, and the log of the member: it may wait for others"},
			{"both refuse", nil, "item", 0, []string{"GET a/version", "GET b/okapi/v1/item"}, 0, "(connection refused): check --endpoints, and the log of the member: it may wait for others"},
		} {
			n.answers, n.asked = step.answers, nil
			begun := time.Now()
			ctx, cancel := Within(t.Context(), step.limit)
			answer, err := c.First(ctx, c.Addresses(), http.MethodGet, step.path, nil)
			cancel()
			text := ""
			if err != nil {
				text = err.Error()
				if !errors.Is(err, ErrNoAnswer) {
					t.Errorf("%s: %v is not %v", step.what, err, ErrNoAnswer)
				}
			} else {
				answer.Body.Close()
			}
			if diff := cmp.Diff(step.asked, n.asked); diff != "" || time.Since(begun) != step.took || (err == nil) != (step.err == "") || !strings.HasSuffix(text, step.err) {
				t.Errorf("%s: it took %v, want %v; %s, want …%s\n%s", step.what, time.Since(begun), step.took, text, step.err, diff)
			}
		}
	})
}

// TestSilentMember: a command for a single member does not wait for ever if this member accepts connections and never
// answers.
func TestSilentMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{answers: map[string]string{"a": ""}}
		c := Client{Settings: Settings{Endpoints: "http://a"}, http: &http.Client{Transport: n}}
		if _, err := c.First(t.Context(), c.Addresses(), http.MethodPost, "ls", nil); !errors.Is(err, ErrNoAnswer) || len(n.asked) != 1 {
			t.Errorf("a member that says nothing: %v, asked %q", err, n.asked)
		}
	})
}

// TestLocalServersComeLast: the servers on this machine are looked for once, and only if the user has named no cluster.
func TestLocalServersComeLast(t *testing.T) {
	for _, c := range []struct {
		named  string
		local  []string
		looked int
		asked  []string
		want   string // the endpoints of the client after that
	}{
		{"", []string{"http://here", "http://here:1"}, 1, []string{"GET 127.0.0.1:2379/version", "GET here/version", "GET here/okapi/v1/item", "GET here/version", "GET here/okapi/v1/item"}, "http://here,http://here:1"},
		{"", nil, 1, []string{"GET 127.0.0.1:2379/version", "GET 127.0.0.1:2379/version"}, DefaultEndpoint},
		{"http://a", []string{"http://here"}, 0, []string{"GET a/version", "GET a/version"}, "http://a"},
	} {
		n, looked := &network{answers: map[string]string{"here": "{}"}}, 0
		client := Client{Local: func() ([]string, error) { looked++; return c.local, nil }}
		if err := client.use(Settings{Endpoints: c.named}); err != nil {
			t.Fatal(err)
		}
		client.http.Transport = n
		for range 2 {
			err := client.Get(t.Context(), "item", nil, new(struct{}))
			if (err == nil) != (c.want == "http://here,http://here:1") {
				t.Errorf("%q: %v", c.named, err)
			}
			if err != nil && strings.Contains(err.Error(), `start a server with "okapi serve"`) != (c.named == "") {
				t.Errorf("%q: %v: only a user who has named no server may need to start one", c.named, err)
			}
		}
		if diff := cmp.Diff(c.asked, n.asked); diff != "" || looked != c.looked || client.Endpoints != c.want {
			t.Errorf("%q: looked for servers here %d times, want %d; the endpoints are %s, want %s\n%s", c.named, looked, c.looked, client.Endpoints, c.want, diff)
		}
	}
}

// TestWithin: only a time above 0 is a limit.
func TestWithin(t *testing.T) {
	for limit, want := range map[time.Duration]bool{-1: false, 0: false, time.Hour: true} {
		ctx, cancel := Within(t.Context(), limit)
		at, limited := ctx.Deadline()
		cancel()
		if limited != want || limited && time.Until(at) > limit || !errors.Is(ctx.Err(), context.Canceled) {
			t.Errorf("%v: a limit %v, want %v (%v)", limit, at, want, ctx.Err())
		}
	}
}

// TestDefaultPort: an endpoint without a scheme is host:port, and the port may be left out. A URL has the port of its
// scheme.
func TestDefaultPort(t *testing.T) {
	for endpoint, want := range map[string]string{
		"10.0.0.1": "http://10.0.0.1:2379", "h1:2380": "http://h1:2380", "::1": "http://[::1]:2379", "[::1]": "http://[::1]:2379", "[::1]:1": "http://[::1]:1",
		"http://h1": "http://h1", "https://h1/": "https://h1",
	} {
		if _, got := new(Client).clientFor(endpoint); got != want {
			t.Errorf("%s is reached at %s, want %s", endpoint, got, want)
		}
	}
}
