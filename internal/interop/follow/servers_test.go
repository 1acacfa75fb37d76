package follow_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// TestSetServers: a source moves away and back. A former leader cannot move it.
func TestSetServers(t *testing.T) {
	a := followtest.NewMember()
	a.Must(&command.FollowEtcd{Phase: command.Copying, Servers: []string{"first"}, Term: 1})
	records := follow.NewRecords(a, command.SourceEtcd, 1, follow.Flags{})
	for _, c := range []struct {
		term        uint64
		named, want string
		err         error
	}{
		{1, "second", "second", nil},
		{0, "other", "second", follow.ErrNotLeading},
		{1, "first", "first", nil},
	} {
		err := records.SetServers(follow.InTerm(t.Context(), c.term), []string{c.named})
		a.Read(func(v state.View) {
			if got := records.FollowedEtcd(v).Servers; !slices.Equal(got, []string{c.want}) || !errors.Is(err, c.err) {
				t.Errorf("after %+v, the servers are %v, and the error is %v", c, got, err)
			}
		})
	}
}
