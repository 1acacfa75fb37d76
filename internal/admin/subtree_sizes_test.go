package admin

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestUsage(t *testing.T) {
	s := withItems(t)
	for _, c := range []struct{ query, want string }{
		// /app/a is complete only after /app/a-b, because that comes before the items below /app/a.
		{"name=/app", "/app/a-b=1,14 /app/a/deep/er=1,20 /app/a/deep=2,20 /app/a=3,32 /app=5,46"},
		{"name=/app&leaves=false", "/app/a/deep=2,20 /app/a=3,32 /app=5,46"},
		{"name=/app&depth=1", "/app/a-b=1,14 /app/a=3,32 /app=5,46"},
		{"name=/app&limit=3", "/app/a-b=1,14 /app/a=3,32 /app/a/deep=2,20 /app=5,46"},
		{"name=/app&limit=1", "/app/a-b=1,14 /app=5,46"},
		{"name=/b", "/b=1,8"},
		{"name=key:&depth=1", "key:/registry/=3,52 key:foo/=1,10 key:foo=1,6 key:=5,68"},
		{"name=key:/registry/", "key:/registry/pods/x=1,19 key:/registry/pods/y=1,19 key:/registry/pods/=2,38 key:/registry/z=1,14 key:/registry/=3,52"},
	} {
		status, body := s.get(t, "usage?"+c.query)
		if got := usageText(decoded[api.Usage](t, body)); status != http.StatusOK || got != c.want {
			t.Errorf("%s: status %d\n%s, want\n%s", c.query, status, got, c.want)
		}
	}
	if status, body := s.get(t, "usage?name=/none"); status != http.StatusNotFound {
		t.Errorf("status %d, %s", status, body)
	}
}

func usageText(all []api.Usage) string {
	var texts []string
	for _, u := range all {
		texts = append(texts, fmt.Sprintf("%v=%d,%d", u.Name, u.Items, u.Bytes))
	}
	return strings.Join(texts, " ")
}

// TestUsageOfAnyNames compares the sums of one pass with sums that are computed for each item separately.
func TestUsageOfAnyNames(t *testing.T) {
	const seed = 19
	s, random := newStore(t), rand.New(rand.NewPCG(seed, 0))
	paths := map[string]bool{}
	for range 300 {
		path := ""
		for range 1 + random.IntN(4) {
			path += "/" + []string{"a", "a-", "a-b", "a.", "b", "aa", "a0", "-"}[random.IntN(8)]
		}
		s.must(t, nobody, &command.Put{Key: "/zk" + path, Value: []byte("x")})
		for paths[path] = true; strings.LastIndexByte(path, '/') > 0; paths[path] = true {
			path = path[:strings.LastIndexByte(path, '/')]
		}
	}
	_, body := s.get(t, "usage?name=/")
	told := map[string]int64{}
	for _, u := range decoded[api.Usage](t, body) {
		told[u.Name.Path] = u.Items
	}
	for path := range paths {
		want := int64(0)
		for other := range paths {
			if other == path || strings.HasPrefix(other, path+"/") {
				want++
			}
		}
		if told[path] != want {
			t.Errorf("%s has %d items, want %d (seed %d)", path, told[path], want, seed)
		}
	}
}
