package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// newEtcds makes a cluster of three real etcds and starts it. The members have different versions, as during an
// upgrade, if OKAPI_ETCDS names their three programs, separated by commas. TestFollowEtcd passes with etcd 3.5.21
// beside 3.6.5, and with 3.6.5 beside 3.7.3. An etcd 3.7.3 beside a 3.5.21 ends by a panic of its own.
func newEtcds(t *testing.T, prepare ...func(*harness.Member)) (members []*harness.Member, endpoints []string) {
	t.Helper()
	var initial []string
	for i := range 3 {
		name := fmt.Sprintf("e%d", i)
		m := harness.NewEtcd(t, tools, "--name", name)
		if programs := os.Getenv("OKAPI_ETCDS"); programs != "" {
			m.Program = strings.Split(programs, ",")[i]
		}
		members, endpoints, initial = append(members, m), append(endpoints, m.Client), append(initial, name+"=http://"+m.Peer)
	}
	for _, m := range members {
		m.Join("--initial-cluster", strings.Join(initial, ","), "--initial-cluster-token", members[0].DataDir)
		for _, one := range prepare {
			one(m)
		}
		m.Start()
	}
	for _, m := range members {
		m.WaitReady()
	}
	return members, endpoints
}

func etcdAt(t *testing.T, endpoints ...string) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop(), DialTimeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// followedEtcdState is what okapi follow status says of an etcd.
type followedEtcdState struct {
	Phase, Server, Problem string
	Revision, Missing      int64
}

func etcdFollowed(t *testing.T, at *harness.Member) string {
	t.Helper()
	var now struct{ Etcd followedEtcdState }
	answer := tools.RunOkapi(t, "follow", "status", "--json", "--endpoints", at.Client)
	_ = json.Unmarshal([]byte(answer.Out), &now) // If that fails, nothing is followed.
	if now.Etcd.Phase != "following" || now.Etcd.Server == "" || now.Etcd.Missing > 0 {
		return answer.String()
	}
	return ""
}

// counter counts in a key, one by one, and makes other changes beside that. Its client is moved meanwhile.
type counter struct {
	client *clientv3.Client
	key    string
	last   int
}

// run counts until stop is closed.
func (c *counter) run(t *testing.T, stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		c.step(ctx)
		cancel()
	}
}

// step counts by one. After an error the outcome is open, so the next step begins with a look.
func (c *counter) step(ctx context.Context) {
	next := strconv.Itoa(c.last + 1)
	lease, err := c.client.Grant(ctx, 60)
	if err != nil {
		return
	}
	other := c.key + "/other"
	r, err := c.client.Txn(ctx).If(clientv3.Compare(clientv3.Version(c.key), "=", int64(c.last))).Then(
		clientv3.OpPut(c.key, next),
		clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(other+next, "x", clientv3.WithLease(lease.ID)), clientv3.OpPut(other, next)}, nil),
	).Else(clientv3.OpGet(c.key)).Commit()
	if err != nil {
		return
	}
	if c.last++; !r.Succeeded { // The step before was done after all.
		c.last = int(r.Responses[0].GetResponseRange().Kvs[0].Version)
	}
	switch c.last % 3 { // Errors do not matter: these changes are only there to be copied.
	case 0:
		_, _ = c.client.Revoke(ctx, lease.ID)
	case 1:
		_, _ = c.client.Delete(ctx, other, clientv3.WithPrefix())
	}
}

// seen has the values that a watch has brought, for each key.
type seen struct {
	mu     sync.Mutex
	values map[string][]string
}

func (s *seen) watch(ctx context.Context, c *clientv3.Client, keys []string) {
	for r := range c.Watch(ctx, "count/", clientv3.WithPrefix(), clientv3.WithRev(1)) {
		s.mu.Lock()
		for _, e := range r.Events {
			for _, key := range keys {
				if string(e.Kv.Key) == key {
					s.values[key] = append(s.values[key], string(e.Kv.Value))
				}
			}
		}
		s.mu.Unlock()
	}
}

