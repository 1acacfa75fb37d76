package transport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

func number(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }

func TestFramesArriveInOrderBothWays(t *testing.T) {
	a, b := pair(t, nil)
	const n = 3000
	for i := range n {
		a.Send(2, number(i))
		b.Send(1, number(i))
	}
	for _, end := range []struct {
		*node
		from uint64
	}{{a, 2}, {b, 1}} {
		for i := range n {
			got := await(t, end.frames, "frame")
			if got.from != end.from || !bytes.Equal(got.frame, number(i)) {
				t.Fatalf("frame %d of %x = %x from %x", i, end.from, got.frame, got.from)
			}
		}
	}
	s, _ := a.statusOf(2)
	if s.FramesSent != n || s.FramesDropped != 0 || !s.Receiving {
		t.Errorf("status = %+v", s)
	}
	waittest.Until(t, "queue is empty", func() bool {
		s, _ := a.statusOf(2)
		return s.QueuedBytes == 0
	})
}

func TestLargeFrameArrives(t *testing.T) {
	a, b := pair(t, func(o *Options) { o.QueueBytes = 1 }) // An empty queue takes any frame.
	frame := bytes.Repeat([]byte("okapi"), FrameBytesMaxV1/5+1)
	a.SendBulk(2, frame)
	if got := await(t, b.frames, "frame"); !bytes.Equal(got.frame, frame) {
		t.Error("the frame changed on its way")
	}
}

func TestRoundTripIsMeasured(t *testing.T) {
	a, _ := pair(t, func(o *Options) { o.PingInterval = time.Millisecond })
	waittest.Until(t, "round trip is known", func() bool {
		s, _ := a.statusOf(2)
		return s.RoundTrip > 0
	})
}

func TestRefusalsAreLoggedOnBothSides(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		caller func(o *Options, callee string)
		reason string
	}{
		{"cluster", func(o *Options, _ string) { o.Identity.ClusterID = 0xbad }, "another cluster"},
		{"target", func(o *Options, callee string) { o.Peers = map[uint64][]string{3: {callee}} }, "another member answers"},
		{"self", func(o *Options, _ string) { o.Identity.MemberID = 2; o.Peers = map[uint64][]string{2: nil} }, "data directory was copied"},
		{"member", func(o *Options, _ string) { o.Identity.MemberID = 9 }, "was removed from it"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			lb := listen(t, "127.0.0.1:0")
			b := start(t, 2, lb, func(o *Options) { o.Peers = map[uint64][]string{1: {nowhere(t)}} })
			if c.name == "self" { // A Transport does not dial its own id, so the test dials in place of the copy.
				conn, a := rawDial(t, b, rawHello(2, 2))
				_ = conn.Close()
				if a.verdict != refusedSelf {
					t.Errorf("verdict = %v", a.verdict)
				}
				b.waitLog(t, c.reason)
				return
			}
			a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) {
				o.Peers = map[uint64][]string{2: {b.address}}
				c.caller(o, b.address)
			})
			a.waitLog(t, c.reason)
			b.waitLog(t, c.reason)
			// It tries again and again, and logs that once.
			before := a.attempts.Load()
			waittest.Until(t, "more attempts", func() bool { return a.attempts.Load() >= before+2 })
			for _, n := range []*node{a, b} {
				if lines := strings.Count(n.log.String(), c.reason); lines != 1 {
					t.Errorf("member %x wrote %d lines:\n%s", n.id, lines, n.log)
				}
			}
		})
	}
}

// TestReplacedMemberIsNoTrouble: a member that was down while another one was replaced expects the former one, until it
// learns of the change. The log must not tell an operator to check URLs for that.
func TestReplacedMemberIsNoTrouble(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), nil)
	a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{3: {b.address}} })
	waittest.Until(t, "more attempts", func() bool { return a.attempts.Load() > 2 })
	a.SetPeers(map[uint64][]string{2: {b.address}})
	a.waitLog(t, "connected to a member")
	for _, n := range []*node{a, b} {
		if strings.Contains(n.log.String(), "check the peer URLs") {
			t.Errorf("member %x warns:\n%s", n.id, n.log)
		}
	}
}

