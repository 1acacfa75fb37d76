package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// acceptor is the receiving side: it decides which members may connect, and keeps their connections.
type acceptor struct {
	t          *Transport
	handshakes *handshakes
	// refusedMembers limits the log lines about refused callers with the id of a member, and refusedOthers those about
	// all others. Any process can connect, under as many ids as it likes, and must not use up the space of other lines.
	refusedMembers, refusedOthers *lineLimit

	mu      sync.Mutex
	inbound map[inboundKey]*inbound
}

// serveListener accepts connections until ctx is done, and then returns nil. It returns an error if the listener was
// closed by something else.
func (a *acceptor) serveListener(ctx context.Context) error {
	warn := func(err error, _ time.Duration) {
		if a.t.lines.allow("accept") {
			a.t.log.Warn("cannot accept connections from members, trying again", slog.Any("reason", err))
		}
	}
	for {
		raw, err := ports.Accept(ctx, a.t.options.Listener, clock.Real{}, warn)
		if ctx.Err() != nil {
			if err == nil {
				_ = raw.Close()
			}
			return nil
		}
		if err != nil {
			return wrap("accept peers", err)
		}
		if tcp, ok := raw.(*net.TCPConn); ok {
			_ = tcp.SetKeepAliveConfig(keepAlive())
		}
		raw = ports.NewSocket(raw)
		a.handshakes.begin(raw)
		a.t.runGo(ctx, "transport.link", func(ctx context.Context) { a.serveConn(ctx, raw) })
	}
}

// inboundKey names a place for one accepted connection. Each member has one place for each kind of link.
type inboundKey struct {
	from uint64
	kind linkKind
	// attempt tells links of the kind linkAPI apart, because a member may have several. It is 0 for the others.
	attempt uint64
}

// inbound is an accepted connection that has a place.
type inbound struct {
	incarnation, attempt uint64
	end                  context.CancelFunc
	// ended is closed when this connection will pass nothing more to the handler.
	ended chan struct{}
}

// claim gives the place to in. It returns the connection that had the place and must end first. It returns false if
// that one is a newer connection of the same process.
func (a *acceptor) claim(key inboundKey, in *inbound) (before *inbound, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before = a.inbound[key]
	if before != nil && before.incarnation == in.incarnation && before.attempt > in.attempt {
		return nil, false
	}
	a.inbound[key] = in
	return before, true
}

func (a *acceptor) release(key inboundKey, in *inbound) {
	a.mu.Lock()
	if a.inbound[key] == in {
		delete(a.inbound, key)
	}
	a.mu.Unlock()
	close(in.ended)
}

// endPeer ends all connections from a removed member.
func (a *acceptor) endPeer(from uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, in := range a.inbound {
		if key.from == from {
			in.end()
		}
	}
}

// receiving reports whether a link for frames from this member is open.
func (a *acceptor) receiving(from uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.inbound[inboundKey{from: from, kind: linkFrames}] != nil
}

// supersede ends before, and waits until it will pass nothing more to the handler.
func (a *acceptor) supersede(before, in *inbound, from uint64) {
	if before.incarnation != in.incarnation && a.t.lines.allow("incarnation "+strconv.FormatUint(from, 16)) {
		a.t.log.Debug("peer has restarted, or two processes use its identity", a.t.named(from))
	}
	before.end()
	<-before.ended
}

// serveConn does the handshake, and then serves the connection according to its kind.
func (a *acceptor) serveConn(ctx context.Context, raw net.Conn) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	defer guard(ctx, raw)()
	defer a.handshakes.end(raw)
	conn, h, err := a.receiveHello(ctx, raw)
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			a.logRefused(raw, h, err)
		}
		return
	}
	if h.kind == linkJoin {
		a.serveJoin(conn, &h)
		return
	}
	key := inboundKey{from: h.from, kind: h.kind}
	if h.kind == linkAPI {
		key.attempt = h.attempt
	}
	in := &inbound{incarnation: h.incarnation, attempt: h.attempt, end: end, ended: make(chan struct{})}
	before, ok := a.claim(key, in)
	if !ok {
		_ = a.answer(conn, &h, refusedStale)
		return
	}
	defer a.release(key, in)
	if before != nil {
		a.supersede(before, in, h.from)
	}
	if err := a.admits(&h); err != nil {
		// The member was removed after receiveHello had checked it, or this one stops.
		if !errors.Is(err, context.Canceled) {
			_ = a.answer(conn, &h, verdictOf(err))
		}
		return
	}
	a.handshakes.end(raw) // Before the answer: an accepted connection must not be closed because others begin.
	// The answer comes last: after it, the caller may send frames at once.
	if err := a.answer(conn, &h, accepted); err != nil {
		return
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return
	}
	if h.kind == linkAPI {
		a.serveAPI(ctx, apiConn{conn, end}, h.from)
		return
	}
	if p := a.t.peer(h.from); p != nil {
		p.feature.Store(h.feature)
		p.noteAnnounced(h.incarnation, a.reached(h.urls))
		a.t.noteMove(p)
		wait.Signal(p.redial) // The member is alive, so dialing it may succeed now.
	}
	if h.kind == linkSnapshot {
		a.serveSnapshot(conn, h.from)
		return
	}
	a.serveFrames(ctx, conn, key)
}

