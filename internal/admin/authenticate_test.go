package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
)

func deskOf(c *fakeCluster) *auth.Authenticator {
	return auth.NewAuthenticator(auth.Options{Replica: c, Clock: clock.Real{}, TokenTTL: time.Minute, BcryptCost: 4})
}

func doorOf(c *fakeCluster) http.Handler { return New(Options{Cluster: c, Authenticator: deskOf(c)}) }

// TestGuard: with authentication on, every change of the cluster needs the role root. The cluster gets the caller of a change.
func TestGuard(t *testing.T) {
	c := &fakeCluster{members: someMembers()}
	desk := deskOf(c)
	hash, err := desk.Hash(t.Context(), "pw")
	if err != nil {
		t.Fatal(err)
	}
	c.users = &state.Auth{Enabled: true, Revision: 9, Users: []state.User{{Name: "cert", NoPassword: true}, {Name: "root", PasswordHash: hash}}}
	token, err := desk.Authenticate(t.Context(), "root", "pw")
	if err != nil {
		t.Fatal(err)
	}
	root, nobody := command.Caller{Protocol: command.Etcd, User: "root", AuthRevision: 9}, command.Caller{Protocol: command.Etcd}
	for _, tt := range []struct {
		name   string
		sign   func(r *http.Request)
		code   state.Code // the answer of MayManage
		status int
		caller command.Caller
	}{
		{"password", func(r *http.Request) { r.SetBasicAuth("root", "pw") }, state.OK, http.StatusOK, root},
		{"token", func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }, state.OK, http.StatusOK, root},
		{"no rights", func(r *http.Request) { r.SetBasicAuth("root", "pw") }, state.PermissionDenied, http.StatusForbidden, root},
		{"nobody", func(*http.Request) {}, state.UserEmpty, http.StatusUnauthorized, nobody},
		{"wrong password", func(r *http.Request) { r.SetBasicAuth("root", "no") }, state.OK, http.StatusUnauthorized, command.Caller{}},
		{"without password", func(r *http.Request) { r.SetBasicAuth("cert", "") }, state.OK, http.StatusUnauthorized, command.Caller{}},
		{"wrong token", func(r *http.Request) { r.Header.Set("Authorization", "Bearer x") }, state.OK, http.StatusUnauthorized, command.Caller{}},
	} {
		for _, path := range []struct{ method, path, body string }{
			{"POST", "members", `{"changes":[{"action":"remove","id":"b"}]}`}, {"POST", "leader", `{"to":"b"}`},
		} {
			c.callers, c.changes, c.moved, c.code = nil, nil, nil, tt.code
			r := httptest.NewRequestWithContext(t.Context(), path.method, "/okapi/v1/"+path.path, strings.NewReader(path.body))
			tt.sign(r)
			w := httptest.NewRecorder()
			New(Options{Cluster: c, Authenticator: desk}).ServeHTTP(w, r)
			if w.Code != tt.status || (w.Header().Get("WWW-Authenticate") != "") != (tt.status == http.StatusUnauthorized) {
				t.Errorf("%s: %s %s: status %d, want %d: %s", tt.name, path.method, path.path, w.Code, tt.status, w.Body)
			}
			if w.Code != http.StatusOK && c.changes != nil || w.Code != http.StatusOK && c.moved != nil {
				t.Errorf("%s: %s %s was carried out", tt.name, path.method, path.path)
			}
			for _, caller := range c.callers {
				tt.caller.Remote, tt.caller.Connection = "192.0.2.1", r.RemoteAddr // the address in httptest
				if diff := cmp.Diff(tt.caller, caller); diff != "" && tt.caller.Protocol != 0 {
					t.Errorf("%s: %s %s: caller (-want +got)\n%s", tt.name, path.method, path.path, diff)
				}
			}
		}
	}
}

// TestGuardWithoutLeader: if a token cannot be checked, the answer does not say that it is wrong.
func TestGuardWithoutLeader(t *testing.T) {
	c := &fakeCluster{users: &state.Auth{Enabled: true}, silent: context.DeadlineExceeded}
	r := httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/members", nil)
	r.Header.Set("Authorization", "Bearer x")
	w := httptest.NewRecorder()
	doorOf(c).ServeHTTP(w, r)
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), `"code":"timeout"`) {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}

// TestAuditOfRequests: the audit log has refused changes, and each transfer of the leadership. It has no reads.
func TestAuditOfRequests(t *testing.T) {
	c := &fakeCluster{members: someMembers(), users: &state.Auth{Enabled: true}}
	var got []string
	served := New(Options{Cluster: c, Authenticator: deskOf(c), Audit: func(who command.Caller, err error, fields ...string) {
		got = append(got, fmt.Sprintf("%s %q: %v", who.Remote, fields, err))
	}})
	for _, r := range []struct {
		method, path, body string
		code               state.Code
		err                error
		want               string
	}{
		{"POST", "leader", `{"to":"b"}`, state.OK, nil, `192.0.2.1 ["operation" "moveLeader" "member" "b"]: <nil>`},
		{"POST", "leader", `{"to":"b"}`, state.OK, command.TimedOut, `192.0.2.1 ["operation" "moveLeader" "member" "b"]: ` + command.TimedOut.Error()},
		{"POST", "leader", `{"to":"b"}`, state.PermissionDenied, nil, `192.0.2.1 ["operation" "moveLeader"]: ` + state.PermissionDenied.String()},
		{"POST", "members", `{}`, state.UserEmpty, nil, `192.0.2.1 ["operation" "members"]: authentication is on`},
		{"GET", "snapshot", "", state.PermissionDenied, nil, ""},
		{"GET", "members", "", state.UserEmpty, nil, ""},
		{"GET", "members", "", state.OK, nil, ""},
	} {
		got, c.code, c.err = nil, r.code, r.err
		served.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), r.method, "/okapi/v1/"+r.path, strings.NewReader(r.body)))
		if lines := strings.Join(got, "; "); lines != r.want {
			t.Errorf("%s %s with %v: the log has %q, want %q", r.method, r.path, r.code, lines, r.want)
		}
	}
}
