package gateway

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

// TestOrder: members get clients in turn. A member that cannot be reached gets none for a while. Members of the next
// priority get clients only when all others are unreachable.
func TestOrder(t *testing.T) {
	now := time.Now()
	e := &Endpoints{RetryDelay: time.Minute}
	e.Set([]Endpoint{{Address: "a"}, {Address: "b"}, {Address: "c", Priority: 1}})
	first := func() (all []string) {
		for range 2 {
			all = append(all, e.order(now)[0].Address)
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	for _, step := range []struct {
		what   string
		failed map[string]time.Time
		want   []string
	}{
		{"all are there", nil, []string{"a", "b"}},
		{"one is away", map[string]time.Time{"a": now.Add(-time.Second)}, []string{"b"}},
		{"it may be back", map[string]time.Time{"a": now.Add(-time.Minute)}, []string{"a", "b"}},
		{"both are away", map[string]time.Time{"a": now, "b": now}, []string{"c"}},
		{"all are away", map[string]time.Time{"a": now, "b": now, "c": now}, []string{"a", "b"}},
	} {
		e.failed = step.failed
		if got := first(); !slices.Equal(got, step.want) {
			t.Errorf("%s: clients go to %q, want %q", step.what, got, step.want)
		}
	}
}

// TestWhoStaysAwayRestsAgain: each time when a member is tried and cannot be reached, it gets no clients for another
// while.
func TestWhoStaysAwayRestsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &Endpoints{RetryDelay: time.Minute, Log: slog.New(slog.DiscardHandler)}
		e.Set([]Endpoint{{Address: "away"}, {Address: "there"}})
		for try := range 3 {
			e.note("away", io.ErrUnexpectedEOF)
			for range 2 {
				if first := e.order(time.Now())[0].Address; first != "there" {
					t.Errorf("after failure %d, the one that is %s gets a client", try+1, first)
				}
			}
			time.Sleep(e.RetryDelay)
		}
	})
}

// echo is a member that sends back what it has received, after its name, when the client has finished sending.
func echo(t *testing.T, name string) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if all, err := io.ReadAll(conn); err == nil {
				_, _ = conn.Write(append([]byte(name+" "), all...)) // The client notices a missing part.
			}
			conn.Close()
		}
	})
	t.Cleanup(func() { l.Close(); serving.Wait() })
	return l.Addr().String()
}

// TestGateway: a gateway forwards everything in both directions, even if one of the members cannot be reached.
func TestGateway(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	e := &Endpoints{RetryDelay: time.Hour, Log: logger}
	e.Set([]Endpoint{{Address: unreachable(t)}, {Address: echo(t, "n2")}})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	g := &Gateway{Listener: l, Endpoints: e, Log: logger}
	go func() { ended <- g.Run(ctx) }()
	dial := func() *net.TCPConn {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		return conn.(*net.TCPConn)
	}
	said := strings.Repeat("all of it. ", 100_000)
	for range 3 {
		conn := dial()
		if _, err := io.WriteString(conn, said); err != nil {
			t.Fatal(err)
		}
		if err := conn.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); err != nil || string(got) != "n2 "+said {
			t.Errorf("the client gets %d bytes, %v; want %d", len(got), err, len(said)+3)
		}
		conn.Close()
	}
	open := dial()
	defer open.Close()
	stop()
	if err := <-ended; err != nil {
		t.Errorf("told to stop, it ended with %v", err)
	}
	if got, err := io.ReadAll(open); err == nil && len(got) > 0 {
		t.Errorf("a client that was there at the end gets %q", got)
	}
	if told := strings.Count(log.String(), "a member cannot be reached"); told != 1 {
		t.Errorf("it is told %d times that a member is away:\n%s", told, log.String())
	}
}
