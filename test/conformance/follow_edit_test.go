package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/interop/foreign"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// editRoute is one way for an Edit, with its own names below root.
type editRoute struct {
	root        string
	write, read http.Handler
}

func apiOf(m *harness.Member) http.Handler {
	return httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.Client})
}

func callAPI(h http.Handler, method, path, body string) *httptest.ResponseRecorder {
	answer, request := httptest.NewRecorder(), httptest.NewRequest(method, "http://127.0.0.1/okapi/v1/"+path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	h.ServeHTTP(answer, request)
	return answer
}

func (r editRoute) edit(body string) *httptest.ResponseRecorder {
	return callAPI(r.write, "POST", "edit", strings.ReplaceAll(body, "ROOT", r.root))
}

var editNames = []string{"/a", "/a/b", "/a/b/c", "/a/b/c/d", "/b"}

// items returns the values, kinds and ACLs of the items that exist.
func (r editRoute) items(t *testing.T) map[string]string {
	all := map[string]string{}
	for _, name := range editNames {
		if answer := callAPI(r.read, "GET", "item?name="+r.root+name, ""); answer.Code != http.StatusNotFound {
			var it api.Item
			succeed(t, json.Unmarshal(answer.Body.Bytes(), &it))
			value, err := it.Bytes()
			all[name] = fmt.Sprintln(answer.Code, string(value), err, it.Kind, it.TTLMS, it.ACL)
		}
	}
	return all
}

// drawEdit gives kinds only to new znodes, and changes an ACL only by itself: a ZooKeeper can do no more at once.
func drawEdit(rng *rand.Rand, node bool, before map[string]string) string {
	pick := func(from ...string) string { return from[rng.IntN(len(from))] }
	if node && rng.IntN(5) == 0 {
		const acl = `[{"perms":"cdrwa","scheme":"world","id":"anyone"},{"perms":"r","scheme":"ip","id":"10.0.1.%d"}]`
		return fmt.Sprintf(`{"items":[{"name":"ROOT%s","keep_value":true,"acl":`+acl+`}]}`, pick(editNames...), rng.IntN(3))
	}
	var items []string
	for _, i := range rng.Perm(len(editNames))[:1+rng.IntN(3)] {
		name, value, what := editNames[i], rng.IntN(100), pick("write", "write", "remove", "replace")
		if what != "write" {
			items = append(items, fmt.Sprintf(`{"name":"ROOT%s","remove":true}`, name))
		}
		more := ""
		if node && (what == "replace" || before[name] == "") {
			more = pick("", `,"kind":"container"`, `,"kind":"ttl","ttl_ms":9000000`)
		}
		if node {
			more += pick("", fmt.Sprintf(`,"acl":[{"perms":"cdrwa","scheme":"world","id":"anyone"},{"perms":"r","scheme":"ip","id":"10.0.0.%d"}]`, value))
		}
		if what != "remove" {
			items = append(items, fmt.Sprintf(`{"name":"ROOT%s","value":"%d","if":%q%s}`, name, value, pick("", "", "", api.IfAbsent, api.IfPresent, api.IfMissing), more))
		}
	}
	return fmt.Sprintf(`{"parents":%q,"items":[%s]}`, pick("", api.Persistent, api.Persistent), strings.Join(items, ","))
}

// A random Edit gives the same values, kinds and ACLs at okapi, through a follower, and at a plain ZooKeeper or etcd.
// The follower reads for the plain server too, because a ZooKeeper tells kinds only to its observers.
func TestFollowEditsAreAlike(t *testing.T) {
	o, etcd := startEtcdTrial(t)
	zooKeeper := startEnsemble(t, 1, harness.LikeOkapi...).Members[0]
	own := harness.NewCluster(t, tools, 1, harness.LikeZooKeeper...)
	own.Start()
	for _, c := range []struct {
		prefix, address string
		open            func(context.Context, foreign.Options) (*foreign.Cluster, error)
		follower        trial
	}{{"key:", etcd.Client, foreign.OpenEtcd, o}, {"", zooKeeper.ZooKeeper, foreign.OpenZooKeeper, startTrial(t, 1, "--follow-zookeeper", zooKeeper.Peer)}} {
		plain, err := c.open(t.Context(), foreign.Options{Servers: []foreign.Server{{Network: "tcp", Address: c.address}}})
		succeed(t, err)
		t.Cleanup(plain.Close)
		follower, direct := apiOf(c.follower.Members[0]), apiOf(own.Members[0])
		for i := range uint64(20) {
			seed := effort.Draw()*20 + i
			root := fmt.Sprint(c.prefix, "/", seed)
			compareEdits(t, seed, editRoute{root + "own", direct, direct},
				editRoute{root + "plain", admin.NewForeign(plain.Foreign), follower}, editRoute{root + "forwarded", follower, follower})
		}
	}
}

func compareEdits(t *testing.T, seed uint64, own editRoute, others ...editRoute) {
	rng, done := rand.New(rand.NewPCG(seed, 3)), 0
	var want map[string]string
	for range 25 {
		body := drawEdit(rng, own.root[0] == '/', want)
		answer := own.edit(body)
		if want = own.items(t); answer.Code == http.StatusOK {
			done++
		}
		for _, r := range others {
			if got := r.edit(body); (got.Code == http.StatusOK) != (answer.Code == http.StatusOK) {
				t.Fatalf("%s\nokapi: %s\n%s: %s", body, answer.Body, r.root, got.Body)
			}
		}
		others[len(others)-1].edit(`{"items":[{"name":"ROOT-barrier","value":""}]}`) // The follower has all earlier writes now.
		for _, r := range others {
			if got := r.items(t); !maps.Equal(got, want) {
				t.Fatalf("%s\nokapi: %v\n%s: %v", body, want, r.root, got)
			}
		}
	}
	if done == 0 {
		t.Errorf("seed %d: all edits were refused", seed)
	}
}

// TestWayBackKeepsEveryEdit makes changes that no ZooKeeper client can make. An old server must have each of them.
func TestWayBackKeepsEveryEdit(t *testing.T) {
	s := replaceOneServer(t, false)
	files := s.observe(serverLines(t, s.old), "syncEnabled=true")
	s.await("server.1 has everything", "follow status")
	own, old := commandPlace{endpoint: s.Members[0].Client}, commandPlace{endpoint: s.server.ZooKeeper}
	requireSame := func(after string) {
		t.Helper()
		want := regexp.MustCompile(`"kind":"\w+"`).ReplaceAllString(own.must(t, "export -r /a"), `"kind":"persistent"`) // A ZooKeeper shows no kinds.
		waittest.Eventually(t, "the old server is the same after "+after, func() string {
			if got := tools.RunOkapi(t, old.args("export -r /a")...); !strings.HasPrefix(want, got.Out+"\n") {
				return got.String() + "\nwant " + want
			}
			return ""
		})
	}
	route, rng := editRoute{root: "/a/r", write: apiOf(s.Members[0])}, rand.New(rand.NewPCG(effort.Seed(), 4))
	for range 20 {
		body := strings.ReplaceAll(drawEdit(rng, true, nil), `,"kind":"ttl","ttl_ms":9000000`, "")
		route.edit(body)
		requireSame(body)
	}
	own.must(t, "import "+own.importText(t, `{"name":"/a/queue","value":"","sequence":70}`))
	requireSame("a raised counter")
	own.must(t, "put /a/queue secret --acl ip:127.0.0.1:cdrwa")
	requireSame("a value with an ACL")

	keys := etcdClient(t, s.Members...)
	lease, err := keys.Grant(t.Context(), 600)
	succeed(t, err)
	succeed(t, errorOf(keys.Put(t.Context(), "/zk/a/implicit/x", "", clientv3.WithLease(lease.ID))))
	s.await("ends with a lease of etcd", "follow undo")
	succeed(t, errorOf(keys.Revoke(t.Context(), lease.ID)), errorOf(keys.Put(t.Context(), "/zk/a/implicit/x", "stays")))
	requireSame("the end of a lease")
	s.await("have everything", "follow undo")
	s.stopServer()
	restoreFiles(t, files)
	s.old.Start()
	old.must(t, "rm /a/implicit/x")
	s.await("does not exist", "get /a/implicit/x")
	requireSame("the rollback")
	s.await("equal at", "follow status")
}
