package tool

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// scripted is a member that gives prepared answers in turn, and records the requests.
type scripted struct {
	*httptest.Server
	answers  []any // An api.Problem is a refusal, and lines are several values.
	requests strings.Builder
}

// lines is an answer that has a value in each line.
type lines []any

func newScripted(t *testing.T) *scripted {
	s := new(scripted)
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

// ServeHTTP implements http.Handler.
func (s *scripted) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/version" {
		return // Clients ask for it to see whether the member answers.
	}
	body, _ := io.ReadAll(r.Body) // The record shows a missing part.
	body = regexp.MustCompile(`"id":"\w{26}"`).ReplaceAll(body, []byte(`"id":"RANDOM"`))
	fmt.Fprintf(&s.requests, "  %s %s %s\n", r.Method, strings.TrimPrefix(r.RequestURI, "/okapi/v1/"), body)
	answer := any(api.Problem{Error: "the test has no answer", Code: "test"})
	if len(s.answers) > 0 {
		answer, s.answers = s.answers[0], s.answers[1:]
	}
	if _, refused := answer.(api.Problem); refused {
		w.WriteHeader(http.StatusConflict)
	}
	all, several := answer.(lines)
	if !several {
		all = lines{answer}
	}
	for _, one := range all {
		_ = json.NewEncoder(w).Encode(one) // The output shows a missing part.
	}
}

// run runs a command line with these answers. It returns the requests, the output and the exit status.
func (s *scripted) run(t *testing.T, line string, answers []any) string {
	t.Helper()
	s.answers = answers
	s.requests.Reset()
	var shown, errs strings.Builder
	err := streams{out: &shown, errs: &errs}.okapi(t.Context(), s.URL, strings.Fields(line)...)
	text := "$ okapi " + line + "\n" + s.requests.String() + shown.String()
	if !strings.HasSuffix(text, "\n") {
		text += "(no line end)\n"
	}
	for one := range strings.Lines(errs.String()) {
		text += "(beside it) " + one
	}
	if status := (exitError{status: 1}); err != nil {
		errors.As(err, &status)
		text += fmt.Sprintf("(status %d) %v\n", status.status, err)
	}
	if len(s.answers) > 0 {
		text += fmt.Sprintf("(%d answers are left)\n", len(s.answers))
	}
	return strings.ReplaceAll(text, s.URL, "http://m")
}

// There are short forms for what members answer.
var (
	anyone  = []api.ACL{{Perms: "cdrwa", Scheme: "world", ID: "anyone"}}
	missing = api.Problem{Error: "it does not exist", Code: "no-node"}
	changed = api.Problem{Error: "it has changed since it was read", Code: "changed"}
	edited  = api.EditResult{Revision: 7, Changes: []api.Span{{First: 9, Last: 10}}}
	// noLeader is what a member answers that finds no leader.
	noLeader = api.Problem{Error: "there is no leader: start the other members", Code: "timeout"}
)

// node returns a znode.
func node(path, kind, value string) *api.Item {
	return &api.Item{Name: api.Name{Path: path}, Kind: kind, Value: api.ValueOf([]byte(value)), Size: len(value), Tag: "t" + path, ACL: anyone}
}

// key returns a key.
func key(name, value string) *api.Item {
	return &api.Item{Name: api.Name{Key: name}, Kind: api.Key, Value: api.ValueOf([]byte(value)), Size: len(value), Tag: "t"}
}

// with returns an item after a change.
func with(it *api.Item, change func(*api.Item)) *api.Item {
	change(it)
	return it
}

func gone(it *api.Item) api.JobLine {
	return api.JobLine{Change: &api.Difference{Name: it.Name, What: api.Delete, Was: it}}
}

func made(it *api.Item) api.JobLine {
	return api.JobLine{Change: &api.Difference{Name: it.Name, What: api.Create, Is: it}}
}

func left(path, why string, refused bool) api.JobLine {
	return api.JobLine{Left: &api.Skipped{Name: api.Name{Path: path}, Why: why, Refused: refused}}
}

func progressed(p api.Progress) api.JobLine { return api.JobLine{Progress: &p} }

