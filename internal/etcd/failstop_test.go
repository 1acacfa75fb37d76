package etcd

import (
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// A failed assertion in an HTTP handler ends the process, and the output names the assertion and its place.
func TestFailStop(t *testing.T) {
	const inside = "OKAPI_TEST_FAIL_STOP"
	if os.Getenv(inside) != "" {
		s := serve(t, func(o *Options) {
			o.Admin = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { invariant.Assert(false, "this holds") })
		})
		s.fetch(t, http.MethodGet, "/okapi/v1/members")
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestFailStop$")
	cmd.Env = append(os.Environ(), inside+"=1")
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "panic: invariant violated: this holds") || !strings.Contains(string(out), "failstop_test.go") {
		t.Errorf("the process ended with %v:\n%s", err, out)
	}
}