// TestZooKeeperIsNoMember: an operator who replaces the servers of an ensemble one by one learns from the log why they
// do not connect.
func TestZooKeeperIsNoMember(t *testing.T) {
	other := listen(t, "127.0.0.1:0")
	defer other.Close()
	go func() {
		for {
			conn, err := other.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 1000))
			_ = conn.Close()
		}
	}()
	a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{2: {"http://" + other.Addr().String()}} })
	a.waitLog(t, "a ZooKeeper or an etcd cannot be a member beside okapi")
}

// TestEtcdAtPeerAddress: an etcd that still runs at the address of a member answers in HTTP. The error says what to do.
func TestEtcdAtPeerAddress(t *testing.T) {
	if err := guessProtocol([]byte("HTTP/1.1 400 Bad Request\r\n")); !strings.Contains(err.Error(), "stop it and start okapi there") {
		t.Error(err)
	}
}

func TestUnknownPeersAreClosed(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), nil)
	conn, err := net.Dial("tcp", b.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waittest.Deadline))
	if _, err := conn.Write([]byte("GET /members HTTP/1.1\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	waitClosed(t, conn)
	b.waitLog(t, "HTTP, as an etcd member")
}

func TestDamagedAndOversizeFramesEndTheLinkOnly(t *testing.T) {
	damaged := encodeFrame([]byte("damaged"))
	damaged[len(damaged)-1] ^= 1
	for name, bad := range map[string][]byte{
		"damaged":  damaged,
		"oversize": binary.BigEndian.AppendUint64(nil, (FrameBytesMax+1)<<32),
	} {
		t.Run(name, func(t *testing.T) {
			b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{1: {nowhere(t)}} })
			conn, a := rawDial(t, b, rawHello(1, 2))
			if a.verdict != accepted {
				t.Fatalf("verdict = %v", a.verdict)
			}
			if _, err := conn.Write(append(encodeFrame([]byte("good")), bad...)); err != nil {
				t.Fatal(err)
			}
			if got := await(t, b.frames, "good frame"); string(got.frame) != "good" {
				t.Errorf("got %q", got.frame)
			}
			waitClosed(t, conn)
			b.waitLog(t, "damaged on the way")
			again := rawHello(1, 2)
			again.attempt = 2
			conn, a = rawDial(t, b, again)
			if a.verdict != accepted {
				t.Fatalf("verdict = %v", a.verdict)
			}
			if _, err := conn.Write(encodeFrame([]byte("after"))); err != nil {
				t.Fatal(err)
			}
			if got := await(t, b.frames, "frame on the next link"); string(got.frame) != "after" {
				t.Errorf("got %q, want only the frame after", got.frame)
			}
			if _, err := conn.Write(bad); err != nil {
				t.Fatal(err)
			}
			waitClosed(t, conn)
			b.end()
			if n := strings.Count(b.log.String(), "damaged on the way"); n != 1 {
				t.Errorf("it is logged %d times", n)
			}
		})
	}
}

func TestNewLinkSupersedesOldAndStaleIsRefused(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{1: {nowhere(t)}} })
	h := rawHello(1, 2)
	h.attempt = 5
	first, _ := rawDial(t, b, h)
	h.attempt = 6
	second, a := rawDial(t, b, h)
	if a.verdict != accepted {
		t.Fatalf("newer link: %v", a.verdict)
	}
	waitClosed(t, first)
	h.attempt = 4
	if _, a := rawDial(t, b, h); a.verdict != refusedStale {
		t.Errorf("delayed link: %v, want %v", a.verdict, refusedStale)
	}
	if _, err := second.Write(encodeFrame([]byte("x"))); err != nil {
		t.Fatal(err)
	}
	await(t, b.frames, "frame on the newest link")
	h.attempt, h.incarnation = 1, 78 // A new process begins with 1.
	if _, a := rawDial(t, b, h); a.verdict != accepted {
		t.Errorf("restarted peer: %v", a.verdict)
	}
	waitClosed(t, second)
	b.waitLog(t, "peer has restarted")
}

