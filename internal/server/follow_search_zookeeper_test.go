package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// TestZooKeeperCutoverEvents is TestCutoverEvents for a ZooKeeper. Another okapi stands for it, and leads these members
// as its observers. The test itself is the old server that gets the znodes back.
func TestZooKeeperCutoverEvents(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	forSeeds(t, *cutoverSeeds, func(t *testing.T, seed uint64) {
		s := zooKeeperSearch{newCutoverSearch(t, seed, "zookeeper")}
		switch s.rng.IntN(4) {
		case 0:
			s.silenceSource()
		case 1:
			s.inheritACL()
		}
		if seed%4 == 3 {
			s.returnIdleClient(seed%8 == 7)
		}
		for round := 0; round < 4 && s.follows; round++ {
			s.finish()
		}
		if !s.follows && s.rng.IntN(4) == 0 {
			s.writeAtReplaced()
		} else if !s.follows {
			s.undo()
		}
		s.down(s.machines...)
	})
}

type zooKeeperSearch struct{ *cutoverSearch }

// startZooKeeper starts the source, and returns where it listens for observers.
func (s *cutoverSearch) startZooKeeper() (address string) {
	for _, m := range append([]*machine{s.source}, s.machines...) {
		m.observers = freeAddress(s.t) + strings.TrimPrefix(freeAddress(s.t), "127.0.0.1")
	}
	listen, line := s.source.network.Listen, "server.1="+s.source.observers+";"+s.source.zooKeeper
	s.source.network.Listen = func(network, address string) (net.Listener, error) {
		l, err := listen(network, address)
		if err == nil && address == s.source.quorumAddress() {
			l = namingListener{l, line}
		}
		return l, err
	}
	s.source.alone()
	return s.source.quorumAddress()
}

func (m *machine) quorumAddress() string {
	return m.observers[:strings.LastIndexByte(m.observers, ':')]
}

// lateConn is slowConn for a ZooKeeper. It delays only reads: writers hold a mutex, which stops the simulated clock.
type lateConn struct {
	net.Conn
	delay   func() time.Duration
	onClose func()
}

func (c lateConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}

func (c lateConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(c.delay())
	return n, err
}

// namingListener adds the server line with which a ZooKeeper announces itself as the leader.
type namingListener struct {
	net.Listener
	line string
}

func (l namingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return namingConn{conn, l.line}, err
}

type namingConn struct {
	net.Conn
	line string
}

func (c namingConn) Write(b []byte) (int, error) {
	p := quorum.Packet{Type: quorum.TypeNewLeader}
	if empty := p.Append(nil); len(b) != len(empty) || !bytes.HasPrefix(b, empty[:4]) {
		return c.Conn.Write(b)
	}
	p.Zxid, p.Data = int64(binary.BigEndian.Uint64(b[4:])), []byte(c.line)
	_, err := c.Conn.Write(p.Append(nil))
	return len(b), err
}

// silenceSource lets a member hear nothing from the ZooKeeper, which may give the locks of its clients away.
func (s zooKeeperSearch) silenceSource() {
	s.awaitSettled()
	m := s.machines[s.rng.IntN(3)]
	c := m.connectZooKeeper()
	s.stalled.Store(m)
	time.Sleep(3500 * time.Millisecond)
	if c.call(jute.OpExists, jute.AppendBool(jute.AppendString(nil, "/"), false)) != nil {
		s.t.Fatal("a session is confirmed while the ZooKeeper is silent")
	}
	s.stalled.Store(nil)
	time.Sleep(searchSession)
}

// inheritACL creates a znode through a member that has yet to hear of its parent. It must get the ACL of that parent.
func (s zooKeeperSearch) inheritACL() {
	s.awaitSettled()
	there := s.source.connectZooKeeper()
	defer there.end()
	parent := jute.CreateRequest{Path: "/closed", ACL: []jute.ACL{{Perms: 4, Scheme: "world", ID: "anyone"}}} // only create
	there.call(jute.OpCreate, parent.Append(nil))
	const edit = `{"items":[{"name":"/closed/a","value":"secret"}]}`
	r, err := s.httpClient().Post("http://"+s.machines[s.rng.IntN(3)].client+"/okapi/v1/edit", "application/json", strings.NewReader(edit))
	if err != nil || r.Body.Close() != nil || r.StatusCode != http.StatusOK {
		s.t.Fatal(r, err)
	}
	if there.call(jute.OpGetData, jute.AppendBool(jute.AppendString(nil, "/closed/a"), false)) != nil {
		s.t.Fatal("a stranger reads below a closed znode")
	}
	time.Sleep(time.Second) // The session of the edit ends.
}