// reached returns the URLs at which this member can reach a member that gives these peer URLs.
func (a *acceptor) reached(urls []string) []string {
	if a.t.options.ResolveURLs == nil {
		return urls
	}
	return a.t.options.ResolveURLs(urls)
}

// errRefused marks a caller that got a refusal. The error has its text.
var errRefused = errors.New("caller refused")

// receiveHello does the accepting side of the handshake, except for the answer to a caller that is accepted.
func (a *acceptor) receiveHello(ctx context.Context, raw net.Conn) (net.Conn, hello, error) {
	if err := raw.SetDeadline(time.Now().Add(a.t.options.HandshakeTimeout)); err != nil {
		return nil, hello{}, err
	}
	conn, secured := raw, a.t.options.TLS != nil
	if secured && a.t.options.AllowClearText {
		first := make([]byte, 1)
		if _, err := io.ReadFull(raw, first); err != nil {
			return nil, hello{}, err
		}
		conn, secured = &ports.PrefixedConn{Conn: raw, Head: first}, first[0] == ports.RecordHandshake
	}
	if secured {
		server, _ := mutualTLS(a.t.options.TLS())
		secure := tls.Server(conn, server)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, hello{}, err
		}
		conn = secure
	}
	h, verdict, err := readHello(conn)
	if err == nil && a.t.options.JoinRequestsOnly && h.kind != linkJoin {
		if a.t.options.Expected != nil {
			a.t.options.Expected(h.to)
		}
		err = errWaits
	}
	if err != nil {
		return nil, h, err
	}
	detail := ""
	if verdict == accepted {
		verdict, detail, err = a.judge(ctx, conn, &h)
		if err != nil {
			return nil, h, err
		}
	}
	if verdict == accepted {
		return conn, h, nil
	}
	if a.answer(conn, &h, verdict) == nil {
		linger(conn)
	}
	if detail != "" && detail != verdict.String() {
		return nil, h, fmt.Errorf("%w: %v: %s", errRefused, verdict, detail)
	}
	if verdict == refusedTarget {
		return nil, h, fmt.Errorf("%w: %w", errRefused, errTarget)
	}
	return nil, h, fmt.Errorf("%w: %v", errRefused, verdict)
}

var errWaits = errors.New("this member has no data yet")

// judge decides on a well-formed hello. detail adds to the refusal in this member's log.
func (a *acceptor) judge(ctx context.Context, conn net.Conn, h *hello) (verdict refusal, detail string, err error) {
	own := a.t.options.Identity
	if h.kind == linkJoin {
		return accepted, "", h.readURLs(conn)
	}
	switch {
	case h.cluster != own.ClusterID:
		if note := a.t.options.OnOtherCluster; note != nil && h.readURLs(conn) == nil {
			note(a.reached(h.urls))
		}
		return refusedCluster, "", nil
	case h.from == own.MemberID && h.to != own.MemberID: // it has dialed itself
		return refusedTarget, "", nil
	case h.from == own.MemberID:
		return refusedSelf, "", nil
	}
	if err := h.readURLs(conn); err != nil {
		return accepted, "", err
	}
	verdict = accepted
	if err := a.verifyCaller(conn, h); err != nil {
		verdict, detail = refusedCertificate, err.Error()
	} else if h.to == own.MemberID && a.isDuplicate(ctx, h) {
		verdict = refusedSelf
	} else if err := a.admits(h); errors.Is(err, context.Canceled) {
		return accepted, "", err
	} else if err != nil {
		verdict, detail = verdictOf(err), err.Error()
	}
	if h.to != own.MemberID && verdict != refusedRemoved {
		// A removed member learns that it was removed even if it looks for another one: all members that it knew may
		// have been replaced, at the same addresses.
		return refusedTarget, "", nil
	}
	return verdict, detail, nil
}

