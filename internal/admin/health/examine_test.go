package health

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// answersOf returns what the members of a report would answer.
func answersOf(r *Report) (all api.StatusAnswers) {
	cluster := r.Cluster
	for _, m := range r.Members {
		cluster.Members = append(cluster.Members, m.Member)
	}
	for _, m := range r.Members {
		a := api.StatusAnswer{URL: m.ClientURLs[0], Error: m.Error}
		if m.Status != nil {
			a.Status = &api.Status{Time: r.At, Member: *m.Status, Cluster: cluster}
		}
		all.Answers = append(all.Answers, a)
	}
	return all
}

// TestExamine: answers that somebody else has collected give the findings of okapi status.
func TestExamine(t *testing.T) {
	unreachable := func(why string) api.Health {
		return api.Health{State: "works, and one thing needs attention", Findings: []api.Finding{{
			Severity: api.Warning, What: "n3 runs, but does not answer here at http://n3:2379: " + why + ".",
			Do: "Check its --advertise-client-urls, and the firewall and certificates between here and there. Clients may have the same trouble.",
		}}}
	}
	well := api.Health{Healthy: true, State: "healthy", Findings: []api.Finding{}}
	type list = []api.StatusAnswer
	for _, c := range []struct {
		name    string
		foreign bool
		change  func(a list) list
		want    api.Health
	}{
		{"healthy", false, func(a list) list { return a }, well},
		{"an error", false, func(a list) list { a[2].Status, a[2].Error = nil, "refused"; return a }, unreachable("refused")},
		{"no status and no error", false, func(a list) list { a[2].Status = nil; return a }, unreachable("no answer")},
		{"a member that was not asked", false, func(a list) list { return a[:2] }, unreachable("it was not asked")},
		{"an error after a status", false, func(a list) list { return append(a, api.StatusAnswer{URL: a[2].URL}) }, well},
		{"an error before a status", false, func(a list) list { return append(list{{URL: a[2].URL}}, a...) }, well},
		{"a disk that hangs", false, func(a list) list { a[1].Status.Member.Disk.Hangs = true; return a }, api.Health{
			State: "works, and one thing needs attention", Findings: []api.Finding{{
				Severity: api.Critical, What: "The disk of n2 does not answer.",
				Do: "Check the disk and its cable, controller or network: dmesg | tail -n 50", Commands: []string{"dmesg | tail -n 50"},
			}},
		}},
		{"foreign servers have no check of disks", true, func(a list) list { a[1].Status.Member.Disk.Hangs = true; return a }, well},
	} {
		r := wellReport()
		got, err := Examine(api.StatusAnswers{Answers: c.change(answersOf(r).Answers)}, c.foreign, r.At)
		if diff := cmp.Diff(c.want, got); err != nil || diff != "" {
			t.Errorf("%s: %v, -want +got:\n%s", c.name, err, diff)
		}
	}
}

// TestExamineLimits: what is at a limit is accepted, and one more is refused.
func TestExamineLimits(t *testing.T) {
	for _, c := range []struct {
		name string
		most int
		fill func(all *api.StatusAnswers, s *api.Status, n int)
	}{
		{"answers", 64, func(all *api.StatusAnswers, _ *api.Status, n int) {
			all.Answers = append(all.Answers, make([]api.StatusAnswer, n-len(all.Answers))...)
		}},
		{"members", membersMax, func(_ *api.StatusAnswers, s *api.Status, n int) {
			for id := len(s.Cluster.Members) + 1; id <= n; id++ {
				s.Cluster.Members = append(s.Cluster.Members, api.Member{ID: api.ID(id)})
			}
		}},
		{"links", membersMax, func(_ *api.StatusAnswers, s *api.Status, n int) { s.Member.Links = make([]api.Link, n) }},
		{"quotas", listMax, func(_ *api.StatusAnswers, s *api.Status, n int) { s.Cluster.Quotas = make([]api.Quota, n) }},
		{"limits", listMax, func(_ *api.StatusAnswers, s *api.Status, n int) { s.Member.Limits = make([]api.Limit, n) }},
		{"certificates", listMax, func(_ *api.StatusAnswers, s *api.Status, n int) { s.Member.Certificates = make([]api.Certificate, n) }},
		{"bytes", labelBytesMax, func(_ *api.StatusAnswers, s *api.Status, n int) { s.Cluster.Members[0].Name = strings.Repeat("n", n) }},
		{"twice", 1, func(_ *api.StatusAnswers, s *api.Status, n int) { s.Cluster.Members = make([]api.Member, n) }},
	} {
		for _, n := range []int{c.most, c.most + 1} {
			all := answersOf(wellReport())
			c.fill(&all, all.Answers[0].Status, n)
			if _, err := Examine(all, false, time.Time{}); (err != nil) != (n > c.most) || err != nil && !strings.Contains(err.Error(), c.name) {
				t.Errorf("%s: %d with a limit of %d: %v", c.name, n, c.most, err)
			}
		}
	}
}

