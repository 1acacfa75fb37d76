package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// withEdits returns a store whose members all support edits.
func withEdits(t *testing.T) *store {
	s := withItems(t)
	s.must(t, command.Caller{}, &command.SetLevel{Level: command.LevelEdits})
	return s
}

// TestEdit: a client reads an item, changes it and sends it back with its tag. If another client was faster, it gets an
// error.
func TestEdit(t *testing.T) {
	s := withEdits(t)
	for _, name := range []string{"/app/a", "key:foo"} {
		_, body := s.get(t, "item?name="+name)
		it := decoded[api.Item](t, body)[0]
		edit := `{"items":[{"name":"` + name + `","if":"` + it.Tag + `","value":"mine"}]}`
		if status, body := s.send(t, "POST", "edit", edit); status != http.StatusOK || !strings.HasPrefix(body, `{"revision":`) {
			t.Errorf("%s: status %d, %s", edit, status, body)
		}
		if status, body := s.send(t, "POST", "edit", edit); status != http.StatusConflict || !strings.Contains(body, `"code":"changed","name":"`+name+`"`) {
			t.Errorf("%s again: status %d, %s", edit, status, body)
		}
		if _, body := s.get(t, "item?name="+name); decoded[api.Item](t, body)[0].Tag == it.Tag {
			t.Errorf("%s: the tag is still %s", name, it.Tag)
		}
	}
}

// TestTagOfAccessList: the tag of a znode no longer fits when its access list has changed.
func TestTagOfAccessList(t *testing.T) {
	s := withEdits(t)
	tag := func() string {
		_, body := s.get(t, "item?name=/b")
		return decoded[api.Item](t, body)[0].Tag
	}
	before := tag()
	s.must(t, nobody, &command.SetACL{Path: "/b", ACL: []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}, Version: command.AnyVersion})
	for _, c := range []struct {
		tag  string
		want int
	}{{before, http.StatusConflict}, {tag(), http.StatusOK}} {
		if status, body := s.send(t, "POST", "edit", `{"items":[{"name":"/b","if":"`+c.tag+`","value":"mine"}]}`); status != c.want {
			t.Errorf("with the tag %s: status %d, %s, want %d", c.tag, status, body, c.want)
		}
	}
}

func TestEditAnswers(t *testing.T) {
	s := withEdits(t)
	s.must(t, command.Caller{}, &command.Create{Path: "/ro", ACL: []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}, TTL: command.NoTTL})
	many := strings.Repeat(`{"name":"key:x"},`, EditItemsMax) + `{"name":"key:x"}`
	for _, c := range []struct {
		items  string
		status int
		want   string
	}{
		{`{"name":"/new","kind":"ttl","ttl_ms":5000,"acl":[{"perms":"cdrwa","scheme":"world","id":"anyone"}],"value_base64":"AAE="}`, 200, `{"revision":`},
		{`{"name":"key:x","kind":"key","value":"1"}`, 200, `{"revision":`},
		{`{"name":"/app","if":"missing"},{"name":"/app/b","if":"absent","value":""},{"name":"/b","remove":true}`, 200, `{"revision":`},
		{`{"name":"/app/b","if":"absent"}`, 409, `"/app/b exists already","code":"changed"`},
		{`{"name":"/gone","if":"present"}`, 404, `"/gone does not exist"`},
		{`{"name":"key:gone","keep_value":true,"drop_lease":true}`, 404, `"key:gone does not exist"`},
		{`{"name":"/x/y"}`, 404, `"the parent of /x/y does not exist"`},
		{`{"name":"/app","remove":true}`, 409, `"/app has children: remove them too"`},
		{`{"name":"/ro"}`, 403, `"you may not change /ro"`},
		{`{"name":"/zookeeper/x"}`, 400, `"/zookeeper/x cannot be edited: node is reserved"`},
		{`{"name":"/x","acl":[{"perms":"cx"}]}`, 400, `/x: permissions \"cx\": want some of the letters cdrwa`},
		{`{"name":"/x","if":"1f"}`, 400, `/x: if \"1f\": want absent, present, missing, or the tag`},
		{`{"name":"/x","kind":"ephemeral"}`, 400, `want persistent, container or ttl`},
		{`{"name":"key:x","kind":"ttl"}`, 400, `a key has no kind`},
		{`{"name":"/x","keep_value":true,"value":"2"}`, 400, `/x: keep_value and a new value exclude each other`},
		{`{"name":"key:x","ttl_ms":5}`, 400, `a key has no kind`},
		{`{"name":"key:x","acl":[{"perms":"r"}]}`, 400, `a key has no kind`},
		{`{"name":"key:x","if":"1f"}`, 400, `key:x: if \"1f\": want absent, present, missing, or the tag`},
		{`{"name":"/x","if":"1f.x"}`, 400, `want absent, present, missing, or the tag`},
		{`{"name":"key:x","colour":"red"}`, 400, `unknown field`},
		{`{"name":"/x"},{"name":"/x","value":"2"}`, 400, `/x: the request names it twice`},
		{"", 400, `has no items`},
		{many, 400, `do it in several`},
		{`{"name":"key:x","value":"` + strings.Repeat("x", 5<<20) + `"}`, 400, `request body too large`},
	} {
		if status, body := s.send(t, "POST", "edit", `{"items":[`+c.items+`]}`); status != c.status || !strings.Contains(body, c.want) {
			t.Errorf("%.99s: status %d, %s, want %d, %s", c.items, status, body, c.status, c.want)
		}
	}
	if _, body := s.get(t, "item?name=/new"); !strings.Contains(body, `"kind":"ttl","value":"\u0000\u0001"`) || !strings.Contains(body, `"ttl_ms":5000,"acl":[{"perms":"cdrwa",`) {
		t.Errorf("/new is %s", body)
	}
}

