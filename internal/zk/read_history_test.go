package zk

import (
	"bytes"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestReadsBetweenWrites: a read sees the state that the write before it left. This holds however much other clients
// have written since, and however little history the settings keep.
func TestReadsBetweenWrites(t *testing.T) {
	c, step := plainConn(t)
	r := c.srv.replica.(*replica)
	request := func(op jute.OpCode, m body) {
		c.receive(m.Append((&jute.RequestHeader{Xid: 1, Op: op}).Append(nil)), 0)
	}
	others := func() {
		for range 10 {
			r.do(command.Caller{}, &command.SetData{Path: "/n", Data: []byte("of others"), Version: -1})
		}
	}
	request(jute.OpCreate, create("/n", "first"))
	step()
	others()
	c.out.buf = nil
	request(jute.OpGetData, get("/n"))
	request(jute.OpSetData, set("/n", "second"))
	request(jute.OpGetData, get("/n"))
	request(jute.OpSetData, set("/n", "third"))
	batch := r.submitted
	r.submitted, r.taken = nil, 0
	for i := range batch {
		others()
		r.carryOut(batch[i : i+1])
		others()
	}
	c.advance(0)
	if c.phase != phaseServing || bytes.Count(c.out.buf, []byte("of others")) != 1 || bytes.Count(c.out.buf, []byte("second")) != 1 {
		t.Errorf("the replies are %q, %v; want one read of what others wrote before, and one of the second write", c.out.buf, c.reason)
	}
	step()
	others()
	if c.epoch != nil || r.pinned.Load() < r.last.Seq-2 {
		t.Errorf("the past is kept from %d on, up to %d, though nobody needs it", r.pinned.Load(), r.last.Seq)
	}
}

// TestHistoryOfASlowClient: a client that does not read its answers keeps history only for a while.
func TestHistoryOfASlowClient(t *testing.T) {
	r, now := newReplica(), clock.NewManual(time.Unix(1, 0))
	p := newReadHistory(r, now)
	p.advance(1)
	slow := p.enter(nil)
	for seq := uint64(2); seq < 9; seq++ {
		p.advance(seq)
	}
	if kept := r.pinned.Load(); kept != 1 {
		t.Errorf("the past is kept from %d on, want 1", kept)
	}
	now.Advance(epochTimeMax)
	p.advance(9)
	p.advance(10)
	if kept := r.pinned.Load(); kept != 9 {
		t.Errorf("the past is kept from %d on, want 9", kept)
	}
	slow.leave()
}
