package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// shaky is a store whose first commands have no known outcome. Some of them are done, and others are lost.
type shaky struct {
	*store
	fails []command.Outcome
}

func (s *shaky) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	if len(s.fails) == 0 {
		return s.store.Propose(ctx, caller, c)
	}
	why := s.fails[0]
	if s.fails = s.fails[1:]; why == command.Unknown {
		_, _ = s.store.Propose(ctx, caller, c)
	}
	return state.Result{}, why
}

// outcomeOf returns the last line of a job. It also returns all other lines, except the progress, as short texts.
func outcomeOf(t *testing.T, body string) (last api.Progress, told string) {
	t.Helper()
	var all []string
	for _, l := range decoded[api.JobLine](t, body) {
		switch {
		case l.Progress != nil:
			last = *l.Progress
		case l.Change != nil:
			all = append(all, l.Change.What+" "+l.Change.Name.String())
		case l.Left != nil:
			all = append(all, "left "+l.Left.Name.String()+": "+l.Left.Why)
		default:
			t.Errorf("an empty line in\n%s", body)
		}
	}
	if !last.Done {
		t.Errorf("it does not end:\n%s", body)
	}
	return last, strings.Join(all, "; ")
}

// names lists what is below an item.
func (s *store) names(t *testing.T, name string) string {
	t.Helper()
	_, body := s.get(t, "items?name="+name)
	var all []string
	for _, it := range decoded[api.Item](t, body) {
		all = append(all, it.Name.String())
	}
	return strings.Join(all, " ")
}

func TestJobs(t *testing.T) {
	s := withEdits(t)
	before := s.names(t, "/app")
	status, body := s.send(t, "POST", "remove", `{"name":"/app","recursive":true,"dry_run":true}`)
	last, told := outcomeOf(t, body)
	if want := "delete /app/a-b; delete /app/a/deep/er; delete /app/a/deep; delete /app/a; delete /app"; status != http.StatusOK || told != want || last.Removed != 5 || s.names(t, "/app") != before {
		t.Errorf("a dry run says %d %s, %+v; want %s", status, told, last, want)
	}
	_, body = s.send(t, "POST", "remove", `{"name":"/app","recursive":true}`)
	if last, told := outcomeOf(t, body); last.Removed != 5 || last.Total != 5 || last.Steps != 1 || told != "" || strings.Contains(s.names(t, "/"), "/app") {
		t.Errorf("removed %+v %s", last, told)
	}
	_, body = s.send(t, "POST", "restore", `{"name":"/app","recursive":true,"rev":10}`)
	restored, told := outcomeOf(t, body)
	if restored.Created != 5 || restored.Steps != 1 || told != "" || s.names(t, "/app") != before {
		t.Errorf("restored %+v %s: %s, want %s", restored, told, s.names(t, "/app"), before)
	}
	_, body = s.send(t, "POST", "restore", fmt.Sprintf(`{"name":"/app","recursive":true,"before":%d}`, restored.From))
	if last, _ := outcomeOf(t, body); last.Created+last.Changed+last.Removed != 0 || last.From != restored.From {
		t.Errorf("restored again %+v, after %+v", last, restored)
	}
	s.now += 60_000
	s.must(t, nobody, &command.Put{Key: "/zk/app/a", Value: []byte("wrong")})
	_, body = s.send(t, "POST", "restore", fmt.Sprintf(`{"name":"/app","recursive":true,"at":%q}`, time.UnixMilli(s.now-1000).UTC().Format(time.RFC3339)))
	if last, told := outcomeOf(t, body); last.Changed != 1 || told != "" {
		t.Errorf("restored by time %+v %s", last, told)
	}
	_, body = s.send(t, "POST", "copy", `{"name":"key:/registry/","to":"key:/other","recursive":true}`)
	if outcomeOf(t, body); s.names(t, "key:/other") != "key:/other/pods/x key:/other/pods/y key:/other/z" {
		t.Errorf("copied to %s", s.names(t, "key:/other"))
	}
	_, body = s.send(t, "POST", "move", `{"name":"/app","to":"/b/app"}`)
	if last, _ := outcomeOf(t, body); last.Created != 5 || last.Removed != 5 || last.Steps != 1 || s.names(t, "/b/app") != strings.ReplaceAll(before, "/app", "/b/app") {
		t.Errorf("moved %+v: %s", last, s.names(t, "/"))
	}
}

