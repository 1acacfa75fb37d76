package transport

import (
	"bufio"
	"cmp"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
)

const (
	// pingInterval is the time between pings.
	pingInterval = time.Second
	// linkTimeout is the time without any progress, after which a link is dead.
	linkTimeout = 5 * time.Second
)

// link sends frames to one member, over two connections: one for small urgent frames, and one for large ones. So a
// heartbeat never waits behind a large frame, neither in a queue of this process nor in a buffer of a system or router
// on the way.
//
// Both connections begin and end together. A member that uses version 1 of the protocol takes one connection for all
// frames.
type link struct {
	t     *Transport
	peer  *peer
	bulk  *outbound
	quick *outbound // nil for a member that takes only one connection
	// frameBytesMax is the size of the largest frame that the other side accepts.
	frameBytesMax int
	// end ends the link. The reason of the first call counts.
	end context.CancelCauseFunc
}

// dial opens the connections of the link.
func (l *link) dial(ctx context.Context) (err error) {
	if l.bulk, err = l.t.dial(ctx, l.peer, linkFrames); err != nil {
		return err
	}
	if l.bulk.version == 1 {
		l.frameBytesMax = FrameBytesMaxV1
		return nil
	}
	l.frameBytesMax = FrameBytesMax
	if l.quick, err = l.t.dial(ctx, l.peer, linkQuick); err != nil {
		l.bulk.release()
	}
	return err
}

// leave ends the link if its address is not one of these.
func (l *link) leave(addresses []string) {
	for _, conn := range []*outbound{l.bulk, l.quick} {
		if conn != nil && !slices.Contains(addresses, conn.address) {
			l.end(errAddressGone)
		}
	}
}

// runLink dials p, and sends frames until the link fails or ctx is done. lived is 0 if no link was made.
func (t *Transport) runLink(ctx context.Context, p *peer) (lived time.Duration, err error) {
	linkCtx, end := context.WithCancelCause(ctx)
	defer end(nil)
	l := &link{t: t, peer: p, end: end}
	if err := l.dial(linkCtx); err != nil {
		return 0, err
	}
	p.up(l)
	t.noteMove(p)
	t.lines.reset(p.subject())
	t.lines.reset(p.subject() + refusedSuffix)
	level := slog.LevelDebug
	if p.reportedDown {
		p.reportedDown, level = false, slog.LevelInfo
	}
	name := cmp.Or(t.options.NameOf(p.id), strings.Join(p.status().Addresses, ","), l.bulk.address) // p may have been removed.
	t.log.Log(ctx, level, "connected to a member", slog.String("member", name), slog.String("address", l.bulk.RemoteAddr().String()))
	quickEnded := make(chan struct{})
	if l.quick == nil {
		close(quickEnded)
	} else {
		t.runGo(linkCtx, "transport.quick", func(ctx context.Context) {
			defer close(quickEnded)
			l.run(ctx, l.quick, p.quick)
		})
	}
	l.run(linkCtx, l.bulk, p.bulk)
	<-quickEnded
	lived = p.down()
	if ctx.Err() == nil {
		p.linksLost.Add(1)
	}
	// Frames that were still in the sockets may be lost.
	t.reports.dropped(p.id)
	return lived, wrap("use link", context.Cause(linkCtx))
}

// run sends the frames of q over one of the connections, until the link ends.
func (l *link) run(ctx context.Context, conn *outbound, q *queue) {
	timed := &timedConn{Conn: conn.Conn, idle: l.t.options.LinkTimeout, writesProveLife: true}
	pongs := &pongReader{conn: timed, peer: l.peer, ended: make(chan struct{})}
	l.t.runGo(ctx, "transport.pongs", func(context.Context) {
		l.end(pongs.run())
	})
	l.end((&linkWriter{conn: timed, direct: ports.DirectTo(conn.Conn), peer: l.peer, queue: q, pongs: pongs, pingInterval: l.t.options.PingInterval}).run(ctx))
	conn.release()
	<-pongs.ended
}

// pongReader reads the answers to pings. Nothing else comes in this direction.
type pongReader struct {
	conn net.Conn
	peer *peer
	// pingedNS is the time at which the oldest unanswered ping was written, in Unix nanoseconds. It is 0 if all are
	// answered.
	pingedNS atomic.Int64
	ended    chan struct{}
}

// run reads until the link fails, and returns the reason.
func (r *pongReader) run() error {
	defer close(r.ended)
	in := bufio.NewReaderSize(r.conn, 512)
	for {
		if _, err := readFrame(in, 0); err != nil {
			return err
		}
		if at := r.pingedNS.Swap(0); at != 0 {
			trip := max(time.Now().UnixNano()-at, 1)
			r.peer.roundTripNS.Store(trip)
			r.peer.roundTrips.Observe(time.Duration(trip).Seconds())
		}
	}
}

// linkWriter writes a queue of a peer to one connection. Frames that have gathered go out in one write.
type linkWriter struct {
	conn         net.Conn
	direct       *ports.Direct // to conn; nil if it cannot be written directly
	peer         *peer
	queue        *queue
	pongs        *pongReader
	pingInterval time.Duration
}

// run writes until there is an error, or until ctx is done; then it returns nil.
func (w *linkWriter) run(ctx context.Context) error {
	out := bufio.NewWriterSize(w.conn, chunkBytes)
	ping := time.NewTicker(w.pingInterval)
	defer ping.Stop()
	var spare [][]byte
	for pings := false; ; {
		batch := w.peer.take(w.queue, spare)
		if err := w.writeBatch(out, batch); err != nil {
			return err
		}
		spare = batch
		select {
		case <-ping.C:
			pings = true
		default:
		}
		if pings {
			if err := w.ping(out); err != nil {
				return err
			}
			pings = false
		}
		if len(batch) > 0 {
			continue // More frames may have gathered. The buffer is written when it is full.
		}
		if err := out.Flush(); err != nil {
			return err
		}
		if !w.peer.setIdle(w.queue, w.direct) {
			continue
		}
		select {
		case <-w.queue.wake:
		case <-ping.C:
			pings = true
		case <-ctx.Done():
			return nil
		}
	}
}

// writeBatch writes the rest of an earlier frame, and then the frames of batch. After an error, it counts the remaining
// ones as dropped. It releases all of them.
func (w *linkWriter) writeBatch(out *bufio.Writer, batch [][]byte) error {
	_, failed := out.Write(w.queue.rest)
	w.queue.rest = nil
	for i, frame := range batch {
		if failed == nil {
			failed = writeFrame(out, frame)
		}
		if failed == nil {
			w.peer.sent(frame)
		} else {
			w.peer.framesDropped.Add(1)
		}
		w.queue.written(frame)
		batch[i] = nil
	}
	return failed
}

func (w *linkWriter) ping(out *bufio.Writer) error {
	w.pongs.pingedNS.CompareAndSwap(0, time.Now().UnixNano())
	return writeFrame(out, nil)
}
