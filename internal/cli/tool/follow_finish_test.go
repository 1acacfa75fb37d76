package tool

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Without the list of risks, nobody was asked about them.
func TestFinishNeedsItsRehearsal(t *testing.T) {
	members := api.Members{Leader: 1, AnsweredBy: 1}
	following, running := api.Following{Phase: "following"}, api.Following{Phase: "following", Cutover: &api.Cutover{Action: "finish"}}
	for _, c := range []struct {
		code   string
		status []any
		goesOn bool
	}{
		{api.CodeUnknownOutcome, nil, false},
		{api.CodeTimeout, nil, false},
		{api.CodeBadRequest, nil, true},
		{"follows", []any{members, following}, false},
		{"follows", []any{members, running}, true},
		{"follows", []any{members, api.Following{Cutover: &api.Cutover{Action: "undo"}}}, false},
		{"follows", []any{members, api.Following{}}, true},
	} {
		s, cmd := newScripted(t), followFinishCommand(io.Discard)
		s.answers = slices.Concat([]any{members, api.Problem{Error: "no rehearsal", Code: c.code}}, c.status, []any{members, api.Following{}})
		cmd.SetArgs([]string{"zookeeper", "--endpoints", s.URL})
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		err := cmd.ExecuteContext(t.Context())
		if got := s.requests.String(); strings.Contains(got, `"action":"finish"`) != c.goesOn || (err == nil) != c.goesOn {
			t.Errorf("%+v: got %v and\n%s", c, err, got)
		}
	}
}
