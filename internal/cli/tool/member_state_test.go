package tool

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func TestMemberStates(t *testing.T) {
	for _, c := range []struct {
		missing uint64
		present bool
		want    string
	}{{0, true, "has everything"}, {3, true, "lacks 3 entries"}, {3, false, "not heard of"}} {
		got := stateOf(api.Members{Leader: 1}, api.Member{ID: 2, Missing: new(c.missing), Present: new(c.present)})
		if got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