var errNotPeer = errors.New("not in the membership that this member knows")

// admits returns an error if the caller may not have a link. Admit decides; without it, only the peers may have one.
func (a *acceptor) admits(h *hello) error {
	known := a.t.peer(h.from) != nil
	switch {
	case a.t.options.Admit != nil:
		err := a.t.options.Admit(Caller{
			ID: h.from, Known: known, URLs: a.reached(h.urls), Directory: h.directory, Starts: h.starts, Feature: h.feature,
		})
		if !known {
			a.t.MarkUnlisted(h.from)
		}
		return err
	case !known:
		return errNotPeer
	}
	return nil
}

// answer sends the verdict, and the newest version that both sides know.
func (a *acceptor) answer(conn net.Conn, h *hello, verdict refusal) error {
	said := answer{
		verdict:     verdict,
		version:     min(versionNewest, h.versionNewest),
		cluster:     a.t.options.Identity.ClusterID,
		member:      a.t.options.Identity.MemberID,
		incarnation: a.t.incarnation,
		feature:     a.t.options.Feature,
	}
	_, err := conn.Write(said.encode())
	return err
}

// lingerBytesMax and lingerTime limit what is read from a caller after its refusal.
const (
	lingerBytesMax = 1 << 20
	lingerTime     = time.Second
)

// linger makes sure that the caller can read a refusal. Closing a connection that has unread bytes sends a reset, and
// that can overtake the refusal.
func linger(conn net.Conn) {
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	if conn.SetReadDeadline(time.Now().Add(lingerTime)) == nil {
		_, _ = io.CopyN(io.Discard, conn, lingerBytesMax)
	}
}

// logRefused logs a handshake that failed on this side.
func (a *acceptor) logRefused(raw net.Conn, h hello, err error) {
	address := raw.RemoteAddr().String()
	host, _, splitErr := net.SplitHostPort(address)
	if splitErr != nil {
		host = address
	}
	lines := a.refusedOthers
	if h.from == a.t.options.Identity.MemberID || a.t.peer(h.from) != nil {
		lines = a.refusedMembers
	}
	subject := "caller " + host + " " + strconv.FormatUint(h.from, 16)
	if errors.Is(err, errTarget) && !lines.persists(subject) || !lines.allow(subject) {
		return
	}
	a.t.log.Warn("rejected connection on peer endpoint", // the same text as in etcd
		slog.String("address", address),
		slog.String("claims_member", a.t.nameOf(h.from)),
		slog.String("claims_cluster", strconv.FormatUint(h.cluster, 16)),
		slog.String("wants_member", a.t.nameOf(h.to)),
		slog.Any("reason", err))
}

// serveFrames passes frames to the handler and answers pings, until the link ends.
func (a *acceptor) serveFrames(ctx context.Context, conn net.Conn, key inboundKey) {
	from := key.from
	timed := &timedConn{Conn: conn, idle: a.t.options.LinkTimeout}
	in := bufio.NewReaderSize(timed, chunkBytes)
	member := a.t.named(from)
	a.t.log.Debug("link from peer is up", member)
	p := a.t.peer(from)
	for {
		frame, err := readFrame(in, FrameBytesMax)
		if err == nil && frame == nil {
			err = writeFrameNow(timed, nil)
		}
		if err != nil {
			if p != nil && ctx.Err() == nil && key.kind == linkFrames {
				p.linksBroken.Add(1)
			}
			a.logLinkEnd(member, err)
			return
		}
		if frame != nil {
			if p != nil {
				p.bytesReceived.Add(uint64(len(frame) + frameHeaderBytes))
			}
			a.t.options.Handler.Receive(from, frame)
		}
	}
}

// logLinkEnd logs the end of a link. Damaged data are an error, because an operator must act; everything else is for
// debugging.
func (a *acceptor) logLinkEnd(member slog.Attr, err error) {
	damaged := errors.Is(err, errFrameSize) || errors.Is(err, errFrameChecksum)
	if damaged && a.t.lines.allow("damage "+member.Value.String()) {
		a.t.log.Error("connection from a member ended: its data were damaged on the way, so check the network", member, slog.Any("reason", err))
		return
	}
	a.t.log.Debug("link from peer ended", member, slog.Any("reason", err))
}
