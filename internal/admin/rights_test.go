package admin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// hidden is a part of all names, values and hashes that only root may see.
const hidden = "HIDDEN"

// routeRight says who may use a route. A request is the path after /okapi/v1/, and after a blank the body.
type routeRight struct {
	route string
	// own are requests for items that the user ann may use, and others are requests for items that she may not use. A
	// route without own needs the role root.
	own, others []string
}

// routeRights has all routes. Add a row for each new one.
var routeRights = []routeRight{
	{
		route:  "GET item",
		own:    []string{"item?name=/open/a", "item?name=/open/reduced", "item?name=/open/reduced&before=PAST", "item?name=key:open/a"},
		others: []string{"item?name=/shut", "item?name=/open/locked", "item?name=/open/closed&before=PAST", "item?name=key:shut/a", "item?name=/shut&before=PAST", "item?name=key:shut"},
	},
	{
		route:  "GET items",
		own:    []string{"items?name=/open", "items?name=/open&before=PAST", "items?name=/open&after=/open/locked", "items?name=/open&prefix=/open/l", "items?name=key:open/", "items?name=/open&larger=1"},
		others: []string{"items?name=/", "items?name=/shut", "items?name=/shut&after=/shut/a", "items?name=/open/locked", "items?name=key:", "items?name=key:shut/&brief=true"},
	},
	{route: "GET usage", own: []string{"usage?name=/open", "usage?name=key:open/"}, others: []string{"usage?name=/", "usage?name=/shut", "usage?name=/open/locked", "usage?name=key:"}},
	{
		route:  "GET grep",
		own:    []string{"grep?name=/open&pattern=.", "grep?name=/open&pattern=.&before=PAST", "grep?name=key:open/&pattern=."},
		others: []string{"grep?name=/&pattern=.", "grep?name=/open/locked&pattern=.", "grep?name=key:&pattern=."},
	},
	{
		route:  "GET search",
		own:    []string{"search?name=/open&text=hid", "search?name=/open&text=hid&before=PAST", "search?name=/open&text=/", "search?name=key:open/&text=hid"},
		others: []string{"search?name=/&text=hid", "search?name=/open/locked&text=hid", "search?name=key:&text=hid"},
	},
	{
		route:  "GET diff",
		own:    []string{"diff?name=/open&recursive=true&from=before:PAST", "diff?name=key:open/&recursive=true&from=before:PAST"},
		others: []string{"diff?name=/&recursive=true&from=before:PAST", "diff?name=/shut&from=before:PAST", "diff?name=key:&recursive=true&from=before:PAST"},
	},
	{
		route:  "GET log",
		own:    []string{"log?name=/open&recursive=true", "log?name=/open/reduced", "log?name=key:open/a"},
		others: []string{"log?name=/&recursive=true", "log?name=/open/locked", "log?name=/open/closed", "log?name=key:&recursive=true", "log?name=key:shut/a"},
	},
	{
		route:  "GET watch",
		own:    []string{"watch?name=/open&recursive=true&newer=1", "watch?name=key:open/a&newer=1"},
		others: []string{"watch?name=/&recursive=true&newer=1", "watch?name=/shut", "watch?name=key:&recursive=true&newer=1"},
	},
	{
		route: "POST edit",
		own:   []string{`edit {"items":[{"name":"/open/new","value":"1"},{"name":"key:open/new","value":"1"}]}`, `edit {"parents":"persistent","items":[{"name":"/one/single","value":"1"}]}`},
		others: []string{
			`edit {"items":[{"name":"/shut/new","value":"1"}]}`, `edit {"items":[{"name":"key:shut/a","remove":true}]}`, `edit {"items":[{"name":"/open/new2"},{"name":"key:shut/a","if":"present"}]}`,
			`edit {"items":[{"name":"/open/locked","value":"1"}]}`, `edit {"items":[{"name":"/open/locked/new"}]}`, `edit {"items":[{"name":"/open/reduced","value":"1"}]}`,
		},
	},
	{
		route:  "POST restore",
		own:    []string{`restore {"name":"/open/a","before":PAST}`},
		others: []string{`restore {"name":"/shut","recursive":true,"before":PAST}`, `restore {"name":"key:shut/a","before":PAST}`, `restore {"name":"/shut","before":PAST,"dry_run":true}`},
	},
	{route: "POST copy", own: []string{`copy {"name":"/open/a","to":"/open/copy-WHO"}`}, others: []string{`copy {"name":"/shut","to":"/open/copy2","recursive":true}`, `copy {"name":"key:shut/a","to":"key:open/copy"}`, `copy {"name":"/open/a","to":"/shut/copy"}`}},
	{route: "POST move", own: []string{`move {"name":"/open/copy-WHO","to":"/open/moved-WHO"}`}, others: []string{`move {"name":"/shut","to":"/open/moved2"}`, `move {"name":"key:open/a","to":"key:shut/moved"}`}},
	{
		route:  "POST remove",
		own:    []string{`remove {"name":"/open/moved-WHO"}`},
		others: []string{`remove {"name":"/shut","recursive":true}`, `remove {"name":"key:shut/a"}`, `remove {"name":"/","recursive":true,"dry_run":true}`},
	},
	{route: "GET sessions", others: []string{"sessions", "sessions?id=51"}},
	{route: "GET leases", own: []string{"leases", "leases?id=e1", "leases?names=10"}},
	{route: "GET locks", own: []string{"locks", "locks?name=/shut"}},
	{route: "GET services", own: []string{"services", "services?name=key:shut/"}},
	{route: "GET services/{name}", own: []string{"services/seen", "services/shut", "services/shut?watch=true"}},
	{
		route:  "PUT services/{name}/instances/{id}",
		own:    []string{"services/open/instances/a?ttl=5s", "services/open/instances/a?zone=z"},
		others: []string{"services/shut/instances/a?ttl=5s", "services/shut/instances/b?status=down", "services/seen/instances/a?ttl=5s", "services/seen/instances/b?status=down"},
	},
	{
		route:  "DELETE services/{name}/instances/{id}",
		own:    []string{"services/open/instances/a"},
		others: []string{"services/shut/instances/b", "services/seen/instances/b"},
	},
	{
		route:  "POST lock",
		own:    []string{`lock {"name":"/open/lock",TURN}`, `lock {"name":"/open/lock",TURN,"leave":true}`, `lock {"name":"key:open/lock",TURN}`, `lock {"name":"key:open/lock",TURN,"leave":true}`},
		others: []string{`lock {"name":"/shut/lock",TURN}`, `lock {"name":"key:shut/lock",TURN}`, `lock {"name":"key:open/lock","owner":"e2","ttl_ms":5000,"begin":true}`},
	},
	{route: "POST stop", own: []string{`stop {"id":"none"}`}},
	{route: "GET caller", own: []string{"caller"}},
	{
		route:  "GET rights",
		own:    []string{"rights?name=/open/a", "rights?name=/open/locked", "rights?name=/open/reduced", "rights?name=/shut", "rights?name=key:shut/a"},
		others: []string{"rights?name=/open/a&user=root", "rights?name=/open/locked&identity=digest:bob"},
	},
	{route: "POST login"}, // It is for everybody: see TestLogin.
	{route: "GET members", others: []string{"members"}},
	{route: "POST members", others: []string{`members {"changes":[{"action":"remove","id":"b"}]}`}},
	{route: "POST leader", others: []string{`leader {"to":"b"}`}},
	{route: "GET status", others: []string{"status"}},
	{route: "POST findings", others: []string{`findings {"answers":[{"url":"","status":{}}]}`}},
	{route: "GET traffic", others: []string{"traffic?for=1ms"}},
	{route: "GET timeline", others: []string{"timeline"}},
	{route: "GET rates", others: []string{"rates"}},
	{route: "GET follow", others: []string{"follow"}},
	{route: "POST follow", others: []string{`follow {"action":"finish"}`}},
	{route: "GET snapshot", others: []string{"snapshot"}},
	{route: "POST forget", others: []string{`forget {"name":"/open/a","dry_run":true}`, `forget {"name":"key:open/a"}`}},
}

