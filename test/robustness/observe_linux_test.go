package robustness

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
	"github.com/okapi-kv/okapi/test/robustness/check"
)

// prefixes returns the prefixes of all keys of a fleet: plain ones, and those of the tree.
func prefixes() []string { return []string{plainPrefix, treePrefix} }

// observe records a watch of all the fleet's keys at each member.
func (r *faultRun) observe(ctx context.Context) {
	for _, m := range r.cluster.Members {
		c := dialFrom(r.t, m)
		for _, p := range prefixes() {
			w := &record{name: "watch of " + p + " at " + m.Name, matches: func(key string) bool { return strings.HasPrefix(key, p) }}
			r.records = append(r.records, w)
			go w.run(ctx, c, p, clientv3.WithPrefix(), clientv3.WithPrevKV())
		}
	}
}

// gather waits until the cluster is quiet, reads the reference, and returns everything that is known of the run. It
// fails the test if a watch has received anything that is not in the reference.
func (r *faultRun) gather(ctx context.Context) *check.History {
	r.t.Helper()
	c := dialFrom(r.t, r.cluster.Members[0])
	r.awaitGone(ctx, c)
	reference := r.reference(ctx, c)
	for _, w := range r.records {
		w.await(r.t, reference)
		r.complaints = append(r.complaints, complain(r.t, w.name, w.check(reference))...)
	}
	h := &check.History{Operations: r.operations, Owners: r.owners, Pauses: r.pauses()}
	seen := r.seen()
	for _, e := range reference {
		one := check.Event{Revision: e.revision, Key: e.key, Value: e.value, Seen: seen[place{e.revision, e.key}]}
		h.Events = append(h.Events, one)
	}
	for _, m := range r.cluster.Members {
		h.Contents = append(h.Contents, r.contents(ctx, m))
	}
	return h
}

// pauses returns the times when members were stopped, or their network did not work.
func (r *faultRun) pauses() []check.Pause {
	var out []check.Pause
	for _, f := range r.faults {
		network := slices.ContainsFunc([]string{"mute", "deaf", "cut off", "on a bad cable"}, func(what string) bool { return strings.HasSuffix(f.kind, what) })
		if network || strings.HasSuffix(f.kind, "stopped") {
			member := slices.IndexFunc(r.cluster.Members, func(m *harness.Member) bool { return m.Name == f.member })
			out = append(out, check.Pause{Member: member, From: f.begun, To: f.well, Network: network})
		}
	}
	return out
}

// awaitGone waits until all keys of abandoned sessions and leases are deleted. If some stay, the checkers will report
// it.
func (r *faultRun) awaitGone(ctx context.Context, c *clientv3.Client) {
	owner := map[string]*check.Owner{}
	for _, o := range r.operations {
		for _, change := range o.Changes {
			owner[change.Value] = o.Owner
		}
	}
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); sleep(ctx, 100*time.Millisecond) {
		left := 0
		for _, p := range prefixes() {
			got, err := c.Get(ctx, p, clientv3.WithPrefix())
			if err != nil {
				r.t.Fatalf("read all keys: %v", err)
			}
			for _, kv := range got.Kvs {
				if o := owner[string(kv.Value)]; o != nil && o.Fate != check.Kept {
					left++
				}
			}
		}
		if left == 0 {
			return
		}
	}
}

// reference reads all changes from the first revision on, with one watch for each kind of keys. The last change is a
// write of each kind, which must succeed.
func (r *faultRun) reference(ctx context.Context, c *clientv3.Client) []event {
	r.t.Helper()
	last := newEtcdCaller(r.fleet, everywhere)
	defer last.close()
	var all []event
	for _, p := range prefixes() {
		key := p + "/last"
		waittest.Eventually(r.t, "write "+key+" when all is quiet", func() string {
			if last.put(key, nil) {
				return ""
			}
			return "not acknowledged"
		})
		end, err := c.Get(ctx, key)
		if err != nil {
			r.t.Fatalf("read %s: %v", key, err)
		}
		limited, cancel := context.WithTimeout(ctx, patience)
		w := &record{name: "reference"}
		complete := func() bool {
			n := len(w.events)
			return n > 0 && w.events[n-1].revision >= end.Kvs[0].ModRevision
		}
		for response := range c.Watch(limited, p, clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithPrevKV()) {
			if w.note(&response); complete() {
				break
			}
		}
		cancel()
		if !complete() {
			r.t.Fatalf("the reference of %s ends after %d events: %v", p, len(w.events), w.err)
		}
		all = append(all, w.events...)
	}
	slices.SortStableFunc(all, func(a, b event) int { return cmp.Compare(a.revision, b.revision) })
	return all
}

// place identifies an event.
type place struct {
	revision int64
	key      string
}

