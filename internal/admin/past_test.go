package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// records is a snapshot in memory.
type records [][]byte

func (r *records) Record(kind uint8, data []byte) error {
	*r = append(*r, append([]byte{kind}, data...))
	return nil
}

func (r *records) Next() (kind uint8, data []byte, err error) {
	if len(*r) == 0 {
		return 0, nil, io.EOF
	}
	one := (*r)[0]
	*r = (*r)[1:]
	return one[0], one[1:], nil
}

// archived is a member that forgets, and has the past in parts as its archive would. all gets the same commands and
// forgets nothing.
type archived struct {
	*store
	t   *testing.T
	all *store

	open  *state.Machine // the newest snapshot, with the commands since
	from  state.Floors   // of that snapshot
	parts []state.View
	// opened has the end of each state that was asked for, and onOpen is called then.
	opened []uint64
	onOpen func(ctx context.Context) error
	// hasIndex says that it gives excerpts after the change indexFrom.
	hasIndex  bool
	indexFrom uint64
}

// newArchived makes a member that remembers znodes for three seconds.
func newArchived(t *testing.T, prefix string) *archived {
	t.Helper()
	a := &archived{t: t, store: &store{machine: state.New(1), now: 1_700_000_000_000}, all: &store{machine: state.New(1), now: 1_700_000_000_000}}
	for s, history := range map[*store]int64{a.store: 3000, a.all: 1 << 40} {
		s.must(t, command.Caller{}, &command.Bootstrap{Settings: command.Settings{TreePrefix: prefix, TreeHistory: history, ExtendedTypes: true}})
		s.must(t, command.Caller{}, &command.SetLevel{Level: command.LevelNewest})
	}
	a.snapshot()
	return a
}

// do applies a command of okapi itself some milliseconds later. It may be refused.
func (a *archived) do(ms int64, c command.Command) {
	a.now += ms
	a.all.now = a.now
	_, _ = a.Propose(a.t.Context(), command.Caller{}, c)
}

func (a *archived) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	_, _ = (&store{machine: a.open, index: a.index, now: a.now}).Propose(ctx, caller, c)
	if _, is := c.(*command.Compact); is {
		_, _ = a.all.Propose(ctx, caller, &command.Compact{Revision: math.MaxInt64}) // It is refused.
	} else {
		_, _ = a.all.Propose(ctx, caller, c)
	}
	r, err := a.store.Propose(ctx, caller, c)
	for a.machine.Reclaim(1000, math.MaxUint64) {
	}
	return r, err
}

// snapshot ends a part.
func (a *archived) snapshot() {
	if a.open != nil {
		a.open.Reopen(a.from)
		a.parts = append(a.parts, a.open.View())
	}
	a.open = a.loaded()
	a.from = a.open.Floors()
}

// loaded returns the machine of a snapshot that is taken now.
func (a *archived) loaded() *state.Machine {
	var r records
	err := a.machine.Export(a.machine.View(), &r)
	m, loadErr := state.Load(&r, 1)
	if err = errors.Join(err, loadErr); err != nil {
		a.t.Fatal(err)
	}
	return m
}

// forget makes the memory forget all that has happened so far, and ends a part.
func (a *archived) forget() {
	for range 3 {
		a.do(4000, &command.Put{Key: "other"})
		a.do(0, set("/other", ""))
	}
	a.do(0, &command.Compact{Revision: a.machine.View().Revision()})
	a.snapshot()
}

func (a *archived) past(ctx context.Context, m state.Moment) (v state.View, found bool, err error) {
	i := slices.IndexFunc(a.parts, func(v state.View) bool { return m.IsUntil(v.Moment()) })
	if i < 0 {
		a.t.Fatalf("%+v is after the last part", m)
	}
	if a.opened = append(a.opened, a.parts[i].Seq()); a.onOpen != nil {
		err = a.onOpen(ctx)
	}
	return a.parts[i], err == nil, err
}

// excerpt gives excerpts with two commands at most.
func (a *archived) excerpt(_ context.Context, q state.ExcerptQuery) (state.View, bool) {
	if !a.hasIndex || q.Seq <= a.indexFrom {
		return state.View{}, false
	}
	var deltas []state.Delta
	all := a.all.machine.View()
	for c := (state.DeltaCursor{Node: q.Node}); c.Seq < all.Seq(); {
		c.Step(all, func(d state.Delta) { deltas = append(deltas, slices.Clone(d)) })
	}
	q.HistoryBytes = min(q.HistoryBytes, 1000)
	e := state.NewExcerpt(a.machine.View(), q, a.indexFrom, all.Seq())
	for _, d := range slices.Backward(deltas) {
		if string(d.Name()) == q.Name && !e.Add(d) {
			break
		}
	}
	v, err := e.View()
	if a.opened = append(a.opened, q.Seq); err != nil {
		a.t.Fatal(err)
	}
	return v, true
}

