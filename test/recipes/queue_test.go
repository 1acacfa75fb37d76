package recipes_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdrecipes "go.etcd.io/etcd/client/v3/experimental/recipes"

	"github.com/okapi-kv/okapi/recipes"
)

type taker interface {
	Take(ctx context.Context) (*recipes.Item, error)
}

// finish takes an item, and wants it to have a value.
func finish(s site, q taker, want string) {
	s.t.Helper()
	item := must(q.Take(s.ctx))
	equal(s.t, string(item.Value), want)
	ok(s.t, item.Done(s.ctx))
	ok(s.t, item.Done(s.ctx))
	ok(s.t, item.Release(s.ctx))
}

func TestQueue(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		q := s.client().Queue("/jobs")
		waiting := later(func() (*recipes.Item, error) { return q.Take(s.ctx) })
		for _, value := range []string{"a", "", "c"} {
			ok(t, q.Put(s.ctx, []byte(value)))
		}
		a := await(s, waiting).get(t)
		equal(t, string(a.Value), "a")
		finish(s, q, "")
		finish(s, q, "c")
		blocks(s, q.Take)
		waiting = later(func() (*recipes.Item, error) { return q.Take(s.ctx) })
		ok(t, a.Release(s.ctx))
		again := await(s, waiting).get(t)
		equal(t, string(again.Value), "a")
		wantError(t, a.Done(s.ctx), recipes.ErrReleased)
		ok(t, again.Done(s.ctx))
		blocks(s, q.Take)
	})
}

func TestPriorityQueue(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		q := s.client().PriorityQueue("/jobs")
		for i, priority := range []int{999, 20, 3, 20, 0} {
			ok(t, q.Put(s.ctx, fmt.Append(nil, i), priority))
		}
		for _, want := range []string{"4", "2", "1", "3", "0"} {
			finish(s, q, want)
		}
		wantText(t, q.Put(s.ctx, nil, 1000), "from 0 to 999")
	})
}

func TestConsumersShareAQueue(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		const consumers, each = 4, 6
		queues := []*recipes.Queue{s.client().Queue("/jobs"), s.client().Queue("/jobs")}
		var seen sync.Map
		var all sync.WaitGroup
		for i := range consumers {
			all.Go(func() {
				for range each {
					item := must(queues[i%2].Take(s.ctx))
					if _, twice := seen.LoadOrStore(string(item.Value), true); twice {
						t.Errorf("the item %s came twice", item.Value)
					}
					if err := item.Done(s.ctx); err != nil {
						t.Error(err)
					}
				}
			})
		}
		for i := range consumers * each {
			ok(t, queues[0].Put(s.ctx, fmt.Append(nil, i)))
		}
		all.Wait()
		blocks(s, queues[0].Take)
	})
}

func TestItemOfACutOffConsumerComesBack(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied(recipes.WithTTL(shortTTL))
		q := s.client().Queue("/jobs")
		ok(t, q.Put(s.ctx, []byte("a")))
		first := must(c.Queue("/jobs").Take(s.ctx))
		p.cut()
		second := must(q.Take(s.ctx))
		wantError(t, context.Cause(first.Context()), recipes.ErrLost)
		p.heal()
		wantError(t, first.Done(s.ctx), recipes.ErrLost)
		wantError(t, first.Release(s.ctx), recipes.ErrLost)
		ok(t, second.Done(s.ctx))
	})
}

func TestQueueWithLostAnswers(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied()
		q := c.Queue("/jobs")
		ok(t, q.Put(s.ctx, []byte("first")))
		item := must(q.Take(s.ctx))
		// Of the requests that may come now, only Done has a delete in a multi, or the key of the item.
		lost := p.loseAnswer(map[string]string{"zk": "\x00\x00\x00\x02\x00\xff\xff\xff\xff", "etcd": "/jobs/"}[s.scheme])
		ok(t, item.Done(s.ctx))
		await(s, lost)

		p.loseAnswer("second")
		if err := q.Put(s.ctx, []byte("second")); !errors.Is(err, recipes.ErrUnknownOutcome) {
			t.Fatalf("got the error %v, want an unknown outcome", err)
		}
		ok(t, q.Put(s.ctx, []byte("last")))
		item = must(q.Take(s.ctx))
		if string(item.Value) == "second" {
			item = must(q.Take(s.ctx))
		}
		equal(t, string(item.Value), "last")
	})
}

