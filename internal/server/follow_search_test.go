package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

var cutoverSeeds = flag.Uint64("cutover.seeds", 0, "run the searches of cutovers with all seeds up to this one")

// TestCutoverEvents runs finish and undo on three whole members, with restarts, partitions and late requests at drawn
// times. Another okapi stands for the etcd. After each round, the side that status names has each acknowledged write,
// and no other side takes one.
func TestCutoverEvents(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	forSeeds(t, *cutoverSeeds, func(t *testing.T, seed uint64) {
		s := newCutoverSearch(t, seed, "etcd")
		s.requireNoEarlierHistory()
		for range 4 {
			s.round()
		}
		switch last := s.rng.IntN(4); {
		case !s.follows:
		case last == 0:
			s.enableAuth()
		case last == 1:
			s.restoreSource()
		case last == 2:
			s.copyAgain()
		default:
			s.missCutover(s.rng.IntN(2) == 0, s.rng.IntN(100))
		}
		s.stop()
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
	// dropped is an address at which members get no answer to a dial. open counts their connections to a ZooKeeper.
	dropped atomic.Value
	open    atomic.Int64
	writes  int
	kind    string // of the source
	// sourceStopped says that the last fault has stopped the source. onSuccess is called when a request has succeeded.
	sourceStopped bool
	onSuccess     func()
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

func newCutoverSearch(t *testing.T, seed uint64, kind string) *cutoverSearch {
	t.Logf("again: go test ./internal/server -run '%s$' -cutover.seeds=%d", strings.Replace(t.Name(), "/", "/^", 1), seed)
	s := &cutoverSearch{site: newSite(t, "serve", 3), rng: rand.New(rand.NewPCG(seed, 50)), kind: kind, follows: true, onSuccess: func() {}}
	var followed string
	if kind == "etcd" {
		s.source = newSite(t, "etcd", 1).machines[0]
		s.source.site.env = []string{"OKAPI_BCRYPT_COST=4"}
		s.source.alone()
		s.tryWrite(s.source)
		followed, s.env = s.source.client, []string{"OKAPI_FOLLOW_ETCD=http://" + s.source.client, "OKAPI_FOLLOW_ETCD_USER=root:secret"}
	} else {
		s.source = newSite(t, "serve", 1).machines[0]
		followed = s.startZooKeeper()
		s.env = []string{"OKAPI_FOLLOW_ZOOKEEPER=" + followed}
	}
	s.links = newPartitions(t, s.seekers()...)
	for _, m := range s.machines {
		dial, delay := m.network.Dial, func() time.Duration {
			if s.stalled.Load() == m {
				return 4 * time.Second
			}
			return 2 * time.Millisecond
		}
		m.network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if s.dropped.Load() == address {
				wait.Sleep(ctx, 2*time.Second)
				return nil, os.ErrDeadlineExceeded
			}
			conn, err := dial(ctx, network, address)
			switch {
			case err != nil || address != followed:
			case kind == "etcd":
				conn = slowConn{conn, delay, time.Now()}
			default:
				s.open.Add(1)
				conn = lateConn{conn, delay, sync.OnceFunc(func() { s.open.Add(-1) })}
			}
			return conn, err
		}
	}
	s.serve(s.machines...)
	return s
}

func (s *cutoverSearch) stop() {
	s.down(s.machines...)
	time.Sleep(6 * time.Second) // A connection that has failed is closed after the time of a request.
}

// awaitSettled returns the leader when no cutover runs, and notes who owns the keys.
func (s *cutoverSearch) awaitSettled() (leader *machine) {
	waittest.Until(s.t, "the cutover is settled", func() bool {
		time.Sleep(500 * time.Millisecond)
		return slices.ContainsFunc(s.machines, func(m *machine) bool {
			status := statusAt(s.t, m.client)
			now := cmp.Or(status.Member.Following, &api.Following{})
			if now.Etcd != nil {
				now.Phase, now.Cutover = now.Etcd.Phase, now.Etcd.Cutover
			}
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
	writers := []*machine{s.machines[s.rng.IntN(3)], s.source}
	if !followed {
		writers = writers[:1]
	}
	leader = s.attempt(leader, action, delay, func(i int) { s.tryWrite(writers[i%len(writers)]) })
	waittest.Until(s.t, "okapi takes a write", func() bool { return s.tryWrite(leader) })
	if s.tryWrite(s.source) != s.follows {
		s.t.Fatalf("okapi follows: %t, and the source takes writes: %t", s.follows, !s.follows)
	}
	if leader.servesAll(); s.follows {
		leader.requireAcknowledged(s.source.awaitKeys())
	}
}

// attempt asks once or twice, with writes and a fault after a delay. It returns the leader when all is settled.
func (s *cutoverSearch) attempt(leader *machine, action string, delay time.Duration, write func(int)) *machine {
	followed := s.follows
	var running sync.WaitGroup
	var succeeded atomic.Bool
	for range 1 + s.rng.IntN(2) {
		running.Go(func() { succeeded.CompareAndSwap(false, s.ask(leader, action)) })
	}
	running.Go(func() {
		time.Sleep(delay - min(delay, 20*time.Millisecond))
		for i := range 8 {
			write(i)
		}
	})
	time.Sleep(delay)
	s.t.Logf("%s, after %v: %s", action, delay, s.interrupt(leader))
	running.Wait()
	s.serve(s.machines...)
	leader = s.awaitSettled()
	if succeeded.Load() && s.follows == followed {
		s.t.Fatal("the request has succeeded, and the data have kept their owner")
	}
	return leader
}

// interrupt makes one fault, and ends it.
func (s *cutoverSearch) interrupt(leader *machine) string {
	event := s.rng.IntN(6)
	switch s.sourceStopped = event == 1; {
	case event == 0, event == 1 && !s.source.runs():
		return "nothing"
	case event == 1:
		s.down(s.source)
		time.Sleep(time.Second)
		s.serve(s.source)
		return "the source restarts"
	case event == 2:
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
	r, err := s.httpClient().Post("http://"+m.client+"/okapi/v1/follow", "application/json", strings.NewReader(`{"source":"`+s.kind+`","action":"`+action+`"}`))
	if err != nil {
		return false
	}
	defer r.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(r.Body, 100))
	s.t.Logf("%s: %d %s", action, r.StatusCode, answer)
	if r.StatusCode == http.StatusOK {
		s.onSuccess()
	}
	return r.StatusCode == http.StatusOK
}

func (s *cutoverSearch) tryWrite(m *machine) bool {
	s.writes++
	key := fmt.Sprint("k", s.writes)
	err := s.put(m, key, 500*time.Millisecond)
	if time.Sleep(5 * time.Millisecond); err == nil {
		s.acknowledged = append(s.acknowledged, key)
	}
	return err == nil
}

func (s *cutoverSearch) put(m *machine, key string, timeout time.Duration) error {
	conn := dialEtcd(s.t, m.client)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(key)})
	return err
}

func (s *cutoverSearch) httpClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: dialerOf(s.t), DisableKeepAlives: true}}
}

// requireNoEarlierHistory asks for the state before the first copied key. A restore of that would delete the source's.
func (s *cutoverSearch) requireNoEarlierHistory() {
	r, err := s.httpClient().Get("http://" + s.awaitSettled().client + "/okapi/v1/item?name=key:k1&before=1")
	if err != nil {
		s.t.Fatal(err)
	}
	defer r.Body.Close()
	if answer, _ := io.ReadAll(r.Body); !bytes.Contains(answer, []byte("never known")) {
		s.t.Fatalf("a moment before the copy: %s", answer)
	}
}

// The source takes writes during a rollback. A member that has missed the cutover sends none there. If an earlier
// request arrives only then, the member does not acknowledge it.
func TestMissedCutover(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	for name, isDelayed := range map[string]bool{"cut off": false, "delayed request": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newCutoverSearch(t, 1, "etcd")
				s.missCutover(isDelayed, 30)
				s.stop()
			})
		})
	}
}

