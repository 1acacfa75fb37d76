package foreign

import (
	"errors"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestEtcdHasNoTimes: an etcd does not know when a key was changed, nor by whom. Requests about that are refused, and
// are not answered with all changes or none.
func TestEtcdHasNoTimes(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a")
	handler := admin.NewForeign(admin.Foreign{ForeignData: e, ForeignServers: e, History: e})
	for _, request := range []string{"log?name=key:a&since=10m", "log?name=key:a&until=10m", "log?name=key:a&by=ann", "items?name=key:&changed_within=1h", "watch?name=key:a&at=10m", "item?name=key:a&at=10m"} {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/"+request, nil))
		if text := answer.Body.String(); !strings.Contains(text, "does not know when") {
			t.Errorf("%s: %d %s", request, answer.Code, text)
		}
	}
}

// TestEtcdKnowsEndedLeases: the deletion of a key with a lease is ephemeral.
func TestEtcdKnowsEndedLeases(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	conn, err := e.connection(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	e.put(t, "k/stays")
	_, granted := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 7, TTL: 1000})
	_, written := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k/goes"), Lease: 7})
	_, revoked := pb.NewLeaseClient(conn).LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 7})
	if err := errors.Join(granted, written, revoked); err != nil {
		t.Fatal(err)
	}
	answer := httptest.NewRecorder()
	admin.NewForeign(admin.Foreign{ForeignData: e, History: e}).ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/log?name=key:k&recursive=true&ephemeral=false", nil))
	if text := answer.Body.String(); !strings.Contains(text, "k/stays") || strings.Contains(text, "k/goes") {
		t.Errorf("the log without ephemeral changes: %s", text)
	}
	err = e.Watch(t.Context(), state.Subtree{Name: "k/goes"}, 1, func() {}, func(c *state.ItemChange) bool {
		if !c.IsEphemeral() {
			t.Errorf("not ephemeral: %+v", c)
		}
		return c.Kind != state.Removed
	})
	if err != nil {
		t.Error(err)
	}
}

func TestPlanBelongsToItsJob(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a")
	handler := admin.NewForeign(admin.Foreign{ForeignData: e, ForeignServers: e, History: e})
	post := func(path, body string) string {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), "POST", "/okapi/v1/"+path, strings.NewReader(body)))
		return answer.Body.String()
	}
	plan := regexp.MustCompile(`"plan":"\w+"`).FindString(post("remove", `{"name":"key:a","dry_run":true}`))
	if got := post("copy", `{"name":"key:a","to":"key:b",`+plan+`}`); !strings.Contains(got, "another job") {
		t.Errorf("a copy with the plan of a removal: %s", got)
	}
	if got := post("remove", `{"name":"key:a",`+plan+`}`); !strings.Contains(got, `"removed":1`) {
		t.Errorf("the removal: %s", got)
	}
}
