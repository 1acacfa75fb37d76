package server

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/waittest"
)

var cutoverSeeds = flag.Uint64("cutover.seeds", 0, "run TestCutoverEvents with all seeds up to this one")

// TestCutoverEvents runs finish and undo on three whole members, with restarts, partitions and late requests at drawn
// times. Another okapi stands for the etcd. After each round, the side that status names has each acknowledged write,
// and no other side takes one.
func TestCutoverEvents(t *testing.T) {
	t.Parallel()
	forSeeds(t, *cutoverSeeds, func(t *testing.T, seed uint64) {
		s := newCutoverSearch(t, seed)
		for range 4 {
			s.round()
		}
		s.down(s.machines...)
		time.Sleep(6 * time.Second) // A connection that has failed is closed after the time of a request.
	})
}

type cutoverSearch struct {
	*site
	rng     *rand.Rand
	source  *machine
	links   *partitions
	follows bool
	// stalled is the member whose requests to the source are late, or nil.
	stalled atomic.Pointer[machine]
	writes  int
}

// slowConn gives the steps of a cutover some time, in which events can happen.
type slowConn struct {
	net.Conn
	delay func() time.Duration
	since time.Time
}

// Read lets the watch lag behind the requests of a cutover, which have a newer connection.
func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if age := time.Since(c.since); age > 300*time.Millisecond && age < 3*time.Second {
		time.Sleep(30 * time.Millisecond)
	}
	return n, err
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(c.delay())
	return c.Conn.Write(b)
}

func newCutoverSearch(t *testing.T, seed uint64) *cutoverSearch {
	t.Logf("again: go test ./internal/server -run 'TestCutoverEvents/^%d$' -cutover.seeds=%[1]d", seed)
	s := &cutoverSearch{site: newSite(t, "serve", 3), rng: rand.New(rand.NewPCG(seed, 50)), source: newSite(t, "etcd", 1).machines[0], follows: true}
	s.source.alone()
	s.env, s.links = []string{"OKAPI_FOLLOW_ETCD=http://" + s.source.client}, newPartitions(t, s.seekers()...)
	for _, m := range s.machines {
		dial, delay := m.network.Dial, func() time.Duration {
			if s.stalled.Load() == m {
				return 4 * time.Second
			}
			return 2 * time.Millisecond
		}
		m.network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err == nil && address == s.source.client {
				conn = slowConn{conn, delay, time.Now()}
			}
			return conn, err
		}
	}
	s.serve(s.machines...)
	return s
}

// awaitSettled returns the leader when no cutover runs, and notes who owns the keys.
func (s *cutoverSearch) awaitSettled() (leader *machine) {
	waittest.Until(s.t, "the cutover is settled", func() bool {
		time.Sleep(500 * time.Millisecond)
		return slices.ContainsFunc(s.machines, func(m *machine) bool {
			status := statusAt(s.t, m.client)
			now := status.Member.Following.Etcd
			leader, s.follows = m, now.Phase == "following"
			return status.Cluster.Leader == status.Member.ID && now.Cutover == nil && (s.follows || now.Phase == "")
		})
	})
	return leader
}

func (s *cutoverSearch) round() {
	leader := s.awaitSettled()
	followed, action, delay := s.follows, "finish", time.Duration(s.rng.IntN(60))*time.Millisecond
	if !followed { // The first three seconds are a wait for silence.
		action, delay = "undo", 3*time.Second+2*delay
	}
	var running sync.WaitGroup
	var succeeded atomic.Bool
	for range 1 + s.rng.IntN(2) {
		running.Go(func() { succeeded.CompareAndSwap(false, s.ask(leader, action)) })
	}
	writers := []*machine{s.machines[s.rng.IntN(3)], s.source}
	if !followed {
		writers = writers[:1]
	}
	running.Go(func() {
		time.Sleep(delay - min(delay, 20*time.Millisecond))
		for i := range 8 {
			s.tryWrite(writers[i%len(writers)])
		}
	})
	time.Sleep(delay)
	s.t.Logf("%s, after %v: %s", action, delay, s.interrupt(leader))
	running.Wait()
	s.serve(s.machines...)
	leader = s.awaitSettled()
	if succeeded.Load() && s.follows == followed {
		s.t.Fatal("the request has succeeded, and the keys have kept their owner")
	}
	waittest.Until(s.t, "okapi takes a write", func() bool { return s.tryWrite(leader) })
	if s.tryWrite(s.source) != s.follows {
		s.t.Fatalf("okapi follows: %t, and the source takes writes: %t", s.follows, !s.follows)
	}
	if leader.servesAll(); s.follows {
		leader.requireAcknowledged(s.source.awaitKeys())
	}
}

// interrupt makes one fault, and ends it.
func (s *cutoverSearch) interrupt(leader *machine) string {
	switch event := s.rng.IntN(6); event {
	case 0:
		return "nothing"
	case 1:
		s.down(s.source)
		time.Sleep(time.Second)
		s.serve(s.source)
		return "the source restarts"
	case 2:
		s.down(leader)
		return "the leader stops"
	default:
		if event > 3 {
			s.stalled.Store(leader)
		}
		for _, m := range s.machines {
			s.links.cut(leader.seeker, m.seeker)
		}
		time.Sleep(3 * time.Second)
		s.stalled.Store(nil)
		s.links.heal()
		time.Sleep(2 * time.Second)
		return fmt.Sprint("the leader is cut off, with late requests: ", event > 3)
	}
}

func (s *cutoverSearch) ask(m *machine, action string) bool {
	client := http.Client{Transport: &http.Transport{DialContext: dialerOf(s.t), DisableKeepAlives: true}}
	r, err := client.Post("http://"+m.client+"/okapi/v1/follow", "application/json", strings.NewReader(`{"source":"etcd","action":"`+action+`"}`))
	if err != nil {
		return false
	}
	defer r.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(r.Body, 100))
	s.t.Logf("%s: %d %s", action, r.StatusCode, answer)
	return r.StatusCode == http.StatusOK
}

func (s *cutoverSearch) tryWrite(m *machine) bool {
	conn := dialEtcd(s.t, m.client)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), 500*time.Millisecond)
	defer cancel()
	s.writes++
	key := fmt.Sprint("k", s.writes)
	_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(key)})
	if time.Sleep(5 * time.Millisecond); err == nil {
		s.acknowledged = append(s.acknowledged, key)
	}
	return err == nil
}
