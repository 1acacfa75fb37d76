package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// member is a store whose quorum can be lost.
type member struct {
	*live
	http.Handler
	catalog  *catalog.Catalog
	lostAt   atomic.Pointer[time.Time]
	draining chan struct{}
}

func newMember(t *testing.T) *member {
	m, c := &member{live: &live{store: newStore(t)}, draining: make(chan struct{})}, &fakeCluster{}
	sinceConfirmed := func() time.Duration {
		if at := m.lostAt.Load(); at != nil {
			return time.Since(*at)
		}
		return 0
	}
	m.catalog = catalog.New(catalog.Options{Store: m})
	m.Handler = New(Options{Cluster: c, Data: m, Authenticator: deskOf(c), Leases: m, Draining: m.draining, SinceConfirmed: sinceConfirmed, Catalog: m.catalog})
	var running sync.WaitGroup
	running.Go(func() { _ = m.catalog.Run(t.Context(), func() bool { return sinceConfirmed() > StaleAfter(0) }) })
	t.Cleanup(running.Wait)
	m.apply(t, &command.LeaseGrant{ID: 7, TTL: 10})
	return m
}

func (m *member) ReadIndex(ctx context.Context) error {
	if m.lostAt.Load() != nil {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (m *member) apply(t *testing.T, c command.Command) {
	t.Helper()
	if r, _ := m.Propose(t.Context(), itself, c); r.Code != state.OK {
		t.Fatalf("%+v: %v %s", c, r.Code, r.Detail)
	}
}

func (m *member) put(t *testing.T, entry, status string) {
	t.Helper()
	m.apply(t, &command.Put{Key: "/zk/services/" + entry, Value: instanceValue("h", status), Lease: 7})
}

func (m *member) list(t *testing.T, name string) api.InstanceList {
	t.Helper()
	w := httptest.NewRecorder()
	m.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/services/"+name, nil))
	return decoded[api.InstanceList](t, w.Body.String())[0]
}

// eventStream is an answer that can be read while it is written.
type eventStream struct {
	*httptest.ResponseRecorder
	mu    sync.Mutex
	text  string
	ended atomic.Bool
}

func (m *member) stream(t *testing.T, name string) *eventStream {
	s, r := &eventStream{ResponseRecorder: httptest.NewRecorder()}, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/services/"+name, nil)
	r.Header.Set("Accept", EventsType)
	go func() {
		m.ServeHTTP(s, r)
		s.ended.Store(true)
	}()
	return s
}

func (s *eventStream) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text += string(b)
	return len(b), nil
}

// want waits, and compares the new events. A list stands for its length and, if it is stale, its age in seconds.
func (s *eventStream) want(t *testing.T, wait time.Duration, want string) {
	t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	var got []string
	for event := range strings.SplitSeq(s.text, "\n\n") {
		var list api.InstanceList
		if data, is := strings.CutPrefix(event, "data: "); is && json.Unmarshal([]byte(data), &list) == nil {
			if event = fmt.Sprint(len(list.Instances)); list.Stale {
				event += fmt.Sprintf("@%ds", list.AgeMS/1000)
			}
		}
		got = append(got, strings.Split(event, "\n")[0])
	}
	if s.text = ""; strings.TrimSpace(strings.Join(got, " ")) != want {
		t.Errorf("events %q, want %q", got, want)
	}
}

func TestInstancesOfAllLayouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t)
		if list := m.list(t, "web"); list.Instances == nil || len(list.Instances) > 0 || list.Stale {
			t.Errorf("%+v, want an empty list", list)
		}
		m.put(t, "web/a", "draining")
		m.put(t, "other/a", "up")
		m.apply(t, &command.Put{Key: "/zk/services/web/b", Value: []byte("{"), Lease: 7})
		m.apply(t, &command.Put{Key: "web/1", Value: []byte(`{"Op":0,"Addr":"h:1"}`), Lease: 7})
		m.apply(t, &command.Put{Key: "svc/web/1", Value: []byte(`{"Op":0,"Addr":"h:2"}`), Lease: 7})
		for name, want := range map[string]string{"web": "web: grpc up, okapi draining, okapi unreadable,", "svc%2Fweb": "svc-web: grpc up,"} {
			list := m.list(t, name)
			got := list.DNSLabel + ":"
			for _, in := range list.Instances {
				got += " " + in.Layout + " " + in.Status + ","
			}
			if got != want {
				t.Errorf("%s, want %s", got, want)
			}
		}
	})
}

func TestInstancesWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t)
		m.put(t, "web/a", "up")
		m.lostAt.Store(new(time.Now()))
		for range 2 { // Only the first request waits for the leader.
			if list := m.list(t, "web"); !list.Stale || list.AgeMS/1000 != 3 || len(list.Instances) != 1 {
				t.Errorf("%+v, want one instance, stale for 3 s", list)
			}
			time.Sleep(time.Millisecond)
		}
	})
}

func TestInstanceStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t)
		s := m.stream(t, "web")
		s.want(t, 0, "0")
		for i := range 1000 {
			m.put(t, fmt.Sprint("web/", i), "up")
			time.Sleep(130 * time.Microsecond)
		}
		s.want(t, 250*time.Millisecond, "770 1000")
		m.put(t, "other/a", "up")
		m.put(t, "web/1", "up")
		s.want(t, 16*time.Second, ":")
		m.lostAt.Store(new(time.Now()))
		s.want(t, 4*time.Second, "1000@3s")
		time.Sleep(20 * time.Second)
		s.want(t, 0, ":")
		m.lostAt.Store(nil)
		s.want(t, time.Second, "1000")
		m.apply(t, &command.LeaseRevoke{ID: 7})
		s.want(t, time.Second, "0")
		close(m.draining)
		if synctest.Wait(); !s.ended.Load() {
			t.Error("the stream goes on after the server has begun to stop")
		}
	})
}

// closedACL lets only a digest user read.
var closedACL = []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "bob:hash"}}

func enableAuth(t *testing.T, m *member) {
	t.Helper()
	for _, c := range []command.Command{
		&command.ChangeUser{Name: "root", PasswordHash: "x"}, &command.ChangeRole{Name: "root"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
		&command.ChangeUser{Name: "dns", PasswordHash: "x"}, &command.ChangeRole{Name: "web"}, &command.ChangeUser{Action: command.GrantRole, Name: "dns", Role: "web"},
		&command.ChangeRole{Action: command.GrantPermission, Name: "web", Key: "/zk/services/web/", End: "/zk/services/web0", Use: command.UseRead},
		&command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{7}},
	} {
		m.apply(t, c)
	}
}

func TestInstanceStreamFollowsRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t)
		m.put(t, "web/a", "up")
		m.put(t, "web/b", "up")
		s := m.stream(t, "web")
		s.want(t, 0, "2")
		m.apply(t, &command.SetACL{Path: "/services/web/b", ACL: closedACL, Version: -1})
		s.want(t, 2*time.Second, "1")
		enableAuth(t, m)
		s.want(t, 2*time.Second, "event: error")
	})
}

func TestServiceReaderRights(t *testing.T) {
	m := newMember(t)
	m.put(t, "web/a", "up")
	m.put(t, "pay/a", "up")
	anonymous, user := m.catalog.NewReader(""), m.catalog.NewReader("dns")
	want := func(r *catalog.Reader, want string) {
		t.Helper()
		counts := map[string]int{}
		for name, all := range r.Changes() {
			counts[name] = len(all)
		}
		if got := fmt.Sprint(counts); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	want(anonymous, "map[pay:1 web:1]")
	want(anonymous, "map[]")
	m.put(t, "web/b", "up")
	want(anonymous, "map[web:2]")
	m.apply(t, &command.SetACL{Path: "/services/web/b", ACL: closedACL, Version: -1})
	want(anonymous, "map[web:1]")
	enableAuth(t, m)
	want(anonymous, "map[pay:0 web:0]")
	want(user, "map[pay:0 web:1]")
	m.apply(t, &command.LeaseRevoke{ID: 7})
	want(user, "map[pay:0 web:0]")
	want(anonymous, "map[pay:0 web:0]")
	if a, b := (api.Name{Path: "/services/web/a"}), (api.Name{Path: "/services/web/b"}); !user.Vanished(a) || user.Vanished(b) || anonymous.Vanished(a) {
		t.Errorf("vanished: %v, closed %v, anonymous %v; want only the first", user.Vanished(a), user.Vanished(b), anonymous.Vanished(a))
	}
}

// TestVanished: the last word of an instance counts, also if nobody has read it.
func TestVanished(t *testing.T) {
	m := newMember(t)
	r := m.catalog.NewReader("")
	for _, id := range []string{"silent", "draining", "deregistered"} {
		m.put(t, "web/"+id, "up")
	}
	m.apply(t, &command.Put{Key: "/zk/services/web/there", Value: instanceValue("h", "up")})
	r.Changes()
	m.put(t, "web/draining", "draining")
	sendTo(t, m, "DELETE", "services/web/instances/deregistered", "")
	m.apply(t, &command.LeaseRevoke{ID: 7})
	for id, want := range map[string]bool{"silent": true, "draining": false, "deregistered": false, "there": false} {
		if got := r.Vanished(api.Name{Path: "/services/web/" + id}); got != want {
			t.Errorf("%s: %v, want %v", id, got, want)
		}
	}
}
