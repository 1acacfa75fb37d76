package zk

import (
	"encoding/binary"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestCrowdOverTCP: each of many clients that watch a node gets each event once and in order. This includes a client
// that reads nothing while the others do: its socket is full in the middle of an event.
func TestCrowdOverTCP(t *testing.T) {
	effort.Slow(t)
	const events = 800
	path := "/" + strings.Repeat("long", 500)
	writer, crowd := gather(t, path)
	next := func(c *net.TCPConn, after int64) int64 {
		t.Helper()
		frame, err := readFrame(c)
		if err != nil {
			t.Fatal(err)
		}
		xid, zxid := int32(binary.BigEndian.Uint32(frame)), int64(binary.BigEndian.Uint64(frame[4:]))
		if xid != jute.XidNotification || after != 0 && zxid != after+1 || !strings.Contains(string(frame), path) {
			t.Fatalf("event of %d bytes with xid %d and zxid %d, after %d", len(frame), xid, zxid, after)
		}
		return zxid
	}
	mute, last := crowd[0], int64(0)
	for range events {
		ask(t, writer, requestFrame(2, jute.OpSetData, set(path, "")))
		for _, c := range crowd[1:] {
			last = max(next(c, 0), last)
		}
	}
	zxid := int64(0)
	for range events {
		zxid = next(mute, zxid)
	}
	if zxid != last {
		t.Errorf("the last event is of %d, want %d", zxid, last)
	}
	if answer := ask(t, mute, requestFrame(3, jute.OpExists, get("/"))); answer[3] != 3 {
		t.Errorf("answer %x behind the events", answer)
	}
}

// TestAskingCrowd: many clients read a node all the time. Each gets the event for a change before the first reply that
// shows it, whichever goroutine writes to its socket.
func TestAskingCrowd(t *testing.T) {
	effort.Slow(t)
	const changes = 300
	writer, crowd := gather(t, "/n")
	var asking sync.WaitGroup
	for _, c := range crowd {
		asking.Go(func() {
			for events, shown := uint32(0), uint32(0); shown < changes; {
				if _, err := c.Write(slices.Repeat(requestFrame(2, jute.OpExists, get("/n")), 3)); err != nil {
					t.Error(err)
					return
				}
				for answers := 0; answers < 3; {
					frame, err := readFrame(c)
					if err != nil {
						t.Error(err)
						return
					}
					if int32(binary.BigEndian.Uint32(frame)) == jute.XidNotification {
						events++
						continue
					}
					answers++
					if shown = binary.BigEndian.Uint32(frame[16+4*8:]); shown != events {
						t.Errorf("an answer shows version %d after %d events", shown, events)
						return
					}
				}
			}
		})
	}
	for range changes {
		ask(t, writer, requestFrame(2, jute.OpSetData, set("/n", "")))
	}
	asking.Wait()
}

// gather starts a server, connects a client that has made a node, and many others with a persistent watch on it.
func gather(t *testing.T, path string) (writer *net.TCPConn, crowd []*net.TCPConn) {
	t.Helper()
	dial := listen(t, Options{MaxConnectionsPerIP: -1})
	login := func() *net.TCPConn {
		c := dial()
		ask(t, c, jute.EndFrame((&jute.ConnectRequest{TimeoutMS: 40_000}).Append(jute.BeginFrame(nil)), 0))
		return c
	}
	writer = login()
	ask(t, writer, requestFrame(1, jute.OpCreate, create(path, "")))
	for range wakeStep + 1 {
		c := login()
		ask(t, c, requestFrame(1, jute.OpAddWatch, &jute.WatchRequest{Path: path}))
		crowd = append(crowd, c)
	}
	return writer, crowd
}

// ask returns the next frame behind a request.
func ask(t *testing.T, c *net.TCPConn, frame []byte) []byte {
	t.Helper()
	if _, err := c.Write(frame); err != nil {
		t.Fatal(err)
	}
	answer, err := readFrame(c)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}