// unfinished returns the item of a copy that was interrupted.
func unfinished(from, to string, before uint64) *api.Item {
	c := api.UnfinishedCopy{Before: before}
	c.From, _ = api.ParseName(from)
	c.To, _ = api.ParseName(to)
	value, _ := json.Marshal(c)
	return &api.Item{Name: api.UnfinishedCopyName(c.To), Value: api.ValueOf(value)}
}

// request is a command line with the answers that it gets.
type request struct {
	line    string
	answers []any
}

// jobRequests are commands for which a member does long work.
func jobRequests() []request {
	closed, live := with(node("/app/closed", api.Persistent, ""), func(it *api.Item) { it.Denied = true }), node("/app/live", api.Ephemeral, "x")
	removal := lines{gone(node("/app", api.Persistent, "")), gone(live), gone(closed), left("/app/kept", "it is reserved", false), progressed(api.Progress{Removed: 3, Left: 1, Done: true, From: 7})}
	planned := lines{progressed(api.Progress{Created: 2, Done: true, From: 7, Plan: "6.6.2"})}
	step := func(p api.Progress, first uint64) api.JobLine {
		return api.JobLine{Progress: &p, Undo: &api.Undo{Names: []api.Name{{Path: "/app"}}, Recursive: true, Changes: []api.Span{{First: first, Last: first + 1}}}}
	}
	done := lines{step(api.Progress{Removed: 1}, 7), step(api.Progress{Removed: 3}, 12), progressed(api.Progress{Removed: 3, Done: true, Steps: 2, From: 7})}
	broken := lines{step(api.Progress{Removed: 1, Created: 2, Steps: 1, From: 7}, 7), api.Problem{Error: "there is no leader", Code: "not-done"}}
	restored := lines{}
	for i := range 10 {
		restored = append(restored, made(node(fmt.Sprint("/app/", i), api.Persistent, "")))
	}
	restored = append(restored, left("/app/live", "it belongs to a client", false), progressed(api.Progress{Created: 10, Left: 1, Done: true, From: 9}))
	copied := lines{left("/a/closed", "you may not read it", true), left("/a/live", "it ends with its session", false), progressed(api.Progress{Created: 2, Left: 2, Done: true, From: 7})}
	return []request{
		{"rm -r /app --dry-run", []any{removal}},
		{"rm -r /app --dry-run -o jsonl", []any{removal}},
		{"rm -r /app", []any{removal}},
		{"rm -r /app --yes", []any{removal, done, missing, node("/app", api.Persistent, "")}},
		{"rm -r /app --yes", []any{removal, done, missing, api.Problem{Error: "it is forgotten", Code: "compacted"}}},
		{"rm -r /app --yes", []any{removal, broken, node("/app", api.Persistent, "")}},
		{"rm -r /app --yes -o jsonl", []any{removal, done}},
		{"rm -r /app key:b --yes", []any{removal, lines{progressed(api.Progress{Removed: 1, Done: true})}, done, missing, missing, done, missing, missing}},
		{"rm -r /app/b /app /app key:b --yes -o json", []any{removal, removal, done, done}},
		{"rm -r /app --yes -o jsonl", []any{removal, lines{progressed(api.Progress{Removed: 1})}}},
		{"rm -r /app --yes", []any{lines{progressed(api.Progress{Done: true})}}},
		{"rm -r /app --yes", []any{missing}},
		{"rm -r /app/live --yes", []any{lines{gone(live), progressed(api.Progress{Removed: 1, Done: true, From: 7})}, lines{progressed(api.Progress{Removed: 1, Done: true, From: 7})}}},
		{"rm -r / --yes=/", []any{removal, done, missing, missing}},
		{"rm /app --dry-run", []any{node("/app", api.Persistent, ""), lines{gone(node("/app", api.Persistent, "")), progressed(api.Progress{Removed: 1, Done: true})}}},
		{"restore /app -r --before 9 --dry-run", []any{restored}},
		{"restore /app -r --before 9 --dry-run -o json", []any{lines{made(node("/app", api.Implicit, ""))}}},
		{"restore /app -r --at 10m", []any{restored}},
		{"restore /app -r --rev 3", []any{lines{progressed(api.Progress{Done: true})}}},
		{"restore /app -r --rev 3 --yes", []any{planned, copied}},
		{"restore /app -r --rev 3 --yes -o jsonl", []any{planned, copied}},
		{"restore /app -r --rev 3 --yes -o jsonl", []any{planned, done}},
		{"restore /app -r --rev 3 --yes", []any{planned, broken}},
		{"restore /app --rev 3 --yes", []any{planned, lines{progressed(api.Progress{Created: 1, From: 7})}}},
		{"restore /app --yes", nil},
		{"restore /app --yes --rev 3 --at 10m", nil},
		{"restore /app --yes --rev 3", []any{missing}},
		{"cp -r /a /b", []any{lines{}, missing, lines{node("/a/x", api.Persistent, "")}, planned, copied}},
		{"cp -r /a /b", []any{lines{}, missing, lines{}, planned, broken}},
		{"cp /a /b", []any{lines{}, missing, lines{}, planned, broken}},
		{"cp /a /b -r --before 7", []any{lines{}, planned, copied}},
		{"cp /a /b --before 7 -o jsonl", []any{lines{}, planned, done}},
		{"cp /a /b/ -r --dry-run", []any{missing, lines{}, copied}},
		{"cp /a /b/ -r --dry-run -o jsonl", []any{missing, lines{}, copied}},
		{"cp /a /b", []any{lines{}, node("/b", api.Persistent, "old"), lines{}, node("/a", api.Persistent, "new")}},
		{"cp /a /b --yes", []any{lines{}, node("/b", api.Persistent, "old"), lines{}, node("/a", api.Persistent, "new"), edited}},
		{"cp /a key:b", []any{lines{}, missing, lines{}, node("/a", api.Persistent, "new"), edited}},
		{"cp /a key:b --dry-run", []any{lines{}, missing, lines{}, node("/a", api.Persistent, "new")}},
		{"cp -r /a /b", []any{lines{node("/b/x", api.Persistent, "")}, unfinished("/a", "/b", 7), lines{node("/a/x", api.Persistent, "")}, planned, done}},
		{"cp -r /a /b", []any{lines{node("/b/x", api.Persistent, "")}, unfinished("/c", "/b", 7), missing, lines{node("/a/x", api.Persistent, "")}, planned, done}},
		{"cp -r /a /b", []any{lines{node("/b/x", api.Persistent, "")}, missing, node("/b/a", api.Persistent, ""), unfinished("/a", "/b/a", 7), lines{node("/a/x", api.Persistent, "")}, planned, done}},
		{"cp -r /a key:b", []any{lines{key("b/x", "")}, unfinished("/a", "key:b", 0), missing, lines{node("/a/x", api.Persistent, "")}, lines{node("/a/x", api.Persistent, "")}, lines{key("b/x", "")}, edited, edited}},
		{"cp /a", nil},
		{"cp a /b", nil},
		{"mv /a /b", []any{lines{}, missing, copied}},
		{"mv /a /b --yes", []any{lines{}, missing, planned, copied}},
		{"mv /a /b --yes", []any{lines{}, missing, planned, lines{progressed(api.Progress{Created: 2, Done: true})}}},
		{"mv /a /b --yes", []any{lines{}, missing, planned, broken}},
		{"mv /a /b --yes", []any{lines{}, node("/b", api.Persistent, ""), lines{node("/a/x", api.Persistent, "")}}},
		{"mv /a /b --yes", []any{lines{node("/b/x", api.Persistent, "")}, unfinished("/a", "/b", 7), planned, done}},
		{"mv /a /b --yes -o jsonl", []any{lines{}, node("/b", api.Persistent, ""), lines{}, node("/a", api.Persistent, "new"), edited}},
		{"mv key:a key:dir/ --yes", []any{missing, missing, append(lines{gone(key("a", ""))}, planned...), lines{progressed(api.Progress{Created: 1, Done: true})}}},
		{"mv key:a key:dir --yes", []any{lines{key("dir/x", "")}, missing, missing, missing, append(lines{gone(key("a", ""))}, planned...), lines{progressed(api.Progress{Created: 1, Done: true})}}},
	}
}

