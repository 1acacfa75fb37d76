package registry

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

// watched returns a group with these instances, and a Registry that has seen them.
func watched(t *testing.T, opts *Options, ids ...string) (*fakeGroup, *Registry) {
	t.Helper()
	g := newFakeGroup()
	g.add(named(ids...)...)
	r := g.registry(t, opts)
	wantList(t, r, strings.Join(ids, " "), FromServers)
	return g, r
}

func TestListOutlivesTheServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil, "a", "b")
		g.setGone(true)
		time.Sleep(time.Hour)
		g.add(named("c")...)
		time.Sleep(time.Hour)
		if list := wantList(t, r, "a b", FromMemory); list.Age != 2*time.Hour {
			t.Errorf("age %v, want 2h", list.Age)
		}
		g.setGone(false)
		if list := wantList(t, r, "a b c", FromServers); list.Age != 0 {
			t.Errorf("age %v, want 0", list.Age)
		}
	})
}

func TestStartFromTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{CacheDir: t.TempDir()}
		g, first := watched(t, opts, "a")
		g.add(named("b")...)
		time.Sleep(time.Hour)
		g.setGone(true)
		time.Sleep(time.Hour)
		first.Close()

		second := g.registry(t, opts)
		if list := wantList(t, second, "a b", FromFile); list.Age != time.Hour+firstAnswerWait {
			t.Errorf("age %v, want 1h0m1s", list.Age)
		}
		// The servers come back without their data.
		g.remove("a", "b")
		g.setGone(false)
		wantList(t, second, "a=doubtful b=doubtful", FromServers)
		second.Close()
		wantList(t, g.registry(t, opts), "a=doubtful b=doubtful", FromServers)
	})
}

func TestFileOfACrashedProcessHasItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{CacheDir: t.TempDir()}
		watched(t, opts, "a")
		time.Sleep(time.Hour + 30*time.Second)
		gone := newFakeGroup()
		gone.setGone(true)
		if list := wantList(t, gone.registry(t, opts), "a", FromFile); list.Age > saveIntervalMax {
			t.Errorf("age %v, want at most %v", list.Age, saveIntervalMax)
		}
	})
}

func TestOldFileRaisesNoDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{CacheDir: t.TempDir()}
		g, first := watched(t, opts, "a")
		first.Close()
		g.remove("a")
		time.Sleep(doubtTime)
		wantList(t, g.registry(t, opts), "", FromServers)
	})
}

func TestStaleProcessKeepsANewerFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{CacheDir: t.TempDir()}
		cutOff, stale := watched(t, opts, "old")
		cutOff.setGone(true)
		time.Sleep(time.Minute)
		_, current := watched(t, opts, "new")
		current.Close()
		time.Sleep(time.Hour)
		stale.Close()
		wantList(t, cutOff.registry(t, opts), "new", FromFile)
	})
}

func TestNoServersAndNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		g, first := watched(t, &Options{CacheDir: dir, BasePath: "/other"}, "a")
		first.Close()
		g.setGone(true)
		r := g.registry(t, &Options{CacheDir: dir})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := r.Lookup(ctx, "web"); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), errGone.Error()) {
			t.Errorf("error %v, want the deadline and the reason", err)
		}
		g.setGone(false)
		wantList(t, r, "a", FromServers)
	})
}

func TestRefusedClientUsesItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := &Options{CacheDir: t.TempDir()}
		g, first := watched(t, opts, "a")
		first.Close()
		g.cause = recipes.ErrPermission
		g.setGone(true)
		if list := wantList(t, g.registry(t, opts), "a", FromFile); !errors.Is(list.Err, recipes.ErrPermission) || list.Age != 0 {
			t.Errorf("error %v after %v, want the refusal at once", list.Err, list.Age)
		}
	})
}

func TestCacheThatCannotBeWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "file")
		os.WriteFile(file, nil, 0o600)
		g, r := watched(t, &Options{CacheDir: file}, "a")
		g.add(named("b")...)
		wantList(t, r, "a b", FromServers)
	})
}

