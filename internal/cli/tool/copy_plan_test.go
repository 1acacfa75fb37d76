package tool

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// paper is a simple model of a cluster with keys, which answers like a member. TestPaper compares the two. The value of
// a key is also its tag.
type paper struct {
	keys map[string]string
	// refuse is called before each edit. It may be nil.
	refuse func(e *api.Edit) *api.Problem
}

func (p *paper) client() *client.Client {
	c := new(client.Client)
	c.UseHandler(p)
	return c
}

func (p *paper) item(key string) api.Item {
	return api.Item{Name: api.Name{Key: key}, Kind: api.Key, Value: api.ValueOf([]byte(p.keys[key])), Tag: p.keys[key]}
}

// ServeHTTP implements http.Handler.
func (p *paper) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query, out := r.URL.Query(), json.NewEncoder(w)
	name, _ := strings.CutPrefix(query.Get("name"), "key:")
	fail := func(problem api.Problem) {
		w.WriteHeader(http.StatusConflict)
		_ = out.Encode(problem)
	}
	switch r.URL.Path {
	case "/okapi/v1/item":
		if _, there := p.keys[name]; !there {
			fail(api.Problem{Error: "missing", Code: "key-not-found"})
			return
		}
		_ = out.Encode(p.item(name))
	case "/okapi/v1/items":
		after, _ := strings.CutPrefix(query.Get("after"), "key:")
		limit, _ := strconv.Atoi(query.Get("limit"))
		for _, key := range slices.Sorted(maps.Keys(p.keys)) {
			if limit > 0 && strings.HasPrefix(key, name) && key > after {
				limit--
				_ = out.Encode(p.item(key))
			}
		}
	case "/okapi/v1/edit":
		var e api.Edit
		if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
			panic(err)
		}
		var problem *api.Problem
		if p.refuse != nil {
			problem = p.refuse(&e)
		}
		if problem == nil {
			problem = p.judge(&e)
		}
		if problem != nil {
			fail(*problem)
			return
		}
		for _, it := range e.Items {
			value, _ := it.Bytes()
			switch _, there := p.keys[it.Name.Key]; {
			case it.Remove:
				delete(p.keys, it.Name.Key)
			case !it.KeepValue && (it.If != api.IfMissing || !there):
				p.keys[it.Name.Key] = string(value)
			}
		}
		_ = out.Encode(api.EditResult{})
	}
}

// judge refuses an edit as a whole if a condition is not true.
func (p *paper) judge(e *api.Edit) *api.Problem {
	for _, it := range e.Items {
		have, there := p.keys[it.Name.Key]
		switch {
		case it.If == api.IfAny && !it.KeepValue, it.If == api.IfMissing, it.If == api.IfAbsent && !there, it.If == api.IfPresent && there:
		case it.If == api.IfPresent, it.If == api.IfAny && !there && !it.Remove:
			return &api.Problem{Error: "missing", Code: "key-not-found", Name: &it.Name}
		case it.If == api.IfAbsent, it.If != api.IfAny && (!there || have != it.If):
			return &api.Problem{Error: "it has changed", Code: "changed", Name: &it.Name}
		}
	}
	return nil
}

// TestPaper sends the same edits to a member and to its model. k1 and k2 exist, and k3 does not.
func TestPaper(t *testing.T) {
	t.Parallel()
	endpoint, tag := serveMember(t), ""
	var member client.Client
	openClient(t, &member, endpoint)
	for name, e := range map[string]api.EditItem{
		"any": {}, "any, to remove": {Remove: true}, "any, to keep": {KeepValue: true}, "absent": {If: api.IfAbsent}, "present": {If: api.IfPresent}, "missing": {If: api.IfMissing},
		"the tag": {If: "TAG"}, "the tag, to remove": {If: "TAG", Remove: true}, "another tag": {If: "1"}, "present, to remove": {If: api.IfPresent, Remove: true},
	} {
		for _, key := range []string{"k1", "k3"} {
			stand := paper{keys: map[string]string{"k1": "1st", "k2": "2nd"}}
			putKeys(t, endpoint, "k1=1st", "k2=2nd")
			_ = member.Post(t.Context(), "edit", api.Edit{Items: []api.EditItem{{Name: api.Name{Key: "k3"}, Remove: true}}}, new(api.EditResult))
			var it api.Item
			if err := member.Get(t.Context(), "item", url.Values{"name": {"key:k1"}}, &it); err != nil {
				t.Fatal(err)
			}
			tag = it.Tag
			outcome := func(c *client.Client, tag string) string {
				e := e
				if e.Name, e.Value = (api.Name{Key: key}), api.ValueOf([]byte("new")); e.If == "TAG" {
					e.If = tag
				}
				if e.KeepValue || e.Remove {
					e.Value = api.Value{}
				}
				// It is done only together with the first one.
				other := api.EditItem{Name: api.Name{Key: "k2"}, Value: api.ValueOf([]byte("too"))}
				err, text := c.Post(t.Context(), "edit", api.Edit{Items: []api.EditItem{e, other}}, new(api.EditResult)), "done"
				if p := new(client.Problem); errors.As(err, p) {
					text = p.Code
				} else if err != nil {
					text = err.Error()
				}
				for _, key := range []string{"k1", "k2", "k3"} {
					var it api.Item
					if c.Get(t.Context(), "item", url.Values{"name": {"key:" + key}}, &it) == nil {
						value, _ := it.Bytes()
						text += " " + key + "=" + string(value)
					}
				}
				return text
			}
			if real, onPaper := outcome(&member, tag), outcome(stand.client(), "1st"); real != onPaper {
				t.Errorf("%s of %s: a member says %q, and its stand-in %q", name, key, real, onPaper)
			}
		}
	}
}