// editRequests are commands that change single items.
func editRequests(file string) []request {
	unknown := api.Problem{Error: "the answer was lost", Code: "unknown-outcome"}
	live := with(node("/live", api.Ephemeral, ""), func(it *api.Item) { it.Owner = "51" })
	return []request{
		{"put /a x", []any{api.Item{}, edited}},
		{"put /a x", []any{missing, edited}},
		{"put /a x", []any{missing, changed, edited}},
		{"put /a x", []any{api.Item{}, missing, edited}},
		{"put /a x", []any{api.Problem{Error: "you may not read it", Code: "no-auth"}, edited}},
		{"put /a x", []any{api.Item{}, changed}},
		{"put /a x", []any{api.Item{}, unknown}},
		{"put /a x", []any{api.Item{}, api.Problem{Error: "there is no leader", Code: "not-done"}}},
		{"put /a x --if-tag 7.0", []any{missing}},
		{"put /a x --if-tag 7.0 -o yaml", []any{edited}},
		{"put /a --acl world:anyone:r", []any{missing}},
		{"put /a x --acl world:anyone:r,ip:fe80::/10:cdrwa -q", []any{api.Item{}, edited}},
		{"put /a x --file " + file, nil},
		{"put key:a --file " + file, []any{api.Item{}, edited}},
		{"put", nil},
		{"create /a", []any{edited}},
		{"create key:a", []any{edited}},
		{"create /a x -p --ttl 10m", []any{edited}},
		{"create /a x --container -o jsonl", []any{edited}},
		{"create /a/b", []any{missing}},
		{"create /a --ttl 1s", []any{changed}},
		{"rm /a", []any{node("/a", api.Persistent, ""), edited}},
		{"rm /a /live --yes", []any{node("/a", api.Persistent, ""), live, edited}},
		{"rm /live", []any{live, edited}},
		{"rm /live key:x", []any{live, with(key("x", ""), func(it *api.Item) { it.Owner = "e1" }), edited}},
		{"rm /live", []any{noLeader}},
		{"rm /a", []any{node("/a", api.Persistent, ""), api.EditResult{Revision: 7}}},
		{"rm /a key:b -o json", []any{node("/a", api.Persistent, ""), missing, edited}},
		{"rm /a --if-tag 7.0", []any{node("/a", api.Persistent, ""), changed}},
		{"rm /a /b --if-tag 7.0", nil},
		{"rm /a -r --if-tag 7.0", nil},
		{"rm /a", []any{node("/a", api.Persistent, ""), api.Problem{Error: "it has children", Code: "not-empty"}}},
		{"rm", nil},
	}
}

