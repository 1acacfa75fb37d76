package zk

import (
	"fmt"
	"io"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

const (
	// DefaultTickTimeMS is ZooKeeper's tick. Session timeouts are from 2 to 20 ticks.
	DefaultTickTimeMS = 2000
	// defaultHandshakeTimeout is how long a client has for its connect request.
	defaultHandshakeTimeout = 10 * time.Second
)

// maxConnectBytes bounds the connect request, which has about 45 bytes in every client. Only after it may a client make
// the server hold frames of the full size.
const maxConnectBytes = 4096

// maxDraws is how many ids are tried for one new session.
const maxDraws = 8

// confirmedPart divides the session timeout. If the command that opens or attaches a session takes longer than one
// part, this member must not tell the client that the session is alive. The leader counts the timeout from when it
// applied the command itself.
const confirmedPart = 3

// handshake opens or attaches the session of a connection.
type handshake struct {
	conn    *conn
	request jute.ConnectRequest
	// draws is the number of ids tried.
	draws int
	// isClosing says that the session is being closed: see hasSeenFork.
	isClosing bool
}

// connect processes the connect request (org.apache.zookeeper.server.ZooKeeperServer, processConnectRequest). Like
// ZooKeeper, it ignores the protocol version.
func (h *handshake) connect(frame []byte) {
	c, m := h.conn, &h.request
	c.reader.Reset(frame)
	m.Decode(&c.reader)
	if c.reader.Err() != nil {
		c.finish(errGarbledConnect)
		return
	}
	c.srv.stats.requests.Add(1)
	if refusal := h.refusal(); refusal != nil {
		c.finish(refusal)
		return
	}
	if m.SessionID != 0 {
		c.srv.stats.returned.Add(1)
	}
	password := m.Password
	m.Password = nil // It is a part of the frame.
	m.TimeoutMS = min(max(m.TimeoutMS, c.srv.limits.timeoutMinMS), c.srv.limits.timeoutMaxMS)
	c.phase = phaseOpening
	it, n := c.push(len(frame))
	it.kind = itemHandshake
	switch {
	case m.SessionID == 0:
		h.open(n)
	case len(password) != command.PasswordSize:
		it.done, it.result.Code = true, state.SessionExpired
	default:
		attach := &command.AttachSession{ID: m.SessionID, Timeout: m.TimeoutMS}
		copy(attach.Password[:], password)
		h.attach(n, attach)
	}
}

// refusal returns why the client is disconnected at once; nil if it is not. A member without a quorum serves only
// clients that accept read-only mode. One that follows another ZooKeeper and cannot reach it serves reads to
// everybody.
func (h *handshake) refusal() error {
	c := h.conn
	if follows, copied := c.srv.followed(); follows {
		if !copied {
			return errNotCopied
		}
		if c.readOnly = !c.srv.replica.Status().Forwards; c.readOnly {
			c.srv.serving.cutOff.Store(true) // The outage may end before the next check.
		}
		return c.srv.serving.refusal()
	}
	if c.srv.awaitsCopy != nil && c.srv.awaitsCopy() {
		return errNotCopied
	}
	if !c.srv.serving.isReadOnly() {
		return c.srv.serving.refusal()
	}
	c.readOnly = true
	if !h.request.ReadOnly || !c.srv.bootstrapped() {
		return errNoLeader
	}
	return nil
}

// attach asks for a session that the client had before. Without a quorum, the member has only its local sessions. A
// client with a session of the cluster is then disconnected, and looks for a member that serves it
// (org.apache.zookeeper.server.quorum.ReadOnlyZooKeeperServer.validateSession). So is a client that has seen a newer
// zxid: its session may have begun after the last change that this member has.
func (h *handshake) attach(n uint64, attach *command.AttachSession) {
	c := h.conn
	var session *state.SessionResult
	known := false
	if c.readOnly || c.srv.opensLocally() {
		session, known = c.srv.localSessions.attach(attach)
	}
	switch {
	case session != nil:
		h.grant(n, session)
	case !known && !c.readOnly:
		h.submit(n, attach)
	case !known && c.srv.knowsSession(attach.ID):
		c.finish(errNoLeader)
	case !known && c.srv.notifier.position().zxid < h.request.LastZxidSeen:
		c.finish(errZxidAhead)
	default:
		it := c.queue.at(n)
		it.done, it.result.Code = true, state.SessionExpired
	}
}

// grant gives the client a local session.
func (h *handshake) grant(n uint64, session *state.SessionResult) {
	c := h.conn
	it, at := c.queue.at(n), c.srv.notifier.position()
	c.opening = &command.Opening{Password: session.Password, Timeout: session.TimeoutMS}
	// The session must expire even if the client gets no answer.
	c.caller.Session, c.caller.Generation, c.touchedNS = session.ID, session.Generation, c.nowNS
	it.done, it.result = true, state.Result{Seq: at.seq, Zxid: at.zxid, Body: session}
}

// open asks for a new session. If the client has seen a newer zxid than this member has, it goes to another member.
// This is checked first, so that no session is left behind here.
func (h *handshake) open(n uint64) {
	c := h.conn
	if c.srv.notifier.position().zxid < h.request.LastZxidSeen {
		c.finish(errZxidAhead)
		return
	}
	if !h.sessionFits() {
		c.finish(errTooManySessions)
		return
	}
	h.draws++
	local := c.readOnly || c.srv.opensLocally()
	open := &command.OpenSession{ID: c.srv.ids().draw(), Timeout: h.request.TimeoutMS}
	for local && c.srv.knowsSession(open.ID) {
		c.srv.ids().skip()
		open.ID = c.srv.ids().draw()
	}
	if _, err := io.ReadFull(c.srv.random, open.Password[:]); err != nil {
		c.finish(fmt.Errorf("draw password: %w", err))
		return
	}
	if c.srv.password != nil {
		open.Password = c.srv.password(open.ID)
	}
	if !local {
		h.submit(n, open)
		return
	}
	if session := c.srv.localSessions.open(open); session != nil {
		h.grant(n, session)
	} else {
		c.finish(errTooManySessions)
	}
}

// sessionFits reports whether the cluster may have one more session. It looks at this member's state, so sessions that
// are being opened may exceed the limit. Clients can always attach existing sessions.
func (h *handshake) sessionFits() bool {
	srv, count := h.conn.srv, 0
	srv.notifier.read(func(v state.View) { count = v.Count().Sessions })
	return count < srv.limits.sessions
}

// submit submits the command that opens or attaches the session. This command is not numbered among the session's
// commands.
func (h *handshake) submit(n uint64, cmd command.Command) { h.submitAs(n, command.Caller{}, cmd) }

// submitAs submits a command of the handshake, with the session of caller.
func (h *handshake) submitAs(n uint64, caller command.Caller, cmd command.Command) {
	c := h.conn
	c.started = n
	caller.Protocol, caller.Identities = command.ZooKeeper, c.caller.Identities
	if err := c.submit(n, caller, cmd); err != nil {
		c.finish(fmt.Errorf("submit session: %w", err))
	}
}

// finish answers the connect request, now that the command has been applied here. Only now is the client's last zxid
// compared with this member's. So a member that lags slightly need not disconnect it.
func (h *handshake) finish(it *item) {
	c := h.conn
	session, ok := it.result.Body.(*state.SessionResult)
	switch {
	case it.result.Code == state.SessionExists && h.draws < maxDraws:
		c.srv.ids().skip()
		h.retryOpen(it.bytes)
	case it.result.Code == state.SessionExpired, h.isClosing && it.result.Code == state.OK:
		h.reply(&jute.ConnectResponse{Password: make([]byte, command.PasswordSize)})
		c.finish(errSessionGone)
	case it.result.Code != state.OK || !ok:
		c.finish(fmt.Errorf("%w: %v", errSessionRefused, it.result.Code))
	case h.hasSeenFork():
		h.closeSession(it.bytes, session)
	case h.isLate(it, session.TimeoutMS):
		c.finish(errLateSession)
	case it.result.Zxid < h.request.LastZxidSeen:
		c.finish(errZxidAhead)
	default:
		h.establish(it, session)
	}
}

// hasSeenFork reports whether a client resumes its session after it has read at the replaced ZooKeeper. It may have
// got a lock there that another client holds here, so its session must end.
func (h *handshake) hasSeenFork() bool {
	isFork := h.conn.srv.isFork
	return h.request.SessionID != 0 && isFork != nil && isFork(h.request.LastZxidSeen)
}

// closeSession closes a session that was just attached. A client that learns of an expiry relies on its ephemeral
// znodes being gone.
func (h *handshake) closeSession(bytes int, session *state.SessionResult) {
	it, n := h.conn.push(bytes)
	it.kind, h.isClosing = itemHandshake, true
	h.submitAs(n, command.Caller{Session: session.ID, Generation: session.Generation, Sequence: 1}, &command.CloseSession{})
}

// retryOpen tries to open the session with another id.
func (h *handshake) retryOpen(bytes int) {
	it, n := h.conn.push(bytes)
	it.kind = itemHandshake
	h.open(n)
}

// establish begins to serve the session.
func (h *handshake) establish(it *item, session *state.SessionResult) {
	c := h.conn
	c.caller.Session, c.caller.Generation = session.ID, session.Generation
	c.timeoutMS = session.TimeoutMS
	if !c.srv.sessions.put(c) {
		c.finish(errSessionGone)
		return
	}
	if c.opening == nil && !c.srv.replica.Touch(session.ID, int64(session.TimeoutMS), &c.touches) {
		c.finish(errNotConfirmed)
		return
	}
	c.phase = phaseServing
	c.srv.notifier.join(c)
	c.setPosition(position{it.result.Seq, it.result.Zxid})
	if h.request.SessionID == 0 {
		c.stats.answered("SESS", it, c.at.zxid, c.nowNS)
		c.srv.stats.answered(it.kind, c.nowNS-it.atNS)
	}
	h.reply(&jute.ConnectResponse{
		TimeoutMS: session.TimeoutMS, SessionID: session.ID, Password: session.Password[:],
	})
}

// sessionKnown records that the cluster knows the session, since the outcome of its first write has come. If that took
// too long, the connection ends after the answer.
func (h *handshake) sessionKnown(it *item) {
	c := h.conn
	c.opening = nil
	if it.end != nil {
		return
	}
	if h.isLate(it, c.timeoutMS) {
		it.end = errLateSession
	} else if !c.srv.replica.Touch(c.caller.Session, int64(c.timeoutMS), &c.touches) {
		it.end = errNotConfirmed
	}
}

// sessionNotOpened keeps a session local if its first write was certainly not done: no other command opens it.
func (h *handshake) sessionNotOpened(a *arrival) {
	c := h.conn
	if a.n != 0 && a.n == c.openItem && !command.OutcomeOf(a.err).MayHaveTakenEffect() {
		c.srv.localSessions.restore(&c.caller, c.opening)
	}
}

// isLate reports whether the command that opened or attached the session took so long that this member cannot confirm
// the session.
func (h *handshake) isLate(it *item, timeoutMS int32) bool {
	return h.conn.nowNS-it.atNS > int64(timeoutMS)*int64(time.Millisecond)/confirmedPart
}

// reply answers the connect request. Clients that did not send the read-only byte must not get it
// (org.apache.zookeeper.compat.ProtocolManager).
func (h *handshake) reply(m *jute.ConnectResponse) {
	m.HasReadOnly, m.ReadOnly = h.request.HasReadOnly, h.conn.readOnly
	h.conn.out.connect(m)
}
