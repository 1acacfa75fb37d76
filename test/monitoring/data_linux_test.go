package monitoring

import (
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

// TestCorruptData flips a bit in the memory of a member, which a backup then finds.
func TestCorruptData(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, tools, 1)
	c.Start()
	m, p := c.Members[0], watch(t, c.Members...)
	const value = "a value in bad memory"
	_, err := dial(t, m).etcd.Put(t.Context(), "key", value)
	must(t, err)
	p.pass(2, nothing)
	p.want("a member with the right data")
	m.CorruptMemory(value)
	tools.RunOkapi(t, "snapshot", "save", t.TempDir()+"/backup", "--endpoints", "http://"+m.Client)
	p.step(time.Minute)
	p.want("a member with corrupt data", "OkapiDataCorrupt: "+m.Name)
}