// realCluster lets the state decide who may manage it.
type realCluster struct {
	*fakeCluster
	store *store
}

func (c realCluster) MayManage(caller command.Caller) (code state.Code) {
	c.store.Read(func(v state.View) { code = v.MayManage(&caller) })
	return code
}

func (c realCluster) Users() *state.Auth { return c.store.machine.View().Auth() }

// noFollower follows nothing.
type noFollower struct{}

func (noFollower) Describe() api.Following               { return api.Following{} }
func (noFollower) Inspect(context.Context) api.Following { return api.Following{} }
func (noFollower) Change(context.Context, api.FollowChange) ([]string, error) {
	return nil, errors.New("the cluster follows nothing")
}
func (noFollower) Resume(context.Context, string) ([]string, error)   { return nil, nil }
func (noFollower) Rehearse(context.Context, string) ([]string, error) { return nil, nil }

// guardedDoor is the API with authentication on. Ann may use the items below open, as far as access lists allow it, and
// the key of the znode /one/single. She may use the service open, and read the service seen.
type guardedDoor struct {
	t       *testing.T
	store   *store
	cluster realCluster
	desk    *auth.Authenticator
	past    string       // the number of the first change after the old state
	open    http.Handler // checks no permissions; content builds it once
}

var itself = command.Caller{Protocol: command.Internal}

