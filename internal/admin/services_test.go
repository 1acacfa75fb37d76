package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

const curatorEntry = `{"address":"h","port":1,"registrationTimeUTC":1}`

// storeWithServices has entries with a session, with a lease, and with neither.
func storeWithServices(t *testing.T) *store {
	t.Helper()
	s := storeWithOwners(t)
	s.ownedItem(t, "/services/web/a", curatorEntry)
	s.node(t, 0, "/services/web/static", curatorEntry)
	s.node(t, 0, "/static", "")
	s.node(t, 0, "/static/elsewhere", curatorEntry)
	s.ownedItem(t, "/clickhouse/tables/hits/replicas/r1/is_active", "")
	s.node(t, 0, "/clickhouse/tables/hits/replicas/r1/host", "host: ch\ntcp_port: 9000\n")
	s.ownedItem(t, "key:api/225", "h:2")
	s.ownedItem(t, "key:/skydns/local/pay/a", `{"host":"a"}`)
	for _, key := range []string{"/skydns/local/pay/b", "/skydns/local/zoo/c"} {
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: key, Value: []byte(`{"host":"b"}`)})
	}
	return s
}

// serviceLine describes the services of an answer: the name of each, and the endpoint and owner of its instances.
func serviceLine(t *testing.T, body string) string {
	t.Helper()
	var parts []string
	for _, one := range decoded[api.Service](t, body) {
		parts = append(parts, one.Name)
		for _, in := range one.Instances {
			parts = append(parts, fmt.Sprint(in.Endpoints, in.Owner))
		}
	}
	return strings.Join(parts, " ")
}

const allServices = "api [h:2]e1 hits [ch:9000]51 pay.local [a]e1 [b] web [h:1]51 [h:1] zoo.local [b]"

func TestServices(t *testing.T) {
	s := storeWithServices(t)
	for name, want := range map[string]string{
		"": allServices, "/": "hits [ch:9000]51 web [h:1]51 [h:1]", "/services/web/static": "web [h:1]", "/services/we": "", "/static": "",
		"key:/skydns/local/p": "pay.local [a]e1 [b]", "key:/sky": "pay.local [a]e1 [b] zoo.local [b]", "key:a": "api [h:2]e1",
	} {
		if _, body := s.get(t, "services?name="+name); serviceLine(t, body) != want {
			t.Errorf("within %q: %s\nwant %s", name, serviceLine(t, body), want)
		}
	}
	if status, _ := s.get(t, "services?name=x"); status != http.StatusBadRequest {
		t.Errorf("an invalid name: status %d", status)
	}
}

// TestServicesLeaveOutWhatIsHidden: an entry that the caller may not read is not even shown as unreadable.
func TestServicesLeaveOutWhatIsHidden(t *testing.T) {
	s := storeWithServices(t)
	s.node(t, 0, "/services/web/z", curatorEntry)
	for _, path := range []string{"/services/web/a", "/services/web/static", "/clickhouse/tables/hits/replicas/r1/host"} {
		s.must(t, itself, &command.SetACL{Path: path, ACL: []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "ann:hash"}}, Version: command.AnyVersion})
	}
	const want = "hits []51 web [h:1]"
	if _, body := s.get(t, "services?name=/"); serviceLine(t, body) != want {
		t.Errorf("%s, want %s", serviceLine(t, body), want)
	}
}

func TestServicesAreBounded(t *testing.T) {
	s := storeWithServices(t)
	for i := range services.PersistentEntriesMax {
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: fmt.Sprint("/skydns/local/many/", i), Value: []byte(`{"host":"h"}`)})
	}
	_, body := s.get(t, "services?name=key:")
	var got []string
	for _, one := range decoded[api.Service](t, body) {
		got = append(got, fmt.Sprint(one.Name, " ", len(one.Instances), " ", one.Partial))
	}
	if want := fmt.Sprintf("[api 1 false many.local %d true pay.local 1 true]", services.PersistentEntriesMax); fmt.Sprint(got) != want {
		t.Errorf("%v, want %s", got, want)
	}
	if _, body := s.get(t, "services?name=key:/skydns/local/zoo/"); serviceLine(t, body) != "zoo.local [b]" {
		t.Errorf("with a longer name: %s", body)
	}
}

// storeAsForeign serves a store as another server does. Its walks fail with err, if that is set.
type storeAsForeign struct {
	ForeignData
	s   *store
	err error
}

func (f storeAsForeign) Owned(context.Context, *api.Name) (all []state.Item, _ error) {
	for _, one := range f.s.machine.View().AllOwned() {
		it := state.Item{Name: one.Name, Owner: one.Owner} // An etcd tells no more than this.
		if one.Node {
			it, _ = state.Browse(f.s.machine.View(), &itself).Item(one.Name, true)
		}
		all = append(all, it)
	}
	return all, nil
}

func (f storeAsForeign) Item(_ context.Context, name api.Name, _ int64) (state.Item, error) {
	it, code := state.Browse(f.s.machine.View(), &itself).Item(name.Path+name.Key, name.Node())
	if code != state.OK {
		return it, Unreadable(code, name)
	}
	return it, nil
}

func (f storeAsForeign) Items(_ context.Context, w Walk, fn func(*state.Item) bool) error {
	if code := state.Browse(f.s.machine.View(), &itself).Items(w.Scope, fn); code != state.OK {
		return Unreadable(code, api.NameOf(w.Below, w.Node))
	}
	return f.err
}

func (f storeAsForeign) get(t *testing.T, path string) (status int, body string) {
	t.Helper()
	w := httptest.NewRecorder()
	NewForeign(Foreign{ForeignData: f}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/"+path, nil))
	return w.Code, w.Body.String()
}

func TestServicesOfAnotherServer(t *testing.T) {
	f := storeAsForeign{s: storeWithServices(t)}
	if _, body := f.get(t, "services"); serviceLine(t, body) != allServices {
		t.Errorf("%s\nwant %s", body, allServices)
	}
	f.err = errors.New("the connection is lost")
	if status, body := f.get(t, "services"); status != http.StatusServiceUnavailable {
		t.Errorf("without an answer: %d %s", status, body)
	}
}

// TestLocksOfAnotherServer has the layouts for which items without a session or lease are read.
func TestLocksOfAnotherServer(t *testing.T) {
	s := storeWithOwners(t)
	s.ownedItem(t, "/barrier/"+uuid, "a")
	s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: kubernetesLeases + "a/one", Value: leaseJSON("", "ann")})
	_, body := storeAsForeign{s: s}.get(t, "locks")
	if all := decoded[api.Lock](t, body); len(all) != 1 || all[0].Library != api.Kubernetes {
		t.Errorf("%s\nwant only the election of Kubernetes", body)
	}
}
