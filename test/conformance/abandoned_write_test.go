package conformance

import (
	"context"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// abandonThenWrite lets a write time out at a member without a leader. Then it writes at another member, and returns
// the first one when that has caught up.
func abandonThenWrite(t *testing.T, write func(ctx context.Context, m *harness.Member, value string) error) *harness.Member {
	t.Helper()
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
	if err := write(ctx, lone, "old"); err == nil {
		t.Fatal("a write succeeds without a quorum")
	}
	if _, err := client.Status(t.Context(), lone.Client); err != nil { // The member has read its sockets since.
		t.Fatal(err)
	}
	lone.Signal(syscall.SIGSTOP)
	for _, m := range others {
		m.Start()
	}
	others[0].WaitReady()
	err := write(t.Context(), others[0], "new")
	if lone.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the member has sent its queue", func() bool {
		_, err := client.Put(t.Context(), "later", "")
		return err == nil
	})
	return lone
}

func TestAbandonedPutStaysUndone(t *testing.T) {
	m := abandonThenWrite(t, func(ctx context.Context, m *harness.Member, value string) error {
		_, err := etcdClient(t, m).Put(ctx, "k", value)
		return err
	})
	if got, err := etcdClient(t, m).Get(t.Context(), "k"); err != nil || string(got.Kvs[0].Value) != "new" {
		t.Errorf("got %v, %v; want the new value", got, err)
	}
}

func TestAbandonedDeregistrationStaysUndone(t *testing.T) {
	const path = "services/web/instances/a?ttl=5m"
	m := abandonThenWrite(t, func(ctx context.Context, m *harness.Member, value string) error {
		method := map[string]string{"old": http.MethodDelete, "new": http.MethodPut}[value]
		request, err := http.NewRequestWithContext(ctx, method, "http://"+m.Client+"/okapi/v1/"+path, strings.NewReader(`{"zone":"new"}`))
		if err != nil {
			t.Fatal(err)
		}
		request.ContentLength = -1
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
	for range 5 { // The abandoned request has several steps.
		if got := callAPI(apiOf(m), http.MethodPut, path, "").Body.String(); !strings.Contains(got, `"status":"up","weight":100,"zone":"new"`) {
			t.Fatalf("a heartbeat gets %s, want the new instance", got)
		}
	}
}