// TestJobAsOf: with the as_of of its dry run, a job leaves what was created since.
func TestJobAsOf(t *testing.T) {
	s := withEdits(t)
	_, body := s.send(t, "POST", "remove", `{"name":"/app","recursive":true,"dry_run":true}`)
	plan, _ := outcomeOf(t, body)
	s.must(t, nobody, &command.Put{Key: "/zk/app/new"})
	_, body = s.send(t, "POST", "remove", fmt.Sprintf(`{"name":"/app","recursive":true,"as_of":%d}`, plan.AsOf))
	removal, told := outcomeOf(t, body)
	if removal.Removed != 4 || s.names(t, "/app") != "/app/new" {
		t.Fatalf("removed %+v %s, and there are %s", removal, told, s.names(t, "/app"))
	}

	restore := fmt.Sprintf(`{"name":"/app","recursive":true,"before":%d`, removal.From)
	_, body = s.send(t, "POST", "restore", restore+`,"dry_run":true}`)
	plan, _ = outcomeOf(t, body)
	s.must(t, nobody, &command.Put{Key: "/zk/app/newer"})
	_, body = s.send(t, "POST", "restore", fmt.Sprintf(`%s,"as_of":%d}`, restore, plan.AsOf))
	if last, told := outcomeOf(t, body); last.Created != 4 || last.Removed != 0 || !strings.Contains(s.names(t, "/app"), "/app/newer") {
		t.Errorf("restored %+v %s, and there are %s", last, told, s.names(t, "/app"))
	}
	for route, request := range map[string]string{
		"restore": restore + `,"as_of":1}`, "remove": `{"name":"/app","as_of":99999}`, "move": `{"name":"/app","to":"/c","as_of":1}`,
	} {
		if status, body := s.send(t, "POST", route, request); status != http.StatusBadRequest {
			t.Errorf("%s %s: %d %s, want 400", route, request, status, body)
		}
	}
}

// TestJobGoesOn: after a change of leader, a job continues, whether or not its last step was done.
func TestJobGoesOn(t *testing.T) {
	s := &shaky{store: withEdits(t), fails: []command.Outcome{command.NotDone, command.Unknown, command.TooLarge, command.TimedOut}}
	_, body := sendTo(t, s, "POST", "remove", `{"name":"/","recursive":true}`)
	if last, told := outcomeOf(t, body); last.Removed != 6 || told != "" || strings.Contains(s.names(t, "/"), "/app") {
		t.Errorf("removed %+v %s, and there are %s", last, told, s.names(t, "/"))
	}
}

// silenced is a store whose member loses its leader after some steps of a job.
type silenced struct {
	*store
	steps int
}

func (s *silenced) ReadIndex(ctx context.Context) error {
	if s.steps > 0 {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s *silenced) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	if s.steps--; s.steps > 0 {
		return s.store.Propose(ctx, caller, c)
	}
	<-ctx.Done()
	return state.Result{}, command.TimedOut
}

// TestJobWithoutLeaderEnds: without a leader, a job gives up after the time of a single change. If it has lost the
// leader on the way, it waits as long again, because it does not know whether its last step was done.
func TestJobWithoutLeaderEnds(t *testing.T) {
	for _, c := range []struct {
		steps int
		want  time.Duration
	}{{0, requestTimeout}, {1, 2 * requestTimeout}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, body := sendTo(t, &silenced{withEdits(t), c.steps}, "POST", "remove", `{"name":"/app","recursive":true}`)
			lines := strings.Split(strings.TrimSpace(body), "\n")
			if p := problem(t, lines[len(lines)-1]); p.Code != "timeout" || !strings.HasPrefix(p.Error, "there is no leader") || time.Since(began) != c.want {
				t.Errorf("with a leader for %d steps, it ends after %v with %s; want %v", c.steps, time.Since(began), body, c.want)
			}
		})
	}
}

