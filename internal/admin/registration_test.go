package admin

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

const instanceA = "services/web/instances/a"

// instanceValue returns a value in okapi's layout, as a client library writes it.
func instanceValue(host, status string) []byte {
	return fmt.Appendf(nil, `{"address":%q,"port":80,"Addr":"%s:80","status":%q,"weight":100}`, host, host, status)
}

// registry is a store that counts renewals, and lets a test come between the commands of a request.
type registry struct {
	*store
	renewals int
	// before is called before each command. Its error is that of the command.
	before func(c command.Command) error
}

func newRegistry(t *testing.T) *registry { return &registry{store: newStore(t)} }

func (r *registry) KeepAlive(ctx context.Context, caller command.Caller, ids []int64) ([]bool, error) {
	r.renewals++
	return r.store.KeepAlive(ctx, caller, ids)
}

func (r *registry) Propose(ctx context.Context, caller command.Caller, c command.Command) (state.Result, error) {
	if r.before != nil {
		if err := r.before(c); err != nil {
			return state.Result{}, err
		}
	}
	return r.store.Propose(ctx, caller, c)
}

func (r *registry) TryGrant(ctx context.Context, caller command.Caller, grant *command.LeaseGrant, done func(state.Result, error)) error {
	done(r.Propose(ctx, caller, grant))
	return nil
}

// want sends a request with the body after the path. The answer must have a status and contain a text.
func (r *registry) want(t *testing.T, request string, status int, text string) {
	t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	if got, answer := sendTo(t, r, method, path, body); got != status || !strings.Contains(answer, text) {
		t.Errorf("%.200s: %d %s, want %d and %s", request, got, answer, status, text)
	}
}

func (r *registry) entry() state.Item {
	it, _ := state.Browse(r.machine.View(), &itself).Item("/services/web/a", true)
	return it
}

func (r *registry) wantLeases(t *testing.T, want int) {
	t.Helper()
	if got := r.machine.View().Count().Leases; got != want {
		t.Errorf("%d leases, want %d", got, want)
	}
}

// TestRegistrationValue: client libraries read and write the same value.
func TestRegistrationValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const want = `{"name":"web","id":"a","address":"10.0.0.5","port":8080,"enabled":true,"serviceType":"DYNAMIC","registrationTimeUTC":946684800000,` +
			`"Op":0,"Addr":"10.0.0.5:8080","Metadata":{"k":"v"},"status":"up","weight":7,"zone":"eu-1"}`
		for _, fields := range []string{
			"?ttl=10s&address=10.0.0.5:8080&weight=7&zone=eu-1&metadata.k=v",
			`?weight=7 {"ttl":"9500ms","address":"10.0.0.5","port":8080,"weight":1,"zone":"eu-1","metadata":{"k":"v"}}`,
		} {
			r := newRegistry(t)
			r.want(t, "PUT "+instanceA+fields, 200, `"layout":"okapi","endpoints":["10.0.0.5:8080"],"status":"up","weight":7,"zone":"eu-1","tags":{"k":"v"}`)
			if lease, _ := r.machine.View().Lease(r.entry().Owner); string(r.entry().Data) != want || lease.TTL != 10 {
				t.Errorf("%s: %s with a TTL of %d, want %s and 10", fields, r.entry().Data, lease.TTL, want)
			}
		}
	})
}

// TestRegistrationRemovalFormat: client libraries write the same mark. A full shard drops its oldest one.
func TestRegistrationRemovalFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const path = "/services.removed/b5"
		r, others := newRegistry(t), strings.Repeat("other\n", 31)
		r.must(t, itself, &command.Put{Key: "/zk" + path, Value: []byte("oldest\n" + others)})
		r.want(t, "PUT "+instanceA+"?ttl=10s", 200, "")
		r.want(t, "DELETE "+instanceA, 200, "")
		shard, _ := state.Browse(r.machine.View(), &itself).Item(path, true)
		if want := others + "b594e37dc8095846"; string(shard.Data) != want {
			t.Errorf("%q, want %q", shard.Data, want)
		}
	})
}

// TestRegistrationRemovalUnrecorded: a caller needs no permission for the removals. Clients then get time to see down.
func TestRegistrationRemovalUnrecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newRegistry(t), time.Now()
		readOnly := []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}
		r.must(t, itself, &command.Create{Path: "/services.removed", ACL: readOnly, TTL: command.NoTTL})
		r.want(t, "PUT "+instanceA+"?ttl=10s", 200, "")
		r.want(t, "DELETE "+instanceA, 200, "")
		if r.entry().Name != "" || time.Since(began) != 250*time.Millisecond {
			t.Errorf("the entry is %q after %v, want none after 250ms", r.entry().Data, time.Since(began))
		}
	})
}

