package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/tool"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
)

// fakeMember is a member for "okapi member". It records the requests.
type fakeMember struct {
	*httptest.Server
	mu       sync.Mutex
	members  api.Members
	problems []admin.Problem // answers to the next requests that change something
	requests []string
}

// newMember starts a member that answers under an id.
func newMember(serve func(http.Handler) *httptest.Server, id api.ID) *fakeMember {
	f := &fakeMember{members: api.Members{Cluster: 0xc, AnsweredBy: id}}
	f.Server = serve(f)
	return f
}

// threeMembers starts two members, of which the second is the leader. The third does not run.
func threeMembers(t *testing.T) (follower, leader *fakeMember) {
	t.Helper()
	return threeMembersAt(onLoopback(t))
}

// onLoopback returns a function that starts an HTTP server on a real socket, until the test ends.
func onLoopback(t *testing.T) func(http.Handler) *httptest.Server {
	return func(h http.Handler) *httptest.Server {
		server := httptest.NewServer(h)
		t.Cleanup(server.Close)
		return server
	}
}

// threeMembersAt is threeMembers with a function that starts each server.
func threeMembersAt(serve func(http.Handler) *httptest.Server) (follower, leader *fakeMember) {
	follower, leader = newMember(serve, 0xa), newMember(serve, 0xb)
	list := []api.Member{
		{ID: 0xa, Name: "n1", Role: "voter", PeerURLs: []string{"http://h1:1"}, ClientURLs: []string{follower.URL}},
		{ID: 0xb, Name: "n2", Role: "voter", PeerURLs: []string{"http://h2:1"}, ClientURLs: []string{leader.URL}},
		{ID: 0xcafe, Role: "learner", PeerURLs: []string{"http://h3:1", "http://h3:2"}},
	}
	for _, f := range []*fakeMember{follower, leader} {
		f.members.Leader, f.members.Level, f.members.Members = 0xb, 1, slices.Clone(list)
	}
	for i, missing := range []uint64{0, 7, 9} {
		leader.members.Members[i].Missing, leader.members.Members[i].Present = new(missing), new(i < 2)
	}
	return follower, leader
}

// ServeHTTP answers with the next problem, if there is one, or with the members.
func (f *fakeMember) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var body json.RawMessage
	if r.Method == http.MethodPost {
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		f.requests = append(f.requests, r.URL.Path+" "+string(body))
		if len(f.problems) > 0 {
			p := f.problems[0]
			f.problems = f.problems[1:]
			w.WriteHeader(http.StatusConflict)
			_ = json.NewEncoder(w).Encode(p)
			return
		}
	}
	_ = json.NewEncoder(w).Encode(f.members)
}

// asked returns the changes that were requested since the last call.
func (f *fakeMember) asked() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	asked := f.requests
	f.requests = nil
	return asked
}

// member runs "okapi member" against endpoints.
func member(endpoints string, args ...string) (int, string, string) {
	return call(never, slices.Concat([]string{"member"}, args, []string{"--endpoints", endpoints})...)
}

