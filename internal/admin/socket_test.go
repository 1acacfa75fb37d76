package admin

import (
	"context"
	"io"
	"net"
	"net/http"
	osuser "os/user"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// TestSocket: before the member serves clients, the socket answers only requests for the status. The cluster gets the
// name of the local user.
func TestSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	c, opened, ended := &fakeCluster{members: someMembers()}, make(chan struct{}), make(chan error)
	o := Options{Open: true, Cluster: c, Data: newStore(t), Traffic: new(telemetry.Traffic), Status: func() api.Status { return api.Status{Member: api.MemberStatus{WaitsFor: "others"}} }}
	ctx, end := context.WithCancel(t.Context())
	go func() { ended <- RunSocket(ctx, l, opened, o) }()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}}}
	ask := func(name string, status int, want string) {
		t.Helper()
		answer, err := client.Get("http://okapi/okapi/v1/" + name)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		if text, err := io.ReadAll(answer.Body); err != nil || answer.StatusCode != status || !strings.Contains(string(text), want) {
			t.Errorf("%s: status %d, %s (%v), want %d and %s", name, answer.StatusCode, text, err, status, want)
		}
	}
	ask("status", http.StatusOK, `"waits_for":"others"`)
	ask("members", http.StatusServiceUnavailable, "[-]serving failed: the members have not found each other yet")
	close(opened)
	c.callers = nil
	ask("members", http.StatusOK, `"cluster":"c1"`)
	ask("status", http.StatusOK, `"waits_for":"others"`)
	who := command.Caller{Protocol: command.Internal, Remote: auth.Socket}
	if self, err := osuser.Current(); err == nil && runtime.GOOS == "linux" {
		who.Identities = []command.Identity{{Scheme: SchemeLocal, ID: self.Username}}
	}
	if diff := cmp.Diff([]command.Caller{who, who}, c.callers); diff != "" {
		t.Errorf("the callers (-want +got)\n%s", diff)
	}
	if end(); <-ended != nil {
		t.Error("it ends with an error")
	}
	if err := RunSocket(t.Context(), l, opened, o); err == nil {
		t.Error("a closed listener is no error")
	}
}
