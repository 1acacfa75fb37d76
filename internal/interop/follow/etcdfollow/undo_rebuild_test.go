package etcdfollow

import (
	"container/heap"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// keyNumbers are the revisions and the version of a key.
type keyNumbers struct{ created, modified, version int64 }

// write changes a key at a revision as an etcd does.
func write(keys map[string]keyNumbers, key string, deleted bool, revision int64) {
	now := keys[key]
	if deleted {
		delete(keys, key)
		return
	}
	if now.version == 0 {
		now.created = revision
	}
	keys[key] = keyNumbers{now.created, revision, now.version + 1}
}

// TestRebuild draws a history, of which an etcd has the beginning, and forgets it. What the plan writes must bring the
// etcd to the same keys, versions and revisions, also if the rebuild stops halfway and the history goes on.
func TestRebuild(t *testing.T) {
	for seed := range effort.Seeds(300, 3000) {
		r := rand.New(rand.NewPCG(seed, 1))
		here, there, revision := map[string]keyNumbers{}, map[string]keyNumbers{}, int64(1)
		goOn := func(n int) {
			for range n {
				revision++
				for _, k := range r.Perm(12)[:r.IntN(4)] { // none is a change of znodes
					write(here, fmt.Sprint("k", k), r.IntN(6) == 0, revision)
				}
			}
		}
		goOn(r.IntN(30))
		maps.Copy(there, here)
		reached := revision
		for range 3 {
			goOn(1 + r.IntN(60))
			stop := revision
			if r.IntN(2) == 0 {
				stop = reached + r.Int64N(revision-reached+1)
			}
			reached = rebuildTo(t, here, there, [3]int64{reached, revision, stop})
			if stop == revision {
				if diff := cmp.Diff(here, there, cmp.AllowUnexported(keyNumbers{})); diff != "" {
					t.Fatalf("seed %d (-here +etcd):\n%s", seed, diff)
				}
			}
		}
	}
}

// rebuildTo makes the changes of a plan from one revision to another, until it stops at a third.
func rebuildTo(t *testing.T, here, there map[string]keyNumbers, span [3]int64) (reached int64) {
	t.Helper()
	p := rebuildPlan{reached: span[0], compacted: span[1]}
	keys := maps.Clone(there)
	maps.Copy(keys, here)
	for key := range keys {
		var kv *state.KeyValue
		var old *mvccpb.KeyValue
		if n, is := here[key]; is {
			kv = &state.KeyValue{Key: key, CreateRevision: n.created, ModRevision: n.modified, Version: n.version}
		}
		if n, is := there[key]; is {
			old = &mvccpb.KeyValue{Key: []byte(key), CreateRevision: n.created, ModRevision: n.modified, Version: n.version}
		}
		if err := p.add(kv, old); err != nil {
			t.Fatalf("%s is %+v here and %+v there: %v", key, kv, old, err)
		}
	}
	heap.Init(&p)
	for p.reached < span[2] {
		changes, _ := p.next()
		for _, c := range changes {
			if c.unchanged && there[c.key].version == 0 {
				t.Fatalf("%s is written as it is, and does not exist", c.key)
			}
			write(there, c.key, c.deleted, p.reached)
		}
	}
	return p.reached
}