func TestMemberList(t *testing.T) {
	follower, leader := threeMembers(t)
	status, out, errs := member("http://127.0.0.1:1, "+follower.URL+"/", "list")
	var lines []string
	for _, line := range strings.Split(strings.TrimSpace(out), "\n") {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	want := []string{
		"ID NAME ROLE PEER URLS CLIENT URLS STATE",
		"a n1 voter http://h1:1 " + follower.URL + " has everything",
		"b n2 voter http://h2:1 " + leader.URL + " leads",
		"cafe (not started) learner http://h3:1,http://h3:2 not heard of",
	}
	if status != 0 || errs != "" || !slices.Equal(lines, want) {
		t.Errorf("status %d, errs %q, lines\n%s", status, errs, strings.Join(lines, "\n"))
	}
	leader.mu.Lock()
	leader.members.Members[2].Present = new(true)
	leader.mu.Unlock()
	if _, out, _ = member(leader.URL, "list"); !strings.Contains(out, "(catching up)") {
		t.Errorf("with a new member that runs:\n%s", out)
	}
	leader.Close() // The follower does not know which members are running.
	status, out, errs = member(follower.URL, "list")
	if status != 0 || strings.Count(out, " -\n") != 2 || !strings.Contains(out, " leads\n") || !strings.Contains(errs, "the leader, n2, knows") || !strings.Contains(errs, "not answer here at "+leader.URL) {
		t.Errorf("without the leader: status %d\n%s%s", status, out, errs)
	}
	follower.members.Members[1].ClientURLs = nil // as in an ensemble that serves ZooKeeper clients alone
	if _, _, errs = member(follower.URL, "list"); errs != "Only the leader, n2, knows the states of the others: run okapi member list on its machine.\n" {
		t.Errorf("with a leader that has no port for commands: %q", errs)
	}
	follower.members.Level = 0 // as for an etcd
	if _, _, errs = member(follower.URL, "list"); errs != "okapi status shows the states of the others.\n" {
		t.Errorf("with an etcd: %q", errs)
	}
	follower.members.Level = 1
	status, out, _ = member(follower.URL, "list", "--json")
	var members api.Members
	if err := json.Unmarshal([]byte(out), &members); err != nil || status != 0 || members.AnsweredBy != 0xa || members.Level != 1 || len(members.Members) != 3 {
		t.Errorf("JSON: status %d, %v\n%s", status, err, out)
	}
}

// TestMemberOutput: all formats have the same fields. -w is etcdctl's name for the flag.
func TestMemberOutput(t *testing.T) {
	follower, _ := threeMembers(t)
	fields := []string{"cluster", "answered_by", "leader", "level", "members", "id", "name", "role", "peer_urls", "client_urls"}
	for _, c := range []struct{ flags, field, first string }{
		{"--json", `"%s": `, "{\n"}, {"-o json", `"%s": `, "{\n"}, {"-w json", `"%s": `, "{\n"}, {"--write-out=json", `"%s": `, "{\n"},
		{"-o jsonl", `"%s":`, `{"cluster":"c",`}, {"-o yaml", "%s:", "answered_by: "},
	} {
		status, out, errs := member(follower.URL, append([]string{"list"}, strings.Fields(c.flags)...)...)
		if status != 0 || errs != "" || !strings.HasPrefix(out, c.first) {
			t.Errorf("%s: status %d, errs %q, printed\n%s", c.flags, status, errs, out)
		}
		for _, field := range fields {
			if !strings.Contains(out, fmt.Sprintf(c.field, field)) {
				t.Errorf("%s: the field %s is missing:\n%s", c.flags, field, out)
			}
		}
	}
	if status, _, errs := member(follower.URL, "list", "-o", "xml"); status != 1 || errs != "okapi: --output \"xml\": want table, json, jsonl or yaml\n" {
		t.Errorf("status %d, %q", status, errs)
	}
}

// TestMemberChanges: each command sends the right changes. A member is selected by its name or its id.
func TestMemberChanges(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"add n3 --peer-urls http://h3:1,http://h3:2", `{"action":"add","role":"learner","peer_urls":["http://h3:1","http://h3:2"]}`},
		{"add n3 --observer --peer-urls http://h3:1", `{"action":"add","role":"observer","peer_urls":["http://h3:1"]}`},
		{"promote cafe", `{"action":"role","id":"cafe","role":"voter"}`},
		{"demote n1", `{"action":"role","id":"a","role":"observer"}`},
		{"remove n2", `{"action":"remove","id":"b"}`},
		{"remove CAFE", `{"action":"remove","id":"cafe"}`},
		{"update n1 --peer-urls http://h1:9", `{"action":"urls","id":"a","peer_urls":["http://h1:9"]}`},
		{"replace n1 n1 --peer-urls http://h1:1", `{"action":"remove","id":"a"},{"action":"add","role":"learner","peer_urls":["http://h1:1"]}`},
		{"replace n1 n4 --peer-urls http://h1:1", `{"action":"remove","id":"a"},{"action":"add","role":"learner","peer_urls":["http://h1:1"]}`},
	} {
		follower, _ := threeMembers(t)
		status, out, errs := member(follower.URL, strings.Fields(c.args)...)
		if status != 0 || errs != "" || !strings.HasPrefix(out, "ID ") {
			t.Errorf("okapi member %s: status %d, out %q, errs %q", c.args, status, out, errs)
		}
		if got, want := follower.asked(), []string{`/okapi/v1/members {"changes":[` + c.want + `]}`}; !slices.Equal(got, want) {
			t.Errorf("okapi member %s asks %q, want %q", c.args, got, want)
		}
	}
}

