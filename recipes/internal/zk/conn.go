package zk

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// errDisconnected is the result of a request whose connection has ended before the reply.
var errDisconnected = errors.New("the connection has ended")

// conn is one connection of a session. Its watches end with it: their waiters wake up, and read again.
type conn struct {
	config    *store.Config
	socket    net.Conn
	session   *session
	sessionID int64
	timeout   time.Duration // of the session, as the server has granted it
	// ctx ends with the connection. Its cause is the reason.
	ctx context.Context
	end context.CancelCauseFunc
	// wake tells the writer that out has requests.
	wake chan struct{}

	mu  sync.Mutex
	xid int32
	// out has the requests that are not written yet, and pending those without a reply, oldest first. Callers wait for
	// their replies, which bounds both.
	out     record
	pending []*call
	// watches has a channel for each path with a one-time watch. The next event at the path closes it.
	watches map[string]chan struct{}
	// subscriptions has the receivers of the events below each path with a persistent watch.
	subscriptions map[string][]*subscription
}

// call is one request. done is closed when code and reply are set.
type call struct {
	op, xid int32
	sent    time.Time
	done    chan struct{}
	code    code
	reply   *reader
}

func newConn(config *store.Config, socket net.Conn, s *session, timeout time.Duration) *conn {
	c := &conn{
		config: config, socket: socket, session: s, sessionID: s.id, timeout: timeout, wake: make(chan struct{}, 1),
		watches: map[string]chan struct{}{}, subscriptions: map[string][]*subscription{},
	}
	c.ctx, c.end = context.WithCancelCause(context.Background())
	return c
}

// run reads and writes until the connection fails or ctx ends. It returns the reason.
func (c *conn) run(ctx context.Context) error {
	var loops sync.WaitGroup
	loops.Go(func() { c.end(c.read()) })
	loops.Go(func() { c.end(c.write()) })
	select {
	case <-ctx.Done():
		c.end(ctx.Err())
	case <-c.ctx.Done():
	}
	_ = c.socket.Close() // It only ends the loops.
	loops.Wait()
	return context.Cause(c.ctx)
}

// call sends a request and waits for its reply. The error is a code, errDisconnected, or that of ctx.
func (c *conn) call(ctx context.Context, op int32, body record) (*reader, error) {
	return c.await(ctx, c.send(op, body))
}

// send queues a request.
func (c *conn) send(op int32, body record) *call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sendLocked(op, body)
}

func (c *conn) sendLocked(op int32, body record) *call {
	next := &call{op: op, sent: time.Now(), done: make(chan struct{})}
	switch op {
	case opPing:
		next.xid = xidPing
	case opAuth:
		next.xid = xidAuth
	default:
		c.xid = max(c.xid+1, 1)
		next.xid = c.xid
	}
	c.out = append(c.out.int32(int32(8+len(body))).int32(next.xid).int32(op), body...)
	c.pending = append(c.pending, next)
	store.Signal(c.wake)
	return next
}

// await waits for the reply to a request.
func (c *conn) await(ctx context.Context, request *call) (*reader, error) {
	select {
	case <-request.done:
	case <-c.ctx.Done():
	case <-ctx.Done():
	}
	select {
	case <-request.done:
	default:
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, errDisconnected
	}
	if request.code != 0 {
		return request.reply, request.code
	}
	return request.reply, nil
}

// write writes the queued requests. It sends a ping when there were none for a quarter of the timeout.
func (c *conn) write() error {
	idle := time.NewTimer(c.timeout / 4)
	defer idle.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return nil
		case <-idle.C:
			c.send(opPing, nil)
			continue
		case <-c.wake:
		}
		c.mu.Lock()
		out := c.out
		c.out = nil
		c.mu.Unlock()
		if _, err := c.socket.Write(out); err != nil {
			return err
		}
		idle.Reset(c.timeout / 4)
	}
}

// read hands out replies and events. It gives up on a server that is silent for half of the timeout. The other half is
// left for finding another server.
func (c *conn) read() error {
	in := bufio.NewReader(c.socket)
	for {
		if err := c.socket.SetReadDeadline(time.Now().Add(c.timeout / 2)); err != nil {
			return err
		}
		r, err := readFrame(in)
		if err != nil {
			return err
		}
		xid, _, result := r.int32(), r.int64(), code(r.int32())
		switch {
		case r.err != nil:
			return r.err
		case result.endsConnection():
			return result
		case xid == xidEvent:
			r.take(8) // type, state
			c.fire(r.text())
		default:
			if err := c.answer(xid, result, r); err != nil {
				return err
			}
		}
	}
}

// answer completes the oldest request.
func (c *conn) answer(xid int32, result code, reply *reader) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) == 0 || c.pending[0].xid != xid {
		return fmt.Errorf("the server answers request %d out of order", xid)
	}
	request := c.pending[0]
	c.pending[0], c.pending = nil, c.pending[1:]
	c.session.validity.answered(request.sent)
	if request.op == opMulti && len(reply.rest) > 0 {
		c.session.validity.committed(request.sent)
	}
	request.code, request.reply = result, reply
	close(request.done)
	return nil
}

// watch returns a channel that the next event at a path closes. Call it before the request that sets the watch.
func (c *conn) watch(at string) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watches[at] == nil {
		c.watches[at] = make(chan struct{})
	}
	return c.watches[at]
}

// fire wakes those that wait for an event at a path.
func (c *conn) fire(at string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fireLocked(at)
	for _, s := range c.subscriptions[path.Dir(at)] {
		s.changed[path.Base(at)] = true
		store.Signal(s.wake)
	}
}

func (c *conn) fireLocked(at string) {
	if watch := c.watches[at]; watch != nil {
		close(watch)
		delete(c.watches, at)
	}
}
