package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// take is takeFrom for this store.
func (s *store) take(t *testing.T, contender int, turn api.LockRequest) string {
	t.Helper()
	return takeFrom(t, s, contender, turn)
}

// takeFrom sends a LockRequest for a contender. The owner is derived from the contender's number. It returns the
// position and the library, or the code of the problem.
func takeFrom(t *testing.T, s Data, contender int, turn api.LockRequest) string {
	t.Helper()
	turn.Owner, turn.Password, turn.TTLMS, turn.Label = fmt.Sprintf("%x", 0x1000+contender), strings.Repeat(fmt.Sprintf("%02x", contender&0xff), 16), 5000, fmt.Sprint(contender)
	text, err := json.Marshal(turn)
	if err != nil {
		t.Fatal(err)
	}
	status, body := sendTo(t, s, "POST", "lock", string(text))
	if status != 200 {
		return problem(t, body).Code
	}
	var now api.LockPosition
	if err := json.Unmarshal([]byte(body), &now); err != nil {
		t.Fatal(err)
	}
	if now.Place.Holds != (now.Ahead == 0) || turn.Leave {
		return fmt.Sprint(now.Place.Holds)
	}
	return fmt.Sprintf("%d behind %s like %s", now.Ahead, now.First.Label, now.Like)
}

// TestTurns: contenders come, ask again, leave and lose their places, for a lock of each library.
func TestTurns(t *testing.T) {
	for _, c := range []struct{ name, like, shown string }{
		{"/a/b/lock", "", "curator"}, {"/lock", "curator", "curator"}, {"/lock", "kazoo", "kazoo"}, {"key:a/lock", "", "etcd"},
	} {
		t.Run(c.name+" "+c.shown, func(t *testing.T) {
			s := newStore(t)
			name, err := api.ParseName(c.name)
			if err != nil {
				t.Fatal(err)
			}
			begin, again, leave := api.LockRequest{Name: name, Begin: true, Like: c.like}, api.LockRequest{Name: name}, api.LockRequest{Name: name, Leave: true}
			got := []string{
				s.take(t, 1, begin), s.take(t, 2, begin), s.take(t, 3, begin),
				s.take(t, 2, begin), s.take(t, 1, again), // Their answers were lost.
				s.take(t, 1, leave), s.take(t, 1, leave), s.take(t, 1, again),
				s.take(t, 2, again), s.take(t, 3, again),
				s.take(t, 4, api.LockRequest{Name: name, Begin: true, Like: "other"}),
			}
			like := " like " + c.shown
			want := []string{
				"0 behind 1" + like, "1 behind 1" + like, "2 behind 1" + like,
				"1 behind 1" + like, "0 behind 1" + like,
				"false", "false", api.CodeLost,
				"0 behind 2" + like, "1 behind 2" + like,
				"mixed",
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
			if name.Node() { // Curator's locks are removed when nobody uses them.
				_, body := s.get(t, "item?name="+c.name)
				if kind := decoded[api.Item](t, body)[0].Kind; (kind == api.Container) != (c.shown == api.Curator) {
					t.Errorf("the znode of the lock is %s", kind)
				}
			}
		})
	}
}

// TestTurnsBesideOthers: a contender is refused if the existing ones could not see it. Places that other libraries have
// created count.
func TestTurnsBesideOthers(t *testing.T) {
	s := newStore(t)
	s.sessions(t, 0x51)
	for path, child := range map[string]string{
		"/m": "_c_1-lock-0000000007", "/rw": "_c_1-__READ__0000000003", "/k": uuid + "__rlock__0000000001", "/latch": "_c_1-latch-0000000000", "/ks": uuid, "/both": "_c_1-lock-0000000007",
		"/hidden": "_c_1-lock-0000000007", "/over": "_c_1-lock--2147483648", "/sem/leases": "_c_1-lease-0000000001", "/q-__lock__": uuid + "__lock__0000000001",
	} {
		if above := strings.TrimSuffix(path, curatorLeases); above != path {
			s.node(t, 0, above, "")
		}
		s.node(t, 0, path, "")
		for range 8 { // After this, the next number is above that of the child.
			s.node(t, 0, path+"/x", "")
			s.must(t, command.Caller{Protocol: command.ZooKeeper}, &command.Delete{Path: path + "/x", Version: command.AnyVersion})
		}
		s.node(t, 0x51, path+"/"+child, "")
	}
	s.node(t, 0x51, "/both/"+uuid+"__lock__0000000001", "")
	const hidden = "/hidden/_c_1-lock-0000000007"
	s.must(t, itself, &command.SetData{Path: hidden, Data: []byte("not for everybody"), Version: command.AnyVersion})
	s.must(t, itself, &command.SetACL{Path: hidden, ACL: []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "ann:hash"}}, Version: command.AnyVersion})
	for path, want := range map[string]string{
		"/m": "1 behind  like curator", "/rw": "1 behind  like curator", "/k": "1 behind  like kazoo", "/latch": "1 behind  like curator", "/ks": "semaphore", "/both": "mixed", "/hidden": "1 behind  like curator",
		"/over": "1 behind  like curator", "/sem": "semaphore", "/q-__lock__": "semaphore", "/": "bad-request",
	} {
		if got := s.take(t, 1, api.LockRequest{Name: api.Name{Path: path}, Begin: true}); got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	s.must(t, command.Caller{Protocol: command.Etcd}, &command.LeaseGrant{ID: 0xe1, TTL: 9})
	s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: "rw/write/1766577600000000001", Lease: 0xe1})
	if got := s.take(t, 2, api.LockRequest{Name: api.Name{Key: "rw"}, Begin: true}); got != "semaphore" {
		t.Errorf("a lock of etcd's RWMutex: %s", got)
	}
	if got := s.take(t, 0x51-0x1000, api.LockRequest{Name: api.Name{Path: "/m"}}); got != "owner-taken" {
		t.Errorf("with another's session: %s", got)
	}
}

