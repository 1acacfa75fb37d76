package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// fakeCluster gives the answers that a test has set, and records the requests.
type fakeCluster struct {
	members api.Members
	result  state.Result
	err     error
	changes []command.MemberChange
	moved   []uint64
	callers []command.Caller
	users   *state.Auth
	code    state.Code // of MayManage
	limited bool       // reports whether the last call had a deadline
	silent  error      // of ReadIndex
}

func (f *fakeCluster) Describe() api.Members { return f.members }

func (f *fakeCluster) Users() *state.Auth {
	if f.users == nil {
		return &state.Auth{}
	}
	return f.users
}

func (f *fakeCluster) ReadIndex(context.Context) error { return f.silent }

func (f *fakeCluster) MayManage(caller command.Caller) state.Code {
	f.callers = append(f.callers, caller)
	return f.code
}

func (f *fakeCluster) ChangeMembers(ctx context.Context, caller command.Caller, changes []command.MemberChange) (state.Result, error) {
	f.changes, f.callers = changes, append(f.callers, caller)
	_, f.limited = ctx.Deadline()
	return f.result, f.err
}

func (f *fakeCluster) MoveLeader(ctx context.Context, to uint64) error {
	f.moved = append(f.moved, to)
	_, f.limited = ctx.Deadline()
	return f.err
}

func (f *fakeCluster) Save(context.Context, command.Caller) (*Backup, error) {
	if f.err != nil {
		return nil, f.err
	}
	return &Backup{ReadCloser: io.NopCloser(strings.NewReader("all of it")), Size: 9, Alone: f.silent != nil}, nil
}

// someMembers returns two members. The one that answers is the leader.
func someMembers() api.Members {
	return api.Members{
		Cluster: 0xc1, AnsweredBy: 0xa, Leader: 0xa, Level: 3, Compared: &api.Comparison{Result: "alike", Index: 7, Digest: "0f"},
		Members: []api.Member{
			{ID: 0xa, Name: "n1", Role: "voter", PeerURLs: []string{"http://a:1"}, ClientURLs: []string{"http://a:2"}, Missing: new(uint64), Present: new(true)},
			{ID: 0xb, Role: "voter", PeerURLs: []string{"http://b:1"}},
			{ID: 0xc, Role: "learner", PeerURLs: []string{"http://c:1"}},
		},
	}
}

// ask sends a request and returns status and body.
func ask(t *testing.T, c *fakeCluster, method, path, body string) (int, string) {
	t.Helper()
	w := httptest.NewRecorder()
	doorOf(c).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body)))
	if w.Code != http.StatusMethodNotAllowed && w.Code != http.StatusNotFound {
		if got := w.Header().Get("Content-Type"); got != "application/json" {
			t.Errorf("%s %s: the content has the type %q", method, path, got)
		}
	}
	return w.Code, w.Body.String()
}

// problem reads a Problem.
func problem(t *testing.T, body string) (p Problem) {
	t.Helper()
	if err := json.Unmarshal([]byte(body), &p); err != nil {
		t.Fatalf("%q is no problem: %v", body, err)
	}
	return p
}

func TestList(t *testing.T) {
	status, body := ask(t, &fakeCluster{members: someMembers()}, "GET", "/okapi/v1/members", "")
	const want = `{"cluster":"c1","answered_by":"a","leader":"a","level":3,"compared":{"result":"alike","index":7,"digest":"0f"},"members":[` +
		`{"id":"a","name":"n1","role":"voter","peer_urls":["http://a:1"],"client_urls":["http://a:2"],"missing":0,"present":true},` +
		`{"id":"b","name":"","role":"voter","peer_urls":["http://b:1"],"client_urls":null},` +
		`{"id":"c","name":"","role":"learner","peer_urls":["http://c:1"],"client_urls":null}]}` + "\n"
	if status != http.StatusOK || body != want {
		t.Errorf("status %d\n%s, want\n%s", status, body, want)
	}
}

