package registry

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/recipes"
)

var errRefused = &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}

// fakeNetwork counts requests by host, and answers as the start of the host's name says.
type fakeNetwork map[string]int

func (n fakeNetwork) RoundTrip(req *http.Request) (*http.Response, error) {
	host := req.URL.Hostname()
	n[host]++
	body := []byte("no body")
	if req.Body != nil {
		body, _ = io.ReadAll(req.Body)
	}
	resp := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(host + " " + string(body)))}
	switch {
	case strings.HasPrefix(host, "dead"):
		return nil, errRefused
	case strings.HasPrefix(host, "reset"):
		return nil, &net.OpError{Op: "read", Err: syscall.ECONNRESET}
	case strings.HasPrefix(host, "ill"):
		resp.StatusCode = http.StatusBadGateway
	}
	return resp, nil
}

func clientOf(t *testing.T, opts *BalancerOptions, ids ...string) (*http.Client, fakeNetwork) {
	g, network := newFakeGroup(), fakeNetwork{}
	g.add(named(ids...)...)
	return &http.Client{Transport: g.registry(t, nil).Balancer("web", opts).Transport(network)}, network
}

func post(client *http.Client, body io.Reader) (string, error) {
	resp, err := client.Post("http://web/", "text/plain", body)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return string(text), err
}

func TestTransportWithAServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/old" {
			http.Redirect(w, req, "/new?q=1", http.StatusFound)
		}
		io.WriteString(w, req.Host+req.RequestURI)
	}))
	defer server.Close()
	g := newFakeGroup()
	g.add(Instance{ID: "a", Address: server.Listener.Addr().String()})
	client := &http.Client{Transport: g.registry(t, nil).Balancer("web", nil).Transport(nil)}
	defer client.CloseIdleConnections()
	resp, err := client.Get("http://web/old")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); string(text) != "web/new?q=1" || resp.Request.URL.Host != "web" {
		t.Errorf("the server saw %q for %v, want web/new?q=1", text, resp.Request.URL)
	}
	if _, err := client.Get(server.URL); err == nil || !strings.Contains(err.Error(), "is not the service") {
		t.Errorf("another host: %v, want it refused", err)
	}
}

func TestTransportRetriesOnlyDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := clientOf(t, nil, "dead1", "dead2", "dead3", "dead4", "good")
		for range 50 {
			if got, err := post(client, strings.NewReader("body")); got != "good body" {
				t.Fatalf("answer %q (%v), want good body", got, err)
			}
		}
		for _, test := range []struct {
			ids      []string
			body     io.Reader
			attempts int
		}{
			{[]string{"reset1", "reset2"}, nil, 1},
			{[]string{"dead1", "dead2"}, io.MultiReader(strings.NewReader("once")), 1},
			{[]string{"dead1", "dead2"}, nil, 2},
			{[]string{"dead1", "dead2", "dead3", "dead4", "dead5", "dead6"}, nil, attemptsMax},
		} {
			client, network := clientOf(t, nil, test.ids...)
			_, err := post(client, test.body)
			if _, ok := errors.AsType[*net.OpError](err); !ok || len(network) != test.attempts {
				t.Errorf("%v: requests %v (%v), want %d and their error", test.ids, network, err, test.attempts)
			}
		}
	})
}

func TestTransportEjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := clientOf(t, nil, "a", "b", "c", "dead", "ill", "reset")
		for range 200 {
			post(client, nil)
		}
		if network["dead"] != 1 || network["ill"] != 5 || network["reset"] != 5 {
			t.Errorf("requests %v, want 1 for dead, and 5 for ill and reset", network)
		}
	})
}

func TestCallIsInFlightUntilItsBodyIsClosed(t *testing.T) {
	client, network := clientOf(t, &BalancerOptions{Policy: LeastLoaded}, "a", "b")
	open, err := client.Get("http://web/")
	if err != nil {
		t.Fatal(err)
	}
	for range 60 {
		post(client, nil)
	}
	if min(network["a"], network["b"]) != 1 {
		t.Errorf("requests %v, want one for the busy instance", network)
	}
	open.Body.Close()
	for range 60 {
		post(client, nil)
	}
	if min(network["a"], network["b"]) == 1 {
		t.Errorf("requests %v, want more for both", network)
	}
}

func TestPick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil)
		b := r.Balancer("web", &BalancerOptions{Policy: ConsistentHash, Zone: "eu"})
		if _, _, err := b.Pick(t.Context()); !errors.Is(err, ErrNoInstance) {
			t.Errorf("empty service: %v, want ErrNoInstance", err)
		}
		for i := range 20 {
			g.add(Instance{ID: strconv.Itoa(i), Zone: []string{"eu", "us"}[i%2]})
		}
		synctest.Wait()
		ctx := WithHashKey(t.Context(), "key")
		owner, _, _ := b.Pick(ctx)
		for _, result := range []error{nil, context.Canceled, errRefused} {
			got, done, _ := b.Pick(ctx)
			if got.ID != owner.ID || got.Zone != "eu" {
				t.Fatalf("picked %+v, want %s in eu", got, owner.ID)
			}
			done(result)
		}
		if got, _, _ := b.Pick(ctx); got.ID == owner.ID {
			t.Errorf("picked %s after a failed dial", got.ID)
		}
		r.Close()
		if _, _, err := b.Pick(ctx); !errors.Is(err, recipes.ErrClosed) {
			t.Errorf("after Close: %v, want ErrClosed", err)
		}
	})
}