// countedStore counts proposals, and refuses them when there are too many.
type countedStore struct {
	*store
	proposals int
}

func (c *countedStore) Propose(ctx context.Context, caller command.Caller, cmd command.Command) (state.Result, error) {
	if c.proposals++; c.proposals > 50 {
		return state.Result{}, command.TimedOut
	}
	return c.store.Propose(ctx, caller, cmd)
}

// TestNamesThatAreNoLocks: such a place would not be recognised, so it would be created again and again.
func TestNamesThatAreNoLocks(t *testing.T) {
	for _, turn := range []string{
		`"name":"key:/zk/a/lock"`, `"name":"key:/zk"`, `"name":"/a-__lock__","password":"00112233445566778899aabbccddeeff","like":"kazoo"`,
	} {
		s := &countedStore{store: newStore(t)}
		status, body := sendTo(t, s, "POST", "lock", `{"owner":"1001","ttl_ms":5000,"begin":true,"who":"me",`+turn+`}`)
		if s.proposals > 5 || status != http.StatusConflict || problem(t, body).Code != "bad-request" {
			t.Errorf("%s: %d proposals, status %d: %s", turn, s.proposals, status, body)
		}
	}
}

// stubborn is a store that does not carry out commands of one kind.
type stubborn struct {
	*store
	kind command.Kind
	code state.Code
	err  error
}

func (s stubborn) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	if c.Kind() == s.kind {
		return state.Result{Code: s.code}, s.err
	}
	return s.store.Propose(ctx, caller, c)
}

// TestLockThatIsRefused: if a session, lease or place cannot be made or ended, the answer says why.
func TestLockThatIsRefused(t *testing.T) {
	node, deep, key := api.Name{Path: "/b"}, api.Name{Path: "/b/new/lock"}, api.Name{Key: "lock"}
	for _, c := range []struct {
		name  api.Name
		kind  command.Kind
		code  state.Code
		err   error
		leave bool
		want  string
	}{
		{name: node, kind: command.KindOpenSession, err: command.TooMany, want: "too-many"},
		{name: node, kind: command.KindOpenSession, code: state.NoSpace, want: "no-space"},
		{name: key, kind: command.KindLeaseGrant, err: command.TooMany, want: "too-many"},
		{name: key, kind: command.KindLeaseGrant, err: command.DiskFull, want: "disk-full"},
		{name: node, kind: command.KindCreate, err: command.DiskFull, want: "disk-full"},
		{name: node, kind: command.KindCreate, err: command.TooLarge, want: "too-large"},
		{name: node, kind: command.KindCreate, err: command.TimedOut, want: "timeout"},
		{name: node, kind: command.KindCreate, code: state.QuotaExceeded, want: "quota-exceeded"},
		{name: node, kind: command.KindCreate, code: state.SessionExpired, want: api.CodeLost},
		{name: deep, kind: command.KindCreate, err: command.TimedOut, want: "timeout"},
		{name: deep, kind: command.KindCreate, code: state.QuotaExceeded, want: "quota-exceeded"},
		{name: key, kind: command.KindPut, err: command.TimedOut, want: "timeout"},
		{name: key, kind: command.KindPut, code: state.NoSpace, want: "no-space"},
		{name: node, kind: command.KindCloseSession, err: command.TimedOut, leave: true, want: "timeout"},
		{name: key, kind: command.KindLeaseRevoke, code: state.PermissionDenied, leave: true, want: "permission-denied"},
		{name: key, kind: command.KindLeaseRevoke, code: state.LeaseNotFound, leave: true, want: "false"},
	} {
		s := withItems(t)
		if c.leave {
			s.take(t, 1, api.LockRequest{Name: c.name, Begin: true})
		}
		if got := takeFrom(t, stubborn{s, c.kind, c.code, c.err}, 1, api.LockRequest{Name: c.name, Begin: true, Leave: c.leave}); got != c.want {
			t.Errorf("%v without %v (%v, %v): %s, want %s", c.name, c.kind, c.code, c.err, got, c.want)
		}
	}
}

// forgetful is a store whose leader does not know yet which sessions and leases there are.
type forgetful struct{ *store }

func (forgetful) KeepAlive(_ context.Context, _ command.Caller, ids []int64) ([]bool, error) {
	return make([]bool, len(ids)), nil
}

// TestLockIsBegunTwice: a contender keeps its place if it begins again and its session or lease exists.
func TestLockIsBegunTwice(t *testing.T) {
	for _, name := range []api.Name{{Path: "/b"}, {Key: "lock"}} {
		s := withItems(t)
		first := s.take(t, 1, api.LockRequest{Name: name, Begin: true})
		if again := takeFrom(t, forgetful{s}, 1, api.LockRequest{Name: name, Begin: true}); again != first || !strings.HasPrefix(first, "0 behind 1") {
			t.Errorf("%v: %s, and then %s", name, first, again)
		}
	}
}
