package embed_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/embed"
)

const instanceKeys = "/zk/services/web/"

// sendInstance sends a request about an instance of the service web, such as "PUT a?ttl=1m".
func sendInstance(t *testing.T, m *embed.Member, request string, want int) {
	t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(t.Context(), method, m.URL()+"/okapi/v1/services/web/instances/"+rest, nil)
	must(t, err)
	resp, err := http.DefaultClient.Do(req)
	must(t, err)
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != want {
		t.Fatalf("%s: got %s %s, want %d", request, resp.Status, body, want)
	}
}

// fillQuota puts keys below a prefix until not even a small one fits.
func fillQuota(t *testing.T, c *clientv3.Client, prefix string) {
	for i, size := 0, 1<<18; size > 0; i++ {
		if _, err := c.Put(t.Context(), fmt.Sprint(prefix, i), strings.Repeat("x", size)); err != nil {
			size /= 2
		}
	}
}

func TestInstanceWithoutSpace(t *testing.T) {
	t.Parallel()
	for name, fill := range map[string]func(*testing.T, *embed.Member, *clientv3.Client){
		"disk": func(t *testing.T, m *embed.Member, _ *clientv3.Client) { must(t, m.FillDisk()) },
		"tree": func(t *testing.T, _ *embed.Member, c *clientv3.Client) { fillQuota(t, c, "/zk/") },
	} {
		t.Run(name, func(t *testing.T) {
			m := embed.Start(t, embed.WithFlag("tree-quota-bytes", "1MiB"))
			c := etcdClient(t, m.EtcdAddr())
			sendInstance(t, m, "PUT a?ttl=1h", http.StatusOK)
			fill(t, m, c)
			sendInstance(t, m, "PUT a?ttl=2h", http.StatusInsufficientStorage)
			wantKeys(t, c, map[string]bool{instanceKeys + "a": true})
			sendInstance(t, m, "DELETE a", http.StatusOK)
			wantKeys(t, c, map[string]bool{instanceKeys + "a": false})
		})
	}
}

func TestWatcherKeepsAnInstanceWithANewTTL(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c := etcdClient(t, m.EtcdAddr())
	sendInstance(t, m, "PUT a?ttl=1h", http.StatusOK)
	watch := c.Watch(t.Context(), instanceKeys+"a", clientv3.WithCreatedNotify())
	<-watch
	sendInstance(t, m, "PUT a?ttl=3h", http.StatusOK)
	events := (<-watch).Events
	if last := events[len(events)-1]; last.Type != clientv3.EventTypePut || last.Kv.ModRevision != events[0].Kv.ModRevision {
		t.Errorf("got %v, want one revision that ends with a put", events)
	}
	must(t, m.Restart())
	must(t, m.Advance(2*time.Hour))
	wantKeys(t, etcdClient(t, m.EtcdAddr()), map[string]bool{instanceKeys + "a": true})
}

func TestInstancesWhilePlainKeysAreFull(t *testing.T) {
	t.Parallel()
	m := embed.Start(t, embed.WithFlag("quota-backend-bytes", "1MiB"))
	c := etcdClient(t, m.EtcdAddr())
	sendInstance(t, m, "PUT old?ttl=1h", http.StatusOK)
	fillQuota(t, c, "plain")
	for _, request := range []string{"PUT old?weight=7", "PUT old?ttl=3h", "PUT new?ttl=1h", "PUT silent?ttl=1h", "PUT silent?zone=z", "PUT left?ttl=3h", "DELETE left"} {
		sendInstance(t, m, request, http.StatusOK)
	}
	must(t, m.Advance(40*time.Minute))
	sendInstance(t, m, "PUT new?ttl=1h", http.StatusOK)
	must(t, m.Advance(40*time.Minute))
	wantKeys(t, c, map[string]bool{instanceKeys + "old": true, instanceKeys + "new": true, instanceKeys + "silent": false, instanceKeys + "left": false})
}
