package admin

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Connections implements Leases. One client is connected to this member.
func (s *store) Connections() map[int64]Connection {
	return map[int64]Connection{0x51: {Member: "m1", Address: "127.0.0.1:7", Watches: 2, Identities: []string{"digest:ann"}}}
}

// TimesLeft implements Leases.
func (s *store) TimesLeft(_ context.Context, ids []int64) ([]int64, error) {
	left := make([]int64, len(ids))
	for i := range left {
		left[i] = 1500
	}
	return left, nil
}

// KeepAlive implements Leases.
func (s *store) KeepAlive(_ context.Context, _ command.Caller, ids []int64) ([]bool, error) {
	kept := make([]bool, len(ids))
	for i, id := range ids {
		_, kept[i] = s.machine.View().Lease(id)
	}
	return kept, nil
}

// TryGrant implements Leases.
func (s *store) TryGrant(ctx context.Context, caller command.Caller, grant *command.LeaseGrant, done func(state.Result, error)) error {
	done(s.Propose(ctx, caller, grant))
	return nil
}

// Subscribe implements Leases.
func (s *store) Subscribe(func(state.Publication)) (cancel func()) { return func() {} }

// sessions opens sessions with these ids.
func (s *store) sessions(t *testing.T, ids ...int64) {
	t.Helper()
	for _, id := range ids {
		s.must(t, command.Caller{Protocol: command.ZooKeeper}, &command.OpenSession{ID: id, Timeout: 4000})
	}
}

// node makes a znode; an ephemeral one for a session.
func (s *store) node(t *testing.T, session int64, path, data string) {
	t.Helper()
	caller, flags := command.Caller{Protocol: command.ZooKeeper}, command.FlagPersistent
	if session != 0 {
		one, _ := s.machine.View().Session(session)
		caller.Session, caller.Generation, caller.Sequence, flags = session, one.Generation, one.Sequence+1, command.FlagEphemeral
	}
	s.must(t, caller, &command.Create{Path: path, Data: []byte(data), ACL: []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}, Flags: flags, TTL: command.NoTTL})
}

const uuid = "0123456789abcdef0123456789abcdef"

// TestLocks has a lock of each layout, and items that only look like locks.
func TestLocks(t *testing.T) {
	s := newStore(t)
	s.sessions(t, 0x51, 0x52, 0x53)
	for _, path := range []string{"/m", "/rw", "/k", "/krw", "/sem", "/sem/leases", "/sem/locks", "/ks", "/ks-__lock__", "/latch", "/svc", "/svc/locks", "/pair", "/pair/locks", "/sem2", "/sem2/leases", "/sem2/locks", "/ks2", "/ks2-__lock__"} {
		s.node(t, 0, path, "")
	}
	s.node(t, 0x52, "/m/_c_1-lock-0000000002", "b")
	s.node(t, 0x51, "/m/_c_9-lock-0000000001", "a")
	s.node(t, 0x51, "/rw/_c_1-__READ__0000000003", "a")
	s.node(t, 0x52, "/rw/_c_1-__READ__0000000004", "b")
	s.node(t, 0x53, "/rw/_c_1-__WRIT__0000000005", "c")
	s.node(t, 0x51, "/rw/_c_2-__READ__0000000006", "d")
	s.node(t, 0x52, "/k/"+uuid+"__lock__0000000001", "b")
	s.node(t, 0x51, "/krw/"+uuid+"__lock__0000000001", "a")
	s.node(t, 0x52, "/krw/"+uuid+"__rlock__0000000002", "b")
	s.node(t, 0x51, "/sem/leases/_c_1-lease-0000000001", "a")
	s.node(t, 0x52, "/sem/leases/_c_1-lease-0000000002", "b")
	s.node(t, 0x52, "/sem/locks/_c_1-lock-0000000002", "b")
	s.node(t, 0x53, "/sem/locks/_c_1-lock-0000000003", "c")
	s.node(t, 0x51, "/ks/"+uuid, "a")
	s.node(t, 0x52, "/ks-__lock__/"+uuid+"__lock__0000000000", "b")
	s.node(t, 0x51, "/latch/_c_1-latch-0000000000", "a")
	s.node(t, 0x51, "/svc/web-0000000001", "no lock")
	s.node(t, 0x51, "/svc/leader", "a")
	s.node(t, 0x51, "/svc/locks/_c_1-lock-0000000001", "a")
	s.node(t, 0x51, "/pair/_c_1-lock-0000000001", "a")
	s.node(t, 0x52, "/pair/locks/_c_1-lock-0000000001", "b")
	s.node(t, 0x51, "/sem2/leases/_c_1-lease-0000000001", "a")
	s.node(t, 0x53, "/sem2/locks/_c_1-lock-0000000003", "c")
	s.node(t, 0x51, "/ks2/"+uuid, "a")
	s.node(t, 0x51, "/ks2-__lock__/"+uuid+"__lock__0000000000", "a")
	for id := range int64(2) {
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.LeaseGrant{ID: 0xe2 - id, TTL: 9})
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: fmt.Sprintf("job/%x", 0xe2-id), Lease: 0xe2 - id})
	}
	s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: "job/e3", Lease: 0xe2})

	_, body := s.get(t, "locks")
	var got []string
	for _, lock := range decoded[api.Lock](t, body) {
		line := strings.Join(strings.Fields(fmt.Sprint(lock.Name, " ", lock.Library, " ", lock.Kind, ":")), " ")
		for _, c := range lock.Contenders {
			line += " " + c.Owner
			if c.Holds {
				line += "!"
			}
		}
		got = append(got, line)
	}
	want := []string{
		"key:job etcd lock: e2! e1",
		"/k kazoo lock: 52!",
		"/krw kazoo read-write lock: 51! 52",
		"/ks kazoo semaphore: 51! 52",
		"/ks2 kazoo semaphore: 51! 51",
		"/latch curator election: 51!",
		"/m curator lock: 51! 52",
		"/pair curator lock: 51!",
		"/pair/locks curator lock: 52!",
		"/rw curator read-write lock: 51! 52! 53 51",
		"/sem curator semaphore: 51! 52 52 53",
		"/sem2 curator semaphore: 51! 53",
		"/svc/leader leader key: 51!",
		"/svc/locks curator lock: 51!",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	// /krw and /ks are not below /k.
	for name, locks := range map[string]int{"/svc/": 2, "/k": 1, "/": len(want) - 1, "key:j": 1, "key:x": 0, "key:": 1, "/none": 0} {
		if _, body := s.get(t, "locks?name="+name); len(decoded[api.Lock](t, body)) != locks {
			t.Errorf("at and below %s are %d locks, but not\n%s", name, locks, body)
		}
	}
}