// TestLostVoteWarns: a script can take the vote of a running member, and is told if the cluster then survives fewer
// failures. It is not told if that is so already, or with --yes.
func TestLostVoteWarns(t *testing.T) {
	const next = "warning: n2 runs and has a vote. Without this vote, the next failure of a voter stops the cluster.\n"
	for _, c := range []struct {
		voters, down int
		args, want   string
	}{
		{3, 0, "remove n2", next},
		{3, 0, "demote n2", next},
		{3, 0, "replace n2 n7 --peer-urls http://h7:1", next},
		{3, 0, "remove n2 --yes", ""},
		{3, 1, "remove n3", ""}, // It is down.
		{4, 0, "remove n2", ""}, // Three voters survive one failure too.
		{4, 1, "remove n2", ""},
		{5, 1, "remove n2", next},
		{5, 0, "remove n2", "warning: n2 runs and has a vote. Without this vote, the cluster survives the failure of 1 instead of 2 voters.\n"},
	} {
		f := newMember(onLoopback(t), 0xa)
		f.members.Leader = 0xa
		for i := range c.voters {
			m := api.Member{ID: api.ID(0xa + i), Name: fmt.Sprint("n", i+1), Role: "voter", PeerURLs: []string{fmt.Sprintf("http://h%d:1", i+1)}}
			m.Missing, m.Present = new(uint64(0)), new(i < c.voters-c.down)
			f.members.Members = append(f.members.Members, m)
		}
		status, _, errs := member(f.URL, strings.Fields(c.args)...)
		if status != 0 || errs != c.want || len(f.asked()) != 1 {
			t.Errorf("%d voters, %d down: okapi member %s: status %d, errs %q, want %q", c.voters, c.down, c.args, status, errs, c.want)
		}
	}
}

// TestMemberNamedLikeAnID: if an argument is the id of one member and the name of another, the command changes nothing,
// and says how to select each of them.
func TestMemberNamedLikeAnID(t *testing.T) {
	follower, leader := threeMembers(t)
	for _, f := range []*fakeMember{follower, leader} {
		f.members.Members[0].Name = "cafe" // the id of the third member
	}
	status, _, errs := member(follower.URL, "remove", "cafe")
	want := "okapi: \"cafe\" is the id of one member and the name of another: use a for cafe, or 0cafe for the one that has not started\n"
	if status != 1 || errs != want || len(follower.asked()) > 0 {
		t.Errorf("status %d, errs %q, want %q", status, errs, want)
	}
	for argument, id := range map[string]string{"0cafe": "cafe", "a": "a"} {
		status, _, errs := member(follower.URL, "remove", argument)
		if got, want := follower.asked(), []string{`/okapi/v1/members {"changes":[{"action":"remove","id":"` + id + `"}]}`}; status != 0 || !slices.Equal(got, want) {
			t.Errorf("remove %s: status %d, errs %q, asks %q, want %q", argument, status, errs, got, want)
		}
	}
	status, _, errs = member(follower.URL, "add", "b", "--peer-urls", "http://h4:1")
	if want := "okapi: \"b\" is the id of another member: choose another name\n"; status != 1 || errs != want || len(follower.asked()) > 0 {
		t.Errorf("a new member with the id of another one as its name: status %d, errs %q, want %q", status, errs, want)
	}
}

// TestMemberAddSaysHowToStart: the printed command has the addresses of all members. The new member's address has its
// new name.
func TestMemberAddSaysHowToStart(t *testing.T) {
	follower, _ := threeMembers(t)
	_, out, _ := member(follower.URL, "add", "n3", "--peer-urls", "http://h3:2,http://h3:1")
	for _, want := range []string{
		"Now start the member with an empty --data-dir",
		"  okapi serve --name n3 --initial-cluster-state existing \\\n    --initial-advertise-peer-urls http://h3:2,http://h3:1 \\\n" +
			"    --initial-cluster n1=http://h1:1,n2=http://h2:1,n3=http://h3:1,n3=http://h3:2\n",
		"  okapi member promote n3 --endpoints " + follower.URL + "\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("printed\n%s\nwant\n%s", out, want)
		}
	}
	if _, out, _ = member(follower.URL, "add", "n3", "--peer-urls", "http://127.0.0.1:2480"); !strings.Contains(out, "    --listen-peer-urls http://127.0.0.1:2480 \\\n") {
		t.Errorf("a member on the same machine: printed\n%s", out)
	}
	follower.members.Members[2].Role = "observer"
	_, out, _ = member(follower.URL, "add", "n3", "--observer", "--peer-urls", "http://h3:1,http://h3:2")
	if !strings.Contains(out, "okapi serve --name n3") || strings.Contains(out, "promote") {
		t.Errorf("an observer: printed\n%s", out)
	}
	if _, out, _ = member(follower.URL, "add", "n3", "--json", "--peer-urls", "http://h3:1"); !json.Valid([]byte(out)) {
		t.Errorf("with --json: printed\n%s", out)
	}
}