func newGuardedDoor(t *testing.T) *guardedDoor {
	s := newStore(t)
	g := &guardedDoor{t: t, store: s, cluster: realCluster{&fakeCluster{members: someMembers()}, s}}
	g.desk = auth.NewAuthenticator(auth.Options{Replica: g.cluster, Clock: clock.Real{}, TokenTTL: time.Minute, BcryptCost: 4, Certificates: true})
	s.must(t, itself, &command.SetLevel{Level: command.LevelFollowing})
	const everybody, bob, reading = `{"perms":"cdrwa","scheme":"world","id":"anyone"}`, `{"perms":"cdrwa","scheme":"digest","id":"bob:` + hidden + `"}`, `{"perms":"r","scheme":"world","id":"anyone"}`
	g.edit(`{"name":"/open"},{"name":"/open/a","value":"1"},{"name":"/open/locked","value":"` + hidden + `","acl":[` + bob + `]},{"name":"/open/locked/` + hidden + `"},
		{"name":"/open/closed","value":"` + hidden + `","acl":[` + everybody + `,` + bob + `]},{"name":"/open/reduced","value":"1","acl":[` + everybody + `,` + bob + `]},
		{"name":"/shut","value":"` + hidden + `"},{"name":"/shut/` + hidden + `"},{"name":"/shut/a"},{"name":"key:open/a","value":"1"},{"name":"key:shut/a","value":"` + hidden + `"},{"name":"key:shut/` + hidden + `"}`)
	g.past = strconv.FormatUint(s.machine.View().Seq()+1, 10)
	s.now += 10_000
	g.edit(`{"name":"/open/a","value":"2"},{"name":"/open/closed","keep_value":true,"acl":[` + bob + `]},{"name":"/open/reduced","value":"2","acl":[` + reading + `,` + bob + `]},
		{"name":"/shut","value":"` + hidden + `2"},{"name":"key:open/a","value":"2"},{"name":"key:shut/a","value":"` + hidden + `2"}`)
	for _, c := range []command.Command{
		&command.ChangeUser{Name: "root", PasswordHash: g.hash("pw")}, &command.ChangeRole{Name: "root"}, &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"},
		&command.ChangeUser{Name: "ann", PasswordHash: g.hash("old")}, &command.ChangeRole{Name: "part"}, &command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: "part"},
		&command.ChangeRole{Action: command.GrantPermission, Name: "part", Key: "/zk/open", End: "/zk/open0", Use: command.UseReadWrite},
		&command.ChangeRole{Action: command.GrantPermission, Name: "part", Key: "/zk/one/single", Use: command.UseReadWrite},
		&command.ChangeRole{Action: command.GrantPermission, Name: "part", Key: "open/", End: "open0", Use: command.UseReadWrite},
		&command.LeaseGrant{ID: 0xe1, TTL: 9}, &command.Put{Key: "open/job/e1", Lease: 0xe1}, &command.LeaseGrant{ID: 0xe2, TTL: 9}, &command.Put{Key: "shut/" + hidden + "/e2", Value: []byte(hidden), Lease: 0xe2},
		&command.Put{Key: "shut/" + hidden + "/226", Value: []byte("h:1"), Lease: 0xe2}, &command.Put{Key: "/skydns/local/" + hidden + "/a", Value: []byte(`{"host":"h"}`)},
		&command.Put{Key: kubernetesLeases + "a/b", Value: leaseJSON("", hidden)},
		&command.ChangeRole{Action: command.GrantPermission, Name: "part", Key: "/zk/services/open/", End: "/zk/services/open0", Use: command.UseReadWrite},
		&command.ChangeRole{Action: command.GrantPermission, Name: "part", Key: "/zk/services/seen/", End: "/zk/services/seen0", Use: command.UseRead},
		&command.Put{Key: "/zk/services/shut/b", Value: instanceValue(hidden, "up")}, &command.Put{Key: "/zk/services/seen/b", Value: instanceValue("h", "up")},
		&command.SetAuth{Enabled: true, TokenKey: [command.TokenKeySize]byte{7}},
	} {
		s.must(t, itself, c)
	}
	return g
}