func TestOtherPaths(t *testing.T) {
	for _, c := range []struct {
		method, path string
		want         int
	}{
		{"DELETE", "/okapi/v1/members", http.StatusMethodNotAllowed},
		{"GET", "/okapi/v1/leader", http.StatusMethodNotAllowed},
		{"GET", "/okapi/v1/", http.StatusNotFound},
		{"GET", "/okapi/v1/members/a", http.StatusNotFound},
	} {
		f := &fakeCluster{}
		if status, _ := ask(t, f, c.method, c.path, "{}"); status != c.want || f.changes != nil || f.moved != nil {
			t.Errorf("%s %s: status %d, want %d; the cluster was asked for %v, %v", c.method, c.path, status, c.want, f.changes, f.moved)
		}
	}
}

func TestChange(t *testing.T) {
	for _, c := range []struct {
		request string
		want    []command.MemberChange
	}{
		{
			`{"action":"add","role":"learner","peer_urls":["https://A:1","http://b:1"]}`,
			[]command.MemberChange{{Action: command.AddMember, Role: command.Learner, PeerURLs: []string{"http://b:1", "https://a:1"}}},
		},
		{
			`{"action":"add","id":"b","role":"observer","peer_urls":["http://[::1]:1"]}`,
			[]command.MemberChange{{Action: command.AddMember, ID: 0xb, Role: command.Observer, PeerURLs: []string{"http://[::1]:1"}}},
		},
		{`{"action":"role","id":"b","role":"voter"}`, []command.MemberChange{{Action: command.SetRole, ID: 0xb, Role: command.Voter}}},
		{
			`{"action":"urls","id":"b","peer_urls":["http://b:2"]}`,
			[]command.MemberChange{{Action: command.SetPeerURLs, ID: 0xb, PeerURLs: []string{"http://b:2"}}},
		},
		{
			`{"action":"remove","id":"ffffffffffffffff"},{"action":"add","role":"voter","peer_urls":["http://b:1"]}`,
			[]command.MemberChange{
				{Action: command.RemoveMember, ID: 1<<64 - 1},
				{Action: command.AddMember, Role: command.Voter, PeerURLs: []string{"http://b:1"}},
			},
		},
	} {
		f := &fakeCluster{members: someMembers()}
		status, body := ask(t, f, "POST", "/okapi/v1/members", `{"changes":[`+c.request+`]}`)
		if diff := cmp.Diff(c.want, f.changes); status != http.StatusOK || diff != "" || !f.limited {
			t.Errorf("%s: status %d, limited %v, changes (-want +got)\n%s", c.request, status, f.limited, diff)
		}
		var after api.Members
		if err := json.Unmarshal([]byte(body), &after); err != nil || cmp.Diff(someMembers(), after) != "" {
			t.Errorf("%s: answered with %s (%v), want the members", c.request, body, err)
		}
	}
}

