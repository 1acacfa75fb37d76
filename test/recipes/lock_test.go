package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/recipes"
	"github.com/okapi-kv/okapi/test/harness"
)

func TestMutexHasOneHolder(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		var holders, lastToken atomic.Int64
		var contenders sync.WaitGroup
		clients := []*recipes.Client{s.client(), s.client()}
		for i := range 4 { // Two goroutines share each client.
			contenders.Go(func() {
				for range 5 {
					h := must(clients[i%2].Mutex("/a/lock").Lock(s.ctx))
					if n := holders.Add(1); n != 1 {
						t.Errorf("%d holders", n)
					}
					if last := lastToken.Swap(h.Token()); last >= h.Token() {
						t.Errorf("the token %d follows %d", h.Token(), last)
					}
					time.Sleep(2 * time.Millisecond)
					holders.Add(-1)
					if err := h.Release(s.ctx); err != nil {
						t.Error(err)
					}
				}
			})
		}
		contenders.Wait()
	})
}

func TestContenderThatGivesUpLeavesNothing(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		first, second := s.client().Mutex("/lock"), s.client().Mutex("/lock")
		h := must(first.TryLock(s.ctx))
		_, err := second.TryLock(s.ctx)
		wantError(t, err, recipes.ErrLocked)
		for wait := time.Microsecond; wait < 50*time.Millisecond; wait = wait * 3 / 2 {
			ctx, cancel := context.WithTimeout(s.ctx, wait)
			_, err := second.Lock(ctx)
			cancel()
			wantError(t, err, context.DeadlineExceeded)
		}
		ok(t, h.Release(s.ctx))
		ok(t, h.Release(h.Context()))
		wantError(t, context.Cause(h.Context()), recipes.ErrReleased)
		ctx, cancel := context.WithTimeout(s.ctx, 20*time.Second) // less than the TTL
		defer cancel()
		_, err = first.Lock(ctx)
		ok(t, err)
	})
}

func TestHoldOutlivesItsCallAndItsTTL(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		const ttl = 4 * shortTTL // A machine that stands still for a large part of it ends a hold, and rightly so.
		c, p := s.proxied(recipes.WithTTL(ttl))
		ctx, cancel := context.WithCancel(s.ctx)
		h := must(c.Mutex("/lock").Lock(ctx))
		cancel()
		p.heal() // A new connection is no loss.
		select {
		case <-h.Context().Done():
			t.Fatalf("the hold has ended: %v", context.Cause(h.Context()))
		case <-time.After(ttl + time.Second):
		}
		equal(t, s.wantEntries("/lock/", 1), "")
	})
}

func TestCutOffHolderIsToldFirst(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied(recipes.WithTTL(shortTTL))
		h := must(c.Mutex("/lock").Lock(s.ctx))
		done := h.Context().Done() // From here on only the timer can end it.
		p.cut()
		next := must(s.client().Mutex("/lock").Lock(s.ctx))
		select {
		case <-done:
		default:
			t.Fatal("two holders")
		}
		wantError(t, context.Cause(h.Context()), recipes.ErrLost)
		p.heal()
		wantError(t, h.Release(s.ctx), recipes.ErrLost)
		_, err := c.Counter("/n").Add(h.Context(), 1)
		wantError(t, err, recipes.ErrLost)
		ok(t, next.Context().Err())
		ok(t, next.Release(s.ctx))
		if again := must(c.Mutex("/lock").Lock(s.ctx)); again.Token() <= next.Token() {
			t.Errorf("the token %d follows %d", again.Token(), next.Token())
		}
	})
}

func TestWaiterOutlivesItsLease(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied(recipes.WithTTL(shortTTL))
		h := must(s.client().Mutex("/lock").Lock(s.ctx))
		waiter := later(func() (*recipes.Hold, error) { return c.Mutex("/lock").Lock(s.ctx) })
		waittest.Eventually(t, "two contenders", func() string { return s.wantEntries("/lock/", 2) })
		p.cut()
		waittest.Eventually(t, "the end of the waiter's lease", func() string { return s.wantEntries("/lock/", 1) })
		p.heal()
		ok(t, h.Release(s.ctx))
		await(s, waiter).get(t)
	})
}