// TestEditWithOldMembers: an edit is refused while there are members that do not support it.
func TestEditWithOldMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withItems(t)
		if status, body := s.send(t, "POST", "edit", `{"items":[{"name":"key:foo"}]}`); status != http.StatusConflict || !strings.Contains(body, fmt.Sprint("needs feature level ", command.LevelEdits)) {
			t.Errorf("status %d, %s", status, body)
		}
	})
}

// silent is a store that does not return the outcome of a command.
type silent struct {
	*store
	err error
}

func (s silent) Propose(context.Context, command.Caller, command.Command) (state.Result, error) {
	return state.Result{}, s.err
}

// TestEditWithoutResult: the answer says as much about the outcome of an edit as is known.
func TestEditWithoutResult(t *testing.T) {
	s := withEdits(t)
	for outcome, want := range map[command.Outcome]string{
		command.Unknown: "may or may not", command.TimedOut: "may or may not", command.NotDone: "nothing was changed", command.NoLeader: "nothing was changed", command.TooLarge: "do it in several", command.DiskFull: "disks",
	} {
		d := handlers{data: silent{s, outcome}}
		_, r := d.carryOut(t.Context(), nobody, &command.Edit{})
		if text, _ := json.Marshal(r.problem); !strings.Contains(string(text), want) || r.status < 400 {
			t.Errorf("%s: %d %s, want %q", outcome, r.status, text, want)
		}
	}
}

func TestEditAtRejectedEtcd(t *testing.T) {
	d := handlers{data: silent{withEdits(t), errors.Join(command.NoLeader, ErrEtcdRejected)}}
	_, r := d.carryOut(t.Context(), nobody, &command.Edit{})
	if r.status != 503 || r.problem.Code != "not-done" || !strings.HasSuffix(r.problem.Error, ErrEtcdRejected.Error()) {
		t.Errorf("got %d %+v, want 503, not-done, and no advice after the verdict", r.status, r.problem)
	}
}

func TestMixedEditWhileFollowingAnEtcd(t *testing.T) {
	s := newStore(t)
	s.must(t, itself, &command.SetLevel{Level: command.LevelNewest})
	s.must(t, itself, &command.FollowEtcd{Phase: command.Copying, Term: 1})
	s.must(t, itself, &command.ReplayKeys{Revision: 1, Term: 1})
	s.must(t, itself, &command.FollowEtcd{Phase: command.Following, Term: 1})
	status, body := s.send(t, "POST", "edit", `{"items":[{"name":"key:z"},{"name":"/z"}]}`)
	if want := "edit keys and znodes in separate requests"; status != 409 || !strings.Contains(body, want) {
		t.Errorf("got %d %s, want 409 and %q", status, body, want)
	}
}

// TestEditTakesLittleMemory: a request of a few megabytes must not take hundreds of them before it is refused.
func TestEditTakesLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		many, value := strings.Repeat(",{}", 1_000_000), strings.Repeat(`,\"`, 400_000)
		for body, want := range map[string]string{
			`{"items":[{"name":"/a"}` + many + `]}`:                "parts",
			`{"items":[1` + strings.Repeat(",1", 2_000_000) + `]}`: "parts",
			`{"items":[{"name":"/a","acl":[{}` + many + `]}]}`:     "parts",
			`{"items":[{"name":"/a","value":"` + value + `"}]}`:    "old-members", // It was parsed and then refused.
		} {
			if _, answer := s.send(t, "POST", "edit", body); !strings.Contains(answer, want) {
				t.Errorf("%.50s…: %s, want %q", body, answer, want)
			}
		}
	})
}
