package registry

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

// TestRemovalFormat: okapi's DELETE writes the same mark. A full shard drops its oldest one.
func TestRemovalFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const path = "/services.removed/b5"
		g, r := watched(t, nil)
		others := strings.Repeat("other\n", 31)
		g.shards[path] = "oldest\n" + others
		mustRegister(t, r, nil).Leave()
		if want := others + "b594e37dc8095846"; g.shards[path] != want {
			t.Errorf("shards %q, want %q at %s", g.shards, want, path)
		}
	})
}

func TestRemovalsAndDoubt(t *testing.T) {
	// In each test, the removals of a and b are recorded, and the client has seen both as up.
	for name, test := range map[string]func(*testing.T, *fakeGroup, *Registry){
		"removed is not lost": func(t *testing.T, g *fakeGroup, r *Registry) {
			g.remove("a", "b", "c")
			wantList(t, r, "d", FromServers)
			g.remove("d")
			wantList(t, r, "c=doubtful d=doubtful", FromServers)
		},
		"registered again": func(t *testing.T, g *fakeGroup, r *Registry) {
			time.Sleep(time.Millisecond)
			g.add(named("a")...)
			synctest.Wait()
			g.remove("a", "b", "c")
			wantList(t, r, "a=doubtful c=doubtful d", FromServers)
		},
		"no answer at first": func(t *testing.T, g *fakeGroup, r *Registry) {
			g.failShards(context.DeadlineExceeded)
			g.remove("a", "b", "c", "d")
			time.Sleep(time.Hour)
			wantList(t, r, "a=doubtful b=doubtful c=doubtful d=doubtful", FromServers)
			g.failShards(nil)
			time.Sleep(doubtInterval)
			wantList(t, r, "c=doubtful d=doubtful", FromServers)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, r := watched(t, nil, "a", "b", "c", "d")
				for _, id := range []string{"a", "b"} {
					r.removals.add(t.Context(), markOf("web", id, time.Now().UnixMilli()))
				}
				test(t, g, r)
			})
		})
	}
}

func TestUnrecordedRemovalDrainsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil)
		g.failShards(recipes.ErrPermission)
		reg := mustRegister(t, r, &RegisterOptions{Grace: -1})
		go reg.Leave()
		wantList(t, r, "a=draining", FromServers)
		time.Sleep(closeGrace)
		wantList(t, r, "", FromServers)
	})
}
