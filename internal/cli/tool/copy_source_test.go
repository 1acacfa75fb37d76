package tool

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestHiddenTop: a user who may read only what is below a name gets no export or copy that passes for the whole, and
// can still import there.
func TestHiddenTop(t *testing.T) {
	t.Parallel()
	endpoint, dir := serveMember(t, "root-password=pw", "bcrypt-cost=4"), t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "two.json"), []byte(`{"key:app/n":1,"key:bare/n":2}`), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(user, line string) (string, error) {
		return okapi(t, endpoint, append(strings.Fields(strings.ReplaceAll(line, "DIR", dir)), "--user="+user+":pw")...)
	}
	lines := []string{"user add ann:pw", "role add r", "user grant-role ann r", "create -p /app/cfg/x v", "put key:app v", "put key:app/x v"}
	for _, prefix := range []string{"/zk/app/", "app/", "bare/"} {
		lines = append(lines, "role grant-permission r readwrite --prefix key:"+prefix)
	}
	for _, line := range lines {
		if _, err := run("root", line); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	for _, line := range []string{"export -r /app", "export -r key:app", "export -r /app --to DIR/a/", "diff key:bare key:app"} {
		if out, err := run("ann", line); err == nil || !strings.Contains(err.Error(), "only what is below") || strings.HasPrefix(out, `{"name":"/app/`) {
			t.Errorf("%s: %s, %v", line, out, err)
		}
	}
	for _, line := range []string{"import DIR/two.json", "export -r key:bare", "export -r key:app/", "find /app", "tree /app"} {
		if _, err := run("ann", line); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	// Behind this proxy, an earlier release seems to answer the list, and this one all else.
	socket := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", strings.TrimPrefix(endpoint, "unix://"))
	}}
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: socket, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: "localhost"})
		r.Out.URL.RawQuery = strings.ReplaceAll(r.Out.URL.RawQuery, "whole=true", "")
	}})
	defer proxy.Close()
	if out, err := okapi(t, proxy.URL, "export", "-r", "key:app", "--user=ann:pw"); err == nil || !strings.Contains(out, "key:app/x") {
		t.Errorf("want the keys below the top, and an error: %s, %v", out, err)
	}
}
