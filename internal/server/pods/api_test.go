package pods

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// serveStatefulSet serves a Kubernetes API with one StatefulSet, and returns how a pod reaches it.
func serveStatefulSet(t *testing.T, body string) API {
	t.Helper()
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer secret":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path != "/apis/apps/v1/namespaces/store/statefulsets/okapi" || body == "":
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprint(w, body)
		}
	}))
	t.Cleanup(api.Close)
	account := t.TempDir()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	for name, text := range map[string]string{"token": "secret\n", "namespace": "store", "ca.crt": string(authority)} {
		if err := os.WriteFile(filepath.Join(account, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	host, port, err := net.SplitHostPort(api.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return API{account, host, port}
}

// TestPods: a pod leaves the cluster only if other pods of its StatefulSet remain.
func TestPods(t *testing.T) {
	for _, c := range []struct {
		set  string
		away string // the ordinals from 0 to 4 that leave
	}{
		{`{"spec":{"replicas":5}}`, ""},
		{`{"spec":{"replicas":3}}`, "34"},
		{`{"spec":{"replicas":0}}`, ""},
		{`{"spec":{"replicas":2,"ordinals":{"start":1}}}`, "034"},
		{`{"metadata":{"deletionTimestamp":"2026-01-01T00:00:00Z"},"spec":{"replicas":3}}`, ""},
		{"", ""},
	} {
		p, err := serveStatefulSet(t, c.set).Pods(t.Context(), "okapi")
		away := ""
		for ordinal := range 5 {
			if p.ShouldRemove(ordinal) {
				away += fmt.Sprint(ordinal)
			}
		}
		if err != nil || away != c.away {
			t.Errorf("%s: %q leave (%v), want %q", c.set, away, err, c.away)
		}
	}
}

// TestPodsNeeded: a pod is needed if the others are ready, except one that takes the majority along. Nothing is gained
// by waiting if all others are ready, or if there is no majority anyway.
func TestPodsNeeded(t *testing.T) {
	for _, c := range []struct {
		set  string
		want string // the numbers of other pods that are ready with which pod 0 is needed
	}{
		{`{"spec":{"replicas":1}}`, ""},
		{`{"spec":{"replicas":2}}`, ""},
		{`{"spec":{"replicas":3}}`, "1"},
		{`{"spec":{"replicas":4}}`, "2"},
		{`{"spec":{"replicas":5}}`, "2"},
		{`{"spec":{"replicas":0}}`, ""},
		{`{"spec":{"replicas":3,"ordinals":{"start":1}}}`, ""},
		{`{"metadata":{"deletionTimestamp":"2026-01-01T00:00:00Z"},"spec":{"replicas":3}}`, ""},
	} {
		p, err := serveStatefulSet(t, c.set).Pods(t.Context(), "okapi")
		have := ""
		for others := range 5 {
			if p.Needs(0, others) {
				have += fmt.Sprint(others)
			}
		}
		if err != nil || have != c.want {
			t.Errorf("%s: needed with %q others (%v), want %q", c.set, have, err, c.want)
		}
	}
}

// TestPodsBeside: pods that should be removed may still exist, and have data. This is so after the set was scaled down,
// or got another first ordinal.
func TestPodsBeside(t *testing.T) {
	for set, want := range map[string]string{
		`{"spec":{"replicas":1},"status":{"replicas":3}}`:                        "[1 2 3]",
		`{"spec":{"replicas":1}}`:                                                "[]",
		`{"spec":{"replicas":2,"ordinals":{"start":2}},"status":{"replicas":2}}`: "[0 1 4 5]",
		`{"spec":{"replicas":1,"ordinals":{"start":9}},"status":{"replicas":2}}`: "[0 1 7 8 10 11]",
	} {
		p, err := serveStatefulSet(t, set).Pods(t.Context(), "okapi")
		if have := fmt.Sprint(p.Leftover()); err != nil || have != want {
			t.Errorf("%s: %s may be there (%v), want %s", set, have, err, want)
		}
	}
}

// TestPodsUnknown: without a valid answer, no pod leaves, and the error says why.
func TestPodsUnknown(t *testing.T) {
	for _, answer := range []string{`{"spec":{}}`, `{"kind":"Status"}`} {
		if _, err := serveStatefulSet(t, answer).Pods(t.Context(), "okapi"); err == nil || !strings.Contains(err.Error(), "no spec.replicas") {
			t.Errorf("%s: %v", answer, err)
		}
	}
	api := serveStatefulSet(t, `{"spec":{"replicas":1}}`)
	if err := os.WriteFile(filepath.Join(api.Account, "token"), []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := api.Pods(t.Context(), "okapi"); err == nil || !strings.Contains(err.Error(), "must be allowed") {
		t.Errorf("a token that is not valid: %v", err)
	}
	if _, err := (API{Account: api.Account}).Pods(t.Context(), "okapi"); err == nil || !strings.Contains(err.Error(), "works only in Kubernetes") {
		t.Errorf("outside of Kubernetes: %v", err)
	}
}
