package admin

import (
	"fmt"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// storeWithOwners returns a store with the session 0x51 and the lease 0xe1.
func storeWithOwners(t *testing.T) *store {
	t.Helper()
	s := newStore(t)
	s.sessions(t, 0x51)
	s.must(t, command.Caller{Protocol: command.Etcd}, &command.LeaseGrant{ID: 0xe1, TTL: 9})
	return s
}

// ownedItem makes a znode of the session 0x51 with its parents, or a key of the lease 0xe1.
func (s *store) ownedItem(t *testing.T, name, value string) {
	t.Helper()
	if key, is := strings.CutPrefix(name, "key:"); is {
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: key, Value: []byte(value), Lease: 0xe1})
		return
	}
	if parent := path.Dir(name); parent != "/" {
		missing, _ := parents(s.machine.View(), parent)
		for _, one := range missing {
			s.node(t, 0, one, "")
		}
	}
	s.node(t, 0x51, name, value)
}

// lockLines returns a line for each lock. Holders have an exclamation mark.
func (s *store) lockLines(t *testing.T, query string) (got []string) {
	t.Helper()
	_, body := s.get(t, "locks"+query)
	for _, lock := range decoded[api.Lock](t, body) {
		line := fmt.Sprintf("%v %s %s:", lock.Name, lock.Library, lock.Kind)
		for _, c := range lock.Contenders {
			line += " " + c.Label + map[bool]string{true: "!"}[c.Holds]
		}
		got = append(got, line)
	}
	return got
}

// TestOtherLayouts: each layout is shown, and no lock is taken beside its holder. refused is a name for that lock.
func TestOtherLayouts(t *testing.T) {
	for _, c := range []struct{ name, value, want, refused string }{
		{"/w/x-72057594037927936-0000000001", "\x124", "/w zookeeper lock: !", "/w"},
		{"/w/x-01000000000000ab--2147483648", "", "/w zookeeper lock: !", "/w"},
		{"/e/n_0000000001", "host", "/e zookeeper election: host!", "/e"},
		{"/overseer_elect/election/-7205-solr-1:8983_solr-n_0000000003", "", "/overseer_elect/election solr election: solr-1:8983_solr!", "/overseer_elect/election"},
		{"/controller", `{"version":1,"brokerid":3}`, "/controller kafka leader key: broker 3!", "/controller"},
		{"/app/controller", "ann", "/app/controller  leader key: ann!", "/app/controller"},
		{"/hbase/master", "\xff\x00\x00\x00\x01xPBUF\n\x07\n\x02m1\x10\x80}", "/hbase/master hbase leader key: m1!", "/hbase/master"},
		{"/hadoop-ha/ns/ActiveStandbyElectorLock", "\n\x02ns\x12\x03nn1\x1a\x01h", "/hadoop-ha/ns/ActiveStandbyElectorLock hadoop leader key: nn1!", "/hadoop-ha/ns"},
		{"/yarn/c/ActiveStandbyElectorLock", "\n\x7fns", "/yarn/c/ActiveStandbyElectorLock hadoop leader key: !", "/yarn/c"},
		{"/c/CONTROLLER/LEADER", `{"id":"ctl-1","simpleFields":{}}`, "/c/CONTROLLER/LEADER helix leader key: ctl-1!", "/c/CONTROLLER"},
		{"/ns/job/leader/election/instance", "h@-@7", "/ns/job/leader/election/instance elasticjob leader key: h@-@7!", "/ns/job/leader/election"},
		{"key:/locks/a", strings.Repeat("\xab", 16), "key:/locks/a python-etcd3 lock: " + strings.Repeat("ab", 16) + "!", "key:/locks/a"},
		{"key:/locks/a", "ann", "key:/locks/a  lock: ann!", "key:/locks/a"},
		{"key:/locks/leader", "ann", "key:/locks/leader  leader key: ann!", "key:/locks/leader"},
		{"key:/tooz/locksa", strings.Repeat("\xab", 16), "key:/tooz/locksa tooz lock: " + strings.Repeat("ab", 16) + "!", "key:/tooz/locksa"},
	} {
		s := storeWithOwners(t)
		s.ownedItem(t, c.name, c.value)
		name, _ := api.ParseName(c.refused)
		if got := s.take(t, 1, api.LockRequest{Name: name, Begin: true}); got != "mixed" {
			t.Errorf("a lock at %s beside %s: %s, want mixed", name, c.name, got)
		}
		if got := strings.Join(s.lockLines(t, ""), "\n"); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
	}
}

// TestNamesLikeOtherLayouts: items that only look like such holders block no lock.
func TestNamesLikeOtherLayouts(t *testing.T) {
	s := storeWithOwners(t)
	s.ownedItem(t, "/app/master", "")
	s.ownedItem(t, "/app/controller", "")
	s.ownedItem(t, "key:/locks/a/b", "")
	s.node(t, 0, "/app/n_0000000001", "")
	for i, name := range []api.Name{{Path: "/app"}, {Key: "/locks/a"}} {
		if got := s.take(t, i, api.LockRequest{Name: name, Begin: true}); !strings.HasPrefix(got, "0 behind") {
			t.Errorf("a lock at %v: %s", name, got)
		}
	}
}

