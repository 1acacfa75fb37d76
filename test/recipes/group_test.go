package recipes_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes"
)

func describe(members []recipes.Member, err error) string {
	if err != nil {
		return "error"
	}
	var all []string
	for _, m := range members {
		all = append(all, m.ID+"="+string(m.Value))
	}
	return strings.Join(all, " ")
}

// watcher returns a function that waits until a watch of a group yields a list.
func watcher(s site, g *recipes.Group) func(want string) {
	next, stop := iter.Pull2(g.Watch(s.ctx))
	s.t.Cleanup(stop)
	return func(want string) {
		s.t.Helper()
		var seen []string
		for members, err, more := next(); more; members, err, more = next() {
			if seen = append(seen, describe(members, err)); seen[len(seen)-1] == want {
				return
			}
		}
		s.t.Fatalf("the watch has yielded %q, want %q", seen, want)
	}
}

func TestGroup(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		g := s.client().Group("/group")
		sees := watcher(s, s.client().Group("/group"))
		sees("")
		b := must(g.Join(s.ctx, "b", []byte("1")))
		must(g.Join(s.ctx, "a", nil))
		_, err := g.Join(s.ctx, "a", nil)
		wantText(t, err, "already")
		equal(t, describe(g.Members(s.ctx)), "a= b=1")
		sees("a= b=1")
		ok(t, b.Set(s.ctx, []byte("2")))
		sees("a= b=2")
		if err := b.Set(s.ctx, make([]byte, 3<<20)); err == nil {
			t.Error("a value of 3 MiB was accepted")
		}
		s.deleteEntries("/group/")
		waittest.Eventually(t, "the members are back", func() string {
			return strings.TrimPrefix(describe(g.Members(s.ctx))+".", "a= b=2.")
		})
		ok(t, b.Leave(s.ctx))
		equal(t, describe(g.Members(s.ctx)), "a=")
		wantError(t, b.Set(s.ctx, nil), recipes.ErrReleased)
		must(g.Join(s.ctx, "b", []byte("3")))
		ok(t, b.Leave(s.ctx))
		sees("a= b=3")
	})
}

func TestMemberComesBack(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied(recipes.WithTTL(shortTTL))
		sees, cutOffSees := watcher(s, s.client().Group("/group")), watcher(s, c.Group("/group"))
		m := must(c.Group("/group").Join(s.ctx, "a", []byte("1")))
		sees("a=1")
		cutOffSees("a=1")
		p.cut()
		sees("")
		cutOffSees("error")
		blocks(s, returning(func(ctx context.Context) error { return m.Set(ctx, []byte("2")) }))
		p.heal()
		sees("a=2")
		cutOffSees("a=2")
	})
}

func TestNewProcessTakesTheID(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		sees := watcher(s, s.client().Group("/group"))
		crashed, p := s.proxied(recipes.WithTTL(shortTTL))
		must(crashed.Group("/group").Join(s.ctx, "a", []byte("crashed")))
		must(crashed.Group("/group").Join(s.ctx, "b", nil))
		p.cut()
		old := s.client()
		must(old.Group("/group").Join(s.ctx, "a", []byte("old")))
		sees("a=old") // b has gone with the crashed process, and a has not.

		m := must(s.client().Group("/group").Join(s.ctx, "a", []byte("new")))
		sees("a=new")
		for i := range 5 { // The old process lives, and leaves the id alone.
			ok(t, m.Set(s.ctx, fmt.Append(nil, i)))
			equal(t, describe(old.Group("/group").Members(s.ctx)), fmt.Sprint("a=", i))
		}
		ok(t, m.Leave(s.ctx))
		sees("a=old")
	})
}
