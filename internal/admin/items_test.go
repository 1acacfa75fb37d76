package admin

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

var nobody = command.Caller{Protocol: command.Etcd}

// withItems is a store with some keys and znodes.
func withItems(t *testing.T) *store {
	s := newStore(t)
	for _, key := range []string{"/zk/app/a", "/zk/app/a-b", "/zk/app/a/deep/er", "/zk/b", "/registry/pods/x", "/registry/pods/y", "/registry/z", "foo", "foo/bar"} {
		s.must(t, nobody, &command.Put{Key: key, Value: []byte("of " + key)})
	}
	return s
}

func TestItems(t *testing.T) {
	s := withItems(t)
	for _, c := range []struct{ query, want string }{
		{"name=/&depth=1", "/app /b /zookeeper"},
		{"name=/app", "/app/a /app/a-b /app/a/deep /app/a/deep/er"},
		{"name=/app&depth=1", "/app/a /app/a-b"},
		{"name=/app&depth=2", "/app/a /app/a-b /app/a/deep"},
		{"name=/app&limit=2", "/app/a /app/a-b"},
		{"name=key:&depth=1", "key:/registry/ key:foo key:foo/"},
		{"name=key:/registry/&depth=1", "key:/registry/pods/ key:/registry/z"},
		{"name=key:/registry/&depth=2", "key:/registry/pods/x key:/registry/pods/y key:/registry/z"},
		{"name=/app&depth=1&prefix=/app/a-", "/app/a-b"},
		{"name=key:/registry/&depth=1&prefix=key:/registry/po", "key:/registry/pods/"},
		{"name=key:foo", "key:foo/bar"},
		{"name=key:foo&self=true", "key:foo key:foo/bar"},
		{"name=key:/registry&depth=1&after=key:/registry/pods/", "key:/registry/z"},
		{"name=/app&self=true&depth=1&after=/app/a", "/app/a-b"},
	} {
		status, body := s.get(t, "items?"+c.query)
		var names []string
		for _, it := range decoded[api.Item](t, body) {
			names = append(names, it.Name.String())
		}
		if got := strings.Join(names, " "); status != http.StatusOK || got != c.want {
			t.Errorf("%s: status %d, %s, want %s", c.query, status, got, c.want)
		}
	}
}

func TestItem(t *testing.T) {
	s := withItems(t)
	for _, c := range []struct {
		query  string
		status int
		want   string
	}{
		{"name=/app/a", http.StatusOK, `{"name":"/app/a","kind":"persistent","value":"of /zk/app/a",`},
		{"name=key:foo", http.StatusOK, `{"name":"key:foo","kind":"key","value":"of foo","size":6,"tag":"9","revision":9,"created":9,"version":1}`},
		{"name=/none", http.StatusNotFound, `{"error":"/none does not exist","code":"no-node","name":"/none"}`},
		{"name=foo", http.StatusBadRequest, `{"error":"foo: write /foo for a znode, or key:foo for a key of etcd clients","code":"bad-request"}`},
		{"name=key:foo&rev=2", http.StatusNotFound, `{"error":"key:foo does not exist",`},
		{"name=key:foo&rev=99", http.StatusBadRequest, `{"error":"there is no such revision yet",`},
	} {
		if status, body := s.get(t, "item?"+c.query); status != c.status || !strings.HasPrefix(body, c.want) {
			t.Errorf("%s: status %d, %s, want %d, %s", c.query, status, body, c.status, c.want)
		}
	}
}

// TestHintsOfMissingItems: if there is a znode or key of another form of the name, the error says how to write it.
func TestHintsOfMissingItems(t *testing.T) {
	s := withItems(t)
	for name, want := range map[string]string{
		"key:app": "but there is a znode of that name: write /app", "key:/app/a/": "but there is a znode of that name: write /app/a", "key:/": "key:/ does not exist, but there are keys below that name: okapi ls key:/ lists them",
		"/zk/app": "but etcd clients have a key of that name: write /app",
		"/foo":    "but there is a key of that name: write key:foo", "/registry/z": "but there is a key of that name: write key:/registry/z",
		"/registry/pods": "but there are keys below that name: write key:/registry/pods/", "/none": "/none does not exist",
	} {
		status, body := s.get(t, "item?name="+name)
		if p := problem(t, body); status != http.StatusNotFound || !strings.HasSuffix(p.Error, want) {
			t.Errorf("%s: status %d, %s, want %s", name, status, p.Error, want)
		}
	}
}

// leaderless is a store whose member has no leader.
type leaderless struct{ *store }

func (leaderless) ReadIndex(context.Context) error { return errors.New("no leader") }

// TestWithoutLeader: without a leader, nothing is answered or changed, except reads with stale=true.
func TestWithoutLeader(t *testing.T) {
	s := withEdits(t)
	before := s.nodes()
	for request, want := range map[string]string{
		"GET item?name=/app/a": "there is no leader", "GET items?name=/app": "there is no leader", "GET leases": "there is no leader", "GET locks": "there is no leader", "GET services": "there is no leader",
		"GET item?name=/app/a&stale=true": "", "GET items?name=/app&stale=true": "", "GET leases?stale=true": "", "GET locks?stale=true": "", "GET services?stale=true": "",
		`POST remove {"name":"/app","recursive":true}`: "there is no leader", `POST lock {"name":"key:l","owner":"1","ttl_ms":5000,"begin":true}`: "the cluster does not answer now: no leader",
	} {
		method, path, _ := strings.Cut(request, " ")
		path, body, _ := strings.Cut(path, " ")
		status, answer := sendTo(t, leaderless{s}, method, path, body)
		if want == "" && status != http.StatusOK {
			t.Errorf("%s: status %d, %s", request, status, answer)
		} else if want != "" && (status != http.StatusServiceUnavailable || problem(t, answer).Code != "timeout" || !strings.Contains(answer, want)) {
			t.Errorf("%s: status %d, %s, want %s", request, status, answer, want)
		}
	}
	if diff := cmp.Diff(before, s.nodes()); diff != "" {
		t.Errorf("znodes have changed (-before +after)\n%s", diff)
	}
}

// TestItemsByAccessList: a caller that may not read a znode gets only its name, if it may read the parent.
func TestItemsByAccessList(t *testing.T) {
	s := withItems(t)
	mine := []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "ann:hash"}}
	for _, path := range []string{"/secret", "/secret/deep"} {
		s.must(t, command.Caller{}, &command.Create{Path: path, Data: []byte("x"), ACL: mine, TTL: command.NoTTL})
	}
	_, body := s.get(t, "items?name=/")
	all := decoded[api.Item](t, body)
	i := slices.IndexFunc(all, func(it api.Item) bool { return it.Name.Path == "/secret" })
	if i < 0 || !all[i].Denied || strings.Contains(body, "hash") || strings.Contains(body, "/secret/deep") {
		t.Errorf("it tells\n%s", body)
	}
	if status, _ := s.get(t, "item?name=/secret"); status != http.StatusForbidden {
		t.Errorf("status %d, want %d", status, http.StatusForbidden)
	}
}

// TestAnyTime: an item can be sent with any time in it.
func TestAnyTime(t *testing.T) {
	for _, ms := range []int64{math.MinInt64, -1, 1, 1 << 50, math.MaxInt64} {
		if text, err := json.Marshal(wireItem(&state.Item{Node: true, ChangedMS: ms, CreatedMS: ms}, true)); err != nil {
			t.Errorf("%d ms: %s, %v", ms, text, err)
		}
	}
}