func TestRegistrationAddresses(t *testing.T) {
	for fields, want := range map[string]string{
		"": "192.0.2.1", "&port=81": "192.0.2.1:81", "&address=web-1.example": "web-1.example", "&address=[fd00::5]:81": "[fd00::5]:81",
		"&address=fd00::5": "fd00::5", "&address=fd00::5&port=81": "[fd00::5]:81",
	} {
		newRegistry(t).want(t, "PUT "+instanceA+"?ttl=10s"+fields, 200, `"endpoints":["`+want+`"]`)
	}
}

func TestRegistrationKeepsOmittedFields(t *testing.T) {
	for fields, want := range map[string]string{
		"?address=10.0.0.6": "10.0.0.6:80", "?address=fd00::6": "[fd00::6]:80", "?address=h:81": "h:81",
		"?port=81": "10.0.0.5:81", ` {"port":81}`: "10.0.0.5:81", "?ttl=20s": "10.0.0.5:80",
	} {
		r := newRegistry(t)
		r.want(t, "PUT "+instanceA+"?ttl=10s&address=10.0.0.5:80&status=down&weight=7&zone=z&metadata.k=v", 200, "")
		r.want(t, "PUT "+instanceA+fields, 200, `["`+want+`"],"status":"down","weight":7,"zone":"z","tags":{"k":"v"}`)
	}
}

func TestRegistrationRefusesBadInput(t *testing.T) {
	r := newRegistry(t)
	index, many := r.index, ""
	for i := range 33 {
		many += fmt.Sprintf("&metadata.k%d=v", i)
	}
	for _, fields := range []string{
		"&address=", "&address=a:0", "&address=a:70000", "&address=a:", "&address=:80", "&address=0.0.0.0:80", "&address=a%0Ab:80", "&address=http://a", "&address=10.0.0.256",
		"&address=a:1&port=2", "&port=x", "&port=-1", "&weight=0", "&weight=10001", "&status=ill", "&wieght=1", "&zone=%ff", "&metadata.=v", "&a=%zz", many,
		"&zone=" + strings.Repeat("z", 257), ` {"other":1}`, ` {"metadata":{"k":1}}`, ` port=x`, " " + strings.Repeat(" ", registrationBytesMax+1),
	} {
		r.want(t, "PUT "+instanceA+"?ttl=10s"+fields, 400, "bad-request")
	}
	for _, path := range []string{instanceA + "?ttl=10", instanceA + "?ttl=1s", instanceA + "?ttl=25h", "services/a%2Fb/instances/a?ttl=5s", "services/web/instances/%2E%2E?ttl=5s"} {
		r.want(t, "PUT "+path, 400, "bad-request")
	}
	r.want(t, "PUT "+instanceA+"?status=down", 404, "instance-not-found")
	if r.index != index {
		t.Errorf("%d commands, want none", r.index-index)
	}
}

// TestHeartbeat: the same request renews without a command, and keeps what a sidecar has reported.
func TestHeartbeat(t *testing.T) {
	const heartbeat = "PUT " + instanceA + "?ttl=10s&address=10.0.0.5:8080&metadata.k=v"
	r := newRegistry(t)
	r.want(t, heartbeat, 200, `"status":"up"`)
	r.want(t, "PUT "+instanceA+"?status=down&metadata.why=slow", 200, `"status":"down"`)
	if r.renewals != 0 || !strings.Contains(string(r.entry().Data), `"enabled":false`) {
		t.Errorf("after a report: %d renewals and %s, want none and not enabled", r.renewals, r.entry().Data)
	}
	index := r.index
	r.want(t, heartbeat, 200, `["10.0.0.5:8080"],"status":"down","weight":100,"tags":{"k":"v","why":"slow"}`)
	r.want(t, "PUT "+instanceA+"?ttl=10s", 200, `["10.0.0.5:8080"],"status":"down"`)
	if r.renewals != 2 || r.index != index {
		t.Errorf("%d renewals and %d commands, want 2 and none", r.renewals, r.index-index)
	}
	r.want(t, "PUT "+instanceA+"?ttl=20s&metadata.why=", 200, `"status":"down","weight":100,"tags":{"k":"v"}`)
	if lease, _ := r.machine.View().Lease(r.entry().Owner); lease.TTL != 20 {
		t.Errorf("a TTL of %d, want 20", lease.TTL)
	}
	r.wantLeases(t, 1)
	r.want(t, "DELETE "+instanceA, 200, "")
	r.want(t, "DELETE "+instanceA, 200, "")
	r.want(t, "GET item?name=/services", 404, "")
	r.wantLeases(t, 0)
}