// A rollback that is refused has changed nothing, so a slow write succeeds.
func TestRefusedUndoBesideWrite(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newCutoverSearch(t, 1, "etcd")
		leader := s.awaitSettled()
		other := s.machines[leader.number%3]
		waittest.Until(t, "the member forwards", func() bool { return s.tryWrite(other) })
		time.Sleep(time.Second)
		s.stalled.Store(other)
		var undo sync.WaitGroup
		undo.Go(func() {
			time.Sleep(10 * time.Millisecond)
			s.stalled.Store(nil)
			s.ask(leader, "undo")
		})
		if err := s.put(other, "slow", 10*time.Second); err != nil {
			t.Error(err)
		}
		undo.Wait()
		s.stop()
	})
}

// missCutover makes a cutover and a rollback. One member's write reaches the source, or the member, some milliseconds
// into that rollback.
func (s *cutoverSearch) missCutover(isDelayed bool, milliseconds int) {
	leader := s.awaitSettled()
	other := s.machines[leader.number%3]
	waittest.Until(s.t, "the member forwards", func() bool { return s.tryWrite(other) })
	time.Sleep(time.Second)
	arrival := time.Now().Add(4 * time.Second)
	var missed error
	var writing sync.WaitGroup
	if isDelayed {
		s.stalled.Store(other)
		writing.Go(func() { missed = s.put(other, "k-missed", 10*time.Second) })
		time.Sleep(10 * time.Millisecond)
		s.stalled.Store(nil)
	} else {
		for _, m := range s.machines {
			s.links.cut(other.seeker, m.seeker)
		}
		writing.Go(func() {
			time.Sleep(time.Until(arrival))
			time.AfterFunc(5*time.Millisecond, s.links.heal)
			missed = s.put(other, "k-missed", 10*time.Second)
		})
	}
	if !s.ask(leader, "finish") {
		s.t.Fatal("the cutover has failed")
	}
	for range 30 {
		s.tryWrite(leader)
	}
	const silence = 3 * time.Second
	time.Sleep(time.Until(arrival) - silence - time.Duration(milliseconds)*time.Millisecond)
	if !s.ask(leader, "undo") && !isDelayed {
		s.t.Error("the rollback has failed")
	}
	if writing.Wait(); missed == nil {
		s.acknowledged = append(s.acknowledged, "k-missed")
	}
	s.t.Logf("the write of the other member: %v", missed)
	s.awaitSettled().servesAll()
}

