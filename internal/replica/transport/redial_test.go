package transport

import (
	"bufio"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The members of these tests have the port 0, at which nothing can listen. A member also asks at the known addresses of
// a caller whether another process answers there. That goes past the pipes, and a lookup of a name would stop the
// clock.

// TestLinksThatBreak: a member whose links break at once is dialed at growing intervals. If a link has lasted, the next
// attempt comes soon.
func TestLinksThatBreak(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := newPipeListener("127.0.1.2:0")
		a := start(t, 1, newPipeListener("127.0.0.1:0"), func(o *Options) {
			o.BackoffMax, o.Peers = 10*time.Second, map[uint64][]string{2: {"127.0.1.2:0"}}
			o.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return l.dial(ctx) }
		})
		link := func() net.Conn {
			conn, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if _, _, err := decodeHelloFrom(conn); err != nil {
				t.Fatal(err)
			}
			said := answer{verdict: accepted, version: 1, cluster: testCluster, member: 2}
			if _, err := conn.Write(said.encode()); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			return conn
		}
		for range 12 {
			_ = link().Close()
		}
		began := time.Now()
		conn := link()
		if took := time.Since(began); took < 5*time.Second {
			t.Errorf("after 12 links that broke at once, the next one comes after %v", took)
		}
		for range 20 { // The link lasts, for pings are answered.
			if _, err := conn.Read(make([]byte, frameHeaderBytes)); err != nil {
				t.Fatal(err)
			}
			if err := writeFrameNow(conn, nil); err != nil {
				t.Fatal(err)
			}
		}
		_ = conn.Close()
		began = time.Now()
		_ = link().Close()
		if took := time.Since(began); took > backoffMin {
			t.Errorf("after a link that has lasted, the next one comes after %v", took)
		}
		a.end()
	})
}

// TestAddressesWithoutPause: a member that has been away comes back at another address. As soon as it announces itself,
// it is dialed there: the pause comes when all its addresses were tried, and not after each of them.
func TestAddressesWithoutPause(t *testing.T) {
	bubble(t, func(t *testing.T) {
		la, lb := newPipeListener("127.0.0.1:0"), newPipeListener("127.0.1.9:0")
		with := func(urls []string) func(o *Options) {
			return func(o *Options) {
				o.BackoffMax, o.AdvertiseURLs = time.Minute, urls
				o.Peers = map[uint64][]string{1: {"127.0.0.1:0"}, 2: {"127.0.1.1:0", "127.0.1.2:0", "127.0.1.3:0"}}
				o.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
					switch address {
					case "127.0.0.1:0":
						return la.dial(ctx)
					case "127.0.1.9:0":
						return lb.dial(ctx)
					}
					return nil, errors.New("connection refused")
				}
			}
		}
		a := start(t, 1, la, with(nil))
		time.Sleep(10 * time.Minute)
		b := start(t, 2, lb, with([]string{"127.0.1.9:0"}))
		time.Sleep(2 * backoffMin)
		if s, _ := a.statusOf(2); !s.Linked || !slices.Equal(s.Moved, []string{"127.0.1.9:0"}) {
			t.Errorf("soon after its start, the member is %+v", s)
		}
		a.end()
		b.end()
	})
}

// TestNewMemberIsDialedSoon: a member that was added long ago is started, and asks to join. While it starts, the others
// dial it at short intervals again.
func TestNewMemberIsDialedSoon(t *testing.T) {
	bubble(t, func(t *testing.T) {
		la, lb := newPipeListener("127.0.0.1:0"), newPipeListener("127.0.1.2:0")
		var started atomic.Bool
		a := start(t, 1, la, func(o *Options) {
			o.BackoffMax, o.Peers = time.Minute, map[uint64][]string{2: {"127.0.1.2:0"}}
			o.Join = func(string, []string) JoinResponse { return JoinResponse{Status: JoinExpected, Member: 2} }
			o.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
				if !started.Load() {
					return nil, errors.New("connection refused")
				}
				return lb.dial(ctx)
			}
		})
		time.Sleep(10 * time.Minute)
		conn, err := la.dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		h := hello{versionOldest: 1, versionNewest: 2, kind: linkJoin}
		if _, err := conn.Write(h.encode("")); err != nil {
			t.Fatal(err)
		}
		if _, err := readAnswer(conn); err != nil {
			t.Fatal(err)
		}
		if _, err := readFrame(bufio.NewReader(conn), 512); err != nil {
			t.Fatal(err)
		}
		_ = conn.Close() // Otherwise the other side waits for that, and the pauses grow meanwhile.
		const startTime = 500 * time.Millisecond
		time.Sleep(startTime)
		started.Store(true)
		b := start(t, 2, lb, func(o *Options) { o.Admit = func(Caller) error { return nil } })
		time.Sleep(2 * startTime)
		if s, _ := a.statusOf(2); !s.Linked {
			t.Errorf("soon after its start, the new member is %+v", s)
		}
		a.end()
		b.end()
	})
}

// TestLongAbsenceIsLogged: the log says that a member is not connected if that lasts longer than a restart, and then
// that it is connected again.
func TestLongAbsenceIsLogged(t *testing.T) {
	bubble(t, func(t *testing.T) {
		la, lb := newPipeListener("127.0.0.1:0"), newPipeListener("127.0.1.2:0")
		var gone atomic.Bool
		with := func(o *Options) {
			o.Peers = map[uint64][]string{1: {"127.0.0.1:0"}, 2: {"127.0.1.2:0"}}
			o.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
				switch {
				case gone.Load():
					return nil, errors.New("no route")
				case address == "127.0.0.1:0":
					return la.dial(ctx)
				}
				return lb.dial(ctx)
			}
		}
		a, b := start(t, 1, la, with), start(t, 2, lb, with)
		time.Sleep(time.Second)
		for i, absent := range []time.Duration{warningDelay / 2, 2 * warningDelay, 10 * time.Second} {
			gone.Store(true)
			synctest.Wait() // The link belongs to another goroutine.
			a.peer(2).link.end(errors.New("cut"))
			time.Sleep(absent)
			gone.Store(false)
			time.Sleep(time.Second)
			connected, lost := strings.Count(a.log.String(), `level=INFO msg="connected to a member"`), strings.Count(a.log.String(), `level=WARN msg="not connected to a member"`)
			if connected != i+1 || lost != i {
				t.Errorf("after an absence of %v, the log has %d lines that the member is connected and %d that it is not, want %d and %d\n%s", absent, connected, lost, i+1, i, a.log)
			}
		}
		a.end()
		b.end()
	})
}