func TestReconnectsWhenThePeerRestarts(t *testing.T) {
	a, b := pair(t, nil)
	drain(a.unreachable)
	b.end()
	if to := await(t, a.unreachable, "report about the lost link"); to != 2 {
		t.Errorf("unreachable %x", to)
	}
	if peer := await(t, a.ended, "report that nobody listens any more"); peer != 2 {
		t.Errorf("ended %x", peer)
	}
	waittest.Until(t, "link is down", func() bool {
		s, _ := a.statusOf(2)
		return !s.Linked
	})
	drain(a.unreachable)
	a.Send(2, []byte("lost"))
	await(t, a.unreachable, "report about a frame without a link")
	again := start(t, 2, listen(t, b.address), func(o *Options) { o.Peers = map[uint64][]string{1: {a.address}} })
	a.waitLinked(t, 2)
	again.waitLinked(t, 1)
	a.Send(2, []byte("found"))
	if got := await(t, again.frames, "frame after the restart"); string(got.frame) != "found" {
		t.Errorf("got %q: nothing may be re-sent", got.frame)
	}
}

// deafPeer accepts links for a member id, answers the handshakes, and then never reads.
func deafPeer(t *testing.T, id uint64) (address string) {
	l := listen(t, "127.0.0.1:0")
	done := make(chan struct{})
	t.Cleanup(func() { _ = l.Close(); <-done })
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = conn.Close() })
			if _, _, err := readHello(conn); err != nil {
				continue
			}
			a := answer{verdict: accepted, version: 1, cluster: testCluster, member: id}
			_, _ = conn.Write(a.encode())
		}
	}()
	return l.Addr().String()
}

func TestFullQueueDropsAndDelaysNobodyElse(t *testing.T) {
	a, b := pair(t, func(o *Options) { o.QueueBytes = 1 << 20; o.LinkTimeout = time.Minute })
	a.AddPeer(3, []string{deafPeer(t, 3)})
	a.waitLinked(t, 3)
	drain(a.unreachable)
	frame := make([]byte, 64<<10)
	dropped := func() uint64 {
		s, _ := a.statusOf(3)
		return s.FramesDropped
	}
	for sent := 0; dropped() == 0; sent++ {
		if sent > 1<<20 {
			t.Fatal("nothing is ever dropped")
		}
		a.Send(3, frame)
	}
	if to := await(t, a.unreachable, "report about a full queue"); to != 3 {
		t.Errorf("unreachable %x", to)
	}
	if s, _ := a.statusOf(3); s.QueuedBytes > 1<<20+64<<10+frameOverheadBytes || !s.Linked {
		t.Errorf("status = %+v", s)
	}
	a.Send(2, []byte("quick"))
	if got := await(t, b.frames, "frame to another peer"); string(got.frame) != "quick" {
		t.Errorf("got %q", got.frame)
	}
}

// A member with version 1 of the protocol gets one connection, with all frames in order. A frame that it would refuse
// is not sent: that is logged, and the link continues.
func TestMemberOfTheFirstVersionIsServed(t *testing.T) {
	l := listen(t, "127.0.0.1:0")
	a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{2: {l.Addr().String()}} })
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	h, _, err := decodeHelloFrom(conn)
	if err != nil || h.versionOldest != 1 || h.kind != linkFrames {
		t.Fatalf("hello = %+v, %v", h, err)
	}
	said := answer{verdict: accepted, version: 1, cluster: testCluster, member: 2}
	if _, err := conn.Write(said.encode()); err != nil {
		t.Fatal(err)
	}
	a.waitLinked(t, 2)
	drain(a.unreachable)
	a.SendBulk(2, make([]byte, FrameBytesMaxV1+1))
	if to := await(t, a.unreachable, "report about the frame that is too large"); to != 2 {
		t.Errorf("unreachable %x", to)
	}
	a.waitLog(t, "it is too large for the other member")
	want := [][]byte{[]byte("bulk"), []byte("quick"), []byte("bulk again")}
	a.SendBulk(2, want[0])
	a.Send(2, want[1])
	a.SendBulk(2, want[2])
	in := bufio.NewReader(conn)
	for _, frame := range want {
		got, err := readFrame(in, FrameBytesMaxV1)
		if err != nil || !bytes.Equal(got, frame) {
			t.Fatalf("frame = %q, %v, want %q", got, err, frame)
		}
	}
}

