package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// user returns an etcd user with an address.
func user(name string) command.Caller {
	return command.Caller{Protocol: command.Etcd, User: name, Identities: []command.Identity{{Scheme: "ip", ID: "10.0.0.7"}}}
}

// withPast returns a store with a history that has times and users. There is a write every ten seconds.
func withPast(t *testing.T) *store {
	s := newStore(t)
	s.must(t, command.Caller{}, &command.SetLevel{Level: command.LevelEdits})
	put := func(key, value string) *command.Put { return &command.Put{Key: key, Value: []byte(value)} }
	for _, step := range []struct {
		by string
		do command.Command
	}{
		{"ann", put("/zk/app/a", "1")},
		{"bob", put("foo", "1")},
		{"ann", &command.Txn{Success: []command.Command{put("/zk/app/a", "2"), put("foo", "2"), put("/zk/app/b", "2"), put("foo/bar", "2")}}},
		{"bob", &command.DeleteRange{Key: "/zk/app/", End: "/zk/app0"}},
		{"ann", put("foo", "3")},
	} {
		s.now += 10_000
		s.must(t, user(step.by), step.do)
	}
	return s
}

// told returns a short text for a change: what was done to which item, the new value, the user, the time, and the step
// of withPast.
func told(c *api.Change) string {
	value := ""
	if c.Item != nil && c.Item.Text != nil {
		value = "=" + *c.Item.Text
	}
	by, _, _ := strings.Cut(c.By, " from ")
	return fmt.Sprintf("%s %v%s %s %d", c.What, c.Name, value, by, (c.Time.UnixMilli()-1_700_000_000_000)/10_000)
}

func TestLog(t *testing.T) {
	s := withPast(t)
	for _, c := range []struct{ query, want string }{
		{"name=/app/a", "delete /app/a bob 4, set /app/a=2 ann 3, create /app/a=1 ann 1"},
		{"name=/app", "delete /app bob 4, create /app= ann 1"},
		{"name=/app&recursive=true", "delete /app bob 4, delete /app/a bob 4, delete /app/b bob 4, create /app/b=2 ann 3, set /app/a=2 ann 3, create /app/a=1 ann 1, create /app= ann 1"},
		{"name=key:foo", "set key:foo=3 ann 5, set key:foo=2 ann 3, create key:foo=1 bob 2"},
		{"name=key:foo&recursive=true", "set key:foo=3 ann 5, create key:foo/bar=2 ann 3, set key:foo=2 ann 3, create key:foo=1 bob 2"},
		{"name=key:foo&at=" + time.UnixMilli(s.now-25_000).UTC().Format(time.RFC3339), "create key:foo=1 bob 2"},
	} {
		var all []string
		for next := ""; ; { // This takes several lists, with two changes each.
			_, body := s.get(t, "log?limit=2&"+c.query+next)
			page := decoded[api.Change](t, body)
			for i := range page {
				all = append(all, told(&page[i]))
				next = fmt.Sprint("&older=", page[i].Number)
			}
			if len(page) < 2 {
				break
			}
		}
		if got := strings.Join(all, ", "); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.query, got, c.want)
		}
	}
	if status, body := s.get(t, "log?name=/none"); status != http.StatusNotFound {
		t.Errorf("of what never was: %d %s", status, body)
	}
}

// TestLogAuthors: the author of what okapi does by itself is not shown like a user with the name okapi.
func TestLogAuthors(t *testing.T) {
	s := withPast(t)
	local := command.Caller{Protocol: command.Etcd, User: "okapi"} // a client of a unix socket
	s.must(t, user("okapi"), &command.Put{Key: "mine", Value: []byte("1")})
	s.must(t, local, &command.Put{Key: "mine", Value: []byte("2")})
	s.must(t, command.Caller{}, &command.Put{Key: "mine", Value: []byte("3")})
	_, body := s.get(t, "log?name=key:mine")
	var got []string
	for _, c := range decoded[api.Change](t, body) {
		got = append(got, c.By)
	}
	if want := []string{"okapi or a local user", "okapi or a local user", "okapi from 10.0.0.7"}; !slices.Equal(got, want) {
		t.Errorf("the log names %q, want %q", got, want)
	}
	if _, item := s.get(t, "item?name=key:mine"); !strings.Contains(item, `"by":"okapi or a local user"`) {
		t.Errorf("the author is missing in %s", item)
	}
}

// TestBefore: the state right before a command is the state before all of its changes. It does not matter which of them
// is given, or whether it is about znodes or keys.
func TestBefore(t *testing.T) {
	s := withPast(t)
	_, body := s.get(t, "log?name=/app&recursive=true")
	_, keys := s.get(t, "log?name=key:foo&recursive=true")
	txn := 0
	for _, c := range append(decoded[api.Change](t, body), decoded[api.Change](t, keys)...) {
		if !strings.HasSuffix(told(&c), "ann 3") {
			continue
		}
		txn++
		for _, name := range []string{"/app/a", "key:foo"} {
			if _, item := s.get(t, fmt.Sprintf("item?name=%s&before=%d", name, c.Number)); !strings.Contains(item, `"value":"1"`) {
				t.Errorf("%s before %s: %s", name, told(&c), item)
			}
		}
	}
	if txn != 4 {
		t.Errorf("the txn made %d changes, want 4", txn)
	}
}