// TestPresent: the items are found whatever the order of the requested names is.
func TestPresent(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		numbers := rapid.SliceOfN(rapid.IntRange(0, 200), 0, 60)
		p := paper{keys: map[string]string{}}
		for _, n := range numbers.Draw(t, "there") {
			p.keys[fmt.Sprintf("%03d", n)] = "x"
		}
		asked := numbers.Draw(t, "asked")
		if rapid.Bool().Draw(t, "in order") {
			slices.Sort(asked)
		}
		have := newTargetReader(p.client(), api.Name{Key: rapid.SampledFrom([]string{"", "0", "1"}).Draw(t, "top")})
		for _, n := range asked {
			key := fmt.Sprintf("%03d", n)
			_, want := p.keys[key]
			if it, err := have.find(context.Background(), api.Name{Key: key}); err != nil || (it != nil) != want || want && it.Name.Key != key {
				t.Fatalf("%s: %v, %v, want %v", key, it, err, want)
			}
		}
	})
}

// TestCarryAmongOthers: changes that others make after the comparison stay, and the other items are still copied. If an
// edit is too large, it is split. Without a leader, it is sent later.
func TestCarryAmongOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, refusals, largest := paper{keys: map[string]string{"k1": "old", "k8": "extra", "k9": "extra"}}, 0, 0
		// Others change the first, create the second, and change the third before it is removed.
		others := []string{"k1", "k1500", "k8"}
		p.refuse = func(e *api.Edit) *api.Problem {
			if refusals++; refusals == 1 {
				return &api.Problem{Error: "no leader", Code: "not-done"}
			}
			if len(e.Items) > 300 {
				return &api.Problem{Error: "too large", Code: "too-large"}
			}
			if e.Items[0].Name.Key == "k1" && p.keys["k1"] == "old" {
				for _, key := range others {
					p.keys[key] = "of somebody else"
				}
			}
			if p.judge(e) == nil {
				largest = max(largest, len(e.Items))
			}
			return nil
		}
		var out, errs bytes.Buffer
		c := copier{session: &session{format: formatTable, out: &out, errs: &errs}, into: p.client(), exact: true}
		err := (&changeFlags{confirm: &confirmation{given: yesAlone}}).copyItems(t.Context(), &c, func(_ context.Context, fn func(*api.Item) error) error {
			err := fn(&api.Item{Name: api.Name{}, Kind: api.Folder})
			for i := 1000; i < 3000 && err == nil; i++ {
				it := api.Item{Name: api.Name{Key: fmt.Sprintf("k%d", i)}, Kind: api.Key, Value: api.ValueOf([]byte("new"))}
				if i == 1000 {
					if err = fn(&api.Item{Name: api.Name{Key: "k1"}, Kind: api.Key, Value: it.Value}); err != nil {
						return err
					}
				}
				err = fn(&it)
			}
			return err
		})
		if want := "1999 created, 1 removed\n"; withStatus(err) != err || !errors.As(err, new(exitError)) || out.String() != want || len(p.keys) != 2002 || largest > 300 {
			t.Errorf("%v, %q, want %q; there are %d keys; the largest edit has %d items", err, out.String(), want, len(p.keys), largest)
		}
		for _, key := range others {
			if p.keys[key] != "of somebody else" || !regexp.MustCompile(key+` +somebody else has changed`).MatchString(errs.String()) {
				t.Errorf("%s is %q, and it says %q; want that it stays, and is named", key, p.keys[key], errs.String())
			}
		}
	})
}
