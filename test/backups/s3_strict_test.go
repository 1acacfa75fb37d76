package backups

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"testing"
)

// TestStrictS3 has a server that takes only virtual-hosted addresses and the first list API, and locks its objects.
func TestStrictS3(t *testing.T) {
	store := newStore(t, findWeed(t))
	store.args = append(store.args, "-s3.domainName=s3.test")
	store.start()
	store.waitReady()
	forward := &httputil.ReverseProxy{Transport: &http.Transport{}, Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Host = store.addresses["s3"] }}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, code := http.StatusForbidden, "AccessDenied"
		switch {
		case r.URL.Query().Has("list-type"):
			status, code = http.StatusNotImplemented, "NotImplemented"
		case r.Host == "backups.s3.test" && r.Method != http.MethodDelete:
			forward.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}))
	t.Cleanup(front.Close)
	useOnly(t, "http://s3.test")
	t.Setenv("HTTP_PROXY", front.URL) // So nobody looks up that name.
	t.Setenv("AWS_REGION", "us-east-1")
	t.Setenv("AWS_S3_ADDRESSING_STYLE", "virtual")
	s := newSingle(t, "--backup-to", "s3://backups/okapi", "--backup-every", "2s").start()
	s.put("/config", "saved")
	s.awaitSnapshots(5)
	awaitText(t, "saved", "get /config --from s3://backups/okapi")
	awaitText(t, "Old backups cannot be removed", "status --endpoints", s.Client)
	if line := s.Logged("the backups fail"); line != "" {
		t.Error(line)
	}
}