func TestLostAnswerLeavesOneContender(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c, p := s.proxied(recipes.WithIdentity("the identity"))
		lost := p.loseAnswer("the identity")
		h := must(c.Mutex("/lock").Lock(s.ctx))
		await(s, lost)
		equal(t, s.wantEntries("/lock/", 1), "")
		ok(t, h.Release(s.ctx))
		equal(t, s.wantEntries("/lock/", 0), "")
	})
}

func TestDeletedEntryEndsTheHold(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		h := must(s.client().Mutex("/lock").Lock(s.ctx))
		s.deleteEntries("/lock/")
		await(s, h.Context().Done())
		wantError(t, context.Cause(h.Context()), recipes.ErrLost)
	})
}

func TestCloseEndsEverything(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		c := s.client()
		h := must(c.Mutex("/lock").Lock(s.ctx))
		must(c.Group("/group").Join(s.ctx, "a", nil))
		waiter := later(func() (*recipes.Hold, error) { return c.Mutex("/lock").Lock(s.ctx) })
		waittest.Eventually(t, "two contenders", func() string { return s.wantEntries("/lock/", 2) })
		closeErr := c.Close()
		wantError(t, context.Cause(h.Context()), recipes.ErrClosed)
		wantError(t, await(s, waiter).err, recipes.ErrClosed)
		ok(t, h.Release(s.ctx))
		if !errors.Is(closeErr, context.DeadlineExceeded) { // A busy machine may take longer than Close waits.
			ok(t, closeErr)
			equal(t, s.wantEntries("/lock/", 0)+s.wantEntries("/group/", 0), "")
		}
		_, err := c.Counter("/n").Get(s.ctx)
		wantError(t, err, recipes.ErrClosed)
	})
}

func TestRWMutex(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		m := s.client().RWMutex("/lock")
		readers := []*recipes.Hold{must(m.RLock(s.ctx)), must(m.RLock(s.ctx))}
		equal(t, readers[0].Token(), 0)
		writer := later(func() (*recipes.Hold, error) { return m.Lock(s.ctx) })
		waittest.Eventually(t, "the writer waits", func() string { return s.wantEntries("/lock/", 3) })
		blocks(s, m.RLock)
		ok(t, readers[1].Release(s.ctx))
		blocks(s, m.RLock)
		equal(t, len(writer), 0)
		ok(t, readers[0].Release(s.ctx))
		h := await(s, writer).get(t)
		_, err := m.TryRLock(s.ctx)
		wantError(t, err, recipes.ErrLocked)
		ok(t, h.Release(s.ctx))
		must(m.TryRLock(s.ctx))
		_, err = m.TryLock(s.ctx)
		wantError(t, err, recipes.ErrLocked)
	})
}

func TestSemaphore(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		semaphore := s.client().Semaphore("/permits", 2)
		first := must(semaphore.Acquire(s.ctx))
		must(semaphore.Acquire(s.ctx))
		blocks(s, semaphore.Acquire)
		third := later(func() (*recipes.Hold, error) { return semaphore.Acquire(s.ctx) })
		ok(t, first.Release(s.ctx))
		await(s, third).get(t)
		blocks(s, semaphore.Acquire)
		if s.layout == recipes.Kazoo {
			_, err := s.client().Semaphore("/permits", 3).Acquire(s.ctx)
			wantText(t, err, "has the limit 2, not 3")
		}
	})
}

func TestElection(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		e := s.client().Election("/leader")
		next, stop := iter.Pull2(s.client().Election("/leader").Watch(s.ctx))
		defer stop()
		_, err, _ := next()
		wantError(t, err, recipes.ErrNotFound)
		a := must(e.Campaign(s.ctx, "a"))
		leader, _, _ := next()
		equal(t, leader, recipes.Leader{Value: "a", Token: a.Token()})
		second := later(func() (*recipes.Hold, error) { return e.Campaign(s.ctx, "b") })
		waittest.Eventually(t, "two candidates", func() string { return s.wantEntries("/leader/", 2) })
		equal(t, must(e.Leader(s.ctx)), leader)
		ok(t, a.Release(s.ctx))
		b := await(s, second).get(t)
		leader, _, _ = next()
		equal(t, leader, recipes.Leader{Value: "b", Token: b.Token()})
	})
}