// TestInterruptedCopyIsMarked: a copy that takes several steps can be told from all other items until it ends. It goes
// on with what the mark says. A copy in one step needs no mark.
func TestInterruptedCopyIsMarked(t *testing.T) {
	for _, c := range []struct{ path, from, to string }{{"copy", "/big", "/b/big"}, {"move", "/big", "/b/big"}, {"copy", "key:big", "key:new"}, {"move", "key:big/", "key:new/"}} {
		synctest.Test(t, func(t *testing.T) {
			s, big := withEdits(t), strings.Repeat("x", jobStepBytes/2)
			for _, name := range []string{"/1", "/2", "/3", "/4"} {
				s.must(t, nobody, &command.Put{Key: "/zk/big" + name, Value: []byte(big)})
				s.must(t, nobody, &command.Put{Key: "big" + name, Value: []byte(big)})
			}
			body := fmt.Sprintf(`{"name":%q,"to":%q,"recursive":true`, c.from, c.to)
			sendTo(t, &silenced{s, 2}, "POST", c.path, body+"}")
			to, _ := api.ParseName(c.to)
			mark := api.UnfinishedCopyName(to)
			_, text := s.get(t, "item?name="+mark.String())
			var it api.Item
			var found api.UnfinishedCopy
			if err := json.Unmarshal([]byte(text), &it); err != nil || it.Text == nil || json.Unmarshal([]byte(*it.Text), &found) != nil {
				t.Fatalf("%s %s: the mark is %s, %v", c.path, c.from, text, err)
			}
			if found.From.String() != c.from || found.To != to || found.Before == 0 {
				t.Errorf("%s %s: the mark has %+v", c.path, c.from, found)
			}
			if status, answer := s.send(t, "POST", "copy", fmt.Sprintf(`{"name":%q,"to":%q,"recursive":true}`, c.to, c.to+"2")); status != http.StatusConflict && !strings.Contains(answer, "is an unfinished copy") {
				t.Errorf("%s %s: a copy of the unfinished copy: %d %s", c.path, c.from, status, answer)
			}
			if c.from == "key:big" { // It goes on from the present state if the history is gone.
				s.must(t, nobody, &command.Compact{Revision: s.machine.View().Revision()})
			}
			_, answer := s.send(t, "POST", c.path, fmt.Sprintf(`%s,"before":%d}`, body, found.Before))
			if last, _ := outcomeOf(t, answer); last.Created != 2 || strings.Count(s.names(t, c.to), " ") != 3 {
				t.Errorf("%s %s goes on with %+v, and there are %s", c.path, c.from, last, s.names(t, c.to))
			}
			if status, _ := s.get(t, "item?name="+mark.String()); status != http.StatusNotFound {
				t.Errorf("%s %s has ended, and the mark is there: %d", c.path, c.from, status)
			}
		})
	}
}

// TestJobStops: a job that cannot go on says why, in its last line.
func TestJobStops(t *testing.T) {
	for outcome, want := range map[command.Outcome]string{command.DiskFull: "disk-full", command.Stopped: "not-done"} {
		s := &shaky{store: withEdits(t), fails: []command.Outcome{outcome}}
		_, body := sendTo(t, s, "POST", "remove", `{"name":"/app","recursive":true}`)
		lines := strings.Split(strings.TrimSpace(body), "\n")
		if p := problem(t, lines[len(lines)-1]); p.Code != want || len(lines) != 2 || !strings.Contains(s.names(t, "/"), "/app/a/deep/er") {
			t.Errorf("%v: %s, want a line with the progress and %s", outcome, body, want)
		}
	}
}

func TestJobRefusals(t *testing.T) {
	s := withEdits(t)
	for _, c := range []struct {
		path, body string
		status     int
		want       string
	}{
		{"restore", `{"name":"/app"}`, 400, "a restore needs the moment"},
		{"restore", `{"name":"/app","rev":99}`, 400, "there is no such revision yet"},
		{"restore", `{"name":"/app","recursive":true,"before":1}`, 410, "the cluster was empty then"},
		{"restore", `{"name":"/app","recursive":true,"before":2}`, 410, "the cluster was empty then"}, // Changes 1 and 2 are of one command.
		{"restore", `{"name":"key:foo","at":"2001-01-01"}`, 410, "UTC: choose a later moment"},
		{"restore", `{"name":"key:foo","before":1}`, 410, "the cluster was empty then"},
		{"remove", `{"name":"/gone"}`, 404, "/gone does not exist"},
		{"remove", `{"name":"/zookeeper/quota"}`, 400, "cannot be changed so"},
		{"copy", `{"name":"/app","recursive":true}`, 400, "to is missing"},
		{"copy", `{"name":"/app","to":"/zookeeper/app","recursive":true}`, 400, "cannot be changed so"},
		{"copy", `{"name":"key:foo","to":"key:/zk/new"}`, 400, "is that of a znode"},
		{"copy", `{"name":"/app","to":"key:app"}`, 400, "a znode goes to the path of a znode"},
		{"copy", `{"name":"/app","to":"/b"}`, 409, "/b exists already"},
		{"copy", `{"name":"/app","to":"/none/app"}`, 404, "/none does not exist"},
		{"move", `{"name":"/app","to":"/app/a/b"}`, 400, "cannot be moved to a place below itself"},
	} {
		if status, body := s.send(t, "POST", c.path, c.body); status != c.status || !strings.Contains(body, c.want) {
			t.Errorf("%s %s: %d %s, want %d %s", c.path, c.body, status, body, c.status, c.want)
		}
	}
}