// TestHoldingSince: the time of a holder is when it got the lock, and not when it came.
func TestHoldingSince(t *testing.T) {
	s := newStore(t)
	s.must(t, command.Caller{}, &command.SetLevel{Level: command.LevelNewest}) // The history has the times of removals.
	s.sessions(t, 0x51, 0x52, 0x53)
	s.node(t, 0, "/m", "")
	s.node(t, 0, "/alone", "")
	began, come := s.now, func(session int64, path string) {
		s.node(t, session, path, "")
		s.now += 1000
	}
	come(0x51, "/m/_c_1-lock-0000000001")
	come(0x52, "/m/_c_1-lock-0000000002")
	come(0x53, "/m/_c_1-lock-0000000003")
	come(0x53, "/alone/_c_1-lock-0000000001")
	want := func(path string, ms int64) {
		t.Helper()
		_, body := s.get(t, "locks?name="+path)
		if first := decoded[api.Lock](t, body)[0].Contenders[0]; !first.Holds || first.Since != api.Stamp(ms) {
			t.Errorf("%s is held since %v, want %v", path, first.Since, api.Stamp(ms))
		}
	}
	want("/m", began)
	left := s.now
	s.must(t, itself, &command.Delete{Path: "/m/_c_1-lock-0000000001", Version: command.AnyVersion})
	s.now += 1000
	s.must(t, itself, &command.Delete{Path: "/m/_c_1-lock-0000000003", Version: command.AnyVersion}) // It has waited behind.
	want("/m", left)
	want("/alone", began+3000)
}

func TestSessionsAndLeases(t *testing.T) {
	s := newStore(t)
	s.sessions(t, 0x52, 0x51)
	s.node(t, 0x51, "/b", "")
	s.node(t, 0x51, "/a", "")
	s.must(t, command.Caller{Protocol: command.Etcd}, &command.LeaseGrant{ID: 0xe1, TTL: 9})
	s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: "k", Lease: 0xe1})
	for _, c := range []struct{ path, want string }{
		{"sessions", `{"id":"0x51","timeout_ms":4000,"heard_ms":2500,"ephemerals":2,"connection":{"member":"m1","address":"127.0.0.1:7","since":"0001-01-01T00:00:00Z","watches":2,"identities":["digest:ann"]}}
{"id":"0x52","timeout_ms":4000,"heard_ms":2500,"ephemerals":0}
`},
		{"sessions?id=0x52&here=true", ""},
		{"sessions?id=52", `{"id":"0x52","timeout_ms":4000,"heard_ms":2500,"ephemerals":0}` + "\n"},
		{"sessions?id=e1", `{"error":"there is no session e1: it may have ended","code":"session-not-found"}` + "\n"},
		{"sessions?id=x", `{"error":"id \"x\": want hexadecimal digits, as the list has them","code":"bad-request"}` + "\n"},
		{"leases", `{"id":"e1","ttl_ms":9000,"left_ms":1500,"keys":1}` + "\n"},
		{"leases?id=e1", `{"id":"e1","ttl_ms":9000,"left_ms":1500,"keys":1,"names":["key:k"]}` + "\n"},
		{"leases?id=51", `{"error":"there is no lease 51: it may have ended","code":"lease-not-found"}` + "\n"},
	} {
		if _, body := s.get(t, c.path); body != c.want {
			t.Errorf("%s: %s, want %s", c.path, body, c.want)
		}
	}
	_, body := s.get(t, "sessions?id=0x51")
	if one := decoded[api.Session](t, body)[0]; fmt.Sprint(one.Nodes) != "[/a /b]" {
		t.Errorf("with 0x51 end %v, want /a and /b", one.Nodes)
	}
}
