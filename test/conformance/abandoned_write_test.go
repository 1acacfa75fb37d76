package conformance

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// A put times out at a member without a leader. It must not overwrite what its client then writes elsewhere.
func TestAbandonedPutStaysUndone(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	lone, others := c.Members[0], c.Members[1:]
	client := etcdClient(t, lone)
	for _, m := range others {
		m.Kill()
	}
	waittest.Until(t, "the member has no leader", func() bool {
		status, err := client.Status(t.Context(), lone.Client)
		return err == nil && status.Leader == 0
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := client.Put(ctx, "k", "old"); err == nil {
		t.Fatal("a put succeeds without a quorum")
	}
	if _, err := client.Status(t.Context(), lone.Client); err != nil { // It follows the cancellation on the connection.
		t.Fatal(err)
	}
	lone.Signal(syscall.SIGSTOP)
	for _, m := range others {
		m.Start()
	}
	others[0].WaitReady()
	_, err := etcdClient(t, others[0]).Put(t.Context(), "k", "new")
	if lone.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the member has sent its queue", func() bool {
		_, err := client.Put(t.Context(), "later", "")
		return err == nil
	})
	if got, err := client.Get(t.Context(), "k"); err != nil || string(got.Kvs[0].Value) != "new" {
		t.Errorf("got %v, %v; want the new value", got, err)
	}
}