func (a *archived) handler() http.Handler {
	c := &fakeCluster{}
	return New(Options{Cluster: c, Data: a, Past: a.past, Excerpts: a.excerpt, Authenticator: deskOf(c)})
}

// ask sends a request, and returns the status and the body. It is a POST if there is a body.
func (a *archived) ask(path, body string) (int, string) {
	w, method := httptest.NewRecorder(), http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	a.opened = nil
	a.handler().ServeHTTP(w, httptest.NewRequestWithContext(a.t.Context(), method, "/okapi/v1/"+path, strings.NewReader(body)))
	return w.Code, w.Body.String()
}

// log returns what the lines of a log say, with the code of a last line.
func (a *archived) log(query string) string {
	_, body := a.ask("log?"+query, "")
	var all []string
	for i, c := range decoded[api.Change](a.t, body) {
		if c.What == "" {
			return strings.Join(append(all, decoded[Problem](a.t, body)[i].Code), ", ")
		}
		all = append(all, c.What+" "+c.Name.String())
	}
	return strings.Join(all, ", ")
}

// set returns a command that writes a znode with its parents, or a key.
func set(name, value string) *command.Edit {
	return &command.Edit{Parents: command.NodePersistent, Items: []command.EditItem{{Node: name[0] == '/', Name: name, Data: []byte(value)}}}
}

func remove(name string) *command.Edit {
	return &command.Edit{Items: []command.EditItem{{Node: name[0] == '/', Name: name, Remove: true}}}
}

// letRead returns a command that lets everybody read a znode, or only one user.
func letRead(path string, everybody bool) *command.SetACL {
	list := []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "bob:h"}}
	if everybody {
		list = []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	}
	return &command.SetACL{Path: path, ACL: list, Version: -1}
}

// drawHistory applies drawn commands. It returns the moments after them, as parameters. Znodes below /s get access
// lists, and are not created again after their removal: the disk knows only the lists of each life.
func (a *archived) drawHistory(r *rand.Rand) (moments [][2]string) {
	names := []string{"/a", "/a/b", "/a/b-x", "/a/b/c", "/a/d", "/e", "k", "k/a", "k/b", "k/b/c"}
	secrets := []string{"/s/1", "/s/2", "/s/2/x", "/s/3", "/s/4", "/s/5"}
	for _, path := range secrets {
		a.do(1, set(path, "secret"))
	}
	for i := range 120 {
		name, secret, ms := names[r.IntN(len(names))], secrets[r.IntN(len(secrets))], []int64{0, 1, 300, 1100, 5000}[r.IntN(5)]
		switch n := r.IntN(20); {
		case n < 6:
			a.do(ms, set(name, fmt.Sprint(i)))
		case n < 8:
			both := set(name, fmt.Sprint(i))
			both.Items = append(both.Items, set(names[r.IntN(len(names))], "also").Items...)
			a.do(ms, both)
		case n < 12:
			a.do(ms, remove(name))
		case n < 15:
			a.do(ms, letRead(secret, r.IntN(2) == 0))
		case n < 16:
			a.do(ms, remove(secret))
		case n < 17:
			a.do(ms, &command.Compact{Revision: a.machine.View().Revision() - r.Int64N(3)})
		default:
			a.snapshot()
		}
		v := a.machine.View()
		at := time.UnixMilli(a.now + r.Int64N(2)).UTC().Format("2006-01-02T15:04:05.000Z")
		moments = append(moments, [2]string{"at=" + at, at}, [2]string{fmt.Sprint("rev=", v.Revision()), fmt.Sprint(v.Revision())},
			[2]string{fmt.Sprint("before=", v.Seq()), fmt.Sprint("before:", v.Seq())})
	}
	a.snapshot()
	if r.IntN(2) == 0 { // a restart
		a.machine = a.loaded()
	}
	return moments
}

// inexact are the fields that a state of the past may know less or more exactly. Times of keys are known to within a
// second, and the number of a command only if the state has its first change.
var inexact = regexp.MustCompile(`"(time|changed_at|created_at)":"[^"]*"|"command":\d+`)