func TestBadRequests(t *testing.T) {
	many := `{"changes":[{"action":"` + strings.Repeat("x", bodyBytesMax) + `"}]}`
	for _, c := range []struct{ path, body, want string }{
		{"members", ``, "the request cannot be read: EOF"},
		{"members", `[]`, "the request cannot be read: json"},
		{"members", `{"changes":[],"more":1}`, `the request cannot be read: json: unknown field "more"`},
		{"members", `{"changes":[]} {}`, "the request cannot be read: there is something after the JSON value"},
		{"members", `{"changes":[{"action":"remove","id":"0x1"}]}`, `id "0x1": want a hexadecimal number`},
		{"members", `{"changes":[{"action":"remove","id":12}]}`, "the request cannot be read: json"},
		{"members", many, "the request cannot be read: http: request body too large"},
		{"members", `{}`, "no changes"},
		{"members", `{"changes":[{"action":"kill","id":"a"}]}`, `action "kill": want add, remove, role or urls`},
		{"members", `{"changes":[{"id":"a"}]}`, `action "": want add, remove, role or urls`},
		{"members", `{"changes":[{"action":"role","id":"a","role":"king"}]}`, `role "king": want voter, learner or observer`},
		{"members", `{"changes":[{"action":"add","peer_urls":["http://a:1"]}]}`, `role "": want voter, learner or observer`},
		{"members", `{"changes":[{"action":"add","role":"learner"}]}`, "peer URLs: expected at least one URL"},
		{"members", `{"changes":[{"action":"urls","id":"a","peer_urls":[]}]}`, "peer URLs: expected at least one URL"},
		{"members", `{"changes":[{"action":"urls","id":"a","peer_urls":["http://a:1","ftp://a:1"]}]}`, `peer URLs: bad URL "ftp://a:1": write http://host:port or https://host:port`},
		{"leader", `{"to":"n1"}`, `id "n1": want a hexadecimal number`},
		{"leader", `{"to":"a","now":true}`, `unknown field "now"`},
	} {
		f := &fakeCluster{members: someMembers()}
		status, body := ask(t, f, "POST", "/okapi/v1/"+c.path, c.body)
		p := problem(t, body)
		if status != http.StatusBadRequest || p.Code != "bad-request" || !strings.Contains(p.Error, c.want) {
			t.Errorf("%s %.80s: status %d, %+v, want %q", c.path, c.body, status, p, c.want)
		}
		if f.changes != nil || f.moved != nil {
			t.Errorf("%s %.80s: the cluster was asked for %v, %v", c.path, c.body, f.changes, f.moved)
		}
	}
}

// TestRefusals: a change that the cluster refuses is a conflict. The text says what to do.
func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		result state.Result
		want   Problem
	}{
		{state.Result{Code: state.MemberExists}, Problem{Code: "member-exists", Error: "this member id is in use or was used before: choose another one"}},
		{
			state.Result{Code: state.PeerURLTaken},
			Problem{Code: "peer-URL-is-taken", Error: "another member has one of these peer URLs: use others, or remove that member in the same change"},
		},
		{state.Result{Code: state.MemberNotFound}, Problem{Code: "member-not-found", Error: "the cluster has no such member: see okapi member list"}},
		{
			state.Result{Code: state.QuorumAtRisk},
			Problem{Code: "quorum-at-risk", Error: "the change would leave too few running voters for a majority: start the members that are down, or remove the lost ones first"},
		},
		{
			state.Result{Code: state.NotCaughtUp, Detail: "4711"},
			Problem{Code: "not-caught-up", Missing: 4711, Error: "the member does not answer or is 4711 log entries behind: start it and let it catch up first"},
		},
		{
			state.Result{Code: state.NotCaughtUp, Detail: "0"},
			Problem{Code: "not-caught-up", Error: "the member does not answer or is an unknown number of log entries behind: start it and let it catch up first"},
		},
		{
			state.Result{Code: state.BadMemberChange},
			Problem{Code: "bad-change-of-members", Error: "the change is not possible: one voter must remain, and a member cannot get the role that it already has"},
		},
		{state.Result{Code: state.NoSpace}, Problem{Code: strings.ReplaceAll(state.NoSpace.String(), " ", "-"), Error: "the cluster refused the change: " + state.NoSpace.String()}},
	} {
		f := &fakeCluster{result: c.result}
		status, body := ask(t, f, "POST", "/okapi/v1/members", `{"changes":[{"action":"remove","id":"a"}]}`)
		if diff := cmp.Diff(c.want, problem(t, body)); status != http.StatusConflict || diff != "" {
			t.Errorf("%v: status %d, (-want +got)\n%s", c.result.Code, status, diff)
		}
	}
}