// finish may have a client at the ZooKeeper: one that is connected, or one that is about to connect again.
func (s zooKeeperSearch) finish() {
	leader := s.awaitSettled()
	writer, forgotten := s.machines[s.rng.IntN(3)].connectZooKeeper(), s.rng.IntN(6)
	var there zooKeeperClient
	if forgotten < 2 {
		there = s.source.connectZooKeeper()
		if s.create(there); forgotten == 0 {
			_ = there.Close()
		}
	}
	leader = s.attempt(leader, "finish", time.Duration(s.rng.IntN(120))*time.Millisecond, func(int) { s.create(writer) })
	if writer.end(); forgotten < 2 {
		if !s.follows && !s.sourceStopped {
			s.t.Fatal("okapi has taken over, and a session was at the ZooKeeper")
		}
		there.end()
	}
	if s.requireWrites(leader); s.follows {
		s.requireWrites(s.source)
	}
	time.Sleep(searchSession + 2*time.Second)    // Sessions without a client end.
	mayHaveMore := s.sourceStopped && !s.follows // It may have logged a write whose answer never came.
	if now := statusAt(s.t, s.awaitSettled().client).Member.Following; now != nil && now.Rejected && !mayHaveMore {
		s.t.Fatal(now.Problem)
	}
}

// returnIdleClient moves a client that only pings back to the ZooKeeper after a cutover. It must lose its connection
// there before okapi can give its locks away.
func (s zooKeeperSearch) returnIdleClient(losesLeader bool) {
	leader := s.awaitSettled()
	here, session := s.machines[s.rng.IntN(3)].openZooKeeper(jute.ConnectRequest{})
	if losesLeader {
		defer s.cutAtTakeover(leader)()
	} else if !s.ask(leader, "finish") {
		s.t.Fatal("the cutover has failed without a fault")
	}
	_ = here.Close()
	resume := jute.ConnectRequest{SessionID: session.SessionID, Password: session.Password}
	there, resumed := s.source.openZooKeeper(resume)
	if resumed.SessionID != session.SessionID {
		s.t.Fatalf("the ZooKeeper does not have the session: %+v", resumed)
	}
	for left := time.Now(); there.call(jute.OpPing, nil) != nil; time.Sleep(100 * time.Millisecond) {
		if time.Since(left) >= time.Minute {
			s.t.Fatal("a client keeps its session at the ZooKeeper")
		}
	}
	_ = there.Close()
	if here, resumed = s.machines[leader.number%3].openZooKeeper(resume); resumed.SessionID != session.SessionID {
		s.t.Fatalf("okapi has expired the session before it has evicted its client: %+v", resumed)
	}
	here.end()
	s.links.heal()
	s.awaitSettled()
}

// cutAtTakeover begins a cutover, and cuts the leader off as soon as that has committed the takeover.
func (s zooKeeperSearch) cutAtTakeover(leader *machine) (awaitAnswer func()) {
	cut := make(chan struct{})
	leader.tap.Store(new(func(line string) {
		if strings.Contains(line, "has taken over the znodes") {
			for _, m := range s.machines {
				s.links.cut(leader.seeker, m.seeker)
			}
			close(cut)
		}
	}))
	defer leader.tap.Store(nil)
	var asking sync.WaitGroup
	asking.Go(func() { s.ask(leader, "finish") })
	select {
	case <-cut:
	case <-time.After(time.Minute):
		s.t.Fatal("the cutover has failed without a fault")
	}
	return asking.Wait
}

