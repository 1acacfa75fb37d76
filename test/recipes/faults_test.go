package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/test/harness"
)

// soon returns a context for a call that must not wait for a TTL.
func soon(s site) context.Context {
	ctx, cancel := context.WithTimeout(s.ctx, 20*time.Second)
	s.t.Cleanup(cancel)
	return ctx
}

// TestCloseJustAfterABrokenConnection: the servers are up, so Close has 2 seconds to reach them.
func TestCloseJustAfterABrokenConnection(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied()
		must(c.Mutex("/lock").Lock(s.ctx))
		p.heal()                          // It only ends the connection.
		if err := c.Close(); err != nil { // A busy machine may take longer. Then Close must say so.
			wantError(t, err, context.DeadlineExceeded)
			return
		}
		_, err := s.client().Mutex("/lock").Lock(soon(s))
		ok(t, err)
	})
}

// TestDoubleBarrierWithALostAnswer: a participant whose session lives must not be left behind.
func TestDoubleBarrierWithALostAnswer(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied(recipes.WithIdentity("the-unlucky-one"))
		other := s.client()
		ok(t, other.Barrier("/round").Set(s.ctx)) // It makes the folder, so that the first create succeeds.
		ok(t, c.Barrier("/other").Wait(s.ctx))
		p.loseAnswer("the-unlucky-one")
		ctx := soon(s)
		entering := later(func() (*recipes.Participant, error) { return c.DoubleBarrier("/round", 2).Enter(ctx) })
		folder := map[string]string{"zk": "/round", "etcd": "/round/waiters"}[s.scheme]
		for members := range other.Group(folder).Watch(s.ctx) {
			if len(members) == 1 {
				break
			}
		}
		second := must(other.DoubleBarrier("/round", 2).Enter(s.ctx))
		leaving := later(func() (bool, error) { return true, second.Leave(s.ctx) })
		first := await(s, entering)
		if first.err != nil {
			t.Fatalf("%v; participants that have left without it: %d", first.err, len(leaving))
		}
		ok(t, first.value.Leave(s.ctx))
		await(s, leaving).get(t)
	})
}

// TestBarrierIsRemovedOnce: a Remove whose answer is lost must not remove the barrier of the next round.
func TestBarrierIsRemovedOnce(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied()
		b := s.client().Barrier("/gate")
		ok(t, b.Set(s.ctx))
		// The trigger is the header of a delete in a multi, or the key in a compare of a transaction.
		key := s.prefix + "/gate"
		p.loseAnswer(map[string]string{"zk": "\x00\x00\x00\x02\x00\xff\xff\xff\xff", "etcd": "\x10\x02\x1a" + string(rune(len(key))) + key}[s.scheme])
		removing := later(func() (bool, error) { return true, c.Barrier("/gate").Remove(s.ctx) })
		ok(t, b.Wait(s.ctx))
		ok(t, b.Set(s.ctx))
		await(s, removing).get(t)
		blocks(s, returning(b.Wait))
	})
}

// TestBarrierIsSetOnce: a Set whose answer is lost must not set the barrier again after its removal.
func TestBarrierIsSetOnce(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied()
		b, value := s.client().Barrier("/gate"), recipes.NewConfig[string](s.client(), "/gate")
		ok(t, c.Barrier("/other").Set(s.ctx))
		p.loseAnswer("/gate")
		setting := later(func() (bool, error) { return true, c.Barrier("/gate").Set(s.ctx) })
		for _, err := range value.Watch(s.ctx) {
			if err == nil {
				break
			}
		}
		ok(t, b.Remove(s.ctx))
		await(s, setting)
		ok(t, b.Wait(soon(s)))
	})
}

// TestRefusedReleaseIsRepeated: the entry of a hold that has ended must not block others while the client lives.
func TestRefusedReleaseIsRepeated(t *testing.T) {
	t.Parallel()
	s := newSite(t, "okapi,Curator")
	h := must(s.client().Mutex("/lock").Lock(s.ctx))
	conn := s.zooKeeper()
	defer conn.Close()
	must(conn.SetACL(s.prefix+"/lock", zk.WorldACL(zk.PermAll&^zk.PermDelete), -1))
	wantText(t, h.Release(s.ctx), "ACL")
	must(conn.SetACL(s.prefix+"/lock", zk.WorldACL(zk.PermAll), -1))
	_, err := s.client().Mutex("/lock").Lock(s.ctx)
	ok(t, err)
}

