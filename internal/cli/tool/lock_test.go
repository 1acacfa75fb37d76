package tool

import (
	"errors"
	"strconv"
	"strings"
	"testing"
)

// TestLock runs commands with a lock of each kind. They get increasing tokens, their exit status is returned, and
// others see the holder.
func TestLock(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	for _, name := range []string{"/app/lock", "key:app/lock"} {
		last := int64(0)
		for range 2 {
			out, err := okapi(t, endpoint, "lock", "--as", "me", name, "--", "sh", "-c", "echo $OKAPI_FENCING_TOKEN; exit 3")
			var exit exitError
			if !errors.As(err, &exit) || exit.status != 3 {
				t.Fatalf("%s: the command exits with 3, and lock with %v", name, err)
			}
			token, err := strconv.ParseInt(strings.TrimSpace(out), 10, 64)
			if err != nil || token <= last {
				t.Errorf("%s: the token is %q after %d", name, out, last)
			}
			last = token
		}
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"lock", "/app/lock"}, "wants a command"},
		{[]string{"lock", "--like", "etcd", "/app/lock", "--", "true"}, "znodes are locked like curator or kazoo"},
		{[]string{"lock", "--grace", "9s", "/app/lock", "--", "true"}, "Give a --ttl of 27s"},
		{[]string{"lock", "/app/lock", "--", "no-such-command"}, "cannot be run"},
		{[]string{"leases", "zz"}, "want hexadecimal digits"},
		{[]string{"sessions", "77"}, "there is no session 77"},
	} {
		if _, err := okapi(t, endpoint, c.args...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: %v, want %q", c.args, err, c.want)
		}
	}
	if out, err := okapi(t, endpoint, "locks"); err != nil || strings.Contains(out, "app") {
		t.Errorf("nobody holds a lock any more: %v %s", err, out)
	}
}
