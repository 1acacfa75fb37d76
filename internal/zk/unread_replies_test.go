package zk

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestUnreadRepliesAreBounded: clients that ask for much and read nothing take a limited amount of memory in total, and
// others are served beside them. A client that reads gets a large reply as soon as the others have lost their
// connections.
func TestUnreadRepliesAreBounded(t *testing.T) {
	const clients, valueBytes, reads, timeout = 30, 1 << 20, 8, 10 * time.Second
	all := budget.New(budget.Options{MemoryBytes: budget.MemoryBytesMin})
	inside(t, Options{Budget: all, MaxConnectionsPerIP: -1}, func(d *testServer) {
		d.make("/big", strings.Repeat("x", valueBytes))
		d.make("/small", "x")
		beside := d.dial()
		beside.login(&jute.ConnectRequest{TimeoutMS: int32(4 * timeout / time.Millisecond), Password: make([]byte, 16)})
		for range clients {
			c := d.dialMute()
			c.sendFrame((&jute.ConnectRequest{TimeoutMS: int32(timeout / time.Millisecond)}).Append(nil))
			if _, err := readFrame(c.socket); err != nil {
				t.Fatal(err)
			}
			c.send(jute.OpMultiRead, readsOf("/big", reads))
		}
		synctest.Wait()
		if used := all.Memory.Used(); used < reads*valueBytes || used > budget.MemoryBytesMin+(reads+1)*valueBytes {
			t.Errorf("%d MiB are used for clients that read nothing", used>>20)
		}
		start := time.Now()
		beside.want(0, jute.OpGetData, get("/small"))
		if took := time.Since(start); took != 0 {
			t.Errorf("a small reply beside them takes %v", took)
		}
		if r := beside.want(0, jute.OpMultiRead, readsOf("/big", 2*reads)); len(r.body) < 2*reads*valueBytes {
			t.Errorf("a large reply of %d bytes took %v", len(r.body), time.Since(start))
		}
		time.Sleep(clients * timeout) // of the bubble
		if used := all.Memory.Used(); used != 0 {
			t.Errorf("%d bytes are used when the others have gone", used)
		}
	})
}

// TestConnectionsWaitForMemory: a connection for which there is no memory is woken when some was given back since it
// looked, and not before.
func TestConnectionsWaitForMemory(t *testing.T) {
	var q memoryQueue
	first, second := new(socketConn), new(socketConn)
	q.add(first, 1)
	q.add(second, 2)
	q.add(first, 2) // which is there already
	for _, step := range []struct {
		returns uint64
		want    []connIO
	}{{2, []connIO{first}}, {2, nil}, {3, []connIO{second}}, {4, nil}} {
		if got := q.next(step.returns); !slices.Equal(got, step.want) {
			t.Errorf("when memory was given back %d times, %d connections are woken, want %d", step.returns, len(got), len(step.want))
		}
	}
}

// TestFewConnectionsWakeAtATime: of many connections that wait for memory, a few try again, in the order in which they
// came.
func TestFewConnectionsWakeAtATime(t *testing.T) {
	var q memoryQueue
	var all []connIO
	for range 2*memoryWakes + 1 {
		all = append(all, new(socketConn))
		q.add(all[len(all)-1], 1)
	}
	for from := 0; from < len(all); from += memoryWakes {
		if got, want := q.next(2), all[from:min(from+memoryWakes, len(all))]; !slices.Equal(got, want) {
			t.Errorf("%d connections are woken, want %d from %d on", len(got), len(want), from)
		}
	}
	if len(q.waiting)+len(q.queued) > 0 {
		t.Errorf("%d connections wait when all were woken", len(q.waiting))
	}
}

// wakeCounter is a connection that counts how often it is woken.
type wakeCounter struct {
	connIO
	wakes atomic.Int32
}

func (w *wakeCounter) wake() { w.wakes.Add(1) }

// TestMemoryTimerStandsStill: the timer of runMemory runs only while a connection waits for memory.
func TestMemoryTimerStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := clock.NewManual(time.Now())
		s := &services{clock: now, memory: budget.New(budget.Options{}).Memory, memories: memoryQueue{added: make(chan struct{}, 1)}}
		go s.runMemory(t.Context())
		var conn wakeCounter
		for i, step := range []struct {
			do            func()
			timers, wakes int
		}{
			{func() {}, 0, 0},
			{func() { s.memories.add(&conn, s.memory.Releases()+1) }, 1, 0},
			{func() { now.Advance(memoryInterval) }, 0, 1},
			{func() { s.memories.add(&conn, s.memory.Releases()) }, 1, 1},
			{func() { now.Advance(memoryInterval) }, 1, 1}, // no memory was given back
		} {
			step.do()
			if synctest.Wait(); now.Waiting() != step.timers || int(conn.wakes.Load()) != step.wakes {
				t.Errorf("step %d: %d timers run after %d wake-ups, want %d and %d", i, now.Waiting(), conn.wakes.Load(), step.timers, step.wakes)
			}
		}
	})
}
