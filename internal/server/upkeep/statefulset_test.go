package upkeep

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/server/pods"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestWithoutKubernetes: a member without data waits for the Kubernetes API, and logs that from time to time. One that
// must stop does not wait for long, and stays in the cluster.
func TestWithoutKubernetes(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	synctest.Test(t, func(t *testing.T) {
		log := new(servertest.Log)
		m := &Member{Member: &boot.Member{Config: config.Config{Name: "okapi-1", StatefulSet: "okapi"}, Log: slog.New(slog.NewTextHandler(log, nil))}}
		ctx, stop := context.WithTimeout(t.Context(), 3*join.ReminderInterval)
		defer stop()
		if _, _, err := pods.Find(ctx, &m.Config, m.Log); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("it ends with %v", err)
		}
		if n := strings.Count(log.String(), "this member has no data and waits: it cannot read its StatefulSet"); n != 3 {
			t.Errorf("it says %d times that it waits, want 3:\n%s", n, log)
		}
		for name, want := range map[string]time.Duration{"okapi-1": stopTimeout, "n1": 0} {
			m.Config.Name = name
			began := time.Now()
			if left := m.Leave(t.Context()); left || time.Since(began) != want {
				t.Errorf("%s has left the cluster: %v, after %v; want %v", name, left, time.Since(began), want)
			}
		}
		if !strings.Contains(log.String(), "this member stops and stays in the cluster") {
			t.Errorf("it does not say that it stays:\n%s", log)
		}
	})
}

// TestAbsentPods: a pod is absent when its member has had no link for absenceMin. Members with other addresses are no
// pods.
func TestAbsentPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := load(t, "data-dir=/data", "name=okapi-0", "listen-peer-urls=http://127.0.0.1:3", "initial-advertise-peer-urls=http://okapi-0.svc:1", "initial-cluster=okapi-0=http://okapi-0.svc:1,okapi-2=http://okapi-2.svc:1,x=http://okapi-3.elsewhere:1")
		cfg.StatefulSet = "okapi"
		var ids []uint64
		m := assembled(t, cfg, func(members []uint64) []command.Command { ids = members; return nil })
		if got := m.absentPods(); len(got) > 0 {
			t.Errorf("at once, %v are absent", got)
		}
		time.Sleep(absenceMin)
		if got, want := m.absentPods(), map[int]uint64{2: ids[1]}; !maps.Equal(got, want) {
			t.Errorf("after a while, %v are absent, want %v", got, want)
		}
	})
}