// A caller gets an answer in a version that it knows.
func TestAnswerHasTheNewestCommonVersion(t *testing.T) {
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{1: {nowhere(t)}} })
	for newest, want := range map[uint16]uint16{1: 1, 2: 2, 9: versionNewest} {
		h := rawHello(1, 2)
		h.versionNewest = newest
		if _, a := rawDial(t, b, h); a.version != want {
			t.Errorf("a caller of versions 1 to %d is answered in version %d, want %d", newest, a.version, want)
		}
	}
}

func TestSendToUnknownPeerIsReported(t *testing.T) {
	a := start(t, 1, listen(t, "127.0.0.1:0"), nil)
	a.Send(42, []byte("x"))
	if to := await(t, a.unreachable, "report"); to != 42 {
		t.Errorf("unreachable %x", to)
	}
}

func TestPeersComeAndGo(t *testing.T) {
	t.Parallel()
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	a, b := start(t, 1, la, nil), start(t, 2, lb, nil)
	a.AddPeer(2, []string{nowhere(t)})
	b.AddPeer(1, []string{a.address})
	b.waitLinked(t, 1)
	a.UpdatePeer(2, []string{nowhere(t), b.address}) // The second address works.
	a.waitLinked(t, 2)
	a.Send(2, []byte("x"))
	await(t, b.frames, "frame")
	b.RemovePeer(1)
	b.RemovePeer(1)
	waittest.Until(t, "the link from the removed member ends", func() bool {
		s, _ := a.statusOf(2)
		return !s.Linked
	})
	a.waitLog(t, "was removed from it")
	if _, known := b.statusOf(1); known {
		t.Error("removed member is still there")
	}
	b.AddPeer(1, []string{a.address})
	a.waitLinked(t, 2)
	b.waitLinked(t, 1)
	// A link to an address that is no longer in the list ends.
	a.UpdatePeer(2, nil)
	waittest.Until(t, "link to the old address ends", func() bool {
		s, _ := a.statusOf(2)
		return !s.Linked
	})
	a.waitLog(t, errAddressGone.Error())
}

// The address of a member changes while the old one is being dialed, and the member still answers there.
func TestAddressThatGoesDuringTheDialing(t *testing.T) {
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	// If b reached a, then a would also dial the old address to look for a duplicate of b.
	b := start(t, 2, lb, func(o *Options) { o.Peers = map[uint64][]string{1: {nowhere(t)}} })
	dialing, changed, moved := make(chan struct{}), make(chan struct{}), make(chan struct{}, 100)
	a := start(t, 1, la, func(o *Options) {
		o.Peers = map[uint64][]string{2: {"old:1"}}
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == "new:1" {
				moved <- struct{}{}
			} else {
				select {
				case dialing <- struct{}{}:
					<-changed
				case <-changed:
				}
			}
			return (&net.Dialer{}).DialContext(ctx, network, b.address)
		}
	})
	await(t, dialing, "first connection")
	a.UpdatePeer(2, []string{"new:1"})
	close(changed)
	for range 3 { // The first link may still lead to the old address.
		await(t, moved, "connection to the new address")
	}
	a.waitLinked(t, 2)
}

// A member whose link to this one is up has not ended, even if nothing listens at its known address.
func TestLinkedMemberHasNotEnded(t *testing.T) {
	la, lb := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	refused := make(chan struct{}, 1000)
	var linked atomic.Bool
	a := start(t, 1, la, func(o *Options) {
		o.Peers = map[uint64][]string{2: {nowhere(t)}}
		o.Dial = func(context.Context, string, string) (net.Conn, error) {
			if !linked.Load() {
				return nil, errors.New("not yet")
			}
			refused <- struct{}{}
			return nil, syscall.ECONNREFUSED
		}
	})
	b := start(t, 2, lb, func(o *Options) { o.Peers = map[uint64][]string{1: {a.address}} })
	b.waitLinked(t, 1)
	linked.Store(true)
	for range 3 { // The result of the first attempt is known when the second one begins.
		await(t, refused, "attempt to dial")
	}
	if len(a.ended) > 0 {
		t.Error("a member with a link to us is said to have ended")
	}
	b.end()
	if peer := await(t, a.ended, "report that it has ended"); peer != 2 {
		t.Errorf("ended %x", peer)
	}
}

