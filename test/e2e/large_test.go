package e2e

import (
	"context"
	"math"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/test/harness"
)

// dialLarge makes a client that sends and receives messages of any size.
func dialLarge(t *testing.T, m *harness.Member) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{"http://" + m.Client}, Logger: zap.NewNop(), MaxCallSendMsgSize: math.MaxInt32, MaxCallRecvMsgSize: math.MaxInt32,
	})
	if err != nil {
		t.Fatalf("make an etcd client: %v", err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// TestLargeValue writes a value that does not fit into a frame of the first release, while a member is down, and reads
// it at that member later. So the value has travelled to the leader, into the logs, and to a member that had missed it.
// Then the member that has it as an old entry writes the next one.
func TestLargeValue(t *testing.T) {
	c := harness.NewCluster(t, tools, 3, "--max-request-bytes", "64MiB")
	c.Start()
	leader := c.Leader()
	away, other := c.Others(leader)[0], c.Others(leader)[1]
	value := strings.Repeat("x", 20<<20)
	write := func(m *harness.Member, key string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
		defer cancel()
		client := dialLarge(t, m)
		// It is refused until the members know of each other that they accept it. On a slow machine that may take
		// longer than a client waits.
		for {
			_, err := client.Put(ctx, key, value)
			switch {
			case err == nil:
				return
			case ctx.Err() != nil:
				t.Fatalf("write %s through %s: %v", key, m.Name, err)
			}
		}
	}
	write(other, "first")
	away.Terminate()
	write(other, "forwarded")
	away.Start()
	away.WaitReady()
	write(away, "next")
	for _, m := range c.Members {
		for _, key := range []string{"forwarded", "next"} {
			ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
			got, err := dialLarge(t, m).Get(ctx, key)
			cancel()
			if err != nil || got.Count != 1 || string(got.Kvs[0].Value) != value {
				t.Errorf("%s at %s: %v", key, m.Name, err)
			}
		}
	}
	c.Terminate()
}