// edit makes an edit without a check of rights.
func (g *guardedDoor) edit(items string) {
	g.t.Helper()
	var e api.Edit
	if err := json.Unmarshal([]byte(`{"items":[`+items+`]}`), &e); err != nil {
		g.t.Fatal(err)
	}
	c, err := editCommand(&e)
	if err != nil {
		g.t.Fatal(err)
	}
	g.store.must(g.t, itself, c)
}

func (g *guardedDoor) hash(password string) string {
	g.t.Helper()
	text, err := g.desk.Hash(g.t.Context(), password)
	if err != nil {
		g.t.Fatal(err)
	}
	return text
}

// token returns a function that adds the token of a user to a request.
func (g *guardedDoor) token(user, password string) func(*http.Request) {
	g.t.Helper()
	token, err := g.desk.Authenticate(g.t.Context(), user, password)
	if err != nil {
		g.t.Fatal(err)
	}
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

// ask sends a request in the form of a routeRight.
func (g *guardedDoor) ask(route, request string, sign func(*http.Request)) *httptest.ResponseRecorder {
	method, _, _ := strings.Cut(route, " ")
	const turn = `"owner":"1e5","password":"00112233445566778899aabbccddeeff","ttl_ms":5000,"begin":true`
	path, body, _ := strings.Cut(strings.NewReplacer("PAST", g.past, "TURN", turn).Replace(request), " ")
	r, w := httptest.NewRequestWithContext(g.t.Context(), method, "/okapi/v1/"+path, strings.NewReader(body)), httptest.NewRecorder()
	sign(r)
	ending := make(chan struct{}) // This lets a watch end after the last change.
	close(ending)
	New(Options{
		Follower: noFollower{},
		Cluster:  g.cluster, Data: g.store, Authenticator: g.desk, Leases: g.store, Draining: ending, Status: func() api.Status { return api.Status{} }, Traffic: new(telemetry.Traffic),
	}).ServeHTTP(w, r)
	return w
}

// content returns everything in the store.
func (g *guardedDoor) content() string {
	if g.open == nil {
		g.open = New(Options{Cluster: g.cluster, Data: g.store, Open: true})
	}
	all := ""
	for _, name := range []string{"/", "key:"} {
		w := httptest.NewRecorder()
		g.open.ServeHTTP(w, httptest.NewRequestWithContext(g.t.Context(), "GET", "/okapi/v1/items?name="+name, nil))
		all += w.Body.String()
	}
	return all
}

// TestRightsOfRoutes: callers of all kinds use all routes, for items that they may use and for others. A request that
// is refused must change nothing. No answer or error may show hidden items, except to root.
func TestRightsOfRoutes(t *testing.T) {
	effort.Slow(t)
	g := newGuardedDoor(t)
	outdated := g.token("ann", "old")
	g.store.must(t, itself, &command.ChangeUser{Action: command.SetPassword, Name: "ann", PasswordHash: g.hash("pw")})
	password := func(user, password string) func(*http.Request) {
		return func(r *http.Request) { r.SetBasicAuth(user, password) }
	}
	certificate := func(r *http.Request) {
		own := []*x509.Certificate{{Subject: pkix.Name{CommonName: "root"}}}
		r.TLS = &tls.ConnectionState{PeerCertificates: own, VerifiedChains: [][]*x509.Certificate{own}}
	}
	const own, others, any = 0, 1, 0 // any: the request is not refused for missing rights
	known, before := []string{}, g.content()
	for _, row := range routeRights {
		known = append(known, row.route)
		for _, caller := range []struct {
			name string
			sign func(*http.Request)
			want [2]int // the status for own and for others
		}{
			{"nobody", func(*http.Request) {}, [2]int{401, 401}},
			{"a wrong password", password("root", "old"), [2]int{401, 401}},
			{"an outdated token", outdated, [2]int{401, 401}},
			{"a certificate alone", certificate, [2]int{401, 401}},
			{"ann", password("ann", "pw"), [2]int{200, 403}},
			{"ann by token", g.token("ann", "pw"), [2]int{200, 403}},
			{"root", g.token("root", "pw"), [2]int{200, any}},
		} {
			for kind, requests := range [2][]string{own: row.own, others: row.others} {
				for _, request := range requests {
					request := strings.ReplaceAll(request, "WHO", caller.name)
					w := g.ask(row.route, request, caller.sign)
					if strings.Contains(w.Body.String(), "you may read only") { // The refusal follows the permitted part.
						w.Code = 403
					}
					if want := caller.want[kind]; w.Code != want && want != any || want == any && (w.Code == 401 || w.Code == 403) {
						t.Errorf("%s: %s: status %d, want %d: %s", caller.name, request, w.Code, want, w.Body)
					}
					after := g.content()
					if w.Code != 200 && after != before {
						t.Errorf("%s: %s was refused and has changed something (-before +after)\n%s", caller.name, request, cmp.Diff(before, after))
					}
					before = after
					if caller.name != "root" && strings.Contains(w.Body.String(), hidden) {
						t.Errorf("%s: %s: told what is hidden: %s", caller.name, request, w.Body)
					}
				}
			}
		}
	}
	all := slices.Sorted(maps.Keys(Requests()))
	slices.Sort(known)
	if diff := cmp.Diff(known, all); diff != "" {
		t.Errorf("each route has a row in routeRights that says who may use it (-rows +routes)\n%s", diff)
	}
}

// TestAccessHeader: a caller without a role or address can have an identity for access lists, by a password.
func TestAccessHeader(t *testing.T) {
	s, ann := newStore(t), auth.Digests{}.Identity("ann:pw")
	s.must(t, itself, &command.SetLevel{Level: command.LevelEdits})
	s.must(t, itself, &command.Edit{Items: []command.EditItem{{Node: true, Name: "/a", ACL: []command.ACL{{Perms: command.PermAll, Scheme: ann.Scheme, ID: ann.ID}}}}})
	c := &fakeCluster{}
	server := New(Options{Cluster: c, Data: s, Authenticator: deskOf(c), Digests: auth.Digests{Super: auth.Digests{}.Identity("super:pw").ID}})
	for proof, want := range map[string]int{"": 403, "digest ann:no": 403, "digest ann:pw": 200, "digest super:pw": 200, "digest super:no": 403, "ip 127.0.0.1": 403, "super ": 403} {
		for _, request := range []string{"GET item?name=/a", `POST edit {"items":[{"name":"/a","value":"1"}]}`} {
			method, path, _ := strings.Cut(request, " ")
			path, body, _ := strings.Cut(path, " ")
			r, w := httptest.NewRequestWithContext(t.Context(), method, "/okapi/v1/"+path, strings.NewReader(body)), httptest.NewRecorder()
			if proof != "" {
				r.Header.Set(api.AccessHeader, proof)
			}
			if server.ServeHTTP(w, r); w.Code != want {
				t.Errorf("%q: %s: status %d, want %d: %s", proof, request, w.Code, want, w.Body)
			}
		}
	}
	r := httptest.NewRequestWithContext(t.Context(), "GET", "/okapi/v1/item?name=/a", nil)
	for i := range 1000 { // Each identity would be checked against each access list.
		r.Header.Add(api.AccessHeader, fmt.Sprintf("digest ann:%d", i))
	}
	if caller, err := (handlers{authenticator: deskOf(c)}).identify(r); err != nil || len(caller.Identities) != auth.IdentitiesMax {
		t.Errorf("%d identities (%v), want %d", len(caller.Identities), err, auth.IdentitiesMax)
	}
}

// TestMonitor: the role adds the requests about the health, and no others. It shows no hidden item.
func TestMonitor(t *testing.T) {
	g := newGuardedDoor(t)
	g.store.must(t, itself, &command.ChangeRole{Name: state.MonitorRole})
	g.store.must(t, itself, &command.ChangeUser{Action: command.GrantRole, Name: "ann", Role: state.MonitorRole})
	var allowed []string
	for _, row := range routeRights {
		for _, request := range row.others {
			w := g.ask(row.route, request, g.token("ann", "old"))
			if w.Code != 403 && !strings.Contains(w.Body.String(), api.CodePermissionDenied) {
				allowed = append(allowed, row.route)
			}
			if strings.Contains(w.Body.String(), hidden) {
				t.Errorf("%s: %s", request, w.Body)
			}
		}
	}
	want := []string{"GET sessions", "GET members", "GET status", "POST findings", "GET traffic", "GET timeline", "GET rates", "GET follow"}
	if diff := cmp.Diff(want, slices.Compact(allowed)); diff != "" {
		t.Error(diff)
	}
}