// Each pair of recipes and layouts at one name either excludes each other, or the second one is refused.
func TestMixedLayoutsNeverBothHold(t *testing.T) {
	t.Parallel()
	type acquire func(context.Context) (*recipes.Hold, error)
	s := newSite(t, "okapi,Curator")
	kazoo, etcd := s, s
	kazoo.layout = recipes.Kazoo
	etcd.scheme, etcd.address, etcd.prefix = "etcd", okapi().Client, "/zk"+s.prefix
	clients := map[string]*recipes.Client{"Curator": s.client(), "Kazoo": kazoo.client(), "etcd": etcd.client()}
	kinds := func(name string) map[string]acquire {
		all := map[string]acquire{}
		for layout, c := range clients {
			all[layout+" mutex"], all[layout+" writer"] = c.Mutex(name).Lock, c.RWMutex(name).Lock
			all[layout+" semaphore"] = c.Semaphore(name, 1).Acquire
			all[layout+" election"] = func(ctx context.Context) (*recipes.Hold, error) { return c.Election(name).Campaign(ctx, "") }
		}
		return all
	}
	var pairs sync.WaitGroup
	for first := range kinds("/") {
		for second := range kinds("/") {
			pairs.Go(func() {
				pair := kinds("/" + first + "," + second)
				must(pair[first](s.ctx))
				ctx, cancel := context.WithTimeout(s.ctx, time.Second)
				defer cancel()
				_, err := pair[second](ctx)
				if !errors.Is(err, recipes.ErrMixedLayouts) && !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%s beside %s: got the error %v", second, first, err)
				}
			})
		}
	}
	pairs.Wait()
}

func TestErrorSaysThatNoServerAnswers(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"zk", "etcd"} {
		address := harness.FreeAddress(t)
		c := must(recipes.Open(scheme + "://" + address))
		waittest.Eventually(t, "an error with the address", func() string {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			err := c.Queue("/queue").Put(ctx, nil)
			if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, recipes.ErrUnknownOutcome) || !strings.Contains(err.Error(), address) {
				return err.Error()
			}
			return ""
		})
		ok(t, c.Close())
	}
}

func TestClientFindsTheServerThatWorks(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"okapi,Curator", "okapi,etcd"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, name)
			a, b := newProxy(t, s.address), newProxy(t, s.address)
			s.address = fmt.Sprint(a.listener.Addr(), ",", b.listener.Addr(), ",", harness.FreeAddress(t))
			counter := s.client(recipes.WithTTL(shortTTL)).Counter("/n")
			for _, hanging := range []*proxy{a, b, a} {
				hanging.cut()
				must(counter.Get(s.ctx))
				hanging.heal()
				must(counter.Get(s.ctx))
			}
		})
	}
}

// etcd's Mutex has the same key each time. A waiter must not take the new key for the old one, which came before it.
func TestHolderOfEtcdLocksAgainAtOnce(t *testing.T) {
	t.Parallel()
	s := newSite(t, "okapi,etcd")
	c := s.etcd()
	defer c.Close()
	other := concurrency.NewMutex(must(concurrency.NewSession(c)), s.prefix+"/lock")
	client, p := s.proxied()
	ok(t, other.Lock(s.ctx))
	waits := p.sees(other.Key()) // Before that, a lost answer would send it to the end of the line.
	waiter := later(func() (*recipes.Hold, error) { return client.Mutex("/lock").Lock(s.ctx) })
	await(s, waits)
	p.cut()
	ok(t, other.Unlock(s.ctx))
	again := later(func() (bool, error) { return true, other.Lock(s.ctx) })
	waittest.Eventually(t, "two contenders again", func() string { return s.wantEntries("/lock/", 2) })
	p.heal()
	ok(t, await(s, waiter).get(t).Release(s.ctx))
	await(s, again).get(t)
}

