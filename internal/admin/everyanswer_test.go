package admin

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// withAllKinds returns a store with items of all kinds, and a history with times and users.
func withAllKinds(t *testing.T) *store {
	s := newStore(t)
	s.must(t, itself, &command.SetLevel{Level: command.LevelEdits})
	s.sessions(t, 0x51, 0x52)
	open := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	for _, c := range []command.Command{
		&command.Create{Path: "/app", Data: []byte("colour=red\nsize=3\n"), ACL: append(open, command.ACL{Perms: command.PermCreate | command.PermDelete, Scheme: "ip", ID: "10.0.0.0/8"}), TTL: command.NoTTL},
		&command.Create{Path: "/app/box", Flags: command.FlagContainer, ACL: open, TTL: command.NoTTL},
		&command.Create{Path: "/app/soon", Data: []byte{}, Flags: command.FlagTTL, ACL: open, TTL: 60_000},
		&command.Create{Path: "/app/shut", Data: []byte("hidden"), ACL: []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "ann:hash"}}, TTL: command.NoTTL},
		&command.Put{Key: "/zk/made/by/a/put", Value: []byte("<1>")},
		&command.Put{Key: "bin", Value: []byte("\xff red")},
		&command.Put{Key: "dir/a", Value: []byte("1")},
		&command.LeaseGrant{ID: 0xe1, TTL: 9},
		&command.Put{Key: "dir/sub/b", Value: []byte("22"), Lease: 0xe1},
		&command.SetData{Path: "/app", Data: []byte("colour=blue\nsize=3\n"), Version: 0},
		&command.SetACL{Path: "/app/soon", ACL: open, Version: 0},
		&command.Put{Key: "dir/a", Value: []byte("333")},
		&command.DeleteRange{Key: "bin"},
	} {
		s.now += 10_000
		s.must(t, user("ann"), c)
	}
	s.node(t, 0x51, "/app/live", "host:1")
	s.node(t, 0x51, "/app/_c_1-lock-0000000001", "first")
	s.node(t, 0x52, "/app/_c_2-lock-0000000002", "second")
	return s
}

// everyRequest has one request a line, with the body after the path. They are sent in this order.
const everyRequest = `
GET item?name=/app
GET item?name=/app&rev=2
GET item?name=/app&before=7
GET item?name=/app/shut
GET item?name=key:dir/sub/b
GET item?name=key:bin&rev=7
GET item?name=key:bin
GET item?name=/app&rev=-1
GET items?name=/app&self=true
GET items?name=/app&values=false&limit=1
GET items?name=/&brief=true&depth=2&after=/app
GET items?name=key:
GET items?name=key:dir/&depth=1&values=false
GET items?name=/&depth=0
GET items?name=/&limit=x
GET items?name=/&after=key:a
GET usage?name=/app
GET usage?name=key:&depth=1&leaves=false
GET grep?name=/&pattern=red|blue
GET grep?name=/&pattern=size&lines=false&limit=1
GET grep?name=key:&pattern=red&rev=7
GET diff?name=/app&from=2&recursive=true
GET diff?name=key:dir/&from=before:14&recursive=true&values=false
GET diff?name=/app&from=before:x
GET log?name=/app&limit=1
GET log?name=/app/soon&values=false
GET log?name=key:bin
GET log?name=/app&older=0
GET watch?name=key:dir/a&newer=1
GET watch?name=/app&newer=x
GET sessions
GET sessions?id=51
GET leases?id=e1
GET locks?name=/app
GET members
POST edit {"items":[{"name":"/app/box/new","value":"1","kind":"container","acl":[{"perms":"rw","scheme":"world","id":"anyone"}]},{"name":"key:dir/sub/b","value":"x","drop_lease":true}]}
GET items?name=/app/box
GET item?name=key:dir/sub/b
POST edit {"parents":"implicit","items":[{"name":"/deep/er/x","kind":"ttl","ttl_ms":7000,"value_base64":"AAE="}]}
GET items?name=/deep&self=true
POST edit {"parents":"persistent","items":[{"name":"/deep/er2/x","value":"1"}]}
GET item?name=/deep/er2
POST edit {"parents":"x","items":[{"name":"/a"}]}
POST remove {"name":"/app","recursive":true,"dry_run":true}
POST copy {"name":"key:dir/","to":"key:new","recursive":true}
POST move {"name":"/deep","to":"/moved"}
POST restore {"name":"key:dir/","recursive":true,"rev":9}
POST remove {"name":"key:new/a"}
GET items?name=key:&values=false
GET items?name=/&match=s*&brief=true
GET grep?name=/&pattern=(
GET grep?name=/&pattern=.&limit=2&lines=false
GET diff?name=/app&from=999
POST edit {"items":[{"name":"/app/soon","keep_value":true,"acl":[{"perms":"r","scheme":"world","id":"anyone"}]}]}
GET log?name=/app/soon&limit=1&values=false
GET diff?name=/app/soon&from=before:71
GET diff?name=/app&from=2&to=x
GET log?name=/none
GET log?name=key:none
GET log?name=/none&recursive=true
GET log?name=/app&older=1
GET watch?name=/app&newer=0
GET usage?name=/&depth=1&limit=3
GET usage?name=/none
GET leases
GET leases?stale=true
GET leases?id=zz
GET sessions?here=true
GET locks?name=x
POST lock {"name":"key:jobs/a","owner":"1e5","ttl_ms":5000,"begin":true,"who":"one"}
POST lock {"name":"key:jobs/a","owner":"1e6","ttl_ms":5000,"begin":true,"who":"two"}
POST lock {"name":"key:jobs/a","owner":"1e7","ttl_ms":5000,"begin":true,"like":"kazoo"}
GET locks?name=key:jobs
POST lock {"name":"key:jobs/a","owner":"1e5","ttl_ms":5000,"leave":true}
POST lock {"name":"key:jobs/a","owner":"1e5","ttl_ms":5000}
POST lock {"name":"key:jobs/a","owner":"1e6","ttl_ms":5000}
POST lock {"name":"key:jobs/a","owner":"1e6","ttl_ms":1}
`

// TestEveryAnswer compares the answers to requests of each kind, with all their fields, with testdata/answers.txt.
// Programs rely on them, and docs/api.md describes them.
func TestEveryAnswer(t *testing.T) {
	s, c, ending := withAllKinds(t), &fakeCluster{members: someMembers()}, make(chan struct{})
	close(ending) // This lets a watch end after the last change.
	served := New(Options{Cluster: c, Data: s, Authenticator: deskOf(c), Leases: s, Draining: ending})
	var out strings.Builder
	for line := range strings.Lines(strings.TrimSpace(everyRequest)) {
		line = strings.TrimSpace(line)
		method, rest, _ := strings.Cut(line, " ")
		path, body, _ := strings.Cut(rest, " ")
		s.now += 10_000
		w := httptest.NewRecorder()
		served.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, "/okapi/v1/"+strings.ReplaceAll(path, "|", "%7C"), strings.NewReader(body)))
		fmt.Fprintf(&out, "%s\n%d %s\n%s\n", line, w.Code, w.Header().Get("Content-Type"), w.Body)
	}
	goldenfile.Compare(t, "testdata/answers.txt", out.String(), "Accept it only if no program that uses the API breaks.")
}
