package admin

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// searchText returns the lines of a search in a short form.
func searchText(t *testing.T, body string) string {
	t.Helper()
	var all []string
	for _, l := range decoded[api.SearchLine](t, body) {
		switch {
		case l.Progress != nil:
			all = append(all, fmt.Sprint(*l.Progress))
		case l.Hit == nil:
			return body
		case l.Hit.Line != nil:
			all = append(all, fmt.Sprint(l.Hit.Name, *l.Hit.Line))
		default:
			all = append(all, fmt.Sprint(l.Hit.Name, " ", l.Hit.InName))
		}
	}
	return strings.Join(all, "; ")
}

func TestSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // No time passes, so only the last line has the progress.
		s := withAllKinds(t)
		s.must(t, itself, &command.Put{Key: "dir/z", Value: []byte("a\r\nGRÜNE Äpfel.*\r\nc")})
		for query, want := range map[string]string{
			"name=/app&text=SIZE":                      "/app {2 size=3}; {7 1 true}",
			"name=/app&text=size&values=false":         "{7 1 true}",
			"name=/app&text=P/S":                       "/app/shut true; /app/soon true; {7 1 true}",
			"name=/app&text=P/S&limit=1":               "/app/shut true; {6 1 false}",
			"name=/app&text=P/S&after=/app/shut":       "/app/soon true; {1 0 true}",
			"name=/app&text=hidden":                    "{7 1 true}",
			"name=/app&text=blue%0Asize":               "/app {1 colour=blue}; {7 1 true}",
			"name=key:&text=RED&rev=7":                 "key:bin false; {1 0 true}",
			"name=key:&text=gr%C3%BCne+%C3%A4PFEL.%2A": "key:dir/z {2 GRÜNE Äpfel.*}; {3 0 true}",
			"name=key:&text=3.3":                       "{3 0 true}",
		} {
			if _, body := s.get(t, "search?"+query); searchText(t, body) != want {
				t.Errorf("%s: %s, want %s", query, searchText(t, body), want)
			}
		}
		for query, want := range map[string]int{"name=/app": 400, "name=/none&text=a": 404, "name=/app/shut&text=a": 403, "name=/&text=" + strings.Repeat("a", 1001): 400} {
			if status, body := s.get(t, "search?"+query); status != want {
				t.Errorf("%.40s: status %d, %s, want %d", query, status, body, want)
			}
		}
	})
}

func TestSearchFindsPlainText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withAllKinds(t)
		s.must(t, itself, &command.Put{Key: "d/dubbo%3A%2F%2Fh%3A1", Value: []byte("caf\xe9")})
		for text, want := range map[string]string{"//h:1": "%3A1 true", "h%253A1": "%3A1 true", "CAF%C3%89": "{1 café}"} {
			if _, body := s.get(t, "search?name=key:&text="+text); !strings.Contains(searchText(t, body), want) {
				t.Errorf("%s: %s, want %s", text, searchText(t, body), want)
			}
		}
	})
}

func TestFoldCase(t *testing.T) {
	var ascii []byte
	for b := range byte(128) {
		ascii = append(ascii, b)
	}
	for text, want := range map[string]string{string(ascii): strings.ToLower(string(ascii)), "@AZ[": "@az[", "ÄΣς\xffABCDEFGHIİ": "äσσ\xffabcdefghiİ"} {
		got := []byte(text)
		if foldCase(got); string(got) != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

// slowItems is a foreign server with ten znodes. It takes 110 ms for each.
type slowItems struct {
	ForeignData
	before func(i int)
}

func (s slowItems) Items(_ context.Context, _ Walk, fn func(*state.Item) bool) error {
	for i := range 10 {
		s.before(i)
		if <-time.After(110 * time.Millisecond); !fn(&state.Item{Node: true, Name: fmt.Sprint("/n", i)}) {
			break
		}
	}
	return nil
}

func TestSearchSendsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := httptest.NewRecorder()
		NewForeign(Foreign{ForeignData: slowItems{before: func(i int) {
			if w.Flushed != (i > 0) && i < 2 {
				t.Errorf("before item %d: flushed is %v", i, w.Flushed)
			}
		}}}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/search?name=/&text=N0", nil))
		if diff := cmp.Diff("/n0 true; {2 0 false}; {4 0 false}; {6 0 false}; {8 0 false}; {10 0 false}; {10 0 true}", searchText(t, w.Body.String())); diff != "" {
			t.Errorf("(-want +got)\n%s", diff)
		}
	})
}

// withManyNodes returns a store with n znodes in folders of 1000, each with a value of about 100 bytes.
func withManyNodes(t testing.TB, n int) *store {
	s := newStore(t)
	s.must(t, itself, &command.SetLevel{Level: command.LevelEdits})
	for i := range n {
		s.now += int64(i % 2)
		s.must(t, itself, &command.Put{Key: fmt.Sprintf("/zk/services/group-%04d/instance-%07d", i/1000, i), Value: fmt.Appendf(nil, `{"Host":"web-%07d.example.org","Port":8080,"Zone":"Europe-West","Tags":["blue","canary","large"]}`, i)})
	}
	return s
}

func TestSearchAllocatesByPages(t *testing.T) {
	const items = 10_000
	s := withManyNodes(t, items)
	if n := testing.AllocsPerRun(1, func() { s.get(t, "search?name=/&text=nowhere&limit=1") }); n > items/4 {
		t.Errorf("%.0f allocations for %d items", n, items)
	}
}

func TestSearchEndsWithItsClient(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w, c := httptest.NewRecorder(), &fakeCluster{}
	New(Options{Cluster: c, Data: withAllKinds(t), Open: true}).ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/okapi/v1/search?name=/&text=a", nil))
	if got := searchText(t, w.Body.String()); got != "{0 0 false}" {
		t.Errorf("%s, want that nothing was searched", got)
	}
}

// BenchmarkMillion asks a member with a million znodes, whose creations are all in its memory.
func BenchmarkMillion(b *testing.B) {
	s := withManyNodes(b, 1_000_000)
	for _, request := range []string{
		"search?name=/&text=nowhere&limit=50",
		"search?name=/&text=nowhere&limit=50&values=false",
		"log?name=/services&recursive=true&depth=1&what=delete&ephemeral=false&search=memory&values=false&limit=50",
		"log?name=/&recursive=true&what=delete&search=memory&values=false&limit=50",
		"log?name=/&recursive=true&until=2023-11-14T22:13:21Z&search=memory&values=false&limit=200",
	} {
		b.Run(request, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if status, body := s.get(b, request); status != 200 {
					b.Fatal(body)
				}
			}
		})
	}
}