// TestMomentForgotten: a moment that is too old is refused. The error says how far the history goes back.
func TestMomentForgotten(t *testing.T) {
	s := withPast(t)
	revision := s.machine.View().Revision()
	s.must(t, nobody, &command.Compact{Revision: revision - 1})
	for query, want := range map[string]string{
		"name=key:foo&at=2023-11-14T22:13:41Z": "the history of key:foo goes back to 2023-11-14 22:13:50 UTC",
		"name=key:foo&before=1":                "the history of key:foo goes back to",
		"name=key:foo&before=1&rev=3":          "want one of rev, at and before",
		"name=key:foo&at=tomorrow":             `time \"tomorrow\": want one such as 10m`,
		"name=/app&at=2023-11-14":              "/app does not exist", // The cluster is younger than that.
		"name=key:foo&at=2999-01-01":           "it has not come yet",
	} {
		if _, body := s.get(t, "item?"+query); !strings.Contains(body, want) {
			t.Errorf("%s: %s, want %s", query, body, want)
		}
	}
	for query, want := range map[string]string{
		"items?name=key:foo&rev=2": "the history of key:foo goes back to", "log?name=key:foo&rev=2": "the history of key:foo goes back to", "diff?name=key:foo&from=2": "the history of key:foo goes back to",
	} {
		if status, body := s.get(t, query); status != http.StatusGone || !strings.Contains(body, want) {
			t.Errorf("%s: status %d, %s, want %s", query, status, body, want)
		}
	}
	if text := historyStart(state.Browse(s.machine.View(), new(command.Caller)), api.Name{Path: "/app"}); !strings.Contains(text, "--tree-history says") {
		t.Errorf("the history of a znode: %s", text)
	}
}

// TestBeforeCompactedEdit: the znodes' history is long enough, so the error must not blame --tree-history.
func TestBeforeCompactedEdit(t *testing.T) {
	s := withPast(t)
	s.must(t, command.Caller{}, &command.Edit{Items: []command.EditItem{
		{Node: true, Name: "/", Data: []byte("2")},
		{Name: "k", Data: []byte("2")},
		{Node: true, Name: "/a", Data: []byte("2")},
	}})
	last := s.machine.View().Seq()
	s.must(t, command.Caller{}, &command.Compact{Revision: s.machine.View().Revision()})
	status, body := s.get(t, fmt.Sprint("item?name=/&before=", last))
	if status != http.StatusGone || !strings.Contains(body, "part of an edit") {
		t.Errorf("status %d, %s, want an error that names the edit", status, body)
	}
}

// TestLogFilter: the log has only the changes of a time and of an author. The list ends at the first older change, even
// if nothing else has changed below the name.
func TestLogFilter(t *testing.T) {
	s := withPast(t) // bob's last change was at step 4, and ann's at step 5
	at := func(step int64) string {
		return url.QueryEscape(time.UnixMilli(1_700_000_000_000 + step*10_000).UTC().Format(time.RFC3339))
	}
	for _, c := range []struct{ query, want string }{
		{"name=key:foo&since=" + at(3), "set key:foo=3 ann 5, set key:foo=2 ann 3"},
		{"name=key:foo&recursive=true&since=" + at(4), "set key:foo=3 ann 5"},
		{"name=key:foo&since=" + at(2) + "&until=" + at(3), "set key:foo=2 ann 3, create key:foo=1 bob 2"},
		{"name=key:foo&since=" + at(6), ""},
		{"name=/app&recursive=true&since=" + at(5), ""},
		{"name=/app&until=" + at(1), "create /app= ann 1"},
		{"name=key:foo&by=bob", "create key:foo=1 bob 2"},
		{"name=key:foo&by=bob&limit=1", "create key:foo=1 bob 2"},
		{"name=key:foo&by=10.0.0.7&since=" + at(5), "set key:foo=3 ann 5"},
		{"name=key:foo&by=ann+from+10.0.0.7&since=" + at(5), "set key:foo=3 ann 5"},
		{"name=key:foo&by=an", ""},
	} {
		status, body := s.get(t, "log?"+c.query)
		var all []string
		for _, change := range decoded[api.Change](t, body) {
			all = append(all, told(&change))
		}
		if got := strings.Join(all, ", "); status != http.StatusOK || got != c.want {
			t.Errorf("%s: status %d\n got %s\nwant %s", c.query, status, got, c.want)
		}
	}
	if status, body := s.get(t, "log?name=/app&since=soon"); status != http.StatusBadRequest || !strings.Contains(body, `since: time \"soon\"`) {
		t.Errorf("since=soon: status %d, %s", status, body)
	}
}
