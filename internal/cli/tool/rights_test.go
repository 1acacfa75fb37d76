package tool

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func TestRights(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	if _, err := okapi(t, endpoint, "create", "/a", "1", "--acl", "world:anyone:r,ip:10.0.0.0/8:w"); err != nil {
		t.Fatal(err)
	}
	for address, want := range map[string]string{"10.0.0.7": "write yes entry ip:10.0.0.0/8:w", "11.0.0.7": "write no the ACL does not allow it"} {
		if out, err := okapi(t, endpoint, "rights", "/a", "--identity", "sasl:ann", "--identity", "ip:"+address); err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%s: %v\n%swant %q", address, err, out, want)
		}
	}
	if _, err := okapi(t, endpoint, "rights", "/a", "--as", "eve"); err == nil || !strings.Contains(err.Error(), `there is no user "eve"`) {
		t.Errorf("an unknown user: %v", err)
	}
}

func TestPrintRights(t *testing.T) {
	var out strings.Builder
	err := printRights(&out, &api.Rights{
		Actions: []api.Right{{Action: "read", Allowed: true, Role: "app"}, {Action: "write", RefusedBy: "roles"}},
		Roles:   []api.RoleRight{{Role: "app", Read: true, Users: []string{"ann", "bob"}}},
	})
	const want = "ACTION ALLOWED WHY read yes role app write no no role allows it ROLE READ WRITE USERS app yes no ann, bob"
	if got := strings.Join(strings.Fields(out.String()), " "); err != nil || got != want {
		t.Errorf("%v\n%s, want\n%s", err, got, want)
	}
}