// TestPromoteWaits: a member becomes a voter when it has caught up.
func TestPromoteWaits(t *testing.T) {
	simulate(t, func(t *testing.T, serve func(http.Handler) *httptest.Server) {
		follower, leader := threeMembersAt(serve)
		follower.problems = []admin.Problem{{Error: "it lacks some", Code: "not-caught-up", Missing: 2000}}
		status, _, errs := member(follower.URL, "promote", "cafe")
		if want := "waiting: cafe does not answer or is 2000 log entries behind\n"; status != 0 || errs != want {
			t.Errorf("status %d, errs %q, want %q", status, errs, want)
		}
		if got := follower.asked(); len(got) != 2 {
			t.Errorf("it was asked %q, want the same twice", got)
		}
		follower.problems = []admin.Problem{{Error: "it has never answered", Code: "not-caught-up"}}
		status, _, errs = member(follower.URL, "promote", "cafe")
		if want := "waiting: cafe does not answer or is an unknown number of log entries behind\n"; status != 0 || errs != want {
			t.Errorf("status %d, errs %q, want %q", status, errs, want)
		}
		status, _, errs = member(follower.URL, "promote", "n9", "--timeout", "500ms")
		for _, want := range []string{
			"waiting: n9 is unknown or has not joined yet: check that it runs, or give its id\n",
			`okapi: n9 has not become a voter within 500ms: no member that has started has the id or name "n9"`,
		} {
			if status != 1 || !strings.Contains(errs, want) {
				t.Errorf("status %d, errs %q, want %q", status, errs, want)
			}
		}
		follower.members.Members[2].Name, leader.members.Members[2].Name = "n3", "n3"
		if status, _, errs = member(follower.URL, "promote", "n9"); status != 1 || errs != "okapi: no member has the id or name \"n9\": see okapi member list\n" {
			t.Errorf("status %d, errs %q: nobody else can have that name, so there is nothing to wait for", status, errs)
		}
		follower.problems = []admin.Problem{{Error: "two changes at once", Code: "odd"}}
		if status, _, errs = member(follower.URL, "promote", "cafe"); status != 1 || errs != "okapi: two changes at once\n" {
			t.Errorf("status %d, errs %q", status, errs)
		}
	})
}

// TestMoveLeader: the request goes to the leader, at its own address or at an endpoint.
func TestMoveLeader(t *testing.T) {
	follower, leader := threeMembers(t)
	follower.problems = []admin.Problem{{Error: "it does not lead", Code: "not-leader"}}
	if status, _, errs := member(follower.URL, "move-leader", "n1"); status != 0 || errs != "" {
		t.Errorf("status %d, errs %q", status, errs)
	}
	want := []string{`/okapi/v1/leader {"to":"a"}`}
	if got, also := leader.asked(), follower.asked(); !slices.Equal(got, want) || !slices.Equal(also, want) {
		t.Errorf("the leader was asked %q, the follower %q", got, also)
	}
	// The address that the leader advertises cannot be reached from here.
	for _, f := range []*fakeMember{follower, leader} {
		f.members.Members[1].ClientURLs = []string{"http://127.0.0.1:1"}
	}
	elsewhere := admin.Problem{Error: "this member does not lead: ask n2", Code: "not-leader"}
	follower.problems = []admin.Problem{elsewhere}
	if status, _, errs := member(follower.URL+","+leader.URL, "move-leader", "n1"); status != 0 || errs != "" {
		t.Errorf("by an endpoint: status %d, errs %q", status, errs)
	}
	if got := leader.asked(); !slices.Equal(got, want) {
		t.Errorf("by an endpoint: the leader was asked %q", got)
	}
	follower.problems = []admin.Problem{elsewhere}
	if status, _, errs := member(follower.URL, "move-leader", "n1"); status != 1 || errs != "okapi: this member does not lead: ask n2\n" {
		t.Errorf("nobody leads: status %d, errs %q", status, errs)
	}
	follower.problems = []admin.Problem{{Error: "it has no vote", Code: "timeout"}}
	if status, _, errs := member(follower.URL+","+leader.URL, "move-leader", "n1"); status != 5 || errs != "okapi: it has no vote\n" || len(leader.asked()) > 0 {
		t.Errorf("refused: status %d, errs %q", status, errs)
	}
}

