package tool

import (
	"errors"
	"io"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/plan"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

func TestLeaderLostInFirstStep(t *testing.T) {
	for begun, want := range map[bool]int{false: statusNoAnswer, true: statusUnknown} {
		_, err := (&session{errs: io.Discard}).applyPlan("removed", nil, func(report plan.Reporter) error {
			var timeout client.Problem
			if timeout.Code = api.CodeTimeout; !begun {
				return timeout
			}
			return errors.Join(report(&api.JobLine{Progress: new(api.Progress)}), timeout)
		})
		if got := (exitError{}); !errors.As(withStatus(err), &got) || got.status != want {
			t.Errorf("begun %v: exit code %d, want %d", begun, got.status, want)
		}
	}
}
