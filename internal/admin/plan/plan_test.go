package plan

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// recorder is a Server that refuses each edit with a certain item, and notes the items of the others.
type recorder struct {
	refuses, code string
	made          []string
}

func (r *recorder) Edit(_ context.Context, e *api.Edit) (api.EditResult, api.Problem, error) {
	var made []string
	for _, it := range e.Items {
		if it.KeepValue { // only a condition
			continue
		}
		text := "+" + it.Name.Path
		if it.Remove {
			text = "-" + it.Name.Path
		} else if it.Sequence > 0 {
			text = fmt.Sprint(it.Name.Path, "=", it.Sequence)
		}
		if made = append(made, text); text == r.refuses {
			return api.EditResult{}, api.Problem{Code: r.code, Name: &it.Name}, errors.New(r.code)
		}
	}
	r.made = append(r.made, made...)
	return api.EditResult{}, api.Problem{}, nil
}

func (*recorder) Find(context.Context, api.Name) (*api.Item, error) { return &api.Item{}, nil }

func discard(*api.JobLine) error { return nil }

func TestMoveKeepsWhatHasNoCopy(t *testing.T) {
	for _, c := range []struct{ refuses, code, want string }{
		{"", "", "+/to/a +/to/a-b +/to/a/x /to/a=7 -/a/x -/a-b -/a"},
		{"/to/a=7", api.LowCounter, "+/to/a +/to/a-b +/to/a/x -/a/x -/a-b"},
		{"+/to/a-b", "changed", "+/to/a +/to/a/x /to/a=7 -/a/x -/a"},
		{"+/to/a", "invalid-acl", "+/to/a-b -/a-b"},
	} {
		p, server := New(discard), &recorder{refuses: c.refuses, code: c.code}
		for _, it := range []api.Item{{Name: api.Name{Path: "/a"}, Sequence: 7}, {Name: api.Name{Path: "/a-b"}}, {Name: api.Name{Path: "/a/x"}}} {
			to := api.Name{Path: "/to" + it.Name.Path}
			if err := p.Move(&it, to, nil); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(p.End(), p.Apply(t.Context(), server, discard)); err != nil || strings.Join(server.made, " ") != c.want {
			t.Errorf("without %q: got %v, %v; want %s", c.refuses, server.made, err, c.want)
		}
	}
}

// A missing parent would get the ACL of the znode above, which may be open.
func TestNothingIsCreatedBelowSkippedZnode(t *testing.T) {
	p := New(discard)
	err := errors.Join(p.Make(&api.Item{Name: api.Name{Path: "/closed"}, Denied: true}, nil), p.Make(&api.Item{Name: api.Name{Path: "/closed/a/b"}}, nil))
	if want := (api.Progress{Left: 2}); err != nil || p.Sums != want {
		t.Errorf("got %+v, %v; want %+v", p.Sums, err, want)
	}
}

// The file of a large plan has all values, so nobody else may find it.
func TestLargePlanIsInFileWithoutName(t *testing.T) {
	directory := t.TempDir()
	t.Setenv("TMPDIR", directory)
	p, server, value := New(discard), &recorder{}, api.ValueOf([]byte(strings.Repeat("v", spoolBytes/2)))
	defer p.Close()
	want := []string{"+/a", "+/b", "+/c"}
	for _, text := range want {
		if err := p.Make(&api.Item{Name: api.Name{Path: text[1:]}, Value: value}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if files, err := os.ReadDir(directory); err != nil || len(files) > 0 || len(p.writes.text) > 0 {
		t.Errorf("there are the files %v, %v, and %d bytes in memory", files, err, len(p.writes.text))
	}
	if err := errors.Join(p.End(), p.Apply(t.Context(), server, discard)); err != nil || !slices.Equal(server.made, want) {
		t.Errorf("got %v, %v; want %v", server.made, err, want)
	}
}

func TestReportNoticesAStepWithoutUndo(t *testing.T) {
	var r Report
	for i, undo := range []*api.Undo{{Changes: []api.Span{{First: 1, Last: 1}}}, nil} {
		if r.Add(&api.JobLine{Progress: &api.Progress{Steps: i + 1, Removed: i + 1}, Undo: undo}); r.LacksUndo != (undo == nil) {
			t.Errorf("after the undo %v, LacksUndo is %v", undo, r.LacksUndo)
		}
	}
}