func TestAdmitLetsInAMemberThatIsNotKnownYet(t *testing.T) {
	lb := listen(t, "127.0.0.1:0")
	var b *node
	ready := make(chan struct{})
	b = start(t, 2, lb, func(o *Options) {
		o.Admit = func(c Caller) error {
			<-ready
			if c.ID == 8 {
				return fmt.Errorf("index 1234: %w", ErrRemoved)
			}
			b.AddPeer(c.ID, c.URLs)
			return nil
		}
	})
	close(ready)
	l7 := listen(t, "127.0.0.1:0")
	seven := start(t, 7, l7, func(o *Options) {
		o.Peers = map[uint64][]string{2: {b.address}}
		o.AdvertiseURLs = []string{"http://" + l7.Addr().String()}
	})
	seven.waitLinked(t, 2)
	b.waitLinked(t, 7)
	b.Send(7, []byte("welcome"))
	await(t, seven.frames, "frame to the admitted member")
	conn, a := rawDial(t, b, rawHello(8, 2))
	_ = conn.Close()
	if a.verdict != refusedRemoved {
		t.Errorf("removed member: %v", a.verdict)
	}
	b.waitLog(t, "index 1234")
}

// A member that is refused for good learns that, and the reason. A refusal from another cluster does not count.
func TestExpelled(t *testing.T) {
	for _, reason := range []error{ErrRemoved, ErrOldDirectory, ErrFeature, errors.New("not today")} {
		var asked atomic.Pointer[Caller]
		b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
			o.Feature = 9
			o.Admit = func(c Caller) error {
				asked.Store(&c)
				return fmt.Errorf("look: %w", reason)
			}
		})
		a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) {
			o.Peers = map[uint64][]string{2: {b.address}}
			o.Directory, o.Starts, o.Feature = 5, 6, 7
			o.AdvertiseURLs = []string{"http://a:1"}
		})
		a.waitLog(t, verdictOf(reason).String())
		if verdictOf(reason) == refusedMember {
			a.end()
			select {
			case err := <-a.expelled:
				t.Errorf("%v expels: %v", reason, err)
			default:
			}
			continue
		}
		if err := await(t, a.expelled, "expulsion"); !errors.Is(err, reason) {
			t.Errorf("expelled because of %v, want %v", err, reason)
		}
		want := Caller{ID: 1, URLs: []string{"http://a:1"}, Directory: 5, Starts: 6, Feature: 7}
		if d := cmp.Diff(&want, asked.Load()); d != "" {
			t.Error(d)
		}
	}
	foreign := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.Identity.ClusterID++
		o.Admit = func(Caller) error { return ErrRemoved }
	})
	a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{2: {foreign.address}} })
	a.waitLog(t, refusedCluster.String())
	a.end()
	select {
	case err := <-a.expelled:
		t.Errorf("another cluster expels: %v", err)
	default:
	}
}

// A member that was removed while it was down may know only addresses at which new members answer. These tell it that
// it was removed.
func TestRefusedByTheHeirOfAnAddress(t *testing.T) {
	t.Parallel()
	for _, reason := range []error{ErrRemoved, ErrOldDirectory, nil} {
		t.Run(fmt.Sprint(reason), func(t *testing.T) {
			t.Parallel()
			b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) { o.Admit = func(Caller) error { return reason } })
			a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{3: {b.address}} })
			if errors.Is(reason, ErrRemoved) {
				if err := await(t, a.expelled, "expulsion"); !errors.Is(err, reason) {
					t.Errorf("expelled because of %v, want %v", err, reason)
				}
				return
			}
			a.waitLog(t, refusedTarget.String())
			if _, own := rawDial(t, b, rawHello(2, 3)); own.verdict != refusedTarget {
				t.Errorf("a member that has dialed itself: %v", own.verdict)
			}
		})
	}
}

func TestPeersSayWhatTheyUnderstand(t *testing.T) {
	a, b := pair(t, func(o *Options) { o.Feature = 10 + o.Identity.MemberID })
	for _, c := range []struct {
		n    *node
		of   uint64
		want uint64
	}{{a, 2, 12}, {b, 1, 11}} {
		waittest.Until(t, "the feature level is known", func() bool {
			s, _ := c.n.statusOf(c.of)
			return s.Feature == c.want
		})
	}
}

