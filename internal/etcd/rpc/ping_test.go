package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestEarlyPingsAreForgiven checks that sending something to a client resets its count of early pings, however long its
// connection lives.
func TestEarlyPingsAreForgiven(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	guard := pingGuard{last: now}
	ping := func(spoken bool) bool { return guard.tooEarly(now, spoken, true, time.Second) }
	for range 3 {
		for range strikesMax {
			if ping(false) {
				t.Fatal("a client is sent away for pings that were forgiven")
			}
		}
		ping(true)
	}
	for range strikesMax {
		ping(false)
	}
	if !ping(false) {
		t.Error("a client may ping too early any number of times")
	}
}

// TestPingIntervals has clients that ping at a steady pace. Without a call under way they may ping only every two
// hours.
func TestPingIntervals(t *testing.T) {
	for _, c := range []struct {
		every           time.Duration
		busy, unlimited bool
		tooOften        bool
	}{
		{time.Second, true, false, false}, {time.Second - 1, true, false, true},
		{quietPingMin, false, false, false}, {quietPingMin - 1, false, false, true}, {0, false, true, false},
	} {
		now := time.Unix(1_700_000_000, 0)
		guard, refused := pingGuard{unlimited: c.unlimited}, 0
		for i := range 10 {
			if now = now.Add(c.every); guard.tooEarly(now, false, c.busy, time.Second) && refused == 0 {
				refused = i + 1
			}
		}
		if want := strikesMax + 2; refused != 0 != c.tooOften || c.tooOften && refused != want { // the first ping is never too early
			t.Errorf("a ping every %v, with a call: %v, is refused at number %d; too often: %v", c.every, c.busy, refused, c.tooOften)
		}
	}
}

// TestClientsAreCheckedAgainAndAgain has a client that does not answer pings. It is pinged, and loses its connection at
// a later check.
func TestClientsAreCheckedAgainAndAgain(t *testing.T) {
	now := clock.NewManual(time.Unix(1e9, 0))
	r := start(t, func(o *Options) { o.Clock = now }).raw(t)
	r.open(1, "/Echo/Same", false)
	r.must(r.WriteData(1, true, packed(nil)))
	r.status(1)
	advance := func(by time.Duration) {
		waittest.Until(t, "the timer for clients is set", func() bool { return now.Waiting() > 0 })
		now.Advance(by)
	}
	advance(time.Hour)
	r.until(func(f http2.Frame, _ map[string]string) bool {
		p, is := f.(*http2.PingFrame)
		return is && !p.IsAck() && p.Data == alivePing
	})
	advance(30 * time.Second)
	advance(30 * time.Second)
	if f, err := r.ReadFrame(); !errors.Is(err, io.EOF) {
		t.Errorf("a client that does not answer gets %v, %v", f, err)
	}
}

// pingAnswers makes a call whose answer has this many bytes. It returns the answers to pings that come up to the end of
// a second, empty call.
func (r *frames) pingAnswers(id uint32, bytes int) (got [][8]byte) {
	r.t.Helper()
	for i, body := range [][]byte{make([]byte, bytes), nil} {
		r.open(id+2*uint32(i), "/Echo/Same", false)
		r.must(r.WriteData(id+2*uint32(i), true, packed(body)))
		r.until(func(f http2.Frame, fields map[string]string) bool {
			if p, is := f.(*http2.PingFrame); is && p.IsAck() {
				got = append(got, p.Data)
			}
			return fields["grpc-status"] != ""
		})
	}
	return got
}

// TestBandwidthPingWaitsForBytes: grpc-go's ping gets one answer, after enough bytes or when another ping arrives.
func TestBandwidthPingWaitsForBytes(t *testing.T) {
	f, _ := startDirect(t, func(o *Options) { o.ReadMeta = nil })
	r, other := f.raw(t), [8]byte{1}
	for i, step := range []struct {
		pings [][8]byte
		bytes int
		want  [][8]byte
	}{
		{[][8]byte{bandwidthPing}, bandwidthBytesMin / 2, nil},
		{nil, bandwidthBytesMin / 2, [][8]byte{bandwidthPing}},
		{nil, bandwidthBytesMin - 100, nil},
		{nil, 200, nil},
		{[][8]byte{bandwidthPing}, 0, [][8]byte{bandwidthPing}},
		{[][8]byte{bandwidthPing, other}, 0, [][8]byte{bandwidthPing, other}},
		{[][8]byte{bandwidthPing, bandwidthPing}, 0, [][8]byte{bandwidthPing, bandwidthPing}},
		{[][8]byte{other}, 0, [][8]byte{other}},
	} {
		for _, data := range step.pings {
			r.must(r.WritePing(false, data))
		}
		if got := r.pingAnswers(uint32(4*i+1), step.bytes); !slices.Equal(got, step.want) {
			t.Fatalf("step %d: the answers to pings are %v, want %v", i, got, step.want)
		}
	}
}

// pingCounter counts grpc-go's pings in what it writes.
type pingCounter struct {
	net.Conn
	pings *atomic.Int64
}

func (c pingCounter) Write(b []byte) (int, error) {
	c.pings.Add(int64(bytes.Count(b, bandwidthPing[:])))
	return c.Conn.Write(b)
}

// TestGRPCGoSeldomPings uses the real client: it pings once for many small answers, and goes on pinging for large ones.
func TestGRPCGoSeldomPings(t *testing.T) {
	f, _ := startDirect(t, func(o *Options) { o.ReadMeta = nil })
	var pings atomic.Int64
	c := f.dial(t, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return pingCounter{conn, &pings}, err
	}))
	call := func(times, size int) int64 {
		for range times {
			if err := c.Invoke(soon(t), "/Echo/Same", bytesOf(make([]byte, size)), new(wrapperspb.BytesValue)); err != nil {
				t.Fatal(err)
			}
		}
		return pings.Swap(0)
	}
	if n := call(100, 100); n != 1 {
		t.Errorf("100 small calls have %d pings, want 1", n)
	}
	if n := call(20, windowBytes); n < 5 {
		t.Errorf("20 large calls have %d pings, so the client cannot find its bandwidth", n)
	}
}
