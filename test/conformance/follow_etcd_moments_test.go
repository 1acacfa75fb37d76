package conformance

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/test/harness"
)

// Each moment that a follower shows is a state that its etcd has had, and a revision is exactly that revision. This
// holds in memory and on disk, across compactions that the follower has missed. A restore of another would lose keys.
func TestFollowEtcdShowsOnlyRealStates(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	etcd := harness.NewEtcd(t, tools)
	etcd.Start()
	etcd.WaitReady()
	h := keyHistory{t: t, there: etcdClient(t, etcd), rng: rand.New(rand.NewPCG(effort.Draw(), 50)), states: map[int64]string{1: ""}}
	o := trial{Cluster: harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+etcd.Client), t: t}
	var followed []int64
	for round := range 3 {
		if round > 0 {
			o.Terminate()
		}
		succeed(t, errorOf(h.there.Compact(t.Context(), h.write(20), clientv3.WithCompactPhysical())))
		h.write(5)
		o.Start()
		o.await("equal at", "follow status")
		followed = append(followed, h.write(5))
		o.await(fmt.Sprintf("equal at revision %d,", followed[round]), "follow status")
	}
	route, all := apiOf(o.Members[0]), slices.Collect(maps.Values(h.states))
	for n := int64(1); n <= followed[2]; n++ {
		if got, shown := keysAt(t, route, fmt.Sprint("rev=", n)); shown && got != h.states[n] || !shown && slices.Contains(followed, n) {
			t.Errorf("revision %d is %q (shown: %t), want %q", n, got, shown, h.states[n])
		}
		if got, shown := keysAt(t, route, fmt.Sprint("before=", n)); shown && !slices.Contains(all, got) {
			t.Errorf("the etcd never had %q, the state before change %d", got, n)
		}
	}
	for _, compacted := range []int64{10, followed[0] + 10} {
		o.want("no complete copy of revision", fmt.Sprint("restore -r key:app/ --yes --rev ", compacted))
	}
}

// keyHistory has the keys of an etcd at each revision.
type keyHistory struct {
	t      *testing.T
	there  *clientv3.Client
	rng    *rand.Rand
	states map[int64]string
}

// write makes n revisions, and returns the last one. Each puts a key and deletes another one.
func (h *keyHistory) write(n int) (revision int64) {
	for range n {
		keys := h.rng.Perm(8)
		r, err := h.there.Txn(h.t.Context()).Then(
			clientv3.OpPut(fmt.Sprint("app/", keys[0]), ""), clientv3.OpDelete(fmt.Sprint("app/", keys[1])), clientv3.OpGet("app/", clientv3.WithPrefix()),
		).Commit()
		succeed(h.t, err)
		revision = r.Header.Revision
		for _, kv := range r.Responses[2].GetResponseRange().Kvs {
			h.states[revision] += fmt.Sprintf("%s@%d ", kv.Key, kv.ModRevision)
		}
	}
	return revision
}

func keysAt(t *testing.T, route http.Handler, moment string) (keys string, shown bool) {
	for i := range 8 {
		switch answer := callAPI(route, "GET", fmt.Sprintf("item?name=key:app/%d&%s", i, moment), ""); answer.Code {
		case http.StatusOK:
			var it api.Item
			succeed(t, json.Unmarshal(answer.Body.Bytes(), &it))
			keys += fmt.Sprintf("app/%d@%d ", i, it.Revision)
		case http.StatusNotFound:
		default:
			return "", false
		}
	}
	return keys, true
}

// The last revisions are locks, whose keys neither side has any more.
func TestFollowEtcdRestoredBehindLocks(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	backup := t.TempDir() + "/backup.db"
	runEtcdctl(t, etcd, "snapshot save "+backup, "put a precious")
	runEtcdctl(t, etcd, slices.Repeat([]string{"lock l true"}, 6)...)
	o.await("equal at revision 15,", "follow status")
	o.Terminate()
	etcd.Kill()
	succeed(t, os.RemoveAll(etcd.DataDir))
	newEtcdutl(t).run(append([]string{"snapshot", "restore", backup}, harness.Identity(etcd)...)...)
	etcd.Start()
	etcd.WaitReady()
	runEtcdctl(t, etcd, slices.Repeat([]string{"lock l true"}, 10)...)
	o.Members[0].Start()
	o.await("okapi may have the only copy", "follow status")
}

// A second copy stops halfway, at a key with the tree prefix, and the etcd is lost. The keys from before that copy
// can still be exported.
func TestFollowEtcdExportsDuringBrokenCopy(t *testing.T) {
	t.Parallel()
	etcd := startEtcdWith(t, "put a old-a", "put b old-b")
	o := startTrial(t, 1, "--follow-etcd", etcd.Client)
	time.Sleep(2 * time.Second) // The history has whole seconds.
	before := time.Now().UTC().Format(time.RFC3339)
	time.Sleep(time.Second)
	o.Terminate()
	runEtcdctl(t, etcd, "put a new-a", "del b", "put /zk/c 1", "compact 6")
	o.Members[0].Start()
	o.await("--tree-prefix", "follow status")
	etcd.Kill()
	if answer := o.run("export -r key: --stale"); !answer.Failed() {
		t.Errorf("a partial copy is exported: %v", answer)
	}
	for _, value := range []string{"old-a", "old-b"} {
		o.want(value, "export -r key: --stale --at "+before)
	}
}
