package catalog

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// store is a state machine with the tree at /zk. It counts how often readers yield, as a measure of their work.
type store struct {
	machine *state.Machine
	index   uint64
	yields  int
}

const lease = 7

func newStore() *store {
	s := &store{machine: state.New(1)}
	s.apply(&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", TreeHistory: 600_000, ExtendedTypes: true}})
	s.apply(&command.LeaseGrant{ID: lease, TTL: 10})
	return s
}

func (s *store) apply(c command.Command) {
	s.index++
	batch := command.Batch{Time: 1_700_000_000_000, Proposals: []command.Proposal{{Caller: command.Caller{Protocol: command.Internal}, Command: c}}}
	s.machine.Apply(&state.Entry{Index: s.index, Term: 1, Batch: batch}, new(state.Output), nil)
}

func (s *store) put(key, value string) {
	s.apply(&command.Put{Key: key, Value: []byte(value), Lease: lease})
}

func (s *store) remove(key string) { s.apply(&command.DeleteRange{Key: key}) }

func (s *store) Read(fn func(state.View)) {
	v := s.machine.View()
	v.Yield = func() { s.yields++ }
	fn(v)
}

func (*store) Follow(func()) func() { return func() {} }

func (*store) PinView(uint64, func() bool) func() { return func() {} }

func listOf(c *Catalog, q Query) *List {
	list, _ := c.List(q, &command.Caller{Protocol: command.Etcd})
	return list
}

// overviewOf leaves out web, whose root depends on the past.
func overviewOf(c *Catalog) string {
	var text []byte
	all, _ := c.Overview(&command.Caller{Protocol: command.Etcd})
	for _, list := range all.Lists {
		if list.Name != "web" {
			text = append(text, list.JSON()...)
		}
	}
	return string(text)
}

func TestOverviewObeysAddressACLs(t *testing.T) {
	s := newStore()
	s.apply(&command.SetLevel{Level: command.LevelNewest})
	s.put("/zk/services/web/a", record("h"))
	s.apply(&command.SetACL{Path: "/services/web/a", Version: -1, ACL: []command.ACL{{Perms: command.PermAll, Scheme: "ip", ID: "10.0.0.1"}}})
	c := New(Options{Store: s})
	for want, ip := range []string{"10.0.0.2", "10.0.0.1"} {
		all, _ := c.Overview(&command.Caller{Protocol: command.Etcd, Remote: ip, Identities: []command.Identity{{Scheme: "ip", ID: ip}}})
		if len(all.Lists) != want {
			t.Errorf("%s sees %d services, want %d", ip, len(all.Lists), want)
		}
	}
}

func record(host string) string {
	return fmt.Sprintf(`{"address":%q,"Addr":%[1]q,"status":"up"}`, host)
}

// randomCommand changes an entry or an input of the services in TestFollowingEqualsWalking. It may be refused.
func randomCommand(rng *rand.Rand) command.Command {
	n, dubbo := rng.IntN(3), [...]string{"/zk/dubbo", "/dubbo"}[rng.IntN(2)]
	items := [][2]string{
		{fmt.Sprint("/zk/services/web/", n), record(fmt.Sprint("h", rng.IntN(3)))},
		{fmt.Sprint("/zk/test/web/", n), record("test")},
		{fmt.Sprint("web/x", n), `{"Op":0,"Addr":"h:1"}`},
		{fmt.Sprint("/skydns/local/x", n), `{"host":"h"}`},
		{"/zk/clickhouse/tables/hits/replicas/r/is_active", ""},
		{"/zk/clickhouse/tables/hits/replicas/r/host", fmt.Sprint("host: h\ntcp_port: ", n)},
		{fmt.Sprint("/service/main/members/", n), `{"conn_url":"postgres://h:1","role":"primary"}`},
		{"/service/main/leader", fmt.Sprint(n)},
		{dubbo + "/Pay/providers/" + url.QueryEscape(fmt.Sprint("dubbo://h:", n+1, "/Pay")), ""},
		{dubbo + "/Pay/configurators/" + url.QueryEscape(fmt.Sprint("override://h:", n+1, "/Pay?category=configurators&disabled=true")), ""},
	}
	item, owner := items[rng.IntN(len(items))], int64(rng.IntN(3))
	switch rng.IntN(16) {
	case 0:
		return &command.LeaseRevoke{ID: owner}
	case 1, 2, 3:
		return &command.LeaseGrant{ID: max(owner, 1), TTL: 10}
	case 4, 5:
		return &command.DeleteRange{Key: item[0]}
	case 6:
		return &command.SetACL{Path: strings.TrimPrefix(item[0], "/zk"), Version: -1, ACL: []command.ACL{{Perms: command.PermAll, Scheme: "digest", ID: "a:b"}}}
	case 7:
		item[1] = "{"
	}
	return &command.Put{Key: item[0], Value: []byte(item[1]), Lease: owner}
}

// TestFollowingEqualsWalking: a catalog always has the lists of a new one, and has announced each change.
func TestFollowingEqualsWalking(t *testing.T) {
	queries := []Query{Named("web", api.Name{Path: "/services"}), Named("web", api.Name{Path: "/test"}), Named("web", api.Name{Key: "web"})}
	for _, name := range []string{"local", "x1.local", "hits", "main", "main/primary", "Pay"} {
		queries = append(queries, Named(name, api.Name{}))
	}
	changes := map[Query]int{}
	for seed := range uint64(8) {
		rng, s := rand.New(rand.NewPCG(seed, 0)), newStore()
		c, last, watches := New(Options{Store: s}), map[Query]string{}, map[Query]<-chan struct{}{}
		for _, q := range queries {
			watches[q], _ = c.Watch(q)
			last[q] = string(listOf(c, q).JSON())
		}
		for step := range 100 {
			for range 1 + rng.IntN(4) {
				s.apply(randomCommand(rng))
			}
			if rng.IntN(10) == 0 {
				s.compact()
			}
			c.poll(false)
			fresh := New(Options{Store: s})
			if got, want := overviewOf(c), overviewOf(fresh); got != want {
				t.Fatalf("seed %d, step %d, the overview:\n got %swant %s", seed, step, got, want)
			}
			for _, q := range queries {
				woken := wait.IsClosed(watches[q]) // It takes the token.
				got, want := string(listOf(c, q).JSON()), string(listOf(fresh, q).JSON())
				if got != want || got != last[q] && !woken {
					t.Fatalf("seed %d, step %d, woken: %v\n got %swant %s", seed, step, woken, got, want)
				}
				if got != last[q] {
					last[q] = got
					changes[q]++
				}
			}
		}
	}
	if len(changes) < len(queries) {
		t.Errorf("only these lists have ever changed: %v", changes)
	}
}

func (s *store) compact() {
	s.apply(&command.Compact{Revision: s.machine.View().Revision()})
	s.machine.SkipCompactedHashes() // They would keep the log.
	for s.machine.Reclaim(1000, math.MaxUint64) {
	}
}

func TestSnapshotReplacesTheState(t *testing.T) {
	s, other := newStore(), newStore()
	s.put("/zk/services/web/old", record("old"))
	other.put("/zk/services/web/new", record("new"))
	c, q := New(Options{Store: s}), Named("web", api.Name{})
	listOf(c, q)
	s.machine = other.machine
	if got := listOf(c, q).Instances; len(got) != 1 || got[0].Endpoints[0] != "new" {
		t.Errorf("%+v, want only the new instance", got)
	}
}

func TestChangeConcernsOneService(t *testing.T) {
	s := newStore()
	for i := range 5000 {
		s.put(fmt.Sprint("/zk/services/s", i%500, "/", i), record("h"))
	}
	c, one, other := New(Options{Store: s}), Named("s1", api.Name{}), Named("s2", api.Name{})
	before := listOf(c, other)
	changed, _ := c.Watch(other)
	walk := s.yields
	s.put("/zk/services/s1/new", record("h"))
	if n := len(listOf(c, one).Instances); n != 11 || walk < 100 || s.yields > walk {
		t.Errorf("%d instances after %d steps (the walk took %d), want 11 after none", n, s.yields-walk, walk)
	}
	if len(changed) > 0 || listOf(c, other) != before {
		t.Error("the list of another service was woken or made again")
	}
}

func TestPersistentEntriesAreBounded(t *testing.T) {
	s := newStore()
	c, q := New(Options{Store: s}), Named("late", api.Name{})
	for i := range services.PersistentEntriesMax {
		s.apply(&command.Put{Key: fmt.Sprint("/skydns/early/", i), Value: []byte(`{"host":"h"}`)})
	}
	listOf(c, q)
	s.apply(&command.Put{Key: "/skydns/late/a", Value: []byte(`{"host":"h"}`)})
	if list := listOf(c, q); !list.Partial || len(list.Instances) > 0 {
		t.Errorf("%s, want an empty, partial list", list.JSON())
	}
	s.apply(&command.DeleteRange{Key: "/skydns/early/1", End: "/skydns/early/2"})
	if list := listOf(c, q); list.Partial || len(list.Instances) != 1 {
		t.Errorf("%s, want the instance", list.JSON())
	}
}

func TestNothingIsLeft(t *testing.T) {
	s := newStore()
	c := New(Options{Store: s})
	r := c.NewReader("")
	r.Changes()
	_, stop := c.Watch(Named("web", api.Name{}))
	for _, key := range []string{"/zk/test/web/a", "lock", "/zk/clickhouse/t/replicas/r/is_active"} {
		s.put(key, map[bool]string{true: record("h")}[strings.Contains(key, "web")])
		c.poll(false)
		s.remove(key)
	}
	stop()
	c.poll(false)
	if x := c.index; len(x.entries)+len(x.byLabel)+len(x.members)+len(x.strays)+len(x.dependents)+len(c.watchers)+len(r.changed) > 0 {
		t.Errorf("left: %+v %v %v", x, c.watchers, r.changed)
	}
}

// In a script, +ROOT adds an instance, -ROOT removes it, and =ROOT says whose instance the name alone must have.
func TestNameStaysAtHome(t *testing.T) {
	for _, script := range []string{
		"+live +test = -test =live",
		"+live +services =services -services =live",
		"+live -live +test = +live -test =live",
		"+live +test -live = wait =test",
		"+test +services wait -services =",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore()
			c := New(Options{Store: s})
			for step := range strings.FieldsSeq(script) {
				switch key := "/zk/" + step[1:] + "/web/a"; step[0] {
				case '+':
					s.put(key, record(step[1:]))
				case '-':
					s.remove(key)
				case 'w':
					time.Sleep(homeHold)
				}
				got := "="
				for _, in := range listOf(c, Named("web", api.Name{})).Instances {
					got += in.Endpoints[0]
				}
				if step[0] == '=' && got != step {
					t.Errorf("%s: got %s, want %s", script, got, step)
				}
			}
		})
	}
}