func TestLogin(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, tools, 1)
	cluster.Start()
	s := newSite(t, "okapi,etcd")
	s.address = cluster.Members[0].Client
	admin := must(clientv3.New(clientv3.Config{Endpoints: []string{s.address}}))
	defer admin.Close()
	must(admin.UserAdd(s.ctx, "root", "secret"))
	must(admin.UserGrantRole(s.ctx, "root", "root"))
	must(admin.AuthEnable(s.ctx))
	_, err := s.client(recipes.WithLogin("root", "secret")).Mutex("/lock").Lock(s.ctx)
	ok(t, err)
	_, err = s.client(recipes.WithLogin("root", "wrong")).Mutex("/lock").Lock(s.ctx)
	wantError(t, err, recipes.ErrPermission)
	_, err = s.client().Group("/group").Join(s.ctx, "a", nil)
	wantError(t, err, recipes.ErrPermission)
	_, err = s.client().Group("/group").Members(s.ctx)
	wantError(t, err, recipes.ErrPermission)
}

func TestElectionRun(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		election, terms := s.client().Election("/leader"), 0
		running, stop := context.WithCancel(s.ctx)
		defer stop()
		wantError(t, election.Run(running, "a", func(ctx context.Context, hold *recipes.Hold) error {
			if terms++; terms == 1 {
				s.deleteEntries("/leader/")
			} else {
				stop()
			}
			await(s, ctx.Done())
			equal(t, hold.Context().Err() == nil, terms == 2) // A leader that shuts down leads until it returns.
			return ctx.Err()
		}), context.Canceled)
		equal(t, terms, 2)
		wantError(t, election.Run(s.ctx, "b", func(context.Context, *recipes.Hold) error { return io.EOF }), io.EOF)
	})
}

func TestTryAcquireGivesOutAllPermits(t *testing.T) {
	everywhere(t, func(t *testing.T, s site) {
		semaphore, granted := s.client().Semaphore("/permits", 3), 0
		var tries []<-chan result[*recipes.Hold]
		for range 6 {
			tries = append(tries, later(func() (*recipes.Hold, error) { return semaphore.TryAcquire(s.ctx) }))
		}
		for _, try := range tries {
			if err := await(s, try).err; !errors.Is(err, recipes.ErrLocked) {
				ok(t, err)
				granted++
			}
		}
		equal(t, granted, 3)
	})
}

func TestIdleNamesLeaveNoZnodes(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"okapi,Curator", "ZooKeeper,Curator"} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, name)
			c := s.client()
			hold, value := must(c.Mutex("/valued/lock").Lock(s.ctx)), recipes.NewConfig[int](c, "/valued")
			ok(t, errors.Join(value.Set(s.ctx, 7), hold.Release(s.ctx)))
			ok(t, must(c.RWMutex("/files/a/b/lock").RLock(s.ctx)).Release(s.ctx))
			ok(t, must(c.Semaphore("/permits", 2).Acquire(s.ctx)).Release(s.ctx))
			ok(t, must(c.Group("/teams/a").Join(s.ctx, "ann", nil)).Leave(s.ctx))
			ok(t, must(c.DoubleBarrier("/rounds/1", 1).Enter(s.ctx)).Leave(s.ctx))
			ok(t, errors.Join(c.Barrier("/gates/1").Set(s.ctx), c.Barrier("/gates/1").Remove(s.ctx)))
			ok(t, must(s.client(recipes.WithACL("ip:127.0.0.0/8:cdrwa")).Mutex("/protected/lock").Lock(s.ctx)).Release(s.ctx))
			waittest.Eventually(t, "the value and the ACL are left", func() string { return s.wantEntries("/protected/", 0) + s.wantEntries("/", 2) })
			equal(t, len(must(c.Group("/valued").Members(s.ctx))), 0)
			equal(t, must(value.Get(s.ctx)), 7)
		})
	}
}