func TestSetPeers(t *testing.T) {
	a, b := pair(t, nil)
	three := deafPeer(t, 3)
	b.SetPeers(map[uint64][]string{2: {"http://itself:1"}, 3: {three}})
	if _, known := b.statusOf(1); known {
		t.Error("member 1 is still a peer")
	}
	if _, known := b.statusOf(3); !known {
		t.Error("member 3 is no peer")
	}
	waittest.Until(t, "member 1 has lost its link", func() bool {
		s, _ := a.statusOf(2)
		return !s.Linked
	})
	b.SetPeers(map[uint64][]string{1: {a.address}})
	b.waitLinked(t, 1)
	a.waitLinked(t, 2)
}

func TestMemberRemovedDuringTheHandshakeIsRefused(t *testing.T) {
	var asked atomic.Int32
	b := start(t, 2, listen(t, "127.0.0.1:0"), func(o *Options) {
		o.Admit = func(Caller) error {
			if asked.Add(1) > 1 {
				return errors.New("removed meanwhile")
			}
			return nil
		}
	})
	if _, a := rawDial(t, b, rawHello(8, 2)); a.verdict != refusedMember {
		t.Errorf("verdict = %v", a.verdict)
	}
}

func TestQueueOfABrokenLinkIsDropped(t *testing.T) {
	p := newPeer(1, []string{"a:1"})
	if err := p.enqueue(p.quick, []byte("early"), 1<<20); err != errNotLinked {
		t.Errorf("without a link: %v", err)
	}
	p.up(&link{frameBytesMax: 10, quick: &outbound{address: "a:1"}})
	for i, q := range []*queue{p.quick, p.bulk} {
		if err := p.enqueue(q, []byte("queued"), 1<<20); err != nil {
			t.Error(err)
		}
		if got, want := int(p.status().QueuedBytes), (i+1)*(len("queued")+frameOverheadBytes); got != want {
			t.Errorf("%d bytes wait in the queues, want %d", got, want)
		}
	}
	p.down()
	p.up(&link{frameBytesMax: 10, quick: &outbound{address: "a:1"}})
	if left := len(p.take(p.quick, nil)) + len(p.take(p.bulk, nil)); left != 0 || p.status().QueuedBytes != 0 || p.framesDropped.Load() != 2 {
		t.Errorf("%d frames, %d bytes left, %d dropped", left, p.status().QueuedBytes, p.framesDropped.Load())
	}
}