// readRequests are commands that read with flags which a backup does not show.
func readRequests() []request {
	at := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	differ := func(name, what string, was, is *api.Item) api.Difference {
		d := api.Difference{What: what, Was: was, Is: is}
		d.Name.Path = name
		return d
	}
	binary := func(value string) *api.Item { return node("/d", api.Persistent, value) }
	list := func(it *api.Item) { it.ACL = []api.ACL{{Perms: "r", Scheme: "ip", ID: "10.0.0.1"}} }
	differences := lines{
		differ("/a", api.Create, nil, node("/a", api.Persistent, "new\n")),
		differ("/b", api.Delete, node("/b", api.TTL, "old\n"), nil),
		differ("/c", api.Set, node("/c", api.Container, "1\n"), node("/c", api.Persistent, "2\n")),
		differ("/d", api.Set, binary("\xff"), binary("\xfe\xfe")),
		differ("/e", api.Access, node("/e", api.Persistent, ""), with(node("/e", api.Persistent, ""), list)),
		differ("/f", api.Set, node("/f", api.Persistent, ""), with(node("/f", api.Persistent, ""), func(it *api.Item) { it.Denied = true })),
		differ("/g", api.Set, node("/g", api.Persistent, ""), node("/g", api.Persistent, "")),
	}
	closed := with(node("/app/closed", api.Persistent, ""), func(it *api.Item) { it.Denied = true })
	contender := api.Contender{Name: api.Name{Path: "/l/1"}, Holds: true, Owner: "51", Token: 7}
	return []request{
		{"get /a --stale", []any{node("/a", api.Persistent, "x")}},
		{"get /a --rev 3 --at 2026-01-31T12:00:00Z", []any{node("/a", api.Persistent, "x")}},
		{"get", nil},
		{"get /a /b", nil},
		{"ls /a --limit 1", []any{lines{node("/a/x", api.Persistent, ""), node("/a/y", api.Persistent, "")}}},
		{"ls /a --limit 2", []any{lines{node("/a/x", api.Persistent, ""), node("/a/y", api.Persistent, "")}}},
		{"ls /a -l --stale", []any{lines{with(node("/a/x", api.Persistent, "xy"), func(it *api.Item) { it.Children, it.By = 3, "ann" })}}},
		{"tree /a -L 3 --limit 5 --stale", []any{lines{api.Usage{Name: api.Name{Path: "/a"}, Items: 3, Denied: true}}}},
		{"du /a -d 3 --stale", []any{lines{}}},
		{"find /a --name x* --kind ttl --larger 1GB --changed-within 1h --owner 0x51 --limit 3", []any{lines{}}},
		{"grep -i -l x /a --limit 3 --stale", []any{lines{api.Match{Name: api.Name{Path: "/a"}, Count: 2}}}},
		{"grep x", []any{lines{}}},
		{"grep", nil},
		{"find", []any{lines{}}},
		{"log", []any{lines{}}},
		{"diff --before 5", []any{lines{}}},
		{"log /a -n 1", []any{lines{
			api.Change{Number: 9, Command: 9, Name: api.Name{Path: "/a/b"}, What: api.Set, Item: node("/a/b", api.Persistent, "xy")},
			api.Change{Number: 8, Command: 9, Name: api.Name{Path: "/a"}, What: api.Delete}, api.Change{Number: 7, Command: 7, Name: api.Name{Path: "/a"}, What: api.Create},
		}}},
		{"diff /app -r --from 5 --to 7", []any{differences}},
		{"diff /app --from 5 -o jsonl", []any{differences[:1]}},
		{"diff /app --from 5", []any{lines{}, node("/app", api.Persistent, "")}},
		{"diff /app --from 5", []any{lines{}, missing}},
		{"diff /app --from 5 -r", []any{lines{}}},
		{"diff /app --from 5 --to 6", []any{lines{}}},
		{"diff /app --from 5", []any{api.Problem{Error: "it is forgotten", Code: "compacted"}}},
		{"diff", nil},
		{"export /app -r", []any{lines{node("/app", api.Persistent, "x"), closed, closed, node("/zookeeper/quota", api.Persistent, "")}}},
		{"export /app -r -o json", []any{lines{node("/app", api.Persistent, "x"), node("/app/live", api.Ephemeral, "x")}}},
		{"export /app -o yaml", []any{with(node("/app", api.Persistent, "x"), func(it *api.Item) { it.Children = 2 })}},
		{"locks", []any{lines{api.Lock{Name: api.Name{Path: "/l"}, Kind: api.Mutex, Library: api.Kazoo, Contenders: []api.Contender{contender, {Since: at, Owner: "52", Shares: true}}}}}},
		{"locks /a /b", nil},
		{"log /a --stale", []any{lines{api.Change{Number: 7, Command: 7, Name: api.Name{Path: "/a"}, What: api.Create}}}},
		{"log /a", []any{noLeader}},
		{"diff /app --from 5 --stale", []any{lines{}, node("/app", api.Persistent, "")}},
		{"diff /app --from 5", []any{noLeader}},
		{"locks --stale", []any{lines{}}},
		{"leases --stale", []any{lines{api.Lease{ID: "e1", TTLMS: 4000}}}},
		{"sessions --stale", []any{missing, lines{}}},
		{"edit /a", []any{noLeader}},
		{"leases e1", []any{missing}},
		{"sessions", []any{missing, missing}},
	}
}

