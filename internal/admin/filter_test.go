package admin

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestFilters: each parameter selects items. An invalid value is refused, and the error says what is valid.
func TestFilters(t *testing.T) {
	s := newStore(t)
	all := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	s.now = time.Now().Add(-2 * time.Hour).UnixMilli()
	s.must(t, nobody, &command.OpenSession{ID: 0x77, Timeout: 10_000})
	s.must(t, nobody, &command.LeaseGrant{ID: 0x88, TTL: 60})
	s.must(t, nobody, &command.Create{Path: "/old.json", Data: []byte("12345"), ACL: all, TTL: command.NoTTL})
	s.must(t, nobody, &command.Create{Path: "/container", Flags: command.FlagContainer, ACL: all, TTL: command.NoTTL})
	s.must(t, command.Caller{Protocol: command.ZooKeeper, Session: 0x77, Generation: 1, Sequence: 1}, &command.Create{Path: "/mine", Flags: command.FlagEphemeral, ACL: all, TTL: command.NoTTL})
	s.must(t, nobody, &command.Put{Key: "lease", Value: []byte("1"), Lease: 0x88})
	s.now = time.Now().UnixMilli()
	s.must(t, nobody, &command.Create{Path: "/new.txt", Data: []byte("123456"), ACL: all, TTL: command.NoTTL})
	for query, want := range map[string]string{
		"name=/&match=*.json": "/old.json", "name=/&match=old*": "/old.json", "name=/&kind=ephemeral": "/mine", "name=/&kind=ephemeral,container": "/container /mine",
		"name=/&larger=0": "/container /mine /new.txt /old.json", "name=/&larger=5": "/new.txt", "name=/&larger=4": "/new.txt /old.json", "name=/&changed_within=1h": "/new.txt", "name=/&changed_within=3h&kind=persistent": "/new.txt /old.json",
		"name=/&owner=0x77": "/mine", "name=/&owner=77": "/mine", "name=key:&owner=88": "key:lease", "name=key:&kind=key": "key:lease", "name=/&owner=88": "", "name=/&kind=ttl": "",
	} {
		status, body := s.get(t, "items?"+query)
		var names []string
		if status == http.StatusOK {
			for _, it := range decoded[api.Item](t, body) {
				if !strings.HasPrefix(it.Name.Path, "/zookeeper") {
					names = append(names, it.Name.String())
				}
			}
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: status %d, %q, want %q", query, status, got, want)
		}
	}
	for query, want := range map[string]string{
		"match=[": "want a pattern such as *.json", "match=" + strings.Repeat("x", patternBytesMax+1): "want a pattern", "kind=folder": "want persistent, ephemeral, container, ttl, implicit or key",
		"larger=-1": "want a number of bytes", "larger=1k": "want a number of bytes", "changed_within=1d": "want a time span such as 1h30m", "changed_within=0": "want a time span",
		"owner=x": "want the id of a session or lease", "owner=0": "want the id of a session or lease",
	} {
		name, value, _ := strings.Cut(query, "=")
		if status, body := s.get(t, "items?name=/&"+name+"="+url.QueryEscape(value)); status != http.StatusBadRequest || !strings.Contains(body, want) {
			t.Errorf("%.30s: status %d, %s, want %q", query, status, body, want)
		}
	}
}
