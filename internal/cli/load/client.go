package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/parallel"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// client is one connection with its callers.
type client struct {
	run   *run
	tally *tally
	at    int // index in the list of clients; it decides which target the client uses

	mu      sync.Mutex
	link    *link
	callers []caller
	free    []int           // idle callers, if there is a rate
	queue   []time.Duration // for each request that waits for a caller: when it was due
	pending int
	now     time.Duration // time since the load began
}

// caller is a caller that uses a connection. It makes one request at a time.
type caller struct {
	request  Request
	due      time.Duration
	waits    bool
	answered bool
	err      error // what is wrong with the answer
}

// runOpen opens the connections.
func (r *run) runOpen(ctx context.Context) ([]*client, error) {
	clients := make([]*client, min(r.Connections, r.Callers))
	errs := make([]error, len(clients))
	const atOnce = 100
	parallel.Run(min(atOnce, len(clients)), func(from int) {
		for i := from; i < len(clients) && errs[from] == nil; i += atOnce {
			places := r.Callers / len(clients)
			if i < r.Callers%len(clients) {
				places++
			}
			clients[i] = &client{run: r, tally: &r.tallies[i%tallies], at: i, callers: make([]caller, places)}
			errs[from] = clients[i].open(ctx)
		}
	})
	for _, err := range errs {
		if err != nil {
			return clients, err
		}
	}
	return clients, nil
}

// open connects to the client's target.
func (c *client) open(ctx context.Context) error {
	var first Request
	c.run.Make(0, &first)
	l, err := c.run.Targets[c.at%len(c.run.Targets)].dial(ctx, first.Kind.ZooKeeper(), len(c.callers))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.link = l
	return err
}

// close closes the connection, if there is one.
func (c *client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.link != nil {
		c.link.close()
	}
}

// disconnect ends the conversation with the server. It is for clients that have no more requests.
func (c *client) disconnect() {
	if c != nil && c.link != nil {
		c.link.disconnect()
	}
}

// runClients runs all clients. If there is a rate, it gives them requests when these are due.
func (r *run) runClients(ctx context.Context, clients []*client) {
	defer context.AfterFunc(ctx, func() {
		for _, c := range clients {
			c.close()
		}
	})()
	parallel.Run(len(clients)+1, func(i int) {
		switch {
		case i < len(clients):
			clients[i].work(ctx)
		case r.Rate > 0:
			r.pace(ctx, func(n int64, due time.Duration) { clients[n%int64(len(clients))].submit(due) })
			r.over.Store(true)
			for _, c := range clients {
				c.wake()
			}
		}
	})
}

// work makes requests until there are no more. If the connection breaks, it continues with the next server.
func (c *client) work(ctx context.Context) {
	for ctx.Err() == nil {
		err := c.exchange()
		if err == nil || ctx.Err() != nil { // breaking the connection ourselves is not an error
			return
		}
		c.drop(err)
		if !c.reconnect(ctx) {
			return
		}
	}
}

// reconnect connects to the next server that accepts. It returns false if there are no more requests to make, or if
// none accepts in time.
func (c *client) reconnect(ctx context.Context) bool {
	const pause = 20 * time.Millisecond
	for gone := time.Now(); time.Since(gone) < answerTimeout && time.Since(c.run.began) < c.run.ends; {
		if !wait.Sleep(ctx, pause) {
			return false
		}
		c.at++
		if c.open(ctx) == nil {
			return true
		}
	}
	return false
}

// drop counts the requests that were pending when the connection broke as failed.
func (c *client) drop(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.link.close()
	c.link = nil
	c.tally.mu.Lock()
	defer c.tally.mu.Unlock()
	c.free = c.free[:0]
	for i := range c.callers {
		if c.callers[i].waits {
			c.callers[i].waits = false
			c.tally.fail(fmt.Errorf("the connection broke: %w", err))
		}
	}
	c.pending = 0
}

// exchange makes requests on the connection until there are no more.
func (c *client) exchange() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = time.Since(c.run.began)
	for i := range c.callers {
		c.begin(i)
	}
	extended, l := time.Duration(0), c.link
	for {
		if err := l.flush(l); err != nil {
			return err
		}
		if c.pending == 0 && (c.run.Rate == 0 || c.run.over.Load() && (len(c.queue) == 0 || c.now >= c.run.ends)) {
			c.tally.miss(len(c.queue))
			return nil
		}
		if extended == 0 || c.now-extended > idleInterval/2 {
			extended = c.now
			_ = l.socket.SetWriteDeadline(time.Now().Add(answerTimeout)) // what follows returns the error
			_ = l.socket.SetReadDeadline(time.Now().Add(idleInterval))
		}
		c.mu.Unlock()
		err := l.in.fill(l.socket)
		c.mu.Lock()
		c.now = time.Since(c.run.began)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			extended = 0
			l.idle()
			err = c.overdue()
		}
		if err == nil {
			c.tally.mu.Lock()
			err = l.take(&l.in, c)
			c.tally.mu.Unlock()
		}
		if err != nil {
			return err
		}
	}
}

// overdue returns an error if an answer takes too long.
func (c *client) overdue() error {
	for i := range c.callers {
		if one := &c.callers[i]; one.waits && c.now-one.due > answerTimeout {
			return fmt.Errorf("no answer within %v", answerTimeout)
		}
	}
	return nil
}

// begin lets a caller make the next request, if there is one.
func (c *client) begin(place int) {
	due := c.now
	if c.run.Rate > 0 {
		if len(c.queue) == 0 || c.now >= c.run.ends {
			c.free = append(c.free, place)
			return
		}
		due, c.queue = c.queue[0], c.queue[1:]
	}
	n, more := c.run.draw(due)
	if !more {
		return
	}
	one := &c.callers[place]
	one.due, one.waits, one.answered, one.err = due, true, false, nil
	c.run.Make(n, &one.request)
	c.pending++
	c.link.request(place, &one.request)
}

// submit adds a request that is due. An idle caller makes it at once.
func (c *client) submit(due time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, due)
	if c.link == nil || len(c.free) == 0 {
		return
	}
	place := c.free[len(c.free)-1]
	c.free = c.free[:len(c.free)-1]
	c.begin(place)
	_ = c.link.flush(c.link) // the reader notices a broken connection too
}

// wake interrupts the wait for answers, so that the client checks whether it has finished.
func (c *client) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.link != nil {
		_ = c.link.socket.SetReadDeadline(time.Now()) // without a connection there is nothing to wake
	}
}

// errEmpty says that a call has ended without a message.
var errEmpty = errors.New("the answer is empty")

// message implements answerHandler.
func (c *client) message(place int, body []byte) {
	if place >= 0 {
		one := &c.callers[place]
		one.answered, one.err = true, c.link.check(&one.request, body)
	}
}

// end implements answerHandler.
func (c *client) end(place int, err error) {
	one := &c.callers[place]
	if !one.waits {
		return
	}
	if err == nil && !one.answered {
		err = errEmpty
	}
	if err == nil {
		err = one.err
	}
	one.waits = false
	c.pending--
	c.tally.note(c.run, one.request.Part, one.due, c.now, err)
	c.begin(place)
}