// ZooKeeper numbers the items of a new folder from 0 again.
func TestDoneSparesTheItemsOfANewQueue(t *testing.T) {
	t.Parallel()
	for name, folder := range map[string]string{"okapi,Curator": "/jobs", "okapi,Kazoo": "/jobs/entries", "ZooKeeper,Curator": "/jobs"} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, name)
			c := s.client()
			q := c.Queue("/jobs")
			ok(t, q.Put(s.ctx, nil))
			purged := must(q.Take(s.ctx))
			s.deleteEntries(folder + "/")
			ok(t, c.Barrier(folder).Remove(s.ctx))
			ok(t, q.Put(s.ctx, nil))
			wantError(t, purged.Done(s.ctx), recipes.ErrLost)
			equal(t, must(q.Take(s.ctx)).ID() == purged.ID(), false)
		})
	}
}

// etcd's PriorityQueue uses the name of a finished item again. Its consumer may not have released the claim yet.
func TestOldClaimHidesNoItem(t *testing.T) {
	t.Parallel()
	s := newSite(t, "okapi,etcd")
	c := s.etcd()
	defer c.Close()
	q, producer := s.client().PriorityQueue("/jobs"), etcdrecipes.NewPriorityQueue(c, s.prefix+"/jobs")
	ok(t, producer.Enqueue("finished", 1))
	old := must(q.Take(s.ctx))
	must(c.Delete(s.ctx, s.prefix+"/jobs/", clientv3.WithPrefix())) // the first half of Done
	ok(t, producer.Enqueue("first", 1))
	ok(t, producer.Enqueue("second", 1))
	first := must(q.Take(s.ctx))
	equal(t, string(first.Value), "first")
	wantError(t, old.Done(s.ctx), recipes.ErrLost)
	finish(s, q, "second")
	ok(t, first.Done(s.ctx))
}

func TestDelayOutlastsItsConsumer(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		consumer, q := s.client(), s.client().PriorityQueue("/jobs")
		var id string
		for _, delay := range []time.Duration{time.Hour, 300 * time.Millisecond} {
			ok(t, q.Put(s.ctx, nil, 1))
			item := must(consumer.PriorityQueue("/jobs").TryTake(s.ctx))
			ok(t, item.ReleaseAfter(s.ctx, delay))
			id = item.ID()
		}
		ok(t, consumer.Close())
		equal(t, must(q.Take(s.ctx)).ID(), id)
		wantError(t, errorOf(q.TryTake(s.ctx)), recipes.ErrEmpty)
		equal(t, must(q.Len(s.ctx)), 2)
	})
}

func TestPutOnce(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied()
		q := s.client().Queue("/jobs")
		// The key was used long ago. It expires, and leaves the folders that the first attempt needs.
		ok(t, q.Put(s.ctx, []byte("first")))
		hash := sha256.Sum256([]byte("order/1"))
		entry := fmt.Sprintf("%s/%x/%x", map[bool]string{true: "/jobs/keys", false: "/jobs-keys"}[s.layout == recipes.Kazoo], hash[:1], hash[:16])
		if s.scheme == "zk" {
			ok(t, errors.Join(c.Barrier(entry).Set(s.ctx), c.Barrier(entry+"@1").Set(s.ctx)))
		} else {
			raw := s.etcd()
			defer raw.Close()
			must(raw.Txn(s.ctx).Then(clientv3.OpPut(s.prefix+entry, ""), clientv3.OpPut(s.prefix+entry+"@1", "")).Commit())
		}

		lost := p.loseAnswer("second")
		ok(t, c.Queue("/jobs").PutOnce(s.ctx, "order/1", []byte("second")))
		await(s, lost)
		finish(s, q, "first")
		finish(s, q, "second")
		ok(t, q.PutOnce(s.ctx, "order/1", nil))
		equal(t, must(q.Len(s.ctx)), 0)
		wantText(t, q.PutOnce(s.ctx, "", nil), "key is empty")
	})
}