// TestEveryRequest compares with testdata/requests.txt what commands ask a member for, and what they print for its
// answers. The answers are prepared, so they include those that are rare.
func TestEveryRequest(t *testing.T) {
	file := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(file, []byte("\x00\xff"), 0o600); err != nil {
		t.Fatal(err)
	}
	member := newScripted(t)
	var out strings.Builder
	for _, all := range [][]request{jobRequests(), editRequests(file), readRequests()} {
		for _, one := range all {
			out.WriteString(member.run(t, one.line, one.answers))
		}
	}
	one := api.Session{ID: "0x51", TimeoutMS: 4000, Connection: &api.Connection{Member: "n1", Address: "10.0.0.7:5"}}
	encoded, _ := json.Marshal(one)
	all := []api.MemberAnswer{{Name: "n1", Values: []json.RawMessage{encoded}}, {Name: "n2", Error: "it is busy"}}
	out.WriteString(member.run(t, "sessions", []any{api.Members{Forwards: true}, all, lines{api.Session{ID: "0x51"}, api.Session{ID: "0x52"}}}))
	text := strings.ReplaceAll(out.String(), file, "FILE")
	text = strings.ReplaceAll(text, time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC).Local().Format(time.DateTime), "2026-01-31 12:00:00")
	goldenfile.Compare(t, "testdata/requests.txt", text, "Read it as a user who has typed the command.")
}

