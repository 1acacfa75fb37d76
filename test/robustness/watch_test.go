package robustness

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var (
	watchKills = flag.Int("watch.kills", 6, "how many members are killed while watches are recorded")
	watchSeed  = harness.SeedFlag("watch.seed", "the seed of writes and kills")
)

// TestWatchGuarantees records the events of watches while members are killed and started again, and checks etcd's
// promises: events are ordered, unique, reliable, atomic by revision, resumable and bookmarkable. The reference is the
// history from the first revision on, which one watch reads at the end.
func TestWatchGuarantees(t *testing.T) {
	cluster := harness.NewCluster(t, tools, 3, "--watch-progress-notify-interval", "200ms")
	cluster.Start()
	l := &lab{t: t, cluster: cluster, random: rand.New(rand.NewPCG(watchSeed(), 0))}
	ctx, stop := context.WithTimeout(context.Background(), 10*time.Minute)
	defer stop()
	records := l.watch(ctx)
	writing, endWrites := context.WithCancel(ctx)
	var writers sync.WaitGroup
	for w := range 3 {
		writers.Go(func() { l.write(writing, w) })
	}
	for range *watchKills {
		l.killOne()
	}
	endWrites()
	writers.Wait()
	reference := l.history(ctx)
	for _, r := range records {
		r.await(t, reference)
		complain(t, r.name, r.check(reference))
	}
	stop()
	if !t.Failed() {
		l.show(records, reference)
	}
}

// lab is one run.
type lab struct {
	t       *testing.T
	cluster *harness.Cluster
	random  *rand.Rand
}

// client returns a client of the members with these numbers, or of all members if there are none.
func (l *lab) client(members ...int) *clientv3.Client {
	var endpoints []string
	for i, m := range l.cluster.Members {
		if len(members) == 0 || slices.Contains(members, i) {
			endpoints = append(endpoints, m.Client)
		}
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, DialTimeout: 5 * time.Second, Logger: zap.NewNop(),
		DialKeepAliveTime: 5 * time.Second, DialKeepAliveTimeout: 2 * time.Second,
	})
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { c.Close() })
	return c
}

const (
	prefix    = "w/"
	keyCount  = 12
	pairs     = 3 // that are always put together
	writeWait = 5 * time.Millisecond
)

func key(n int) string { return fmt.Sprintf("%sk%02d", prefix, n) }

// write puts and deletes keys, and puts pairs of keys in one txn, until ctx ends. Failed writes may have been applied:
// the reference shows that.
func (l *lab) write(ctx context.Context, writer int) {
	c := l.client()
	r := rand.New(rand.NewPCG(watchSeed(), uint64(writer+1)))
	for n := 0; ctx.Err() == nil; n++ {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		value := fmt.Sprintf("%d-%d", writer, n)
		switch k := r.IntN(keyCount); r.IntN(6) {
		case 0:
			_, _ = c.Delete(limited, key(k))
		case 1:
			p := r.IntN(pairs)
			_, _ = c.Txn(limited).Then(
				clientv3.OpPut(fmt.Sprintf("%spair%d/a", prefix, p), value), clientv3.OpPut(fmt.Sprintf("%spair%d/b", prefix, p), value)).Commit()
		case 2:
			_, _ = c.Delete(limited, key(k), clientv3.WithRange(key(k+3)))
		default:
			_, _ = c.Put(limited, key(k), value)
		}
		cancel()
		select {
		case <-time.After(writeWait):
		case <-ctx.Done():
		}
	}
}

// killOne kills a member, every second time the leader, and starts it again after a while.
func (l *lab) killOne() {
	time.Sleep(time.Duration(200+l.random.IntN(800)) * time.Millisecond)
	m := l.cluster.Members[l.random.IntN(3)]
	if l.random.IntN(2) == 0 {
		m = l.cluster.Leader()
	}
	m.Kill()
	time.Sleep(time.Duration(l.random.IntN(1500)) * time.Millisecond)
	m.Start()
	m.WaitReady()
}

// event is an event as a client receives it.
type event struct {
	revision int64
	kind     string
	key      string
	value    string
	previous string
}

func (e event) String() string {
	return fmt.Sprintf("%d %s %s=%q (was %q)", e.revision, e.kind, e.key, e.value, e.previous)
}

// record has everything that one watch has received.
type record struct {
	name    string
	matches func(key string) bool

	mu       sync.Mutex
	events   []event
	times    []time.Time // of the events
	chunks   []int64     // the last revision of each response that had events
	notices  []notice
	restarts int
	err      error
}

// notice is a bookmark: the watch has received everything up to a revision. events is how many events it had received
// by then.
type notice struct {
	revision int64
	events   int
}

// watch starts watches of several kinds, at all members and at one, and records them.
func (l *lab) watch(ctx context.Context) []*record {
	all := func(string) bool { return true }
	var records []*record
	begin := func(name string, c *clientv3.Client, matches func(string) bool, key string, options ...clientv3.OpOption) {
		r := &record{name: name, matches: matches}
		records = append(records, r)
		go r.run(ctx, c, key, append(options, clientv3.WithPrevKV())...)
	}
	for i := range l.cluster.Members {
		begin(fmt.Sprintf("prefix at member %d", i+1), l.client(i), all, prefix, clientv3.WithPrefix(), clientv3.WithProgressNotify())
		begin(fmt.Sprintf("one key at member %d", i+1), l.client(i), func(k string) bool { return k == key(1) }, key(1))
	}
	begin("prefix, anywhere, fragmented", l.client(), all, prefix, clientv3.WithPrefix(), clientv3.WithFragment())
	begin("range, anywhere", l.client(), func(k string) bool { return k >= key(3) && k < key(8) }, key(3),
		clientv3.WithRange(key(8)), clientv3.WithProgressNotify())
	begin("pairs, anywhere", l.client(), func(k string) bool { return strings.HasPrefix(k, prefix+"pair") }, prefix+"pair", clientv3.WithPrefix())
	return records
}

