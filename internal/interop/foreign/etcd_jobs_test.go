package foreign

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// job runs a job, and returns its last line and what it has left out.
func (e *etcd) job(t *testing.T, kind string, j api.Job) (last api.Progress, left string) {
	t.Helper()
	return runJob(t, admin.Foreign{ForeignData: e, History: e}, kind, j)
}

// runJob runs a job, and returns its last line and what it has left out.
func runJob(t *testing.T, at admin.Foreign, kind string, j api.Job) (last api.Progress, left string) {
	t.Helper()
	body, _ := json.Marshal(j)
	answer := httptest.NewRecorder()
	admin.NewForeign(at).ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), "POST", "/okapi/v1/"+kind, bytes.NewReader(body)))
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		var line struct {
			api.JobLine
			api.Problem
		}
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			t.Fatalf("%s: %v", lines.Text(), err)
		}
		if line.Error != "" {
			return last, line.Error
		}
		if line.Left != nil {
			left += fmt.Sprintf("%v: %s\n", line.Left.Name, line.Left.Why)
		}
		if line.Progress != nil {
			last = *line.Progress
		}
	}
	return last, left
}

// TestEtcdJobs: copies, moves, removals and restores take as many steps as they need, and others see no part of a small
// one.
func TestEtcdJobs(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	var many []string
	for i := range 300 {
		many = append(many, fmt.Sprintf("a/%03d", i))
	}
	e.put(t, append(many, "a", "b/x", "b/y", "a-b")...)
	keys := func(below string) int {
		return len(strings.Fields(e.names(t, admin.Walk{Scope: state.Scope{Below: below, Self: true}})))
	}
	name := func(key string) api.Name { return api.Name{Key: key} }

	if last, left := e.job(t, "copy", api.Job{Name: name("a"), To: name("c"), Recursive: true}); last.Created != 301 || last.Steps < 2 || !last.Done || left != "" || keys("c") != 301 {
		t.Errorf("copy: %+v %s, and %d keys", last, left, keys("c"))
	}
	if _, left := e.job(t, "copy", api.Job{Name: name("a"), To: name("b"), Recursive: true}); left != "key:b exists already: name a place that is free" {
		t.Errorf("copy to a place that is taken: %s", left)
	}
	if last, left := e.job(t, "move", api.Job{Name: name("b"), To: name("d")}); last.Created != 2 || last.Removed != 2 || last.Steps != 1 || left != "" || keys("b") != 0 || keys("d") != 2 {
		t.Errorf("small move: %+v %s", last, left)
	}
	if last, left := e.job(t, "move", api.Job{Name: name("c"), To: name("e")}); last.Created != 301 || last.Removed != 301 || left != "" || keys("c") != 0 || keys("e") != 301 {
		t.Errorf("large move: %+v %s, and %d keys", last, left, keys("e"))
	}
	removed, left := e.job(t, "remove", api.Job{Name: name("a"), Recursive: true})
	if removed.Removed != 301 || left != "" || keys("a") != 0 || keys("a-b") != 1 {
		t.Errorf("remove: %+v %s", removed, left)
	}
	if last, left := e.job(t, "restore", api.Job{Name: name("a"), Recursive: true, Moment: api.Moment{Before: removed.From}}); last.Created != 301 || left != "" || keys("a") != 301 {
		t.Errorf("restore: %+v %s", last, left)
	}
	if _, left := e.job(t, "remove", api.Job{Name: name("none"), Recursive: true}); left != "key:none does not exist" {
		t.Errorf("remove nothing: %s", left)
	}
}

// TestEtcdMoveGoesOn: a move that was interrupted goes on, and leaves what somebody has changed.
func TestEtcdMoveGoesOn(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a/1", "a/2", "a/3", "a/4")
	revision, err := e.Revision(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, left := e.job(t, "copy", api.Job{Name: api.Name{Key: "a"}, To: api.Name{Key: "b"}, Recursive: true}); left != "" {
		t.Fatal(left)
	}
	e.put(t, "a/5", "a/2") // a/5 is new. a/2 has the same value, but somebody has written it since the move began.
	if _, err := e.Edit(t.Context(), edit(api.Name{Key: "b/3"}, "other")); err != nil {
		t.Fatal(err)
	}
	last, left := e.job(t, "move", api.Job{Name: api.Name{Key: "a"}, To: api.Name{Key: "b"}, Moment: api.Moment{Before: uint64(revision) + 1}})
	const changed = ": somebody else has changed it meanwhile\n"
	if last.Removed != 2 || left != "key:b/3: somebody else has changed it, or its original, since the first run\nkey:a/2"+changed {
		t.Errorf("got %+v\n%s", last, left)
	}
	if got := e.names(t, admin.Walk{}); got != "a/2 a/3 a/5 b/1 b/2 b/3 b/4" {
		t.Errorf("there is %s", got)
	}
}

// TestEtcdHistory: an etcd knows the changes since its last compaction.
func TestEtcdHistory(t *testing.T) {
	t.Parallel()
	e := openEtcd(t)
	e.put(t, "a", "a/1", "a", "b", "a-b")
	if _, err := e.Edit(t.Context(), edit(api.Name{Key: "a"}, "")); err != nil {
		t.Fatal(err)
	}
	changes := func(what state.Subtree, before int64) (all string) {
		if err := e.Changes(t.Context(), what, before, func(c *state.ItemChange) bool {
			all += fmt.Sprintf("%s %d %d, ", c.Name, c.Revision, c.Kind)
			return true
		}); err != nil {
			t.Error(err)
		}
		return all
	}
	for _, c := range []struct {
		what   state.Subtree
		before int64
		want   string
	}{
		{state.Subtree{Name: "a"}, 0, "a 7 2, a 4 2, a 2 1, "},
		{state.Subtree{Name: "a", Deep: true}, 7, "a 4 2, a/1 3 1, a 2 1, "},
	} {
		if got := changes(c.what, c.before); got != c.want {
			t.Errorf("%+v before %d: %s, want %s", c.what, c.before, got, c.want)
		}
	}
	e.compact(t, 5)
	if got := changes(state.Subtree{Name: "a", Deep: true}, 0); got != "a 7 2, " {
		t.Errorf("after a compaction: %s", got)
	}
	if got := changes(state.Subtree{Name: "a/1"}, 0); got != "a/1 3 1, " {
		t.Errorf("a key that has not changed since: %s", got)
	}
}
