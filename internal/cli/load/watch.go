package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/okapi-kv/okapi/internal/support/parallel"
)

// watchLoad is a set of watches on one key or znode, with a client that writes to it. The client writes again when all
// watches have received the event.
type watchLoad struct {
	plan    *Plan
	watches int
	tallies [tallies]tally
	began   time.Time
	// since is when the last write began. left is how many watches have not received it yet. allNotified receives a
	// value when all of them have.
	since, left atomic.Int64
	allNotified chan struct{}
	fail        context.CancelCauseFunc
}

// watcher is a connection with some of the watches.
type watcher struct {
	watchLoad   *watchLoad
	tally       *tally
	link        *link
	unconfirmed int   // watches that the server has not confirmed yet
	events      int   // events since the last call of note
	err         error // what is wrong with the received data
}

// RunWatches measures how long it takes until all watches of a key receive a write, and how many events there are in a
// second. The watched key must exist; see Fill. Result.Made is the number of writes. A ZooKeeper session has one watch;
// a connection of etcd's API has many.
func (p *Plan) RunWatches(ctx context.Context, watches int) (r *Result, err error) {
	p.prepare()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	f := &watchLoad{plan: p, watches: watches, allNotified: make(chan struct{}, 1), fail: fail}
	connections := min(p.Connections, watches)
	if p.zooKeeper() {
		connections = watches
	}
	for i := range f.tallies {
		f.tallies[i].times = make([]Histogram, 1)
	}
	all := make([]watcher, connections)
	const atOnce = 100
	slots, stop, opened := make(chan struct{}, atOnce), make(chan struct{}), sync.WaitGroup{}
	opened.Add(connections)
	parallel.Run(connections+1, func(i int) {
		if i < connections {
			all[i] = watcher{watchLoad: f, tally: &f.tallies[i%tallies], unconfirmed: (watches + i) / connections}
			slots <- struct{}{}
			err := all[i].open(ctx, i)
			<-slots
			opened.Done()
			if err != nil {
				fail(err)
				return
			}
			all[i].listen(stop) // at once: others are still opening, and this session could expire
			return
		}
		opened.Wait()
		r, err = f.run(ctx)
		close(stop)
		for i := range all {
			if all[i].link != nil {
				_ = all[i].link.socket.SetReadDeadline(time.Now()) // this wakes its listener
			}
		}
	})
	for i := range all {
		if all[i].link != nil {
			all[i].link.disconnect()
		}
	}
	return r, err
}

// open connects and sets the watches.
func (w *watcher) open(ctx context.Context, at int) error {
	p := w.watchLoad.plan
	l, err := p.Targets[at%len(p.Targets)].dial(ctx, p.zooKeeper(), 1)
	if err != nil {
		return err
	}
	w.link = l
	defer context.AfterFunc(ctx, l.close)()
	r := Request{Kind: Watch, Key: p.addKey(nil, 0)}
	if p.zooKeeper() {
		r = Request{Kind: AddWatch, Key: p.addNode(nil, 0)}
	}
	for range w.unconfirmed {
		l.request(0, &r)
	}
	err = l.flush(l)
	for err == nil && w.unconfirmed > 0 {
		if err = l.in.fill(l.socket); err == nil {
			err = errors.Join(l.take(&l.in, w), l.flush(l), w.err)
		}
	}
	return err
}

// run writes until the limits of the plan are reached.
func (f *watchLoad) run(ctx context.Context) (*Result, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	p := f.plan
	writer, err := p.Targets[0].dial(ctx, p.zooKeeper(), 1)
	if err != nil {
		return nil, err
	}
	defer writer.disconnect()
	made, ends := int64(0), time.Duration(0)
	f.began = time.Now()
	p.measure(func() {
		made, err = f.write(ctx, writer)
		ends = time.Since(f.began)
	})
	sum := &Result{Times: make([]Histogram, 1), Elapsed: ends - p.WarmUp, Made: made}
	for i := range f.tallies {
		t := &f.tallies[i]
		t.mu.Lock()
		sum.Times[0].Merge(&t.times[0])
		t.mu.Unlock()
	}
	return sum, err
}

// write writes the key again and again.
func (f *watchLoad) write(ctx context.Context, writer *link) (made int64, err error) {
	defer context.AfterFunc(ctx, writer.close)()
	p := f.plan
	var r Request
	p.Mix[0].make(&p.Data, 0, &r)
	late := time.NewTimer(answerTimeout)
	defer late.Stop()
	for ; ; made++ {
		now := time.Since(f.began)
		if p.Requests > 0 && made == p.Requests || p.Time > 0 && now >= p.WarmUp+p.Time {
			return made, nil
		}
		if p.Progress != nil {
			p.Progress(made*int64(f.watches), now)
		}
		f.left.Store(int64(f.watches))
		f.since.Store(int64(now))
		late.Reset(answerTimeout)
		if _, err := writer.ask(writer, &r); err != nil && ctx.Err() == nil {
			return made, err
		}
		select {
		case <-f.allNotified:
		case <-ctx.Done():
			return made, context.Cause(ctx)
		case <-late.C:
			return made, fmt.Errorf("%d of %d watches were not told of a write within %v", f.left.Load(), f.watches, answerTimeout)
		}
	}
}

// listen receives events until the connection is closed. It sends pings even if events arrive all the time, because the
// server hears nothing else from this client.
func (w *watcher) listen(stop <-chan struct{}) {
	l, pinged := w.link, true
	for {
		if pinged {
			pinged = false
			_ = l.socket.SetReadDeadline(time.Now().Add(sessionTimeout / 3)) // what follows returns the error
		}
		select {
		case <-stop:
			return
		default:
		}
		err := l.in.fill(l.socket)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			pinged = true
			l.idle()
			err = nil
		}
		if err == nil {
			err = errors.Join(l.take(&l.in, w), l.flush(l), w.err)
		}
		if err != nil {
			w.watchLoad.fail(fmt.Errorf("the connection of a watch broke: %w", err))
			return
		}
		if w.events > 0 {
			w.note()
		}
	}
}

// note counts the events that have arrived.
func (w *watcher) note() {
	f, since := w.watchLoad, time.Duration(w.watchLoad.since.Load())
	took := time.Since(f.began) - since
	if since >= f.plan.WarmUp {
		w.tally.mu.Lock()
		for range w.events {
			w.tally.times[0].Add(took)
		}
		w.tally.mu.Unlock()
	}
	if f.left.Add(-int64(w.events)) == 0 {
		f.allNotified <- struct{}{}
	}
	w.events = 0
}

// message implements answerHandler.
func (w *watcher) message(place int, body []byte) {
	switch {
	case place < 0:
		w.events++
	case w.watchLoad.plan.zooKeeper():
		w.unconfirmed--
		w.err = errors.Join(w.err, w.link.check(&Request{Kind: AddWatch, Key: w.watchLoad.plan.addNode(nil, 0)}, body))
	default:
		err := fields(body, func(field protowire.Number, b []byte, n uint64) {
			const created, canceled, events = 3, 4, 11
			switch {
			case field == created && n != 0:
				w.unconfirmed--
			case field == canceled && n != 0:
				w.err = errors.New("the server has ended a watch")
			case field == events:
				w.events++
			}
		})
		w.err = errors.Join(w.err, err)
	}
}

// end implements answerHandler.
func (w *watcher) end(_ int, err error) { w.err = errors.Join(w.err, err) }
