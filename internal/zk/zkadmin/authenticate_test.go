package zkadmin

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestWhoMayAsk: commands that show something of clients, or change something, are only for this machine, unless
// AllowRemote is set. Web pages of other sites may never use them.
func TestWhoMayAsk(t *testing.T) {
	s := newMember(t).server()
	away := []string{"from", "10.0.0.9:5"}
	for _, c := range []struct {
		headers    []string
		everywhere bool
		wants      bool // that all commands are answered
	}{
		{nil, false, true}, {[]string{"from", "[::1]:5", "Host", "[::1]:8080"}, false, true}, {[]string{"Host", "127.0.0.1"}, false, true},
		{away, false, false}, {away, true, true},
		{[]string{"X-Forwarded-For", "127.0.0.1"}, false, false}, {[]string{"from", "10.0.0.9:5", "X-Forwarded-For", "127.0.0.1"}, false, false},
		{[]string{"Host", "rebound.example:8080"}, false, false},
		{[]string{"Sec-Fetch-Site", "cross-site"}, false, false}, {[]string{"Sec-Fetch-Site", "cross-site"}, true, false},
		{[]string{"Origin", "http://other.example"}, true, false}, {[]string{"Sec-Fetch-Site", "none"}, false, true},
	} {
		s.AllowRemote = c.everywhere
		for _, row := range commands {
			if row.needsRoot {
				continue
			}
			w := s.ask(t, "GET", "/commands/"+row.names[0], "", c.headers...)
			if answered := w.Code == 200; answered != (c.wants || row.open) {
				t.Errorf("%s, %v, everywhere %v: status %d, %s", row.names[0], c.headers, c.everywhere, w.Code, w.Body)
			}
		}
		if listed := strings.Contains(s.ask(t, "GET", "/commands/stats", "", c.headers...).Body.String(), "remote_socket_address"); listed != c.wants {
			t.Errorf("stats, %v, everywhere %v: lists connections: %v", c.headers, c.everywhere, listed)
		}
	}
	for _, c := range []struct {
		hosts []string
		want  int
	}{{[]string{"okapi.example"}, 403}, {[]string{"okapi.example", "localhost"}, 200}, {[]string{"*"}, 200}, {nil, 200}} {
		s.Hosts = c.hosts
		if w := s.ask(t, "GET", "/commands/ruok", ""); w.Code != c.want {
			t.Errorf("with the host names %q: status %d, want %d", c.hosts, w.Code, c.want)
		}
	}
}

// TestWhoMayTakeTheTree: the caller has to authenticate, and the access lists of all znodes decide.
func TestWhoMayTakeTheTree(t *testing.T) {
	m := newMember(t)
	s := m.server()
	try := func(method, path, authorization string, status int) {
		t.Helper()
		var headers []string
		if authorization != "" {
			headers = []string{"Authorization", authorization, "X-Forwarded-For", "10.0.0.5"}
		}
		s.AllowRemote = true
		if w := s.ask(t, method, "/commands/"+path, "ZKSN", headers...); w.Code != status {
			t.Errorf("%s as %q: status %d, want %d: %s", path, authorization, w.Code, status, w.Body)
		}
	}
	all := []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	for _, c := range []struct{ method, path string }{{"GET", "snapshot"}, {"POST", "restore"}} {
		try(c.method, c.path, "", 401)
		for _, wrong := range []string{"digest", "digest a:b c", "Basic YTpi", "x509", "sasl ann", "world"} {
			try(c.method, c.path, wrong, 401)
		}
		try(c.method, c.path, "ip", 200)
		try(c.method, c.path, "digest ann:pw", 200)
	}
	m.must(&command.Create{Path: "/open", ACL: all, TTL: command.NoTTL})
	m.must(&command.Create{Path: "/read", ACL: []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}, TTL: command.NoTTL})
	try("GET", "snapshot", "digest ann:pw", 200)
	try("POST", "restore", "digest ann:pw", 403)
	ann := s.Digests.Identity("ann:pw")
	m.must(&command.Create{Path: "/hashes", ACL: append([]command.ACL{{Perms: command.PermAll, Scheme: ann.Scheme, ID: ann.ID}}, all[0]), TTL: command.NoTTL})
	m.must(&command.SetACL{Path: "/hashes", ACL: []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}, {Perms: command.PermAll, Scheme: ann.Scheme, ID: ann.ID}}, Version: command.AnyVersion})
	try("GET", "snapshot", "digest ann:pw", 200)
	try("GET", "snapshot", "digest bob:pw", 403) // This caller may read the znode, but not the hash in its access list.
	m.must(&command.Create{Path: "/secret", ACL: []command.ACL{{Perms: command.PermAll, Scheme: "ip", ID: "10.0.0.5"}}, TTL: command.NoTTL})
	try("GET", "snapshot", "digest ann:pw", 403)
	try("GET", "snapshot", "ip", 403) // X-Forwarded-For says 10.0.0.5
	for _, c := range []struct{ method, path string }{{"GET", "snapshot"}, {"POST", "restore"}} {
		try(c.method, c.path, "digest super:pw", 200)
	}
}