func TestLargeInputsLetWritesIn(t *testing.T) {
	s := newStore()
	for i := range 10 {
		s.put(fmt.Sprint("/zk/clickhouse/t/replicas/", i, "/is_active"), "")
		s.apply(&command.Put{Key: fmt.Sprint("/zk/clickhouse/t/replicas/", i, "/host"), Value: make([]byte, stepBytes)})
	}
	if listOf(New(Options{Store: s}), Named("web", api.Name{})); s.yields < 10 {
		t.Errorf("%d steps for 10 large inputs, want one for each", s.yields)
	}
}

func TestIdleCatalogDoesNotPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var polls atomic.Int64
		c := New(Options{Store: newStore()})
		go func() { _ = c.Run(t.Context(), func() bool { polls.Add(1); return false }) }()
		for range 3 {
			time.Sleep(time.Hour)
			listOf(c, Named("web", api.Name{}))
		}
		if got, want := polls.Load(), 2*int64(idleTime/pollInterval+1); got != want {
			t.Errorf("%d polls, want %d", got, want)
		}
	})
}

func TestNamesWithOneLabelAreMergedInDNS(t *testing.T) {
	s := newStore()
	s.put("/zk/services/org.Pay/a", record("a"))
	s.put("/zk/services/org-pay/b", record("b"))
	c := New(Options{Store: s})
	if byLabel, byName := c.NewReader("").Changes()["org-pay"], listOf(c, Named("org.Pay", api.Name{})).Instances; len(byLabel) != 2 || len(byName) != 1 {
		t.Errorf("%d instances by label and %d by name, want 2 and 1", len(byLabel), len(byName))
	}
}
