package admin

import (
	"net/http"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

func TestDiff(t *testing.T) {
	s := withItems(t) // revisions 2 to 10
	s.must(t, nobody, &command.Put{Key: "/zk/app/a", Value: []byte("new")})
	s.must(t, nobody, &command.DeleteRange{Key: "/zk/app/a-b"})
	s.must(t, nobody, &command.Put{Key: "foo/new", Value: []byte("new")})
	for _, c := range []struct{ query, want string }{
		{"name=/app&from=10&recursive=true", "set /app/a of /zk/app/a>new; delete /app/a-b of /zk/app/a-b>"},
		{"name=/app&from=11&recursive=true", "delete /app/a-b of /zk/app/a-b>"},
		{"name=/app&from=10&to=11&recursive=true", "set /app/a of /zk/app/a>new"},
		{"name=/app&from=12&to=10&recursive=true", "set /app/a new>of /zk/app/a; create /app/a-b >of /zk/app/a-b"},
		{"name=/app/a&from=10", "set /app/a of /zk/app/a>new"},
		{"name=/app&from=10", ""},
		{"name=key:foo&from=10&recursive=true", "create key:foo/new >new"},
	} {
		status, body := s.get(t, "diff?"+c.query)
		var told []string
		for _, d := range decoded[api.Difference](t, body) {
			values := ""
			if d.Was != nil {
				values = *d.Was.Text
			}
			if values += ">"; d.Is != nil {
				values += *d.Is.Text
			}
			told = append(told, d.What+" "+d.Name.String()+" "+values)
		}
		if got := strings.Join(told, "; "); status != http.StatusOK || got != c.want {
			t.Errorf("%s: status %d\n got %s\nwant %s", c.query, status, got, c.want)
		}
	}
	if status, body := s.get(t, "diff?name=/app"); status != http.StatusBadRequest {
		t.Errorf("without a moment: status %d, %s", status, body)
	}
}