// TestOtherHolderComesLater: a contender that has waited does not get the lock. One that holds it already keeps it.
func TestOtherHolderComesLater(t *testing.T) {
	s, name := storeWithOwners(t), api.Name{Key: "/locks/a"}
	s.take(t, 1, api.LockRequest{Name: name, Begin: true})
	s.take(t, 2, api.LockRequest{Name: name, Begin: true})
	s.ownedItem(t, "key:/locks/a", "py")
	got := append(s.lockLines(t, ""),
		s.take(t, 1, api.LockRequest{Name: name, Holds: true}), s.take(t, 1, api.LockRequest{Name: name, Leave: true}), s.take(t, 2, api.LockRequest{Name: name}))
	want := []string{"key:/locks/a  lock: py!", "key:/locks/a etcd lock: 1! 2", "0 behind 1 like etcd", "false", "mixed"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// TestQueuesAndBarriers: the number orders a queue, whatever the names are. kazoo's barriers are no semaphores.
func TestQueuesAndBarriers(t *testing.T) {
	s := storeWithOwners(t)
	s.ownedItem(t, "/e/1-b-n_0000000002", "")
	s.ownedItem(t, "/e/2-a-n_0000000001", "")
	s.node(t, 0, "/limit", "3")
	s.node(t, 0, "/full", "x")
	s.node(t, 0, "/full/ready", "")
	s.node(t, 0, "/queue-__lock__", "")
	for _, parent := range []string{"/limit", "/full", "/filling", "/queue"} {
		s.ownedItem(t, parent+"/"+uuid, "a")
	}
	want := []string{"/e solr election: a! b", "/limit kazoo semaphore: a!", "/queue kazoo semaphore: a!"}
	if diff := cmp.Diff(want, s.lockLines(t, "")); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func leaseJSON(labels, holder string) []byte {
	return fmt.Appendf(nil, `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"uid":"u","labels":{%s}},"spec":{"holderIdentity":%q,`+
		`"leaseDurationSeconds":15,"leaseTransitions":4,"acquireTime":"2026-01-01T00:00:00.000000Z","renewTime":"2026-01-01T00:01:00.000000Z"}}`, labels, holder)
}

func TestKubernetesElections(t *testing.T) {
	s := newStore(t)
	stored, err := os.ReadFile("kubernetes/testdata/lease.value")
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string][]byte{
		"a/one": leaseJSON("", "ann"), "a/free": leaseJSON("", ""), "a/damaged": stored[:20], "kube-node-lease/n1": leaseJSON("", "n1"),
		"kube-system/apiserver-1": leaseJSON(`"apiserver.kubernetes.io/identity":"kube-apiserver"`, "api"), "kube-system/stored": stored,
	} {
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: kubernetesLeases + name, Value: value})
	}
	for query, want := range map[string]int{"": 2, "key:/reg": 2, "key:/registry/leases/kube": 1, "key:/registry/leases/a/one": 1, "key:" + nodeHeartbeats: 0, "key:x": 0, "/": 0} {
		if got := s.lockLines(t, "?name="+query); len(got) != want {
			t.Errorf("within %q: %q, want %d elections", query, got, want)
		}
	}
	_, body := s.get(t, "locks")
	name, since := api.Name{Key: kubernetesLeases + "a/one"}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	want := api.Lock{Name: name, Kind: api.Election, Library: api.Kubernetes, Contenders: []api.Contender{
		{Name: name, Holds: true, Label: "ann", Since: since, Expires: since.Add(75 * time.Second), Token: 4},
	}}
	if diff := cmp.Diff(want, decoded[api.Lock](t, body)[0]); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	if got := s.take(t, 1, api.LockRequest{Name: name, Begin: true}); got != "mixed" {
		t.Errorf("a lock beside the leader: %s, want mixed", got)
	}
}

// countedItems counts the items that walks visit.
type countedItems struct {
	itemSource
	visited int
}

func (c *countedItems) walk(scope state.Scope, fn func(*state.Item) bool) error {
	return c.itemSource.walk(scope, func(it *state.Item) bool {
		c.visited++
		return fn(it)
	})
}

func TestKubernetesElectionsAreBounded(t *testing.T) {
	s := newStore(t)
	for i := range kubernetesLeasesMax + 50 {
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: fmt.Sprint(nodeHeartbeats, i)})
		s.must(t, command.Caller{Protocol: command.Etcd}, &command.Put{Key: fmt.Sprint(kubernetesLeases, "z/", i), Value: leaseJSON("", "ann")})
	}
	from := &countedItems{itemSource: memberItems{s, &itself}}
	if locks, _ := kubernetesElections(from, nil); len(locks) != kubernetesLeasesMax || from.visited > kubernetesLeasesMax+2 {
		t.Errorf("%d elections from %d keys, want %d of both", len(locks), from.visited, kubernetesLeasesMax)
	}
}