// The next leader evicts idle clients if the one that has made the takeover could store nothing after it.
func TestEvictionAfterLostLeader(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := zooKeeperSearch{newCutoverSearch(t, 1, "zookeeper")}
		s.returnIdleClient(true)
		s.stop()
	})
}

// okapi can evict nobody between two connections, so it counts the clients beside them.
func TestReplacedEnsembleIsObservedWithoutPause(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := zooKeeperSearch{newCutoverSearch(t, 1, "zookeeper")}
		leader := s.awaitSettled()
		if !s.ask(leader, "finish") {
			t.Fatal("the cutover has failed")
		}
		time.Sleep(15 * time.Second)
		before := statusAt(t, leader.client).Member.Following.Problem
		there := s.source.connectZooKeeper()
		for range 15 {
			time.Sleep(time.Second)
			there.call(jute.OpPing, nil)
		}
		if now := statusAt(t, leader.client).Member.Following.Problem; before != "" || !strings.Contains(now, "write to old data") {
			t.Errorf("the problem is %q without a client, and %q with one", before, now)
		}
		there.end()
		s.dropped.Store(s.source.zooKeeper)
		for began, seen := time.Now(), time.Now(); time.Since(began) < 30*time.Second; time.Sleep(100 * time.Millisecond) {
			if s.open.Load() > 0 {
				seen = time.Now()
			} else if time.Since(seen) > time.Second {
				t.Fatal("okapi does not observe the ZooKeeper while its client port is silent")
			}
		}
		s.stop()
	})
}

// A firewall drops new connections, so each eviction fails slowly. A client writes at the ZooKeeper meanwhile. okapi
// must see that write before it evicts again.
func TestFailingEvictionHidesNoWrite(t *testing.T) {
	effort.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := zooKeeperSearch{newCutoverSearch(t, 1, "zookeeper")}
		leader := s.awaitSettled()
		idle := leader.connectZooKeeper()
		here, session := leader.openZooKeeper(jute.ConnectRequest{})
		if !s.ask(leader, "finish") {
			t.Fatal("the cutover has failed")
		}
		time.Sleep(2 * time.Second) // okapi observes it.
		s.dropped.Store(s.source.quorumAddress())
		_ = idle.Close()
		there, _ := s.source.openZooKeeper(jute.ConnectRequest{SessionID: session.SessionID, Password: session.Password})
		for second := range 90 { // The session lives at both sides.
			time.Sleep(time.Second)
			if here.call(jute.OpPing, nil) == nil || there.call(jute.OpPing, nil) == nil {
				t.Fatalf("the session has ended after %d s", second)
			}
			switch second {
			case 50:
				s.create(there)
			case 60:
				s.dropped.Store("")
			}
		}
		if now := statusAt(t, leader.client).Member.Following; !now.Rejected || !strings.Contains(leader.log.String(), "has not closed all sessions") {
			t.Errorf("no eviction has failed, or the status lacks the write: %+v", now)
		}
		here.end()
		there.end()
		s.stop()
	})
}

func (s zooKeeperSearch) writeAtReplaced() {
	there := s.source.connectZooKeeper()
	s.create(there)
	there.end()
	time.Sleep(15 * time.Second)
	s.down(s.source, s.awaitSettled())
	s.serve(s.machines...)
	if now := statusAt(s.t, s.awaitSettled().client).Member.Following; now == nil || !now.Rejected {
		s.t.Fatalf("a client has written to the replaced ZooKeeper, and the status is %+v", now)
	}
}

// undo has an old server that reads slowly, and is stopped as soon as the request has succeeded.
func (s zooKeeperSearch) undo() {
	s.down(s.source)
	leader := s.awaitSettled()
	conn, err := dialerOf(s.t)(s.t.Context(), "tcp", leader.quorumAddress())
	if err != nil {
		s.t.Fatal(err)
	}
	var received bytes.Buffer
	var observing sync.WaitGroup
	running, stop := context.WithCancel(s.t.Context())
	observing.Go(func() { observeSlowly(running, conn, &received) })
	writer := s.machines[s.rng.IntN(3)].connectZooKeeper()
	time.Sleep(time.Second)
	for range 5 {
		s.create(writer)
	}
	s.onSuccess = stop
	leader = s.attempt(leader, "undo", time.Duration(s.rng.IntN(700))*time.Millisecond, func(int) { s.create(writer) })
	_ = conn.Close()
	observing.Wait()
	if writer.end(); !s.follows {
		s.requireWrites(leader)
		return
	}
	leader.requireAcknowledged(regexp.MustCompile(`z\d+z`).FindAllString(received.String(), -1))
	if writer = leader.connectZooKeeper(); s.create(writer) {
		s.t.Fatal("okapi takes a write after it has given the znodes back")
	}
	writer.end()
}