// TestImportLeavesOut: each item that cannot be imported is named with the reason, and the others are imported.
func TestImportLeavesOut(t *testing.T) {
	member, file := newScripted(t), filepath.Join(t.TempDir(), "app.jsonl")
	secret := func(it *api.Item) { it.ACL = []api.ACL{{Perms: "r", Scheme: "digest", ID: "ann:x"}} }
	var text strings.Builder
	for _, it := range []*api.Item{
		node("/app", api.Persistent, ""), with(node("/app/a", api.Persistent, ""), func(it *api.Item) { it.Denied = true }), node("/app/b", api.Ephemeral, ""), node("/app/c//d", api.Persistent, ""),
		node("/app/c/../d", api.Persistent, ""), with(node("/app/d", api.Persistent, ""), secret), node("/app/e", api.Persistent, "new"), node("/app/f", api.Persistent, "new"), node("/app/g", api.Persistent, "same"),
		node("/app/h", api.Persistent, "new"), node("/app/i", api.Persistent, "same"), node("/app/j", api.TTL, "same"), node("/app/k", api.Implicit, ""), node("/zookeeper/x", api.Persistent, ""), with(key("leased", ""), func(it *api.Item) { it.Owner = "e1" }),
	} {
		if err := json.NewEncoder(&text).Encode(it); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	readOnly := with(node("/app/i", api.Persistent, "same"), func(it *api.Item) { it.ACL = it.ACL[:0] })
	there := lines{
		node("/app", api.Persistent, ""), with(node("/app/e", api.Persistent, ""), func(it *api.Item) { it.Denied = true }), node("/app/f", api.Ephemeral, "old"), node("/app/g", api.Persistent, "same"), node("/app/h", api.Persistent, "old"), readOnly,
		node("/app/j", api.Persistent, "same"),
	}
	var out strings.Builder
	for _, flags := range []string{"--dry-run", "--dry-run --keep-existing", "--dry-run -o jsonl"} {
		out.WriteString(member.run(t, "import "+file+" "+flags, []any{there, missing, missing}))
	}
	out.WriteString(member.run(t, "import "+file+" --yes", []any{there, missing, missing, edited}))
	// Items that somebody else has changed are left out. Another refusal ends the import.
	other := changed
	other.Name = &api.Name{Path: "/app/i"}
	out.WriteString(member.run(t, "import "+file+" --yes", []any{there, missing, missing, other, edited}))
	out.WriteString(member.run(t, "import "+file+" --yes", []any{there, missing, missing, api.Problem{Error: "you may not change it", Code: "no-auth", Name: other.Name}}))
	// With --delete, items that the file does not have are removed, unless they belong to clients or cannot be read.
	whole, _, _ := strings.Cut(text.String(), `{"name":"/app/a"`)
	whole = strings.TrimSuffix(whole, "}\n") + `,"last":true}`
	if err := os.WriteFile(file, []byte(whole), 0o600); err != nil {
		t.Fatal(err)
	}
	more := lines{
		node("/app", api.Persistent, ""), node("/app/a", api.Persistent, ""), with(node("/app/b", api.Persistent, ""), func(it *api.Item) { it.Denied = true }), node("/app/c", api.Ephemeral, ""), node("/app/d", api.Implicit, ""),
		node("/app/d/e", api.Persistent, ""),
	}
	out.WriteString(member.run(t, "import "+file+" --delete --yes", []any{more, edited}))
	goldenfile.Compare(t, "testdata/import.txt", strings.ReplaceAll(out.String(), file, "FILE"), "Read it as a user who has typed the command.")
}
