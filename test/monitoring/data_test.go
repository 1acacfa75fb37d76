package monitoring

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestWrongData lets a member ignore a command: first one of three, which must get the data from the others, and then
// one of two, where it is not known which one is right.
func TestWrongData(t *testing.T) {
	t.Parallel()
	const before, after = "	case *command.Put:\n		return m.put(c)\n",
		"	case *command.Put:\n		if c.Key == \"dropped\" {\n			return OK, &PutResult{}\n		}\n		return m.put(c)\n"
	broken := harness.BuildBroken(t, "internal/core/state/apply.go", before, after)
	start := func(members int) (*harness.Cluster, *prometheus) {
		c := harness.NewCluster(t, tools, members, "--corrupt-check-time", "200ms")
		c.Members[0].Program = broken
		c.Start()
		p := watch(t, c.Members...)
		p.pass(2, nothing)
		p.want("members with the same data")
		_, err := dial(t, c.Members[1]).etcd.Put(t.Context(), "dropped", "value")
		must(t, err)
		return c, p
	}
	c, p := start(3)
	shows(t, c.Members[0], "okapi_state_reloads_total 1")
	p.step(time.Minute)
	p.want("one of three members with other data", "OkapiDataReloaded: "+c.Members[0].Name)
	c.Kill()

	_, p = start(2)
	waittest.Eventually(t, "the alarm", func() string {
		if p.step(time.Second); len(p.firing()) == 0 {
			return "it is not on"
		}
		return ""
	})
	p.want("two members with different data", "OkapiDataDiffers")
}