func observeSlowly(ctx context.Context, conn net.Conn, received io.Writer) {
	leader, err := quorum.Observe(conn, 1, 0, time.Minute)
	for err == nil && ctx.Err() == nil {
		time.Sleep(30 * time.Millisecond)
		var e quorum.Event
		switch e, err = leader.Next(); e.Type {
		case quorum.TypeSnapshot:
			err = leader.ReadSnapshot(received)
		case quorum.TypePing:
			err = leader.AnswerPing(e.Zxid, nil)
		case quorum.TypeInform:
			_, err = received.Write(e.Data)
		}
	}
}

// requireWrites waits until a server takes a write. It then must have all that were acknowledged.
func (s zooKeeperSearch) requireWrites(m *machine) {
	waittest.Until(s.t, "a client writes", func() bool {
		time.Sleep(200 * time.Millisecond)
		c := m.connectZooKeeper()
		defer c.end()
		if !s.create(c) {
			return false
		}
		r := c.call(jute.OpGetChildren, jute.AppendBool(jute.AppendString(nil, "/"), false))
		if r != nil {
			m.requireAcknowledged(r.Strings())
		}
		return r != nil
	})
}

func (s zooKeeperSearch) create(c zooKeeperClient) bool {
	s.writes++
	name := fmt.Sprint("z", s.writes, "z")
	request := jute.CreateRequest{Path: "/" + name, ACL: []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}}
	done := c.call(jute.OpCreate, request.Append(nil)) != nil
	if time.Sleep(5 * time.Millisecond); done {
		s.acknowledged = append(s.acknowledged, name)
	}
	return done
}

const searchSession = 8 * time.Second

// zooKeeperClient has one connection, which it closes at the first error.
type zooKeeperClient struct{ net.Conn }

func (m *machine) connectZooKeeper() zooKeeperClient {
	c, _ := m.openZooKeeper(jute.ConnectRequest{})
	return c
}

// openZooKeeper opens or resumes a session.
func (m *machine) openZooKeeper(request jute.ConnectRequest) (zooKeeperClient, jute.ConnectResponse) {
	t := m.site.t
	conn, err := dialerOf(t)(t.Context(), "tcp", m.zooKeeper)
	must(t, err)
	c := zooKeeperClient{conn}
	request.TimeoutMS = int32(searchSession.Milliseconds())
	var r jute.Reader
	var session jute.ConnectResponse
	r.Reset(c.exchange(request.Append(nil)))
	session.Decode(&r)
	return c, session
}

func (c zooKeeperClient) end() {
	c.call(jute.OpCloseSession, nil)
	_ = c.Close()
}

// call returns the body of the answer, or nil for an error.
func (c zooKeeperClient) call(op jute.OpCode, body []byte) *jute.Reader {
	r := &jute.Reader{}
	r.Reset(c.exchange(append(jute.AppendInt32(jute.AppendInt32(nil, 1), int32(op)), body...)))
	if _, _, code := r.Int32(), r.Int64(), r.Int32(); code != 0 || r.Err() != nil {
		return nil
	}
	return r
}

func (c zooKeeperClient) exchange(frame []byte) []byte {
	_ = c.SetDeadline(time.Now().Add(3 * time.Second))
	_, _ = c.Write(jute.AppendBytes(nil, frame)) // The read fails too.
	var size uint32
	err := binary.Read(c, binary.BigEndian, &size)
	answer := make([]byte, size)
	if _, readErr := io.ReadFull(c, answer); err != nil || readErr != nil {
		_ = c.Close()
		return nil
	}
	return answer
}
