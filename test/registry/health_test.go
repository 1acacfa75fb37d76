package registry_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/test/harness"
)

// atOkapi runs a test through each protocol, each at a member of its own.
func atOkapi(t *testing.T, test func(t *testing.T, m *harness.Member, url string)) {
	t.Parallel()
	for name, url := range map[string]func(...*harness.Member) string{"zk": zooKeeperURL, "etcd": etcdURL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.NewCluster(t, tools, 1)
			c.Start()
			test(t, c.Members[0], url(c.Members[0]))
		})
	}
}

// wantList fails unless the statuses of a service become as wanted.
func wantList(t *testing.T, r *registry.Registry, service, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var got string
	for list, err := range r.Watch(ctx, service) {
		if err != nil {
			t.Fatalf("the list is %q, want %q", got, want)
		}
		got = ""
		for _, in := range list.Instances {
			got += fmt.Sprintf("%s=%s ", in.ID, in.Status)
		}
		if got == want {
			return
		}
	}
}

// TestHealthOutlivesARefusal: an instance that gets well while the servers have no space is up when they have.
func TestHealthOutlivesARefusal(t *testing.T) {
	atOkapi(t, func(t *testing.T, m *harness.Member, url string) {
		etcd, err := clientv3.NewFromURL(m.Client)
		if err != nil {
			t.Fatal(err)
		}
		defer etcd.Close()
		alarm := func(action etcdserverpb.AlarmRequest_AlarmAction) {
			status, err := etcd.Status(limited(t), m.Client)
			if err == nil {
				request := &etcdserverpb.AlarmRequest{Action: action, MemberID: status.Header.MemberId, Alarm: etcdserverpb.AlarmType_NOSPACE}
				_, err = etcdserverpb.NewMaintenanceClient(etcd.ActiveConnection()).Alarm(limited(t), request)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		var isReady atomic.Bool
		passed := make(chan struct{})
		check := func(ctx context.Context) error {
			if !isReady.Load() {
				return errors.New("not yet")
			}
			select {
			case passed <- struct{}{}:
			case <-ctx.Done():
			}
			return nil
		}
		r := open(t, url, longTTL, nil)
		register(t, r, "web", registry.Instance{ID: "a", Address: "127.0.0.1:1"}, &registry.RegisterOptions{Check: check, CheckInterval: 100 * time.Millisecond})
		wantList(t, r, "web", "a=starting ")
		alarm(etcdserverpb.AlarmRequest_ACTIVATE)
		isReady.Store(true)
		for range 5 {
			<-passed
		}
		alarm(etcdserverpb.AlarmRequest_DEACTIVATE)
		wantList(t, r, "web", "a=up ")
	})
}