// run records a watch. The client resumes by itself. If its channel closes, for example because its member is down for
// long, run starts a new watch after the last event.
func (r *record) run(ctx context.Context, c *clientv3.Client, key string, options ...clientv3.OpOption) {
	next := int64(1)
	for ctx.Err() == nil {
		for response := range c.Watch(clientv3.WithRequireLeader(ctx), key, append(options, clientv3.WithRev(next))...) {
			r.note(&response)
		}
		r.mu.Lock()
		r.restarts++
		if n := len(r.events); n > 0 {
			next = r.events[n-1].revision + 1
		}
		r.mu.Unlock()
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

func (r *record) note(response *clientv3.WatchResponse) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if response.CompactRevision != 0 {
		r.err = fmt.Errorf("watch was cancelled: revision %d is compacted", response.CompactRevision)
	}
	if response.IsProgressNotify() {
		r.notices = append(r.notices, notice{response.Header.Revision, len(r.events)})
	}
	for _, e := range response.Events {
		one := event{revision: e.Kv.ModRevision, kind: e.Type.String(), key: string(e.Kv.Key), value: string(e.Kv.Value)}
		if e.PrevKv != nil {
			one.previous = string(e.PrevKv.Value)
		}
		r.events, r.times = append(r.events, one), append(r.times, now)
	}
	if n := len(response.Events); n > 0 {
		r.chunks = append(r.chunks, response.Events[n-1].Kv.ModRevision)
	}
}

// history reads all events from the first revision on.
func (l *lab) history(ctx context.Context) []event {
	c := l.client()
	var last int64
	for {
		limited, cancel := context.WithTimeout(ctx, 5*time.Second)
		got, err := c.Put(limited, prefix+"last", "last")
		cancel()
		if err == nil {
			last = got.Header.Revision
			break
		}
	}
	r := &record{name: "reference"}
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	for response := range c.Watch(limited, prefix, clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithPrevKV()) {
		r.note(&response)
		if n := len(r.events); n > 0 && r.events[n-1].revision >= last {
			return r.events
		}
	}
	l.t.Fatalf("the history ends at %d of %d events", len(r.events), last)
	return nil
}

// await waits until the record has the last event for its keys.
func (r *record) await(t *testing.T, reference []event) {
	t.Helper()
	want := int64(0)
	for _, e := range reference {
		if r.matches(e.key) {
			want = e.revision
		}
	}
	waittest.Eventually(t, fmt.Sprintf("%s has revision %d", r.name, want), func() string {
		r.mu.Lock()
		defer r.mu.Unlock()
		if n := len(r.events); n == 0 || r.events[n-1].revision < want {
			return fmt.Sprintf("it has %d events", n)
		}
		return ""
	})
}

// check compares a record with the reference. If both are equal, the events were ordered, unique and reliable, also
// where the watch was resumed.
func (r *record) check(reference []event) (wrong []error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		wrong = append(wrong, r.err)
	}
	var want []event
	for _, e := range reference {
		if r.matches(e.key) {
			want = append(want, e)
		}
	}
	for i := range max(len(want), len(r.events)) {
		if i >= len(want) || i >= len(r.events) || want[i] != r.events[i] {
			wrong = append(wrong, fmt.Errorf("event %d is %v, want %v (%d events, want %d)", i, at(r.events, i), at(want, i), len(r.events), len(want)))
			break
		}
	}
	for i, revision := range r.chunks { // atomic: the next response begins with a later revision
		if i > 0 && revision == r.chunks[i-1] {
			wrong = append(wrong, fmt.Errorf("revision %d came in two responses", revision))
		}
	}
	for _, n := range r.notices { // bookmarkable: nothing up to the revision comes later
		if n.events < len(r.events) && r.events[n.events].revision <= n.revision {
			wrong = append(wrong, fmt.Errorf("progress %d was told before event %v", n.revision, r.events[n.events]))
		}
	}
	return wrong
}

func at(events []event, i int) string {
	if i < len(events) {
		return events[i].String()
	}
	return "missing"
}

func (l *lab) show(records []*record, reference []event) {
	events, notices, restarts := 0, 0, 0
	for _, r := range records {
		events, notices, restarts = events+len(r.events), notices+len(r.notices), restarts+r.restarts
	}
	l.t.Logf("watches: %d watches told of %d events of %d, %d bookmarks, %d members killed, %d channels taken up again: "+
		"ordered, unique, reliable, atomic, resumable, bookmarkable", len(records), events, len(reference), notices, *watchKills, restarts)
}

// complain fails the test for each finding, and returns the findings with their subject.
func complain(t *testing.T, about string, wrong []error) (complaints []error) {
	t.Helper()
	for _, err := range wrong {
		err = fmt.Errorf("%s: %w", about, err)
		t.Error(err)
		complaints = append(complaints, err)
	}
	return complaints
}
