package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// withDropper starts three members. One of them, the victim, ignores puts of the key "dropped".
func withDropper(t *testing.T, flags ...string) (c *harness.Cluster, victim *harness.Member) {
	t.Helper()
	const before, after = "	case *command.Put:\n		return m.put(c)\n",
		"	case *command.Put:\n		if c.Key == \"dropped\" {\n			return OK, &PutResult{}\n		}\n		return m.put(c)\n"
	c = harness.NewCluster(t, tools, 3, flags...)
	victim = c.Members[0]
	victim.Program = harness.BuildBroken(t, "internal/core/state/apply.go", before, after)
	c.Start()
	return c, victim
}

// TestWrongState lets one of three members ignore one command. That must be noticed, and its state repaired, within a
// minute, while clients of the others continue.
func TestWrongState(t *testing.T) {
	c, victim := withDropper(t)
	client := dialEtcd(t, c.Others(victim)...)
	put(t, client, "dropped", "v")
	own := dialEtcd(t, victim)
	if got := get(t, own, "dropped", clientv3.WithSerializable()); got != "" {
		t.Fatalf("the defect is not there: the member has %q", got)
	}
	began := time.Now()
	waittest.Eventually(t, "the member whose state is wrong gets that of the others", func() string {
		if _, err := client.Put(t.Context(), "goes on", "v"); err != nil {
			return err.Error()
		}
		if victim.Logged("this member restarts with the data of another member") == "" {
			return "its log does not say so"
		}
		return ""
	})
	took := time.Since(began)
	victim.WaitReady()
	if got := get(t, own, "dropped", clientv3.WithSerializable()); got != "v" {
		t.Errorf("after it was mended, the member has %q", got)
	}
	effort.AtMost(t, "the repair of a member that drops a command", took.Round(time.Second), time.Minute)
	c.Terminate()
}

// TestWrongAgain lets a member ignore one command after the other. After three repairs it must stop serving clients,
// say why over HTTP, and continue to vote.
func TestWrongAgain(t *testing.T) {
	c, victim := withDropper(t, "--corrupt-check-time", "200ms")
	others := c.Others(victim)
	client := dialEtcd(t, others...)
	waittest.Eventually(t, "the member is given up", func() string {
		if _, err := client.Put(t.Context(), "dropped", "v"); err != nil {
			return err.Error()
		}
		if victim.Logged("this member still votes, but serves no clients") == "" {
			return "its log does not say so"
		}
		return ""
	})
	const want = "the data of this member differ from those of the majority"
	waittest.Eventually(t, "the reason in the answer of /health", func() string {
		response, err := http.Get("http://" + victim.Client + "/health")
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), want) {
			return fmt.Sprintf("%d %s (%v)", response.StatusCode, body, err)
		}
		return ""
	})
	if answer, err := victim.FourLetters("srvr"); err != nil || !strings.Contains(answer, "not currently serving") {
		t.Errorf("ZooKeeper clients are told %q, %v; want that it does not serve", answer, err)
	}
	others[0].Kill()
	last := dialEtcd(t, others[1])
	waittest.Eventually(t, "a write by two votes, one of them that of the wrong member", func() string {
		if _, err := last.Put(t.Context(), "k", "v"); err != nil { // the leader may have been killed
			return err.Error()
		}
		return ""
	})
	victim.Terminate()
}
