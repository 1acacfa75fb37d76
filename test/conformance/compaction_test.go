package conformance

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestAutoCompaction checks that etcd and okapi compact the history automatically with the same two flags, and then
// return the same errors. A cluster must continue to do so after it has lost its leader.
func TestAutoCompaction(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	flags := []string{"--auto-compaction-mode", "periodic", "--auto-compaction-retention", "500ms"}
	t.Run("etcd", func(t *testing.T) {
		m := harness.NewEtcd(t, tools, flags...)
		m.Start()
		m.WaitReady()
		wantCompaction(t, m)
	})
	t.Run("okapi", func(t *testing.T) {
		c := harness.NewCluster(t, tools, 3, flags...)
		c.Start()
		leader := c.Leader()
		other := c.Others(leader)[0]
		wantCompaction(t, other)
		leader.Kill()
		wantCompaction(t, other)
	})
}

// wantCompaction writes a key several times, and waits until only its last value can be read.
func wantCompaction(t *testing.T, m *harness.Member) {
	t.Helper()
	var first string
	for i, value := range []string{"1", "2", "3"} {
		waittest.Eventually(t, "a is written", func() string {
			if answer := tools.RunEtcdctl(t, m, "", "put", "a", value); answer.Failed() {
				return answer.String()
			}
			return ""
		})
		if i == 0 {
			_, revision, _ := strings.Cut(tools.RunEtcdctl(t, m, "", "get", "a", "--write-out", "fields").Out, `"ModRevision" : `)
			first, _, _ = strings.Cut(revision, "\n")
		}
	}
	waittest.Eventually(t, "the first value of a is compacted", func() string {
		answer := tools.RunEtcdctl(t, m, "", "get", "a", "--rev", first)
		if !strings.Contains(answer.Messages, "required revision has been compacted") {
			return answer.String()
		}
		return ""
	})
	if answer := tools.RunEtcdctl(t, m, "", "get", "a", "--print-value-only"); answer.Out != "3" {
		t.Errorf("the last value of a is %v", answer)
	}
}