// enableAuth turns on authentication at the source. From then on, no member may take a write without a login.
func (s *cutoverSearch) enableAuth() {
	restarted := s.machines[s.awaitSettled().number%3] // It connects to the source when that has logins.
	s.down(restarted)
	restarted.up()
	time.Sleep(3 * time.Second)
	conn := dialEtcd(s.t, s.source.client)
	defer conn.Close()
	auth, ctx := pb.NewAuthClient(conn), s.t.Context()
	_, addErr := auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "secret"})
	_, grantErr := auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	if _, err := auth.AuthEnable(ctx, &pb.AuthEnableRequest{}); err != nil {
		s.t.Fatal(addErr, grantErr, err)
	}
	for range 20 {
		if time.Sleep(time.Duration(s.rng.IntN(300)) * time.Millisecond); s.tryWrite(s.machines[s.rng.IntN(3)]) {
			s.t.Fatal("a stranger has written")
		}
	}
}

// restoreSource starts the source with older data. The verdict must outlast the source and the leader.
func (s *cutoverSearch) restoreSource() {
	s.down(s.source)
	old := s.source.copyDisk()
	s.serve(s.source)
	waittest.Until(s.t, "okapi takes a write", func() bool { return s.tryWrite(s.machines[0]) })
	s.down(s.source)
	s.source.mount(old)
	s.serve(s.source)
	time.Sleep(10 * time.Second)
	leader := s.awaitSettled()
	s.down(s.source, leader)
	if now := statusAt(s.t, s.machines[leader.number%3].client).Member.Following.Etcd; !now.Rejected {
		s.t.Fatalf("the source was restored, and the status is %+v", now)
	}
}

// copyAgain lets the source compact changes that the members have missed. A watch must not go on without them.
func (s *cutoverSearch) copyAgain() {
	s.down(s.machines...)
	there, ctx := dialEtcd(s.t, s.source.client), s.t.Context()
	var last *pb.PutResponse
	for range 3 {
		last, _ = pb.NewKVClient(there).Put(ctx, &pb.PutRequest{Key: []byte("missed")}) // The compaction fails too.
	}
	compacted := last.GetHeader().GetRevision()
	_, err := pb.NewKVClient(there).Compact(ctx, &pb.CompactionRequest{Revision: compacted})
	if err := errors.Join(err, there.Close()); err != nil {
		s.t.Fatal(err)
	}
	s.down(s.source)
	for _, m := range s.machines {
		m.up()
	}
	time.Sleep(5 * time.Second)
	here := dialEtcd(s.t, s.machines[s.rng.IntN(3)].client)
	defer here.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	watch, err := pb.NewWatchClient(here).Watch(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	_ = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("missed")}}})
	_, _ = watch.Recv() // An error comes again.
	s.serve(s.source)
	if r, err := watch.Recv(); r.GetCompactRevision() != compacted {
		s.t.Fatalf("the watch gets %v, %v; want a compaction at %d", r, err, compacted)
	}
	s.awaitSettled().servesAll()
}