// TestPastIsAsInMemory: a member that has forgotten answers from its parts what one answers that has all in memory.
func TestPastIsAsInMemory(t *testing.T) {
	effort.Slow(t)
	for seed := range effort.Seeds(3, 9) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			a := newArchived(t, []string{"/zk", "/zk", ""}[seed%3])
			moments, fromDisk := a.drawHistory(r), 0
			for range 250 {
				a.hasIndex, a.indexFrom = r.IntN(3) > 0, r.Uint64N(2)*a.parts[r.IntN(len(a.parts))].Seq()
				name := []string{"/", "/a", "/a/b", "/e", "/s", "/s/1", "/s/2", "key:k", "key:k/b"}[r.IntN(9)]
				m, other, recursive := moments[r.IntN(len(moments))], moments[r.IntN(len(moments))], fmt.Sprint("&recursive=", r.IntN(2) == 0)
				since, until := moments[r.IntN(len(moments))/3*3][1], moments[r.IntN(len(moments))/3*3][1]
				// From the disk, a restore does not name what is hidden below a parent that it skips as hidden.
				restored := []string{"/a", "/a/b", "/s/1", "key:k"}[r.IntN(4)]
				ask := [][2]string{
					{"item?" + m[0]}, {"items?" + m[0]}, {"items?depth=1&" + m[0]}, {"usage?" + m[0]}, {"grep?pattern=1&" + m[0]},
					{"diff?from=" + m[1] + recursive}, {"diff?from=" + m[1] + "&to=" + other[1] + recursive},
					{"log?search=all" + recursive}, {"log?search=all&" + m[0] + recursive}, {"log?since=" + since + recursive},
					{fmt.Sprint("log?search=all&limit=3&older=", 1+r.Uint64N(a.machine.View().Seq()), recursive)},
					{"log?until=" + until + "&name=/a" + recursive},
					{"restore?", fmt.Sprintf(`{"name":%q,"recursive":true,"dry_run":true,"before":%d}`, restored, 9+r.Uint64N(a.machine.View().Seq()-9))},
				}[r.IntN(13)]
				path := ask[0] + "&name=" + name
				status, got := a.ask(path, ask[1])
				wantStatus, want := a.all.send(t, map[bool]string{true: "GET", false: "POST"}[ask[1] == ""], path, ask[1])
				if wantStatus == http.StatusBadRequest {
					t.Fatalf("%s %s: %s", path, ask[1], want)
				}
				if strings.HasPrefix(path, "log?since") && wantStatus == http.StatusForbidden && got == "" {
					continue // The znode was removed before that time, so no state with it was opened.
				}
				if strings.HasPrefix(path, "log?until") { // Times of removals are known to within a second.
					got, want = withoutLast(t, got, until), withoutLast(t, want, until)
				}
				if diff := cmp.Diff(inexact.ReplaceAllString(want, ""), inexact.ReplaceAllString(got, "")); diff != "" || status != wantStatus {
					t.Fatalf("%s %s: status %d, want %d; -want +got:\n%s", path, ask[1], status, wantStatus, diff)
				}
				fromDisk += min(1, len(a.opened))
			}
			if fromDisk < 50 {
				t.Errorf("only %d answers needed the disk", fromDisk)
			}
		})
	}
}

// withoutLast returns the lines of a log that are more than two seconds before a time.
func withoutLast(t *testing.T, body, until string) (rest string) {
	end, err := time.Parse(time.RFC3339, until)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(body) {
		if c := decoded[api.Change](t, line)[0]; c.What == api.Set || c.Time.Before(end.Add(-2*time.Second)) && c.What == api.Create {
			rest += line
		}
	}
	return rest
}