// TestRegistrationRaces: another request comes before each command of a request in turn. Nothing that it has written
// is lost, and one lease is left.
func TestRegistrationRaces(t *testing.T) {
	for _, c := range []struct {
		first, request, other string
		commands              int
	}{
		{"", "?ttl=10s&zone=z", "?ttl=10s&status=down", 2},
		{"?ttl=10s", "?ttl=10s&zone=z", "?status=down", 1},
		{"?ttl=10s", "?ttl=20s&zone=z", "?ttl=10s&status=down", 2},
	} {
		for at := range c.commands {
			r, left := newRegistry(t), at
			if c.first != "" {
				r.want(t, "PUT "+instanceA+c.first, 200, "")
			}
			r.before = func(command.Command) error {
				if left--; left == -1 {
					r.want(t, "PUT "+instanceA+c.other, 200, "")
				}
				return nil
			}
			r.want(t, "PUT "+instanceA+c.request, 200, `"status":"down","weight":100,"zone":"z"`)
			r.wantLeases(t, 1)
		}
	}
}

// TestRegistrationFails: a lease without an entry is revoked. It stays if the entry may have been written.
func TestRegistrationFails(t *testing.T) {
	for failure, leases := range map[command.Outcome]int{command.NotDone: 0, command.TimedOut: 1} {
		r := newRegistry(t)
		r.before = func(c command.Command) error {
			if c.Kind() == command.KindTxn {
				return failure
			}
			return nil
		}
		r.want(t, "PUT "+instanceA+"?ttl=10s", 503, "")
		r.wantLeases(t, leases)
	}
	r := newRegistry(t)
	r.must(t, itself, &command.Create{Path: "/services", ACL: []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}, TTL: command.NoTTL})
	r.want(t, "PUT "+instanceA+"?ttl=10s", 403, "permission-denied")
	r.wantLeases(t, 0)
	r.before = func(command.Command) error { return command.TooMany }
	r.want(t, "PUT "+instanceA+"?ttl=10s", 409, "too-many")
}

// TestRegistrationOutlivesANewTTL: the commands of a request fail from each one on. The instance stays, and is renewed.
func TestRegistrationOutlivesANewTTL(t *testing.T) {
	for _, failure := range []command.Outcome{command.NotDone, command.TimedOut, command.DiskFull, command.TooMany} {
		for at := range 4 {
			r, left := newRegistry(t), at
			r.want(t, "PUT "+instanceA+"?ttl=10s", 200, "")
			r.before = func(command.Command) error {
				if left--; left < 0 {
					return failure
				}
				return nil
			}
			status, _ := sendTo(t, r, "PUT", instanceA+"?ttl=20s", "")
			if lease, lives := r.machine.View().Lease(r.entry().Owner); !lives || r.renewals != 1 || (status == 200) != (lease.TTL == 20) {
				t.Errorf("%v from command %d on: status %d, a TTL of %d and %d renewals, want a renewed instance", failure, at, status, lease.TTL, r.renewals)
			}
		}
	}
}

// TestRegistrationMeetsTheAlarm: the alarm comes before each command in turn. The instance gets its lease afterwards.
func TestRegistrationMeetsTheAlarm(t *testing.T) {
	for at := range 2 {
		r, left := newRegistry(t), at
		r.must(t, command.Caller{}, &command.SetLevel{Level: command.LevelEdits})
		r.before = func(command.Command) error {
			if left--; left == -1 {
				r.must(t, itself, &command.Alarm{Action: command.AlarmActivate, Alarm: command.AlarmNoSpace})
			}
			return nil
		}
		r.want(t, "PUT "+instanceA+"?ttl=10s&zone=z", 200, "")
		r.want(t, "GET services/web", 200, `"zone":"z"`)
		r.wantLeases(t, 0)
		r.must(t, itself, &command.Alarm{Action: command.AlarmDeactivate, Alarm: command.AlarmNoSpace})
		r.want(t, "PUT "+instanceA+"?ttl=10s", 200, `"zone":"z"`)
		if it := r.entry(); it.Owner == 0 || it.TTLMS != 0 {
			t.Errorf("the entry has the owner %x and a TTL of %d ms, want only an owner", it.Owner, it.TTLMS)
		}
	}
}

// TestRegistrationBesideLibraries: requests leave alone the leases and sessions of clients, and other layouts.
func TestRegistrationBesideLibraries(t *testing.T) {
	r := newRegistry(t)
	r.must(t, itself, &command.LeaseGrant{ID: 7, TTL: 10})
	for _, request := range []string{"DELETE " + instanceA, "PUT " + instanceA + "?ttl=10s"} {
		r.must(t, itself, &command.Put{Key: "/zk/services/web/a", Value: instanceValue("h", "up"), Lease: 7})
		r.want(t, request, 200, "")
		if _, lives := r.machine.View().Lease(7); !lives || r.renewals != 0 || r.entry().Owner == 7 {
			t.Errorf("%s: the lease lives: %v, with %d renewals; the owner is %x", request, lives, r.renewals, r.entry().Owner)
		}
	}
	r.sessions(t, 0x51)
	r.node(t, 0x51, "/services/web/b", string(instanceValue("h", "up")))
	r.want(t, "PUT services/web/instances/b?status=draining", 200, `"status":"draining","weight":100,"since":"2023-11-14T22:13:20Z","owner":"51"`)
	r.node(t, 0x51, "/services/web/c", `{"address":"h","port":1,"registrationTimeUTC":1}`)
	r.want(t, "PUT services/web/instances/c?ttl=10s", 409, "other-layout")
	r.want(t, "DELETE services/web/instances/c", 409, "other-layout")
}

