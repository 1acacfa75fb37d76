package robustness

import (
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestHungDiskOfOnlyMember: the member still leads and answers reads, but it is not healthy.
func TestHungDiskOfOnlyMember(t *testing.T) {
	if err := harness.TrySlowSyncs(); err != nil {
		t.Skip("skipped: ", err)
	}
	c := harness.NewCluster(t, tools, 1)
	c.Start()
	m := c.Members[0]
	awaitStatus := func(want string) {
		t.Helper()
		waittest.Eventually(t, "okapi status says "+want, func() string {
			if answer := tools.RunOkapi(t, "status", "--endpoints", m.Client); !strings.Contains(answer.Out, want) {
				return "it says " + answer.Out
			}
			return ""
		})
	}
	end := harness.SlowSyncs(m, 10*time.Minute)
	tools.RunOkapi(t, "put", "/a", "1", "--timeout", "1s", "--endpoints", m.Client)
	awaitStatus("The disk of " + m.Name + " does not answer")
	end()
	awaitStatus("Healthy")
}