// TestRemovedSecret: a znode that was closed, removed and forgotten cannot be read in the time when it was open. One
// that stayed open can, and both are found without opening all states.
func TestRemovedSecret(t *testing.T) {
	a := newArchived(t, "/zk")
	a.do(1, set("/app/secret", "password"))
	a.do(1, set("/app/open", "plain"))
	rev := a.machine.View().Revision()
	for i := range 32 {
		a.forget()
		switch i {
		case 10:
			a.do(1, letRead("/app/secret", false))
		case 20:
			a.do(1, remove("/app/secret"))
			a.do(1, remove("/app/open"))
		}
	}
	for _, path := range []string{"item?name=/app/secret&rev=", "items?name=/app&rev=", "grep?name=/&pattern=pass&rev=", "diff?name=/&recursive=true&from=", "log?name=/&recursive=true&rev="} {
		if _, body := a.ask(fmt.Sprint(path, rev), ""); strings.Contains(body, "password") || len(a.opened) > 7 {
			t.Errorf("%s opens %d states, and has %s", path, len(a.opened), body)
		}
	}
	if got := a.log("name=/app&recursive=true"); got != "delete /app/open, create /app/open, create /app" || len(a.opened) > len(a.parts)+5 {
		t.Errorf("the log opens %d of %d states, and has %s", len(a.opened), len(a.parts), got)
	}
	if _, body := a.ask(fmt.Sprint("item?name=/app/open&rev=", rev), ""); !strings.Contains(body, "plain") {
		t.Errorf("the open znode: %s", body)
	}
	a.parts = slices.Delete(a.parts, 19, 24) // Now nothing has the last list.
	if status, body := a.ask(fmt.Sprint("item?name=/app/secret&rev=", rev), ""); status != http.StatusForbidden {
		t.Errorf("with a gap in the history: %d %s", status, body)
	}
}

// TestAccessChangesAtTheFloor: changes of access lists do not move the revision. They are not lost if a part begins
// when the floor has reached that revision.
func TestAccessChangesAtTheFloor(t *testing.T) {
	a := newArchived(t, "/zk")
	a.do(2000, set("/a", "one"))
	a.do(5000, remove("/none"))
	a.snapshot()
	a.do(1, letRead("/a", true))
	change := a.machine.View().Seq()
	a.forget()
	if status, body := a.ask(fmt.Sprint("item?name=/a&before=", change), ""); status != http.StatusOK {
		t.Errorf("%d %s", status, body)
	}
}

// TestLogOpensFewStates: the log of one item opens only states with its changes, and ends at its creation.
func TestLogOpensFewStates(t *testing.T) {
	a := newArchived(t, "/zk")
	for i := range 30 {
		for _, name := range []string{"/a", "k"} {
			switch i {
			case 2, 10, 15, 20:
				a.do(1, set(name, fmt.Sprint(i)))
			case 3:
				a.do(1, remove(name))
			}
		}
		if i > 10 {
			a.do(1, set(fmt.Sprint("/a/", i), ""))
		}
		a.forget()
	}
	for _, c := range []struct {
		query, want string
		most        int
	}{
		{"name=/a", "set /a, set /a, create /a", 3},
		{"name=key:k", "set key:k, set key:k, create key:k", 3},
		{"name=/a&commands=1", "set /a", 1},
		{"name=/a/12", "create /a/12", 0},
		{"name=key:k&search=memory", "set key:k", 0},
		{"name=/a&search=all", "set /a, set /a, create /a, delete /a, create /a", 14},
	} {
		if got := a.log(c.query); got != c.want || len(a.opened) > c.most {
			t.Errorf("%s opens %d states, and has %q; want at most %d, and %q", c.query, len(a.opened), got, c.most, c.want)
		}
	}
}

// TestLogSaysWhyItEnds: a search that takes long, and a history that ends, are not taken for the first change.
func TestLogSaysWhyItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.UnixMilli(1_800_000_000_000)))
		a := newArchived(t, "/zk")
		for i := range 6 {
			a.do(1, set(fmt.Sprint("k/", i), ""))
			a.forget()
			for i == 2 && len(a.parts) < 7 { // These have nothing.
				a.forget()
			}
		}
		a.onOpen = func(context.Context) error {
			time.Sleep(searchTime * 2 / 3)
			return nil
		}
		check := func(query, want string) {
			t.Helper()
			if got := strings.ReplaceAll(a.log(query), "create key:k/", ""); got != want {
				t.Errorf("%s: got %q, want %q", query, got, want)
			}
		}
		check("name=key:k&recursive=true", "5, 4, 3, search-ended")
		check("name=key:none", "search-ended")
		check("name=key:none&search=all", "key-not-found")
		check("name=key:k&recursive=true&search=all&end=true", "5, 4, 3, 2, 1, 0")
		a.parts = a.parts[6:]
		check("name=key:k&recursive=true&since=2020-01-01&end=true", "5, 4, 3, history-ends")
		a.onOpen = func(context.Context) error { return io.ErrUnexpectedEOF }
		check("name=key:k&recursive=true", "unreadable")
	})
}