func TestRegistrationWithoutTreePrefix(t *testing.T) {
	r := &registry{store: &store{machine: state.New(1)}}
	r.must(t, command.Caller{}, &command.Bootstrap{})
	r.want(t, "PUT "+instanceA+"?ttl=10s", 200, `"name":"key:/services/web/a"`)
	r.want(t, "PUT "+instanceA+"?ttl=20s", 200, "")
	r.want(t, "GET services/web", 200, `"name":"key:/services/web/a","layout":"okapi"`)
	r.want(t, "DELETE "+instanceA, 200, "")
	r.wantLeases(t, 0)
}

func TestRefusedRegistrationsAreAudited(t *testing.T) {
	g, got := newGuardedDoor(t), ""
	served := New(Options{Cluster: g.cluster, Data: g.store, Authenticator: g.desk, Leases: g.store, Audit: func(c command.Caller, _ error, fields ...string) {
		got += fmt.Sprint(c.User, fields)
	}})
	for _, method := range []string{"PUT", "DELETE"} {
		r := httptest.NewRequestWithContext(t.Context(), method, "/okapi/v1/"+instanceA+"?ttl=10s", nil)
		served.ServeHTTP(httptest.NewRecorder(), r)
		r.SetBasicAuth("ann", "old")
		served.ServeHTTP(httptest.NewRecorder(), r)
	}
	if want := "[operation register]ann[operation register][operation deregister]ann[operation deregister]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// TestAbandonedRemoval: another write comes before one of the commands of a slow removal whose client has gone.
func TestAbandonedRemoval(t *testing.T) {
	const entry, shard = "/zk/services/web/a", "/zk/services.removed/b5"
	for name, c := range map[string]struct {
		status     string
		at         int
		key, field string
		stays      bool
	}{
		"a registration comes first":     {"up", 0, entry, `"zone":"z"`, true},
		"a registration inherits down":   {"up", 2, entry, `"zone":"z"`, false},
		"a registration reports down":    {"up", 2, entry, `"reported":"down"`, true},
		"another removal uses the shard": {"draining", 0, shard, "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRegistry(t)
			r.want(t, "PUT "+instanceA+"?ttl=10s&status="+c.status, 200, "")
			ctx, hangUp := context.WithCancel(t.Context())
			r.before = func(command.Command) error {
				hangUp()
				time.Sleep(time.Second)
				if c.at--; c.at == -1 {
					value := strings.Replace(string(r.entry().Data), "{", "{"+c.field+",", 1)
					r.must(t, itself, &command.Put{Key: c.key, Value: []byte(value), IgnoreLease: c.key == entry})
				}
				return nil
			}
			err := r.instances().Remove(ctx, Registrant{Service: "web", ID: "a"}, func(*services.Record) bool { return true })
			if (r.entry().Name != "") != c.stays {
				t.Errorf("%s: the entry is %q: %v", name, r.entry().Data, err)
			}
		})
	}
}

func (r *registry) instances() Registry {
	c := &fakeCluster{}
	return NewRegistry(Options{Cluster: c, Data: r, Authenticator: deskOf(c), Leases: r})
}

func TestAbandonedHeartbeatRenewsATTLNode(t *testing.T) {
	r := newRegistry(t)
	r.must(t, command.Caller{}, &command.SetLevel{Level: command.LevelEdits})
	r.must(t, itself, &command.Alarm{Action: command.AlarmActivate, Alarm: command.AlarmNoSpace})
	r.want(t, "PUT "+instanceA+"?ttl=10s", 200, "")
	ctx, hangUp := context.WithCancel(t.Context())
	hangUp()
	who := Registrant{Service: "web", ID: "a", Began: time.Now().Add(-time.Second)}
	for zone, wantWrite := range map[string]bool{"": true, "other": false} {
		before := r.entry().Stat.Mzxid
		_, err := r.instances().Put(ctx, who, 10*time.Second, func(old *services.Record) (services.Record, error) {
			next := *old
			next.Zone = zone
			return next, nil
		})
		if (r.entry().Stat.Mzxid > before) != wantWrite {
			t.Errorf("zone %q: %v; want a write: %t", zone, err, wantWrite)
		}
	}
}
