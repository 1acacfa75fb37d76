package sim

import (
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"

	"github.com/okapi-kv/okapi/internal/zk"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// bounds proves that a ZooKeeper server never holds more for a client than its limits permit, however much the client
// requests at once, and however long it does not read. It does not trust the server's own counters: it counts the
// frames that go in and come out.
type bounds struct{ world *World }

// held is what the server holds for one connection.
type held struct {
	// requests are the sizes of the frames that were taken and not answered yet; requestBytes is their sum.
	requests     []int
	requestBytes int
	// eventBytes is the size of the events that waited at the last look, without the events of the newest change. That
	// change has the given zxid, and its events newBytes.
	eventBytes, newBytes int
	zxid                 int64
}

// drawLimits draws limits that a few clients can reach.
func drawLimits(rng *rand.Rand) zk.Options {
	return zk.Options{
		MaxRequests: 1 + rng.IntN(20), MaxRequestBytes: 50 + rng.IntN(2000), MaxReplyBytes: 50 + rng.IntN(400), MaxEventBytes: 50 + rng.IntN(300),
		MaxWatchesPerConnection: 3 + rng.IntN(10),
	}
}

// limited returns whether this run has such limits.
func (c *Config) limited() bool { return c.Limits.MaxRequests > 0 }

// received checks that the server had room for a frame that it has taken.
func (b *bounds) received(l *zkConn, frame []byte) {
	h, limits := &l.held, &b.world.cfg.Limits
	if !b.world.cfg.limited() {
		return
	}
	if len(h.requests) >= limits.MaxRequests || h.requestBytes >= limits.MaxRequestBytes {
		l.client.fail("has a request taken while %d of %d bytes wait for an answer; there may be %d of %d bytes",
			len(h.requests), h.requestBytes, limits.MaxRequests, limits.MaxRequestBytes)
	}
	h.requests, h.requestBytes = append(h.requests, len(frame)), h.requestBytes+len(frame)
	if len(h.requests) == limits.MaxRequests || h.requestBytes >= limits.MaxRequestBytes {
		b.world.crossed.Coverage[requestsFull]++
	}
}

// looked begins a new look at what waits in the server. Nothing arrives meanwhile.
func (h *held) looked() { h.eventBytes, h.newBytes, h.zxid = 0, 0, 0 }

// sent checks the frames that the server had ready. The last reply may exceed the limit, with the events that must come
// before it. The events of one change may also exceed theirs.
func (b *bounds) sent(l *zkConn, frames []byte) {
	h, limits := &l.held, &b.world.cfg.Limits
	if !b.world.cfg.limited() {
		return
	}
	if before := h.release(frames); before >= limits.MaxReplyBytes {
		l.client.fail("is sent %d bytes and one more reply at once; %d bytes may wait", before, limits.MaxReplyBytes)
	}
	if h.eventBytes > limits.MaxEventBytes {
		l.client.fail("had %d bytes of events waiting and then those of another change; there may be %d", h.eventBytes, limits.MaxEventBytes)
	}
	if len(frames) >= limits.MaxReplyBytes {
		b.world.crossed.Coverage[repliesFull]++
	}
}

// release subtracts what is sent, and returns how many bytes there are up to the last reply but one.
func (h *held) release(frames []byte) (before int) {
	for at, replied := 0, 0; at < len(frames); {
		size := jute.FrameHeaderBytes + int(binary.BigEndian.Uint32(frames[at:]))
		var in jute.Reader
		var header jute.ReplyHeader
		in.Reset(frames[at+jute.FrameHeaderBytes : at+size])
		header.Decode(&in)
		at += size
		if header.Xid == jute.XidNotification {
			h.event(header.Zxid, size)
			continue
		}
		h.requestBytes -= h.requests[0]
		h.requests = h.requests[1:]
		before, replied = replied, at
	}
	return before
}

// event counts an event. An event that only reports a missed change did not wait.
func (h *held) event(zxid int64, size int) {
	if zxid < 0 {
		return
	}
	if zxid != h.zxid {
		h.eventBytes, h.newBytes, h.zxid = h.eventBytes+h.newBytes, 0, zxid
	}
	h.newBytes += size
}

// watches checks that a client does not have too many watches, and that a watch is only refused if it would be one too
// many.
func (b *bounds) watches(c *zkClient, r *zkRequest, code jute.ErrorCode) {
	limit := b.world.cfg.Limits.MaxWatchesPerConnection
	if !b.world.cfg.limited() && code != jute.CodeSystemError {
		return
	}
	paths := map[string]bool{}
	for _, list := range []map[string]bool{c.told.data, c.told.child, c.told.persistent, c.told.recursive} {
		maps.Copy(paths, list)
	}
	if code == jute.CodeSystemError {
		b.world.crossed.Coverage[watchesFull]++
		if _, sets := r.setsWatch(jute.CodeOK); !sets || paths[r.path] || len(paths) < limit {
			c.fail("is refused %+v; it watches %d nodes of %d", r, len(paths), limit)
		}
	}
	if len(paths) > limit {
		c.fail("watches %d nodes; it may watch %d", len(paths), limit)
	}
}

// ended notes why a server has closed a connection.
func (b *bounds) ended(reason error) {
	if errors.Is(reason, zk.ErrEventsWaiting) {
		b.world.crossed.Coverage[eventsFull]++
	}
}