// TestDiffOfPastInPages: a page has a limited size, and pages lose nothing.
func TestDiffOfPastInPages(t *testing.T) {
	a := newArchived(t, "/zk")
	fill := func(from, to, step int, value string) {
		for i := from; i < to; i += step {
			a.do(0, set(fmt.Sprintf("k/%04d", i), value))
		}
	}
	fill(0, 1500, 3, "old")
	rev := a.machine.View().Revision()
	fill(600, 2500, 1, "new")
	fill(3000, 3012, 1, strings.Repeat("x", 1<<20))
	a.do(0, &command.DeleteRange{Key: "k/0100", End: "k/0500"})
	a.forget()
	c := comparison{room: budget.NewPage(t.Context()), extent: state.Subtree{Name: "k", Deep: true}}
	b := state.Browse(a.machine.View(), &command.Caller{})
	if code := c.begin(b, [2]moment{{rev: rev, past: &pastState{view: a.parts[0]}}}, func(uint64) func() { return nil }); code != state.OK {
		t.Fatal(code)
	}
	for more := true; more; {
		more, _ = c.page(b)
		size := 0
		for i := range c.found {
			d := wireDifference(&c.found[i], c.values)
			if d.Is != nil {
				size += d.Is.Size
			}
		}
		if len(c.found) > pageItems || size > budget.PageBytes+1<<20 {
			t.Errorf("a page has %d items with %d bytes", len(c.found), size)
		}
	}
	path := fmt.Sprint("diff?name=key:k&recursive=true&values=false&from=", rev)
	_, got := a.ask(path, "")
	if _, want := a.all.get(t, path); inexact.ReplaceAllString(got, "") != inexact.ReplaceAllString(want, "") {
		t.Errorf("the answer has %d lines and differs from that of the memory, which has %d", strings.Count(got, "\n"), strings.Count(want, "\n"))
	}
}

// TestMomentIsForgottenMeanwhile: the member forgets one moment of a comparison while it opens the other one.
func TestMomentIsForgottenMeanwhile(t *testing.T) {
	a := newArchived(t, "/zk")
	a.do(1, set("k", "one"))
	from := a.machine.View().Revision()
	a.forget()
	a.do(1, set("k", "two"))
	to := a.machine.View().Revision()
	a.onOpen = func(context.Context) error {
		a.forget()
		return nil
	}
	if status, body := a.ask(fmt.Sprintf("diff?name=key:k&from=%d&to=%d", from, to), ""); status != http.StatusOK || !strings.Contains(body, `"two"`) {
		t.Errorf("%d %s", status, body)
	}
}

// TestUndoAcrossParts: a removal in several steps is undone, although a snapshot was taken between them.
func TestUndoAcrossParts(t *testing.T) {
	a := newArchived(t, "/zk")
	for _, path := range []string{"/app/a", "/app/b"} {
		a.do(1, set(path, "value"))
	}
	before := a.machine.View().Seq() + 1
	a.do(1, remove("/app/a"))
	a.snapshot()
	a.do(1, remove("/app/b"))
	a.do(1, remove("/app"))
	a.forget()
	a.machine = a.loaded() // After a restart, any access list may have changed.
	if _, body := a.ask("restore", fmt.Sprintf(`{"name":"/app","recursive":true,"before":%d}`, before)); len(a.opened) != 2 {
		t.Errorf("the restore opens %d states, want 2: %s", len(a.opened), body)
	}
	if _, body := a.ask("items?name=/app", ""); strings.Count(body, `:"value"`) != 2 {
		t.Errorf("after the restore there is %s", body)
	}
}

// readDeadline records the read deadline of a request.
type readDeadline struct {
	*httptest.ResponseRecorder
	by time.Time
}

func (w *readDeadline) SetReadDeadline(by time.Time) error {
	w.by = by
	return nil
}

// TestOpeningHasNoDeadline: the server's read deadline ends the context of a request, and a large state takes longer.
func TestOpeningHasNoDeadline(t *testing.T) {
	a := newArchived(t, "/zk")
	a.do(1, set("k", "one"))
	a.forget()
	for _, path := range []string{"item?rev=2", "items?rev=2", "usage?rev=2", "diff?from=2", "log?rev=2"} {
		w, by := &readDeadline{httptest.NewRecorder(), time.Unix(1, 0)}, time.Unix(2, 0)
		a.onOpen = func(context.Context) error {
			by = w.by
			return nil
		}
		a.handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/okapi/v1/"+path+"&name=key:k", nil))
		if !by.IsZero() {
			t.Errorf("%s opens a state with the deadline %v", path, by)
		}
	}
}