func TestExamineWithoutStatus(t *testing.T) {
	for _, answers := range [][]api.StatusAnswer{nil, {{URL: "a", Error: "refused"}}} {
		if got, err := Examine(api.StatusAnswers{Answers: answers}, false, time.Time{}); err == nil {
			t.Errorf("%v gives %+v, want an error", answers, got)
		}
	}
}

// TestExamineAnything: no answers cause a panic, and none are changed.
func TestExamineAnything(t *testing.T) {
	now := wellReport().At
	proptest.Check(t, func(t *rapid.T) {
		var all api.StatusAnswers
		draw(t, reflect.ValueOf(&all).Elem(), now)
		before, _ := json.Marshal(all) // These types have no values that JSON refuses.
		if err := examineSanely(all, rapid.Bool().Draw(t, "foreign"), now); err != nil {
			t.Fatalf("%v\n%s", err, before)
		}
		if after, _ := json.Marshal(all); string(after) != string(before) {
			t.Fatalf("the answers\n%s\nwere changed to\n%s", before, after)
		}
	})
}

// draw fills a value. It takes ids and texts from small sets, so that answers refer to each other.
func draw(t *rapid.T, v reflect.Value, now time.Time) {
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(rapid.SampledFrom([]time.Time{{}, now, now.Add(-50 * time.Hour), now.AddDate(7000, 0, 0)}).Draw(t, "time")))
	case v.Type() == reflect.TypeFor[api.ID]():
		v.SetUint(rapid.Uint64Range(0, 5).Draw(t, "id"))
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			draw(t, field, now)
		}
	case kind == reflect.Pointer && rapid.IntRange(0, 3).Draw(t, "set") < 3:
		v.Set(reflect.New(v.Type().Elem()))
		draw(t, v.Elem(), now)
	case kind == reflect.Slice:
		n := rapid.IntRange(0, 3).Draw(t, "length")
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			draw(t, v.Index(i), now)
		}
	case kind == reflect.String:
		v.SetString(rapid.SampledFrom([]string{"", "voter", "keys", "znodes", "NOSPACE", "CORRUPT", "server.", "/", "%s';\n"}).Draw(t, "text"))
	case kind == reflect.Bool:
		v.SetBool(rapid.Bool().Draw(t, "bool"))
	case v.CanInt():
		v.SetInt(rapid.Int64().Draw(t, "int"))
	case v.CanUint():
		v.SetUint(rapid.Uint64().Draw(t, "uint"))
	}
}

// FuzzExamine: no JSON causes a panic.
func FuzzExamine(f *testing.F) {
	r := wellReport()
	backUp(r).Problem = "no space"
	silence(r, 2, false)
	seed, _ := json.Marshal(answersOf(r)) // These types have no values that JSON refuses.
	f.Add(seed, false)
	f.Add([]byte(`{"answers":[null,{"status":{"cluster":{"members":[null],"quotas":[{}]}}}]}`), true)
	f.Fuzz(func(t *testing.T, body []byte, foreign bool) {
		var all api.StatusAnswers
		if json.Unmarshal(body, &all) != nil {
			return
		}
		if err := examineSanely(all, foreign, r.At); err != nil {
			t.Error(err)
		}
	})
}

// examineSanely returns an error if Examine accepts answers and its result breaks a promise.
func examineSanely(all api.StatusAnswers, foreign bool, now time.Time) error {
	h, err := Examine(all, foreign, now)
	if err == nil && (h.Findings == nil || h.State == "") {
		return fmt.Errorf("got %+v, want a state and a list of findings", h)
	}
	for _, f := range h.Findings {
		for _, command := range f.Commands {
			if !strings.Contains(f.Do, command) {
				return fmt.Errorf("the command %q is not a part of %q", command, f.Do)
			}
		}
	}
	return nil
}

// BenchmarkExamineLargest examines answers that are at all limits. Each is from another cluster, so all lists of
// members are compared to their ends.
func BenchmarkExamineLargest(b *testing.B) {
	var all api.StatusAnswers
	for i := range answersMax {
		s := &api.Status{Member: api.MemberStatus{ID: api.ID(i * membersMax), Links: make([]api.Link, membersMax), Certificates: make([]api.Certificate, listMax)}}
		for n := range membersMax {
			s.Cluster.Members = append(s.Cluster.Members, api.Member{ID: s.Member.ID + api.ID(n), Name: strings.Repeat("n", labelBytesMax), Role: "voter"})
		}
		all.Answers = append(all.Answers, api.StatusAnswer{URL: fmt.Sprint(i), Status: s})
	}
	for b.Loop() {
		if _, err := Examine(all, false, time.Time{}); err != nil {
			b.Fatal(err)
		}
	}
}
