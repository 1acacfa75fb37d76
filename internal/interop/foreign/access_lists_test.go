package foreign

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// changeable are the permissions to do everything with a znode except to change its access list, or to see the hashes
// of passwords in it.
const changeable = 15

// TestMoveKeepsPasswords: a ZooKeeper shows x for the hash of a password to users who may not change an access list. A
// copy would have that x as the hash, so the znode is not moved.
func TestMoveKeepsPasswords(t *testing.T) {
	t.Parallel()
	z := openZooKeeper(t, startZooKeeper(t))
	list := []command.ACL{{Perms: changeable, Scheme: "world", ID: "anyone"}, {Perms: 31, Scheme: "digest", ID: "ann:hDcxPoyUkVk/k4rGk1bN1mTPB3w="}}
	if _, err := z.Edit(t.Context(), &command.Edit{Items: []command.EditItem{{Node: true, Name: "/a", Data: []byte("1")}, {Node: true, Name: "/a/ann", ACL: list}}}); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"copy", "move"} {
		_, left := runJob(t, admin.Foreign{ForeignData: z}, kind, api.Job{Name: api.Name{Path: "/a"}, To: api.Name{Path: "/" + kind}, Recursive: true})
		if !strings.Contains(left, "/a/ann: its ACL has a password that you may not see") {
			t.Errorf("the %s leaves %q", kind, left)
		}
	}
	if _, err := z.Item(t.Context(), api.Name{Path: "/a/ann"}, 0); err != nil {
		t.Errorf("the original: %v", err)
	}
}

// TestValueWithoutAccessList: a ZooKeeper takes no access lists in a transaction. If it refuses one after the value was
// written, the error says so, and not that nothing was done.
func TestValueWithoutAccessList(t *testing.T) {
	t.Parallel()
	z := openZooKeeper(t, startZooKeeper(t))
	list := []command.ACL{{Perms: changeable, Scheme: "world", ID: "anyone"}}
	if _, err := z.Edit(t.Context(), &command.Edit{Items: []command.EditItem{{Node: true, Name: "/a", ACL: list}}}); err != nil {
		t.Fatal(err)
	}
	body := `{"items":[{"name":"/a","value":"new","acl":[{"perms":"cdrwa","scheme":"world","id":"anyone"}]}]}`
	answer := httptest.NewRecorder()
	admin.NewForeign(admin.Foreign{ForeignData: z}).ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), "POST", "/okapi/v1/edit", strings.NewReader(body)))
	it, err := z.Item(t.Context(), api.Name{Path: "/a"}, 0)
	if got := answer.Body.String(); err != nil || string(it.Data) != "new" || !strings.Contains(got, "the values are written, and the ACL of /a is not") || !strings.Contains(got, `"partly-done"`) {
		t.Errorf("the value is %q, %v, and the answer %s", it.Data, err, got)
	}
}
