package tool

import (
	"io"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Without the list of risks, nobody was asked about them.
func TestFinishNeedsItsRehearsal(t *testing.T) {
	members := api.Members{Leader: 1, AnsweredBy: 1}
	for code, goesOn := range map[string]bool{api.CodeUnknownOutcome: false, api.CodeTimeout: false, "follows": true, api.CodeBadRequest: true} {
		s, cmd := newScripted(t), followFinishCommand(io.Discard)
		s.answers = []any{members, api.Problem{Error: "no rehearsal", Code: code}, members, api.Following{}}
		cmd.SetArgs([]string{"zookeeper", "--endpoints", s.URL})
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		err := cmd.ExecuteContext(t.Context())
		if got := s.requests.String(); strings.Contains(got, `"action":"finish"`) != goesOn || (err == nil) != goesOn {
			t.Errorf("after %q, want a cutover: %t, got %v and\n%s", code, goesOn, err, got)
		}
	}
}