// Frames of a batch that cannot be written count as dropped, and make space in the queue.
func TestFramesThatCannotBeWritten(t *testing.T) {
	p := newPeer(1, nil)
	p.up(&link{frameBytesMax: 100})
	for range 5 {
		if err := p.enqueue(p.bulk, make([]byte, 50), 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	here, there := net.Pipe()
	_ = there.Close()
	w := &linkWriter{peer: p, queue: p.bulk}
	err := w.writeBatch(bufio.NewWriterSize(here, 130), p.take(p.bulk, nil)) // It has space for two frames.
	if s := p.status(); err == nil || s.FramesSent != 2 || s.FramesDropped != 3 || s.QueuedBytes != 0 {
		t.Errorf("%v: %+v", err, s)
	}
}

// Behind the largest frame, the queue takes other frames.
func TestQueueTakesWhatFollowsTheLargestFrame(t *testing.T) {
	var o Options
	o.setDefaults()
	p := newPeer(1, nil)
	p.up(&link{frameBytesMax: FrameBytesMax})
	for _, size := range []int{FrameBytesMax, 1, 8 << 20} {
		if err := p.enqueue(p.bulk, make([]byte, size), o.QueueBytes); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

// A queue takes a frame of any size that the other side accepts, as soon as the frames before it are written.
func TestQueueTakesAFrameThatIsLargerThanItsBound(t *testing.T) {
	const bound = 100
	p := newPeer(1, nil)
	p.up(&link{frameBytesMax: 10 * bound})
	small, large := make([]byte, 1), make([]byte, 10*bound)
	for _, step := range []struct {
		frame []byte
		want  error
	}{{small, nil}, {large, nil}, {small, errQueueFull}, {append(large, 0), errFrameSize}} {
		if err := p.enqueue(p.bulk, step.frame, bound); err != step.want {
			t.Errorf("%d bytes: %v, want %v", len(step.frame), err, step.want)
		}
	}
}

func TestListenerThatFailsEndsRun(t *testing.T) {
	l := listen(t, "127.0.0.1:0")
	r := newRecorder()
	tr := New(Options{Identity: Identity{1, 1}, Listener: l, Handler: r, Logger: discardLog(), Peers: map[uint64][]string{2: {nowhere(t)}}})
	ended := make(chan error, 1)
	go func() { ended <- tr.Run(t.Context()) }()
	_ = l.Close()
	if err := await(t, ended, "end of Run"); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Run = %v", err)
	}
}

func TestBadAddressesAreSaid(t *testing.T) {
	for address, want := range map[string]error{
		"https://127.0.0.1:1":  errNoTLS,
		"ftp://127.0.0.1:1":    errAddress,
		"127.0.0.1":            errAddress,
		"http://127.0.0.1:1/x": errAddress,
	} {
		a := start(t, 1, listen(t, "127.0.0.1:0"), func(o *Options) { o.Peers = map[uint64][]string{2: {address}} })
		a.waitLog(t, want.Error())
		a.end()
	}
}

func TestAdvertisedURLsStayInBounds(t *testing.T) {
	long := strings.Repeat("u", helloURLBytesMax)
	for _, c := range []struct{ urls, want []string }{
		{nil, []string{""}},
		{[]string{"a", "b"}, []string{"a", "b"}},
		{[]string{"a", long, "b"}, []string{"a", "b"}},
		{[]string{"a\nb", "c"}, []string{"c"}},
	} {
		if got := strings.Split(joinURLs(c.urls), "\n"); !slices.Equal(got, c.want) {
			t.Errorf("joinURLs(%.20q) = %q, want %q", c.urls, got, c.want)
		}
	}
}

func TestLinksAreCounted(t *testing.T) {
	m := telemetry.NewMetrics(telemetry.Labels{})
	a, b := pair(t, func(o *Options) { o.PingInterval, o.Metrics = time.Millisecond, m })
	a.Send(2, number(7))
	await(t, b.frames, "frame")
	sent, _ := a.statusOf(2)
	got, _ := b.statusOf(1)
	if want := uint64(len(number(7)) + frameHeaderBytes); sent.BytesSent != want || got.BytesReceived != want {
		t.Errorf("%d bytes sent, %d received, want %d", sent.BytesSent, got.BytesReceived, want)
	}
	if sent.LinksLost != 0 || sent.LinksBroken != 0 {
		t.Errorf("a link that is well counts as lost or broken: %+v", sent)
	}
	waittest.Until(t, "round trips are taken", func() bool {
		families, err := m.Registry().Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if f.GetName() == "etcd_network_peer_round_trip_time_seconds" {
				return f.GetMetric()[0].GetHistogram().GetSampleCount() > 0 && f.GetMetric()[1].GetHistogram().GetSampleCount() > 0
			}
		}
		return false
	})
	b.end()
	waittest.Until(t, "the loss of both links is counted", func() bool {
		s, _ := a.statusOf(2)
		return s.LinksLost == 1 && s.LinksBroken == 1
	})
}

func TestLogCallsMembersByName(t *testing.T) {
	a, _ := pair(t, func(o *Options) {
		o.NameOf = func(member uint64) string { return fmt.Sprint("server", member) }
	})
	a.waitLog(t, `msg="connected to a member" member=server2`)
	a, _ = pair(t, nil)
	a.waitLog(t, `msg="connected to a member" member=http://127.0.0.1:`)
}

// The log does not mention a member that is disconnected only for a restart.
func TestShortAbsenceIsNotTold(t *testing.T) {
	a, b := pair(t, nil)
	b.end()
	start(t, 2, listen(t, b.address), func(o *Options) { o.Peers = map[uint64][]string{1: {a.address}} })
	a.waitLog(t, `level=DEBUG msg="connected to a member"`)
	if log := a.log.String(); strings.Contains(log, "level=WARN") || strings.Count(log, "level=INFO") != 1 {
		t.Errorf("it tells:\n%s", log)
	}
}