// TestDoneEndsWithItsClaim: Done returns when the claim is lost, and does not make Release ignore its context.
func TestDoneEndsWithItsClaim(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied(recipes.WithTTL(shortTTL))
		ok(t, c.Queue("/jobs").Put(s.ctx, []byte("a")))
		item := must(c.Queue("/jobs").Take(s.ctx))
		p.cut()
		<-time.After(shortTTL / 3)
		done := later(func() (bool, error) { return true, item.Done(s.ctx) })
		await(s, item.Context().Done())
		released := later(func() (bool, error) {
			ctx, cancel := context.WithTimeout(s.ctx, 100*time.Millisecond)
			defer cancel()
			return true, item.Release(ctx)
		})
		select {
		case <-released:
		case <-soon(s).Done():
			t.Errorf("Release ignores its deadline; results of Done: %d", len(done))
		}
	})
}

// The server grants a much shorter timeout than the client asks for. The client must not wait for hours at one server.
func TestLongTTLWithAServerThatHangs(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, tools, 1, "--zookeeper-tick-time", "500", "--zookeeper-max-session-timeout", "4000")
	c.Start()
	a, b := newProxy(t, c.Members[0].ZooKeeper), newProxy(t, c.Members[0].ZooKeeper)
	s := newSite(t, "okapi,Curator")
	s.address = fmt.Sprint(a.listener.Addr(), ",", b.listener.Addr())
	counter := s.client(recipes.WithTTL(24 * time.Hour)).Counter("/n")
	must(counter.Get(s.ctx))
	for _, pair := range [][2]*proxy{{a, b}, {b, a}} {
		pair[0].cut()
		pair[1].heal() // It ends the connection, if that is the current one.
		must(counter.Get(s.ctx))
	}
}

// TestCancelAtAnyStep cancels calls and breaks connections at random. Nothing may be left, and nobody may be too many.
func TestCancelAtAnyStep(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied()
		var all sync.WaitGroup
		var holders [3]atomic.Int32
		var put, done sync.Map
		end := time.Now().Add(2 * time.Second)
		for worker := range 8 {
			all.Go(func() {
				random := rand.New(rand.NewPCG(effort.Seed(), uint64(worker+1)))
				for i := 0; time.Now().Before(end); i++ {
					timeout := time.Duration(random.Int64N(int64(time.Millisecond) << random.IntN(9)))
					ctx, cancel := context.WithTimeout(s.ctx, timeout)
					hold := func(kind int, limit int32, acquire func(context.Context) (*recipes.Hold, error)) error {
						h, err := acquire(ctx)
						if err != nil {
							return err
						}
						if holders[kind].Add(1) > limit {
							t.Errorf("too many holders of kind %d", kind)
						}
						time.Sleep(time.Millisecond)
						holders[kind].Add(-1)
						return h.Release(ctx)
					}
					var err error
					switch id := fmt.Sprint(worker, "-", i); random.IntN(6) {
					case 0:
						err = hold(0, 1, c.Mutex("/mutex").Lock)
					case 1:
						err = hold(1, 2, c.Semaphore("/permits", 2).Acquire)
					case 2:
						err = hold(2, 1, c.RWMutex("/rw").Lock)
					case 3:
						if err = c.Queue("/jobs").Put(ctx, []byte(id)); err == nil {
							put.Store(id, true)
						}
					case 4:
						var item *recipes.Item
						if item, err = c.Queue("/jobs").Take(ctx); err == nil {
							if err = item.Done(ctx); err == nil || errors.Is(err, recipes.ErrUnknownOutcome) {
								if sure, _ := done.Swap(string(item.Value), err == nil); sure == true {
									t.Errorf("the item %s came after it was done", item.Value)
								}
							}
							_ = item.Release(ctx)
						}
					case 5:
						var m *recipes.Membership
						if m, err = c.Group("/group").Join(ctx, fmt.Sprint(worker), nil); err == nil {
							_ = m.Set(ctx, []byte(id))
							err = m.Leave(ctx)
						}
					}
					if err != nil && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, recipes.ErrUnknownOutcome) {
						t.Error(err)
					}
					cancel()
				}
			})
		}
		for random := rand.New(rand.NewPCG(effort.Seed(), 0)); time.Now().Before(end); {
			time.Sleep(time.Duration(random.Int64N(int64(800 * time.Millisecond))))
			p.heal()
		}
		all.Wait()
		other := s.client()
		ctx, cancel := context.WithTimeout(s.ctx, 20*time.Second)
		defer cancel()
		for _, acquire := range []func(context.Context) (*recipes.Hold, error){
			other.Mutex("/mutex").Lock, other.RWMutex("/rw").Lock, other.Semaphore("/permits", 2).Acquire, other.Semaphore("/permits", 2).Acquire,
		} {
			_, err := acquire(ctx)
			ok(t, err)
		}
		waittest.Eventually(t, "the group is empty", func() string { return describe(other.Group("/group").Members(s.ctx)) })
		for id := range put.Range {
			for _, is := done.Load(id); !is; _, is = done.Load(id) {
				item, err := other.Queue("/jobs").Take(ctx)
				ok(t, err)
				done.Store(string(item.Value), true)
				ok(t, item.Done(ctx))
			}
		}
	})
}