// seen returns when each event was first received.
func (r *faultRun) seen() map[place]time.Duration {
	out := map[place]time.Duration{}
	for _, w := range r.records {
		w.mu.Lock()
		for i, e := range w.events {
			at, known := out[place{e.revision, e.key}]
			if told := w.times[i].Sub(r.start); !known || told < at {
				out[place{e.revision, e.key}] = told
			}
		}
		w.mu.Unlock()
	}
	return out
}

// contents returns the data of a member, after it has caught up with the others.
func (r *faultRun) contents(ctx context.Context, m *harness.Member) map[string]string {
	r.t.Helper()
	c := dialFrom(r.t, m)
	out := map[string]string{}
	for _, p := range prefixes() {
		// Linearizable, so the member has everything that was acknowledged.
		if _, err := c.Get(ctx, p+"/last"); err != nil {
			r.t.Fatalf("read %s at %s: %v", p, m.Name, err)
		}
		got, err := c.Get(ctx, p, clientv3.WithPrefix(), clientv3.WithSerializable())
		if err != nil {
			r.t.Fatalf("read %s at %s: %v", p, m.Name, err)
		}
		for _, kv := range got.Kvs {
			out[string(kv.Key)] = string(kv.Value)
		}
	}
	return out
}

// gaps returns how long no write was acknowledged around each fault, by kind of fault. It is the longest such time that
// overlaps the time from the beginning of the fault until all members served again.
func (r *faultRun) gaps() map[string][]time.Duration {
	var acknowledged []time.Duration
	for _, o := range r.operations {
		if o.Outcome == check.Done && o.Write() {
			acknowledged = append(acknowledged, o.Return)
		}
	}
	slices.Sort(acknowledged)
	out := map[string][]time.Duration{}
	for _, f := range r.faults {
		next, _ := slices.BinarySearch(acknowledged, f.begun)
		longest, last := time.Duration(0), f.begun
		for _, at := range acknowledged[next:] {
			longest = max(longest, at-last)
			if last = at; at > f.well {
				break
			}
		}
		out[f.kind] = append(out[f.kind], max(longest, f.well-last))
	}
	return out
}

// reportGaps prints these times, with the name of a figure.
func reportGaps(t *testing.T, figure string, gaps map[string][]time.Duration) {
	t.Helper()
	t.Logf("%s: %-32s %5s   no write succeeded for", figure, "fault", "times")
	for _, kind := range slices.Sorted(maps.Keys(gaps)) {
		g := slices.Sorted(slices.Values(gaps[kind]))
		t.Logf("%s: %-32s %5d   p50 %7v, max %7v", figure, kind, len(g), ms(median(g)), ms(g[len(g)-1]))
	}
}

// judgeRecovery checks how long the cluster was without a leader after kills, if real time counts. The median has a
// fixed limit, and each single time has the given one.
func judgeRecovery(t *testing.T, figure string, gaps []time.Duration, limit time.Duration) {
	t.Helper()
	if len(gaps) < enoughKills {
		t.Logf("%s: %d kills of leaders are too few to judge the time that they take; at least %d", figure, len(gaps), enoughKills)
		return
	}
	kills := slices.Sorted(slices.Values(gaps))
	effort.AtMost(t, "the median recovery from the kill of a leader", ms(median(kills)), recoveryMedianMax)
	effort.AtMost(t, "the slowest recovery from the kill of a leader", ms(kills[len(kills)-1]), limit)
}

// reportCalls prints the outcomes of calls, and of sessions and leases, with the name of a figure.
func (r *faultRun) reportCalls(figure string) {
	for _, door := range []string{"etcd", "ZooKeeper"} {
		counts, writes := [4]int{}, 0
		for _, o := range r.operations {
			if o.ZooKeeper == (door == "ZooKeeper") {
				counts[o.Outcome]++
				if o.Write() && o.Outcome == check.Done {
					writes++
				}
			}
		}
		r.t.Logf("%s: %s: %d calls answered (%d writes acknowledged, %d refused), %d not done, %d unknown", figure, door,
			counts[check.Done]+counts[check.Refused], writes, counts[check.Refused], counts[check.NotDone], counts[check.Unknown])
	}
	fates := map[string]int{}
	for _, o := range r.owners {
		fate := map[check.Fate]string{check.Kept: "kept", check.Abandoned: "left to expire", check.Closed: "closed", check.Left: "open ended"}[o.Fate]
		if o.Told != 0 {
			fate += " and ended"
		}
		fates[fmt.Sprintf("%s %s", map[bool]string{true: "sessions", false: "leases"}[o.Session], fate)]++
	}
	r.t.Logf("%s: %v", figure, fates)
}

func ms(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

// median returns the middle of a sorted list. If there are two, it returns the larger one.
func median(sorted []time.Duration) time.Duration { return sorted[len(sorted)/2] }