func TestDoubt(t *testing.T) {
	tests := map[string]func(*testing.T, *fakeGroup, *Registry){
		"half is not most": func(t *testing.T, g *fakeGroup, r *Registry) {
			g.remove("a", "b")
			wantList(t, r, "c d", FromServers)
		},
		"most within the window": func(t *testing.T, g *fakeGroup, r *Registry) {
			for _, id := range []string{"a", "b", "c"} {
				g.remove(id)
				time.Sleep(10 * time.Second)
			}
			g.add(named("a")...)
			time.Sleep(doubtTime - time.Minute)
			wantList(t, r, "a b=doubtful c=doubtful d", FromServers)
			time.Sleep(time.Minute)
			wantList(t, r, "a d", FromServers)
		},
		"one after the other": func(t *testing.T, g *fakeGroup, r *Registry) {
			for _, id := range []string{"a", "b", "c"} {
				g.remove(id)
				time.Sleep(time.Minute)
			}
			wantList(t, r, "d", FromServers)
		},
		"no end while none is up": func(t *testing.T, g *fakeGroup, r *Registry) {
			g.remove("a", "b", "c", "d")
			time.Sleep(time.Hour)
			wantList(t, r, "a=doubtful b=doubtful c=doubtful d=doubtful", FromServers)
			g.add(named("e")...)
			wantList(t, r, "e", FromServers)
		},
		"no end without the servers": func(t *testing.T, g *fakeGroup, r *Registry) {
			g.remove("a", "b", "c")
			synctest.Wait()
			g.setGone(true)
			time.Sleep(time.Hour)
			wantList(t, r, "a=doubtful b=doubtful c=doubtful d", FromMemory)
		},
		"left in order": func(t *testing.T, g *fakeGroup, r *Registry) {
			g.add(Instance{ID: "a", Status: Draining}, Instance{ID: "b", Status: Down})
			synctest.Wait()
			g.remove("a", "b", "c", "d")
			wantList(t, r, "c=doubtful d=doubtful", FromServers)
		},
		"address with a new ID": func(t *testing.T, g *fakeGroup, r *Registry) {
			g.remove("a", "b", "c", "d")
			g.add(Instance{ID: "e", Address: "a:80"})
			wantList(t, r, "b=doubtful c=doubtful d=doubtful e", FromServers)
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, r := watched(t, nil, "a", "b", "c", "d")
				test(t, g, r)
			})
		})
	}
}

func TestDecodesOnlyWhatChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil)
		g.put("a", []byte(goldenEntry))
		before := wantList(t, r, "a", FromServers).Instances[0]
		g.put("0", []byte("no JSON"))
		g.put("b", []byte(`{"Addr":"b:80"}`))
		after := wantList(t, r, "a b", FromServers).Instances[0]
		if reflect.ValueOf(before.Metadata).Pointer() != reflect.ValueOf(after.Metadata).Pointer() {
			t.Error("an unchanged entry was decoded again")
		}
		g.change(func() { g.revision-- })
		g.put("b", []byte(`{"Addr":"new:80"}`))
		if got := wantList(t, r, "a b", FromServers).Instances[1].Address; got != "new:80" {
			t.Errorf("address %s after a revision was used again, want new:80", got)
		}
	})
}

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := watched(t, nil, "a")
		steps := []func(){func() { g.add(named("b")...) }, func() { g.setGone(true) }, func() { r.Close() }, func() {}}
		var got []string
		for list, err := range r.Watch(t.Context(), "web") {
			if errors.Is(err, recipes.ErrClosed) {
				list.Source = "closed"
			}
			got = append(got, describe(list.Instances)+"/"+string(list.Source))
			steps[len(got)-1]()
		}
		if want := []string{"a/servers", "a b/servers", "a b/memory", "/closed"}; !slices.Equal(got, want) {
			t.Errorf("lists %q, want %q", got, want)
		}
		if _, err := g.registry(t, nil).Lookup(t.Context(), "../web"); !errors.Is(err, errName) {
			t.Errorf("error %v for a bad name, want %v", err, errName)
		}
	})
}
