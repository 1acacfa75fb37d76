package foreign

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// zkRequest is a request for reading, and later its answer.
type zkRequest struct {
	op   jute.OpCode
	path string

	sent     time.Time
	answered bool
	code     jute.ErrorCode
	// body is the answer, without the names of children.
	body     []byte
	children []string
}

// append adds the body of the request to b.
func (q *zkRequest) append(b []byte) []byte {
	switch b = jute.AppendString(b, q.path); q.op {
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2:
		return jute.AppendBool(b, false) // no watch
	}
	return b
}

// take stores the answer.
func (q *zkRequest) take(a zkAnswer) error {
	q.answered, q.code, q.body = true, a.Err, a.body
	if a.Err != jute.CodeOK || q.op != jute.OpGetChildren && q.op != jute.OpGetChildren2 {
		return nil
	}
	var r jute.Reader
	r.Reset(a.body)
	q.children = r.Strings()
	q.body = bytes.Clone(a.body[len(a.body)-r.Remaining():]) // a list may be large
	return r.Err()
}

// zkExchange has some reading requests under way at a time. If the server dies, it sends them to another one.
type zkExchange struct {
	z    *zooKeeper
	conn *zkConn
	pace zkPace
	// waiting are the requests without an answer, in the order in which they were sent.
	waiting []*zkRequest
	// failures counts the connections that were lost since the last answer.
	failures int
	stop     func()
}

// exchange begins an exchange. The answers have everything that was acknowledged before, unless the request may have
// old data. The caller ends it.
func (z *zooKeeper) exchange(ctx context.Context) (*zkExchange, error) {
	x, err := z.staleExchange(ctx)
	switch {
	case err != nil:
		return nil, err
	case admin.IsStale(ctx):
	case x.conn.readOnly:
		x.end()
		return nil, admin.Refuse(http.StatusServiceUnavailable, api.CodeTimeout,
			x.conn.server.Address+" has no connection to a majority of the servers, or is a read-only copy, so its data may be old")
	default:
		x.send(&zkRequest{op: jute.OpSync, path: "/"})
	}
	return x, nil
}

// staleExchange begins an exchange whose answers may have old data.
func (z *zooKeeper) staleExchange(ctx context.Context) (*zkExchange, error) {
	c, err := z.take(ctx)
	if err != nil {
		return nil, err
	}
	return &zkExchange{z: z, conn: c, stop: c.socket.endWith(ctx)}, nil
}

// end gives the connection back. One that still has to answer is not used again.
func (x *zkExchange) end() {
	if x.conn == nil {
		return
	}
	x.stop()
	if len(x.waiting) > 0 {
		x.conn.close()
		return
	}
	x.z.release(x.conn)
}

// hasRoom reports whether n more requests may be sent now.
func (x *zkExchange) hasRoom(n int) bool {
	return len(x.waiting) == 0 || len(x.waiting)+n <= x.pace.most()
}

// send sends a request with the next receive.
func (x *zkExchange) send(q *zkRequest) {
	q.sent = time.Now()
	x.waiting = append(x.waiting, q)
	x.conn.request(q.op, q.append(nil))
}

// receive waits for an answer, and takes all that have arrived.
func (x *zkExchange) receive(ctx context.Context) error {
	began := time.Now()
	for first := true; len(x.waiting) > 0 && (first || x.conn.hasNext()); first = false {
		a, err := x.conn.next()
		if err != nil {
			return x.reconnect(ctx, err)
		}
		if a.Xid != x.conn.lastXid-int32(len(x.waiting))+1 {
			return fmt.Errorf("%s answers a request that it did not get", x.conn.server.Address)
		}
		q := x.waiting[0]
		x.waiting, x.failures = x.waiting[1:], 0
		if q.sent.Before(began) { // What the caller has done since is not the time of the server.
			q.sent = began
		}
		x.pace.answered(q.sent, time.Now())
		if err := q.take(a); err != nil {
			return fmt.Errorf("read the answer for %s: %w", q.path, err)
		}
	}
	return nil
}

// reconnect sends the waiting requests to another server, after an error.
func (x *zkExchange) reconnect(ctx context.Context, why error) error {
	x.stop()
	x.z.drop(x.conn)
	address := x.conn.server.Address
	x.conn = nil
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if x.failures++; x.failures > len(x.z.Servers) {
		return fmt.Errorf("%s has closed the connection: %w", address, why)
	}
	c, err := x.z.take(ctx)
	if err != nil {
		return errors.Join(fmt.Errorf("%s has closed the connection", address), err)
	}
	x.conn, x.stop = c, c.socket.endWith(ctx)
	again := x.waiting
	x.waiting = nil
	for _, q := range again {
		x.send(q)
	}
	return nil
}

// all sends requests and waits for all answers.
func (x *zkExchange) all(ctx context.Context, requests ...*zkRequest) error {
	for len(requests) > 0 || len(x.waiting) > 0 {
		for len(requests) > 0 && x.hasRoom(1) {
			x.send(requests[0])
			requests = requests[1:]
		}
		if err := x.receive(ctx); err != nil {
			return err
		}
	}
	return nil
}
