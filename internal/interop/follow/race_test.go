package follow

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The first server hangs. Another one is found soon after its election, and without one the search ends.
func TestRacePassesSilentServer(t *testing.T) {
	for elected, want := range map[time.Duration]string{0: "b", 5 * time.Second: "b", time.Hour: ""} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			connect := func(ctx context.Context, server string) (int, error) {
				if server == "b" && time.Since(began) >= elected {
					return 1, nil
				}
				if server == "a" {
					wait.Sleep(ctx, time.Minute)
				}
				return 0, syscall.ECONNREFUSED
			}
			_, server, errs := Race[int]{Servers: []string{"a", "b", "c"}, Connect: connect}.Run(t.Context())
			if took := time.Since(began); server != want || took > min(elected+3*headStart, time.Minute) || (errors.Join(errs...) == nil) != (want != "") {
				t.Errorf("elected after %v: found %q after %v: %v", elected, server, took, errs)
			}
		})
	}
}
