package tool

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// lineReader runs a command that does not end by itself, and returns its lines as they arrive.
func lineReader(t *testing.T, endpoint string, args ...string) (next func() string) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	in, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		err := streams{out: out}.okapi(ctx, endpoint, args...)
		out.CloseWithError(err)
		ended <- err
	}()
	t.Cleanup(func() {
		interrupt()
		in.Close()
		var status exitError
		if err := <-ended; err != nil && (!errors.As(err, &status) || status.status != statusInterrupted) {
			t.Errorf("%q ended with %v", args, err)
		}
	})
	lines := bufio.NewScanner(in)
	return func() string {
		if !lines.Scan() {
			t.Fatalf("%q printed nothing more: %v", args, lines.Err())
		}
		return lines.Text()
	}
}

// TestWatch follows the changes of a member since a revision: old ones, and new ones as they are made.
func TestWatch(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	putKeys(t, endpoint, "/zk/app=1", "/zk/other=1", "foo=0")
	below := lineReader(t, endpoint, "watch", "/app", "-r", "--from", "2")
	if got := below(); !strings.Contains(got, "  create  /app  ") || !strings.HasSuffix(got, "  1") {
		t.Errorf("it printed %q", got)
	}
	keys := lineReader(t, endpoint, "watch", "key:", "-r", "--from", "1", "--exec", `echo "$OKAPI_NAME $OKAPI_WHAT $(cat)"`)
	if got, want := keys(), "key:foo create 0"; got != want {
		t.Errorf("the command printed %q, want %q", got, want)
	}
	putKeys(t, endpoint, "/zk/apple=no", "/zk/app/deep/er=red \x1b[31m", "foo=2")
	for _, want := range []string{"/app/deep", "/app/deep/er"} {
		if got := below(); !strings.Contains(got+"  ", "  create  "+want+"  ") || strings.Contains(got, "\x1b") {
			t.Errorf("it printed %q, want the creation of %s", got, want)
		}
	}
	if got, want := keys(), "key:foo set 2"; got != want {
		t.Errorf("the command printed %q, want %q", got, want)
	}
}

// TestWatchGoesOn: if the member goes away, watch asks again for the changes after the last one. It ends when a member
// refuses.
func TestWatchGoesOn(t *testing.T) {
	refusal := func(code string) lines { return lines{api.Problem{Error: "it says " + code, Code: code}} }
	value := api.ValueOf([]byte("v\x1b\n"))
	news := lines{
		api.Change{Number: 7, Name: api.Name{Path: "/a"}, What: api.Set, By: "ann\n", Item: &api.Item{Value: value}},
		api.Change{Number: 8, Name: api.Name{Path: "/a"}, What: api.Access, Item: &api.Item{Value: value}}, api.Change{Number: 9, Name: api.Name{Path: "/a"}, What: api.Delete},
	}
	for _, c := range []struct {
		from    string
		answers []lines
		asked   []string
		out     string
		errs    string
	}{
		{"5", []lines{news, refusal("timeout"), refusal("compacted")}, []string{"name=%2Fa&recursive=false&rev=4", "name=%2Fa&newer=9&recursive=false", "name=%2Fa&newer=9&recursive=false"},
			"                     set     /a  by \"ann\\n\"  \"v\\x1b\"\n                     access  /a\n                     delete  /a\n", ""},
		{"1", []lines{{}, refusal("compacted")}, []string{"name=%2Fa&recursive=false&rev=1", "name=%2Fa&recursive=false&rev=1"}, "", "The member has gone, and another one is asked. Changes of this moment may be missing.\n"},
		{"10m", []lines{refusal("compacted")}, []string{"at=10m&name=%2Fa&recursive=false"}, "", ""},
		{"", []lines{refusal("compacted")}, []string{"name=%2Fa&recursive=false"}, "", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out, errs strings.Builder
			var asked []string
			s := &session{format: formatTable, out: &out, errs: &errs}
			s.UseHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/version" {
					return
				}
				for _, one := range c.answers[len(asked)] {
					_ = json.NewEncoder(w).Encode(one) // The output shows a missing part.
				}
				asked = append(asked, r.URL.RawQuery)
			}))
			w, begun := watchRun{from: c.from, session: s, out: s.list()}, time.Now()
			err := w.run(t.Context(), api.Name{Path: "/a"})
			if err == nil || err.Error() != "it says compacted" || !slices.Equal(asked, c.asked) || out.String() != c.out || errs.String() != c.errs || time.Since(begun) != time.Duration(len(asked)-1)*nextMemberDelay {
				t.Errorf("from %q: %v after %v; asked %q, want %q\n%q, want\n%q; %q, want %q", c.from, err, time.Since(begun), asked, c.asked, &out, c.out, &errs, c.errs)
			}
		})
	}
}

// TestWatchRunsCommand: the command gets the change in its environment, and the value as its input. If it fails, watch
// says so and goes on.
func TestWatchRunsCommand(t *testing.T) {
	var out, errs strings.Builder
	w := watchRun{command: `echo "$OKAPI_NAME $OKAPI_WHAT $OKAPI_REVISION $OKAPI_BY $(cat)"; exit 3`, session: &session{out: &out, errs: &errs}}
	if err := w.tell(t.Context(), &api.Change{Number: 7, Name: api.Name{Key: "a"}, What: api.Set, Revision: 5, By: "ann", Item: &api.Item{Value: api.ValueOf([]byte("v"))}}); err != nil {
		t.Error(err)
	}
	if want := "The command has failed for change 7 of key:a: exit status 3\n"; out.String() != "key:a set 5 ann v\n" || errs.String() != want {
		t.Errorf("the command prints %q; watch says %q, want %q", &out, &errs, want)
	}
}
