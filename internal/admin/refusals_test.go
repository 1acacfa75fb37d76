package admin

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestRefusalsOfEdits: docs/api.md promises a status and a code for each reason.
func TestRefusalsOfEdits(t *testing.T) {
	type answer struct {
		status int
		code   string
	}
	edit := &command.Edit{Items: []command.EditItem{{Node: true, Name: "/a"}}}
	want := map[state.Code]answer{
		state.Changed: {409, "changed"}, state.NotEmpty: {409, "not-empty"}, state.NoChildrenForEphemerals: {409, "no-children-for-ephemerals"},
		state.NoNode: {404, "no-node"}, state.KeyNotFound: {404, "key-not-found"}, state.PermissionDenied: {403, "permission-denied"}, state.NoAuth: {403, "no-auth"},
		state.QuotaExceeded: {507, "quota-exceeded"}, state.NoSpace: {507, "no-space"}, state.InvalidACL: {400, "invalid-acl"}, state.Unimplemented: {400, "unimplemented"},
		state.InvalidPath: {400, "invalid-path"}, state.BadArguments: {400, "bad-arguments"}, state.TreeConflict: {400, "tree-conflict"}, state.Corrupt: {409, "corrupt-cluster"},
	}
	got := map[state.Code]answer{}
	for code := range want {
		r := refusedEdit(state.Result{Code: code, Detail: "0 reason"}, edit)
		if got[code] = (answer{r.status, r.problem.Code}); r.problem.Error == "" || code != state.Corrupt && (r.problem.Name == nil || r.problem.Name.Path != "/a") {
			t.Errorf("%v: %+v, want the item /a and a reason", code, r.problem)
		}
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(answer{})); diff != "" {
		t.Error(diff)
	}
}

// TestEditsWithoutResult: the answer says whether nothing was changed, or whether this is unknown.
func TestEditsWithoutResult(t *testing.T) {
	for err, want := range map[error]struct {
		status int
		code   string
	}{
		command.TooLarge: {413, "too-large"}, command.DiskFull: {507, "disk-full"}, command.NotDone: {503, "not-done"}, command.Unknown: {503, "unknown-outcome"},
	} {
		if r := editWithoutResult(err); r.status != want.status || r.problem.Code != want.code {
			t.Errorf("%v: %d %s, want %d %s", err, r.status, r.problem.Code, want.status, want.code)
		}
	}
}

// TestUnreadableItems: the answer says why an item cannot be read, and its status whether a repetition makes sense.
func TestUnreadableItems(t *testing.T) {
	name := api.Name{Path: "/a"}
	for code, want := range map[state.Code]struct {
		status  int
		problem Problem
	}{
		state.NoNode:           {404, Problem{Error: "/a does not exist", Code: "no-node", Name: &name}},
		state.KeyNotFound:      {404, Problem{Error: "/a does not exist", Code: "key-not-found", Name: &name}},
		state.Compacted:        {410, Problem{Error: "the history of /a does not go back so far", Code: "compacted", Name: &name}},
		state.FutureRevision:   {400, Problem{Error: "there is no such revision yet", Code: "future-revision", Name: &name}},
		state.NoAuth:           {403, Problem{Error: "you may not read /a", Code: "no-auth", Name: &name}},
		state.PermissionDenied: {403, Problem{Error: "you may not read /a", Code: "permission-denied", Name: &name}},
		state.Corrupt:          {409, Problem{Error: "/a cannot be read: corrupt cluster", Code: "corrupt-cluster", Name: &name}},
	} {
		status, p := unreadable(code, name)
		if diff := cmp.Diff(want.problem, p); status != want.status || diff != "" {
			t.Errorf("%v: status %d, want %d (-want +got)\n%s", code, status, want.status, diff)
		}
	}
}