// TestUnsettled: if a change has no result, the answer says whether it may still be made.
func TestUnsettled(t *testing.T) {
	for _, c := range []struct {
		err        error
		code, want string
	}{
		{command.NotDone, "not-done", "nothing was changed: the leader has just changed; try again"},
		{command.TimedOut, "timeout", "The change may still happen: check okapi member list before you try again"},
		{command.Unknown, "unknown-outcome", "the change may or may not have happened (the command may or may not have been executed): check okapi member list before you try again"},
		{command.Stopped, "not-done", "nothing was changed: the member is stopping; try again, or ask another member"},
		{errors.New("odd"), "unknown-outcome", "the change may or may not have happened (odd)"},
	} {
		f := &fakeCluster{err: c.err}
		status, body := ask(t, f, "POST", "/okapi/v1/members", `{"changes":[{"action":"remove","id":"a"}]}`)
		if p := problem(t, body); status != http.StatusServiceUnavailable || p.Code != c.code || !strings.Contains(p.Error, c.want) {
			t.Errorf("%v: status %d, %+v, want %s and %q", c.err, status, p, c.code, c.want)
		}
	}
}

func TestTransfer(t *testing.T) {
	f := &fakeCluster{members: someMembers()}
	status, body := ask(t, f, "POST", "/okapi/v1/leader", `{"to":"b"}`)
	var after api.Members
	if err := json.Unmarshal([]byte(body), &after); err != nil || status != http.StatusOK || cmp.Diff(someMembers(), after) != "" {
		t.Errorf("status %d, %s (%v), want the members", status, body, err)
	}
	if diff := cmp.Diff([]uint64{0xb}, f.moved); diff != "" || !f.limited {
		t.Errorf("limited %v, moved (-want +got)\n%s", f.limited, diff)
	}
	f.err = context.DeadlineExceeded
	status, body = ask(t, f, "POST", "/okapi/v1/leader", `{"to":"b"}`)
	if p := problem(t, body); status != http.StatusServiceUnavailable || p.Code != "timeout" ||
		!strings.HasPrefix(p.Error, "member b has not taken the leadership: it cannot be reached or has not caught up (") {
		t.Errorf("in vain: status %d, %+v", status, p)
	}
}

// TestTransferToNobody: if the requested member cannot be the leader, no other one becomes it.
func TestTransferToNobody(t *testing.T) {
	for request, want := range map[string]string{
		`{}`: "there is no member 0: see okapi member list", `{"to":"77"}`: "there is no member 77", `{"to":"c"}`: "member c has no vote: promote it first",
	} {
		f := &fakeCluster{members: someMembers()}
		status, body := ask(t, f, "POST", "/okapi/v1/leader", request)
		if p := problem(t, body); status != http.StatusBadRequest || !strings.HasPrefix(p.Error, want) || f.moved != nil {
			t.Errorf("%s: status %d, %+v, moved %x, want %q", request, status, p, f.moved, want)
		}
	}
}

// TestTransferElsewhere: only the leader can transfer the leadership. Other members say which one it is.
func TestTransferElsewhere(t *testing.T) {
	for _, c := range []struct {
		leader api.ID
		want   string
	}{
		{0xa, "this member is not the leader: ask member a (n1) at http://a:2"},
		{0, "this member is not the leader and does not know one: try again"},
	} {
		f := &fakeCluster{members: someMembers()}
		f.members.AnsweredBy, f.members.Leader = 0xb, c.leader
		status, body := ask(t, f, "POST", "/okapi/v1/leader", `{"to":"b"}`)
		if p := problem(t, body); status != http.StatusConflict || p != (Problem{Code: "not-leader", Error: c.want}) || f.moved != nil {
			t.Errorf("status %d, %+v, moved %v, want %q", status, p, f.moved, c.want)
		}
	}
}

// TestParts: the commas in strings do not count.
func TestParts(t *testing.T) {
	for text, want := range map[string]int{"": 0, `[1,2,3]`: 2, `{"a":"x,y","b":1}`: 1, `["\",,",2]`: 1, `["\\",2,3]`: 2, `["\\\",",2]`: 1} {
		if got := parts([]byte(text)); got != want {
			t.Errorf("%s has %d commas between values, want %d", text, got, want)
		}
	}
}
