package load

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"
)

// Target is a server to which a load sends requests.
type Target struct {
	// Network is "tcp" or "unix".
	Network, Address string
	// TLS is nil for connections without TLS.
	TLS *tls.Config
	// User has a name and a password, separated by a colon. It is empty for no user.
	User string
}

// wire is the client's half of a protocol. It encodes and decodes, but does not send or receive. Each request has a
// place, and its answer has the same place.
type wire interface {
	// request adds a request to the output.
	request(place int, r *Request)
	// output returns the bytes to send, and clears them.
	output() []byte
	// take decodes the answers in the received bytes and passes them to the answerHandler.
	take(in *inbox, to answerHandler) error
	// check returns an error if the answer does not fit the request.
	check(r *Request, body []byte) error
	// idle is called when nothing has arrived for a few seconds.
	idle()
}

// answerHandler receives answers.
type answerHandler interface {
	// message receives a message of the answer to the request at this place. body is only valid during the call. For an
	// event of ZooKeeper, place is -1.
	message(place int, body []byte)
	// end says that the answer is complete.
	end(place int, err error)
}

// inboxBytes is the initial size of a connection's buffer. It is small, because there can be thousands of idle
// connections. The buffer grows if more arrives at a time, up to inboxBytesMost or the size of the longest message.
const (
	inboxBytes     = 4 << 10
	inboxBytesMost = 64 << 10
)

// inbox has the received bytes that have not been used yet.
type inbox struct {
	buf      []byte
	from, to int
}

// fill waits until something arrives, and reads it.
func (i *inbox) fill(r io.Reader) error {
	full := i.to == len(i.buf) && i.to < inboxBytesMost // the last read filled the buffer, so there may be more
	i.to = copy(i.buf, i.buf[i.from:i.to])
	i.from = 0
	if full || i.to == len(i.buf) {
		i.buf = append(i.buf, make([]byte, max(inboxBytes, len(i.buf)))...)
	}
	n, err := r.Read(i.buf[i.to:])
	i.to += n
	if n > 0 {
		return nil
	}
	return withoutLocalPort(err)
}

// left returns all unused bytes.
func (i *inbox) left() []byte { return i.buf[i.from:i.to] }

// use removes the first n bytes.
func (i *inbox) use(n int) { i.from += n }

// link is a connection with its protocol.
type link struct {
	socket net.Conn
	in     inbox
	wire
}

// dialTime is how long connecting may take, including the beginning of the protocol.
const dialTime = 10 * time.Second

// dial connects to the target, for this many requests at a time.
func (t *Target) dial(ctx context.Context, zooKeeper bool, places int) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	l, err := new(link), error(nil)
	if l.socket, err = t.connect(ctx, zooKeeper); err != nil {
		return nil, fmt.Errorf("connect to %s: %w", t.Address, timeoutCause(ctx, err))
	}
	ended := context.AfterFunc(ctx, l.close)
	if zooKeeper {
		l.wire, err = newZooKeeper(l, t.User, places)
	} else {
		l.wire, err = newEtcd(l, t, places)
	}
	if err == nil && !ended() {
		err = ctx.Err()
	}
	if err != nil {
		l.close()
		return nil, fmt.Errorf("connect to %s: %w", t.Address, timeoutCause(ctx, handshakeError(err, zooKeeper)))
	}
	return l, nil
}

// ErrNoAnswer says that a server accepts connections but does not answer, or that it does not accept them in time.
var ErrNoAnswer = errors.New("no answer in time")

// timeoutCause returns ErrNoAnswer if the time limit was the cause of an error.
func timeoutCause(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return ErrNoAnswer
	}
	return err
}

// handshakeError adds a probable reason to the error if the server has closed a new connection. Servers do not say why.
func handshakeError(err error, zooKeeper bool) error {
	switch {
	case !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET):
		return err
	case zooKeeper:
		return fmt.Errorf("the server has closed the connection: "+
			"it may want TLS, or take no more from one address (60, if maxClientCnxns or --zookeeper-max-client-cnxns does not say more) (%w)", err)
	}
	return fmt.Errorf("the server has closed the connection: does it speak etcd's API here, and without TLS? (%w)", err)
}

func (t *Target) connect(ctx context.Context, zooKeeper bool) (net.Conn, error) {
	if t.TLS == nil {
		return new(net.Dialer).DialContext(ctx, t.Network, t.Address)
	}
	config := t.TLS.Clone()
	if !zooKeeper {
		config.NextProtos = []string{"h2"}
	}
	return (&tls.Dialer{Config: config}).DialContext(ctx, t.Network, t.Address)
}

// close closes the connection. It can be called at any time, and more than once.
func (l *link) close() { _ = l.socket.Close() }

// disconnect ends the conversation and closes the connection. Without this, a ZooKeeper session would exist until its
// timeout.
func (l *link) disconnect() {
	if _, session := l.wire.(*zooKeeperWire); session {
		l.request(0, &Request{Kind: closeSession})
		_ = l.socket.SetWriteDeadline(time.Now().Add(time.Second))
		_ = l.flush(l) // without a connection there is no session to close
	}
	l.close()
}

// flush sends the output of a protocol.
func (l *link) flush(from interface{ output() []byte }) error {
	b := from.output()
	if len(b) == 0 {
		return nil
	}
	_, err := l.socket.Write(b)
	return withoutLocalPort(err)
}

// withoutLocalPort removes the local port from an error. So all connections that break for the same reason have the
// same error text, and are counted together.
func withoutLocalPort(err error) error {
	broken := new(net.OpError)
	if !errors.As(err, &broken) {
		return err
	}
	return &net.OpError{Op: broken.Op, Net: broken.Net, Addr: broken.Addr, Err: broken.Err}
}

// ask makes a request and returns the answer. No other request may be pending.
func (l *link) ask(of wire, r *Request) ([]byte, error) {
	of.request(0, r)
	var got singleReply
	err := l.flush(of)
	for err == nil && !got.ended {
		if err = l.in.fill(l.socket); err == nil {
			err = of.take(&l.in, &got)
		}
		if err == nil {
			err = l.flush(of)
		}
	}
	if err == nil {
		err = got.err
	}
	if err == nil {
		err = of.check(r, got.body)
	}
	return got.body, err
}

// singleReply receives the answer to a single request.
type singleReply struct {
	body  []byte
	err   error
	ended bool
}

// message implements answerHandler.
func (l *singleReply) message(place int, body []byte) {
	if place >= 0 {
		l.body = append(l.body, body...)
	}
}

// end implements answerHandler.
func (l *singleReply) end(_ int, err error) { l.err, l.ended = err, true }
