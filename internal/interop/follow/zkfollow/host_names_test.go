package zkfollow

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestMissingNames: a pod that is not ready has no name, but may run. Only if nothing listens at its last address, it
// counts as stopped.
func TestMissingNames(t *testing.T) {
	for _, c := range []struct {
		name  string
		known bool // The name was there before.
		last  error
		want  string
	}{
		{"it runs", true, nil, "still runs at zk1:2888"},
		{"it has stopped", true, syscall.ECONNREFUSED, ""},
		{"the pod is gone", true, syscall.EHOSTUNREACH, ""},
		{"it never had a name", false, syscall.ECONNREFUSED, "cannot tell"},
	} {
		synctest.Test(t, func(t *testing.T) {
			missing := !c.known
			f := New(withRecords(Options{
				Servers: []string{"zk1:2888"},
				LookUp: func(context.Context, string) ([]string, error) {
					if missing {
						return nil, errors.New("no such host")
					}
					return []string{"10.0.0.7"}, nil
				},
				Dial: func(_ context.Context, address string) (net.Conn, error) {
					switch {
					case strings.HasPrefix(address, "zk1:"):
						return nil, &net.DNSError{Name: "zk1", IsNotFound: true}
					case address != "10.0.0.7:2888":
						t.Errorf("okapi connects to %s", address)
					}
					here, _ := net.Pipe()
					return here, c.last
				},
			}))
			for range 2 {
				f.names.refresh(t.Context(), []string{"zk1:2888", "10.0.0.1:3888"})
				missing = true
				time.Sleep(2 * namesInterval)
			}
			err := f.checkStopped(t.Context(), &state.Following{})
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want %q", c.name, err, c.want)
			}
		})
	}
}