// TestMemberRefusals: an error is one line. The status is 5 if no member answers.
func TestMemberRefusals(t *testing.T) {
	follower, _ := threeMembers(t)
	crowded := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "there are too many client connections: see --max-client-connections", http.StatusServiceUnavailable)
	}))
	t.Cleanup(crowded.Close)
	stranger := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(stranger.Close)
	opening := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "[-]serving failed: there is no leader: start the others", http.StatusServiceUnavailable)
	}))
	t.Cleanup(opening.Close)
	nobody := "http://" + porttest.FreeAddress(t)
	for _, c := range []struct {
		endpoints, args string
		status          int
		want            string
	}{
		{follower.URL, "remove n9", 1, `no member that has started has the id or name "n9": see okapi member list`},
		{follower.URL, "remove", 1, "okapi member remove takes 1 arguments, but got 0: see okapi member remove --help"},
		{follower.URL, "replace n1", 1, "okapi member replace takes 2 arguments, but got 1: see okapi member replace --help"},
		{follower.URL, "list n1", 1, "okapi member list takes 0 arguments, but got 1: see okapi member list --help"},
		{follower.URL, "add two", 1, "--peer-urls is missing"},
		{follower.URL, "add n1 --peer-urls http://h9:1", 1, `member a has the name "n1": choose another name`},
		{follower.URL, "replace n2 n1 --peer-urls http://h9:1", 1, `member a has the name "n1": choose another name`},
		{follower.URL, "list --all", 1, "unknown flag: --all"},
		{nobody, "list", 5, "no member answers at " + nobody + " (dial tcp "},
		{nobody, "move-leader n1", 5, "no member answers at " + nobody},
		{"", "list", 1, "--endpoints is empty"},
		{crowded.URL, "list", 5, "takes no more clients: there are too many client connections: see --max-client-connections"},
		{stranger.URL, "list", 5, "answers 404 Not Found: it does not seem to be an okapi server"},
		{opening.URL, "list", 5, " does not serve yet: there is no leader: start the others)"},
	} {
		status, out, errs := member(c.endpoints, strings.Fields(c.args)...)
		if status != c.status || out != "" || strings.Count(errs, "\n") != 1 || !strings.Contains(errs, c.want) {
			t.Errorf("okapi member %s: status %d, out %q, errs %q, want status %d, %q", c.args, status, out, errs, c.status, c.want)
		}
	}
	follower.problems = []admin.Problem{{Error: "too few voters are heard of", Code: "quorum-at-risk"}}
	if status, out, errs := member(follower.URL, "remove", "n1"); status != 1 || out != "" || errs != "okapi: too few voters are heard of\n" {
		t.Errorf("refused: status %d, out %q, errs %q", status, out, errs)
	}
	_, leader := threeMembers(t)
	leader.members.Members[1].Name = "n1"
	if status, _, errs := member(leader.URL, "remove", "n1"); status != 1 || !strings.Contains(errs, `2 members have the name "n1": use the id`) {
		t.Errorf("an ambiguous name: status %d, errs %q", status, errs)
	}
}

func TestMemberHelp(t *testing.T) {
	status, out, _ := call(never, "member")
	for _, name := range []string{"list", "add", "promote", "demote", "remove", "replace", "update", "move-leader"} {
		if status != 0 || !strings.Contains(out, fmt.Sprintf("\n  %-11s", name)) {
			t.Errorf("help of okapi member: status %d, has no %s\n%s", status, name, out)
		}
	}
}

// TestMemberWithoutLeader: if nothing can be changed, the error says why. If it is unknown whether a change was made,
// the error says where to look.
func TestMemberWithoutLeader(t *testing.T) {
	follower, leader := threeMembers(t)
	follower.members.Leader, leader.members.Leader = 0, 0
	if status, out, errs := member(follower.URL, "list"); status != 0 || strings.Contains(out, "leads") || errs != tool.NoLeader+"\n" {
		t.Errorf("list: status %d, %s, errs %q", status, out, errs)
	}
	for _, c := range []struct {
		code   string
		status int
		want   string
	}{
		{"timeout", 6, "no answer: " + tool.NoLeader}, {"not-done", 5, "no answer: " + tool.NoLeader},
		{"unknown-outcome", 6, "no answer: see okapi member list"},
	} {
		follower.problems = []admin.Problem{{Error: "no answer", Code: c.code}}
		if status, _, errs := member(follower.URL, "remove", "n1"); status != c.status || errs != "okapi: "+c.want+"\n" {
			t.Errorf("%s: status %d, errs %q, want status %d, %q", c.code, status, errs, c.status, c.want)
		}
	}
}

// TestLeaderCannotBeMoved: if servers answer questions and no changes, as some proxies do, the error says where to
// look.
func TestLeaderCannotBeMoved(t *testing.T) {
	follower, leader := threeMembers(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			http.NotFound(w, r)
			return
		}
		follower.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	follower.members.Members[1].ClientURLs, leader.members.Members[1].ClientURLs = nil, nil
	if status, _, errs := member(proxy.URL, "move-leader", "n1"); status != 5 || errs != "okapi: no member answers at "+proxy.URL+": check --endpoints\n" {
		t.Errorf("status %d, errs %q", status, errs)
	}
}