// TestFollowEtcd: okapi follows three real etcds under load, while both lose their leaders. Clients move to okapi, and
// then it takes over. They notice nothing: each write is there once, a watch has every event once, and a lock stays.
func TestFollowEtcd(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	source, old := newEtcds(t)
	to := harness.NewCluster(t, tools, 3, "--follow-etcd", "http://"+strings.Join(old, ",http://"))
	stop := make(chan struct{})
	var load sync.WaitGroup
	var counters []*counter
	var keys []string
	for i := range 3 {
		c := &counter{client: etcdAt(t, old...), key: fmt.Sprintf("count/%d", i)}
		counters, keys = append(counters, c), append(keys, c.key)
		load.Go(func() { c.run(t, stop) })
	}
	watching, holder, events := etcdAt(t, old...), etcdAt(t, old...), &seen{values: map[string][]string{}}
	ctx, cancel := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	reading.Go(func() { events.watch(ctx, watching, keys) })
	defer reading.Wait()
	defer cancel()
	session, err := concurrency.NewSession(holder, concurrency.WithTTL(15))
	if err != nil {
		t.Fatal(err)
	}
	lock := concurrency.NewMutex(session, "lock")
	if err := lock.Lock(t.Context()); err != nil {
		t.Fatal(err)
	}

	check := tools.RunOkapi(t, "follow", "check", "http://"+old[0])
	if check.Failed() || !strings.Contains(check.Out, " is etcd 3.") || !strings.Contains(check.Out, "okapi can follow this etcd") {
		t.Errorf("okapi follow check: %v", check)
	}
	to.Start()
	follows := func(what string) {
		t.Helper()
		waittest.Eventually(t, what, func() string { return etcdFollowed(t, to.Members[0]) })
	}
	follows("okapi follows")
	leader := etcdLeader(t, source)
	leader.Kill()
	time.Sleep(time.Second)
	leader.Start()
	follows("the etcd has lost its leader")
	leader = to.Leader()
	leader.Kill()
	time.Sleep(time.Second)
	leader.Start()
	leader.WaitReady()
	follows("okapi has lost its leader")

	var here []string
	for _, m := range to.Members {
		here = append(here, m.Client)
	}
	for _, c := range []*clientv3.Client{counters[0].client, counters[1].client, counters[2].client, watching, holder} {
		c.SetEndpoints(here...)
	}
	time.Sleep(time.Second)
	before := counters[0].last
	answer := tools.RunOkapi(t, "follow", "finish", "--endpoints", to.Members[0].Client)
	t.Log(answer.Out)
	if answer.Failed() {
		t.Fatalf("okapi follow finish: %v", answer)
	}
	sameHash(t, answer.Out, old[0], here[0])
	if _, err := etcdAt(t, old...).Put(t.Context(), "count/0", "too late"); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("the replaced etcd takes writes: %v", err)
	}
	for _, m := range source { // A watch and the renewal of a lease stay where they are until their server stops.
		m.Kill()
	}
	time.Sleep(time.Second)
	close(stop)
	load.Wait()
	if counters[0].last == before {
		t.Error("nothing was written after the takeover")
	}
	select {
	case <-session.Done():
		t.Error("the holder of the lock has lost its lease")
	default:
	}
	for _, c := range counters {
		var want []string
		for i := range c.last {
			want = append(want, strconv.Itoa(i+1))
		}
		r, err := watching.Get(t.Context(), c.key)
		if err != nil || len(r.Kvs) != 1 || string(r.Kvs[0].Value) != strconv.Itoa(c.last) || r.Kvs[0].Version != int64(c.last) {
			t.Errorf("%s is %v, %v; want %d", c.key, r, err, c.last)
		}
		waittest.Eventually(t, "the watch has all events of "+c.key, func() string {
			events.mu.Lock()
			defer events.mu.Unlock()
			return cmp.Diff(want, events.values[c.key])
		})
	}
	t.Logf("counted to %d, %d and %d", counters[0].last, counters[1].last, counters[2].last)
}

// sameHash compares the whole history of two servers up to the revision of a takeover.
func sameHash(t *testing.T, finished string, servers ...string) {
	t.Helper()
	_, after, _ := strings.Cut(finished, " at revision ")
	text, _, _ := strings.Cut(after, ".")
	revision, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatalf("no revision in %q", finished)
	}
	var hashes []uint32
	for _, server := range servers {
		r, err := etcdAt(t, server).HashKV(t.Context(), server, revision)
		if err != nil {
			t.Fatal(err)
		}
		hashes = append(hashes, r.Hash)
	}
	if hashes[0] != hashes[1] {
		t.Errorf("at revision %d, HashKV is %x at the etcd and %x here", revision, hashes[0], hashes[1])
	}
}

// etcdLeader returns the member that leads.
func etcdLeader(t *testing.T, members []*harness.Member) *harness.Member {
	t.Helper()
	for _, m := range members {
		if s, err := etcdAt(t, m.Client).Status(t.Context(), m.Client); err == nil && s.Leader == s.Header.MemberId {
			return m
		}
	}
	t.Fatal("no etcd leads")
	return nil
}

// TestNoKeysBeforeCopy: a client cannot write at okapi before okapi has reached the etcd that it is to follow. With
// such a key, okapi could not begin.
func TestNoKeysBeforeCopy(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	source := harness.NewEtcd(t, tools)
	to := harness.NewCluster(t, tools, 1, "--follow-etcd", "http://"+source.Client).Members[0]
	to.Start()
	waittest.Eventually(t, "okapi looks for the etcd", func() string {
		if answer := tools.RunOkapi(t, "follow", "status", "--endpoints", to.Client); !strings.Contains(answer.Out, "does not follow yet") {
			return answer.String()
		}
		return ""
	})
	if answer := tools.RunEtcdctl(t, to, "", "put", "key", "early"); !answer.Failed() {
		t.Errorf("a client writes before okapi has the keys of the etcd: %v", answer)
	}
	source.Start()
	waitFollowsEtcd(t, to)
	if answer := tools.RunEtcdctl(t, to, "", "put", "key", "1"); answer.Failed() {
		t.Errorf("a client cannot write while okapi follows: %v", answer)
	}
}

// The server of an idle connection stops. The next write goes to another one.
func TestFollowEtcdWriteAfterServerStops(t *testing.T) {
	etcds, endpoints := newEtcds(t)
	o := startTrial(t, 1, "--follow-etcd", strings.Join(endpoints, ","))
	client := etcdClient(t, o.Members[0])
	succeed(t, errorOf(client.Put(t.Context(), "a", "1")))
	etcds[0].Kill()
	awaitEtcdctl(t, etcds[1], "OK", "put b copied")
	awaitEtcdctl(t, o.Members[0], "copied", "get b --consistency s")
	succeed(t, errorOf(client.Put(t.Context(), "a", "2")))
}
