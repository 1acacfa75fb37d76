package registry_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/recipes/registry"
	"github.com/okapi-kv/okapi/test/harness"
)

// missRemoval calls remove while a client of the instances a and b is stopped, so that it sees no last status. The
// first current list after its restart must have neither.
func missRemoval(t *testing.T, url, service string, remove func()) {
	t.Helper()
	options := &registry.Options{CacheDir: t.TempDir()}
	client := open(t, url, longTTL, options)
	waitFor(t, client, service, registry.FromServers, "a b")
	client.Close()
	remove()
	for list, err := range open(t, url, longTTL, options).Watch(limited(t), service) {
		if list.Source == registry.FromFile {
			continue
		}
		if err != nil || len(list.Instances) > 0 {
			t.Errorf("%s: instances %v (%v), want none", url, list.Instances, err)
		}
		return
	}
}

func leftUnseen(t *testing.T, b backend) {
	client := openClient(t, b.url, longTTL)
	owner := registry.New(client, nil)
	a := register(t, owner, "unseen", registry.Instance{ID: "a", Address: "127.0.0.1:1"}, &registry.RegisterOptions{Grace: -1})
	register(t, owner, "unseen", registry.Instance{ID: "b", Address: "127.0.0.1:2"}, nil)
	missRemoval(t, b.url, "unseen", func() {
		if err := errors.Join(a.Leave(), owner.Close(), client.Close()); err != nil {
			t.Error(err)
		}
	})
}

func TestDeletedUnseen(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, tools, 1)
	cluster.Start()
	m := cluster.Members[0]
	send := func(method string, paths ...string) {
		for _, path := range paths {
			req := must(http.NewRequestWithContext(limited(t), method, "http://"+m.Client+"/okapi/v1/services/web/instances/"+path, nil))
			resp := must(http.DefaultClient.Do(req))
			if resp.Body.Close(); resp.StatusCode != http.StatusOK {
				t.Fatalf("%s %s: %s, want 200", method, path, resp.Status)
			}
		}
	}
	for _, url := range []string{zooKeeperURL(m), etcdURL(m) + "/zk"} {
		send(http.MethodPut, "a?ttl=1h&port=1", "b?ttl=1h&port=2")
		missRemoval(t, url, "web", func() {
			send(http.MethodPut, "b?status=draining")
			send(http.MethodDelete, "a", "b")
		})
	}
}

func TestLeaveWithAFullQuota(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, tools, 1, "--quota-backend-bytes", "1MiB", "--tree-quota-bytes", "1MiB")
	cluster.Start()
	for _, url := range []string{zooKeeperURL(cluster.Members...), etcdURL(cluster.Members...)} {
		reg := register(t, open(t, url, longTTL, nil), "web", registry.Instance{Address: "127.0.0.1:1"}, nil)
		filler := openClient(t, url, longTTL)
		for i, size := 0, 1<<18; size > 0; i++ {
			if recipes.NewConfig[string](filler, fmt.Sprint("/", i)).Set(limited(t), strings.Repeat("x", size)) != nil {
				size /= 2
			}
		}
		if err := reg.Leave(); err != nil {
			t.Errorf("%s: %v", url, err)
		}
		waitUntilEmpty(t, url, "web")
	}
}
