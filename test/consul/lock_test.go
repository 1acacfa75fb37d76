//go:build linux

package consul

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

const (
	lockKey    = "lock"
	sessionTTL = "10s"
	// pastSession is long enough for an election, and then for a session to end after twice its TTL.
	pastSession = 25 * time.Second
)

func (c *cluster) client(t *testing.T, m *harness.Member) *api.Client {
	t.Helper()
	h := newHost(t, node)
	h.Timeout *= 2 // A holder must not give up just because of it.
	client, err := api.NewClient(&api.Config{Address: c.consul[m], Scheme: "http", Token: token, HttpClient: h.Client})
	must(t, err)
	return client
}

// lock waits longer than any test, so a lost wakeup shows.
func (c *cluster) lock(t *testing.T, m *harness.Member) *api.Lock {
	t.Helper()
	lock, err := c.client(t, m).LockOpts(&api.LockOptions{
		Key: lockKey, SessionTTL: sessionTTL, LockDelay: time.Second, LockWaitTime: time.Hour, MonitorRetries: 3,
	})
	must(t, err)
	return lock
}

// holder returns the session that holds a key, or "".
func (c *cluster) holder(t *testing.T, key string) string {
	t.Helper()
	pair, _, err := c.client(t, c.Leader()).KV().Get(key, nil)
	if must(t, err); pair == nil {
		return ""
	}
	return pair.Session
}

// section counts the clients in a critical section.
type section struct {
	name           string
	limit          int64
	inside, visits atomic.Int64
}

// contend enters again and again. A visit is far shorter than a session, so no fault excuses an overlap.
func (s *section) contend(ctx context.Context, t *testing.T, acquire func(<-chan struct{}) (<-chan struct{}, error), release func() error) {
	for pause(ctx, 100*time.Millisecond) {
		if lost, err := acquire(ctx.Done()); err != nil || lost == nil {
			continue
		}
		if n := s.inside.Add(1); n > s.limit {
			t.Errorf("the %s has %d holders, want at most %d", s.name, n, s.limit)
		}
		pause(ctx, 100*time.Millisecond)
		s.inside.Add(-1)
		s.visits.Add(1)
		_ = release() // After an error, the end of the session releases it.
	}
}

func TestContention(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	locked, limited := &section{name: "lock", limit: 1}, &section{name: "semaphore", limit: 2}
	var contenders sync.WaitGroup
	t.Cleanup(contenders.Wait)
	t.Cleanup(c.Kill) // It ends their blocking queries.
	for _, m := range slices.Repeat(c.Members, 2) {
		lock := c.lock(t, m)
		semaphore, err := c.client(t, m).SemaphoreOpts(&api.SemaphoreOptions{Prefix: "slots", Limit: 2, SessionTTL: sessionTTL, SemaphoreWaitTime: time.Hour})
		must(t, err)
		contenders.Go(func() { locked.contend(t.Context(), t, lock.Lock, lock.Unlock) })
		contenders.Go(func() { limited.contend(t.Context(), t, semaphore.Acquire, semaphore.Release) })
	}
	progress := func(when string) {
		locks, slots := locked.visits.Load(), limited.visits.Load()
		waittest.Until(t, "clients take turns "+when, func() bool { return min(locked.visits.Load()-locks, limited.visits.Load()-slots) >= 20 })
	}
	progress("at first")
	for _, choose := range []func() *harness.Member{c.Leader, func() *harness.Member { return c.Others(c.Leader())[0] }} {
		choose().Kill()
		progress("with a killed member")
		c.Start()
		m := choose()
		m.Signal(syscall.SIGSTOP)
		progress("with a paused member")
		m.Signal(syscall.SIGCONT)
		progress("after the pause")
	}
	c.Kill()
	c.Start()
	progress("after all members were killed")
	t.Logf("the lock was held %d times, and the semaphore %d times", locked.visits.Load(), limited.visits.Load())
}

// TestLongHolder: a lock outlasts a killed leader, and its holder learns when it may have lost it.
func TestLongHolder(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	leader := c.Leader()
	first, second := c.Others(leader)[0], c.Others(leader)[1]
	lost, err := c.lock(t, first).Lock(nil)
	must(t, err)
	session := c.holder(t, lockKey)
	leader.Kill()
	pause(t.Context(), pastSession)
	if now := c.holder(t, lockKey); now != session || wait.IsClosed(lost) {
		t.Fatalf("after a killed leader, %q has the lock, want %q; the client has given up: %t", now, session, wait.IsClosed(lost))
	}
	c.Start()

	// A paused member cannot tell its client, like a paused agent. Only a write that checks the session is safe then.
	first.Signal(syscall.SIGSTOP)
	var nextLost <-chan struct{}
	waittest.Until(t, "another client gets the lock", func() bool {
		nextLost, err = c.lock(t, second).Lock(nil)
		return err == nil
	})
	first.Signal(syscall.SIGCONT)
	isDone, _, _, _ := c.client(t, first).KV().Txn(api.KVTxnOps{{Verb: api.KVCheckSession, Key: lockKey, Session: session}}, nil) // An error is a refusal.
	if isDone {
		t.Error("after its pause, a member confirms the old holder")
	}
	waittest.Until(t, "the old holder gives up", func() bool { return wait.IsClosed(lost) })

	if wait.IsClosed(nextLost) {
		t.Fatal("the new holder has given up without a fault")
	}
	began := time.Now()
	leader.Signal(syscall.SIGSTOP)
	first.Signal(syscall.SIGSTOP)
	waittest.Until(t, "a holder without a quorum gives up", func() bool { return wait.IsClosed(nextLost) })
	effort.AtMost(t, "giving up without a quorum", time.Since(began), 15*time.Second) // The last renewal is at most 5 s old.
}

// A client that exits does not wait for the answer. Its session has no TTL, so the lock would stay.
func TestDestroyOutlastsItsClient(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	follower := c.Others(c.Leader())[0] // Its request waits for the leader.
	address, client := c.consul[follower], c.client(t, follower)
	for range 5 {
		id, _, err := client.Session().CreateNoChecks(&api.SessionEntry{}, nil)
		must(t, err)
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		must(t, err)
		_, err = fmt.Fprintf(conn, "PUT /v1/session/destroy/%s?token=%s HTTP/1.1\r\nHost: %s\r\nContent-Length: 2\r\n\r\n{}", id, token, address)
		must(t, errors.Join(err, conn.Close()))
		waittest.Until(t, "the session has ended", func() bool {
			session, _, err := client.Session().Info(id, nil)
			return err == nil && session == nil
		})
	}
}