// TestAuditOfRefusedRestores: each refused restore has a line in the audit log, whatever the reason. Other commands
// have none.
func TestAuditOfRefusedRestores(t *testing.T) {
	m := newMember(t)
	s := m.server()
	var got []string
	s.Audit = func(who command.Caller, err error, fields ...string) {
		got = append(got, who.Remote+" "+strings.Join(fields, " ")+": "+err.Error())
	}
	for _, c := range []struct{ method, path, body, authorization, want string }{
		{"POST", "restore", "ZKSN", "", "127.0.0.1 operation restore: Auth info is missing for the command"},
		{"POST", "rest", "ZKSN", "digest", "127.0.0.1 operation restore: Not authenticated"},
		{"POST", "restore", "damaged", "digest super:pw", "127.0.0.1 operation restore: it is no snapshot"},
		{"POST", "restore", "ZKSN", "digest super:pw", ""},
		{"GET", "restore", "", "", ""},
		{"GET", "snapshot", "", "", ""},
	} {
		got = nil
		s.ask(t, c.method, "/commands/"+c.path, c.body, "Authorization", c.authorization)
		if lines := strings.Join(got, ", "); lines != c.want {
			t.Errorf("%s %s with %q: %q, want %q", c.method, c.path, c.authorization, lines, c.want)
		}
	}
}

// TestTurns: restores and snapshots are limited in their rate, and may be off.
func TestTurns(t *testing.T) {
	s := New(Options{RateInterval: time.Minute})
	now := time.Unix(1000, 0)
	for _, c := range []struct {
		turns *rateLimit
		after time.Duration
		want  bool
	}{
		{&s.restores, 0, true}, {&s.restores, time.Minute, false}, {&s.restores, time.Minute + 1, true}, {&s.restores, time.Minute + 2, false},
		{&s.snapshots, 0, true}, {&s.snapshots, 60 * time.Millisecond, false}, {&s.snapshots, 61 * time.Millisecond, true},
	} {
		if got := c.turns.allow(now.Add(c.after)); got != c.want {
			t.Errorf("after %v: %v", c.after, got)
		}
	}
	m := newMember(t)
	s = m.server()
	s.NoSnapshots, s.NoRestores = true, true
	for method, path := range map[string]string{"GET": "snapshot", "POST": "restore"} {
		if w := s.ask(t, method, "/commands/"+path, "", "Authorization", "ip"); w.Code != 503 {
			t.Errorf("%s is off: status %d", path, w.Code)
		}
	}
}

// asWritten returns a header by its name exactly as ZooKeeper writes it.
func asWritten(h http.Header, name string) string { return strings.Join(h[name], ",") }

func TestSnapshotAndRestore(t *testing.T) {
	m := newMember(t)
	s := m.server()
	w := s.ask(t, "GET", "/commands/snap", "", "Authorization", "digest ann:pw")
	if h := w.Header(); w.Body.String() != "ZKSN" || h.Get("Content-Type") != "application/octet-stream" || asWritten(h, "last_zxid") != "0x1f" || asWritten(h, "snapshot_size") != "4" ||
		h.Get("Content-Length") != "4" {
		t.Errorf("%v, %s", h, w.Body)
	}
	if w = s.ask(t, "GET", "/commands/snap?streaming=True", "", "Authorization", "digest ann:pw"); w.Body.String() != "ZKSN" {
		t.Errorf("with streaming=True: %s", w.Body)
	}
	w = s.ask(t, "GET", "/commands/snap?streaming=false", "", "Authorization", "digest ann:pw")
	if h := w.Header(); !strings.Contains(w.Body.String(), `"error" : null`) || h.Get("Content-Type") != "application/json" || asWritten(h, "last_zxid") != "0x1f" {
		t.Errorf("without the file: %v, %s", h, w.Body)
	}
	w = s.ask(t, "POST", "/commands/restore", "ZKSN", "Authorization", "digest ann:pw")
	if !strings.Contains(w.Body.String(), `"last_zxid" : 32`) || m.restored != "ZKSN" || len(m.who.Identities) != 1 || m.who.Protocol != command.ZooKeeper {
		t.Errorf("%s by %+v", w.Body, m.who)
	}
	s.restores.every = time.Hour
	s.restores.reset()
	if w = s.ask(t, "POST", "/commands/restore", "x", "Authorization", "digest ann:pw"); w.Code != 500 || !strings.Contains(w.Body.String(), "it is no snapshot") {
		t.Errorf("status %d, %s", w.Code, w.Body)
	}
	for _, want := range []int{200, 429} { // One that failed does not count.
		if w = s.ask(t, "POST", "/commands/restore", "ZKSN", "Authorization", "digest ann:pw"); w.Code != want {
			t.Errorf("status %d, want %d: %s", w.Code, want, w.Body)
		}
	}
}

// TestWithoutSnapshot: without a snapshot, its time is -1. If none can be made, the answer says why.
func TestWithoutSnapshot(t *testing.T) {
	m := newMember(t)
	m.noFile = true
	if w := m.server().ask(t, "GET", "/commands/lsnp", ""); !strings.Contains(w.Body.String(), `"zxid" : "ffffffffffffffff",`) || !strings.Contains(w.Body.String(), `"timestamp" : -1,`) {
		t.Errorf("the last snapshot is %s", w.Body)
	}
	if w := m.server().ask(t, "GET", "/commands/snapshot", "", "Authorization", "digest ann:pw"); w.Code != 500 || !strings.Contains(w.Body.String(), `"error" : "no space"`) {
		t.Errorf("status %d, %s", w.Code, w.Body)
	}
}
