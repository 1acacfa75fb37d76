package transport

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// Errors of DialAPI.
var (
	ErrNotLinked = errors.New("there is no link to it")
	ErrNoAPI     = errors.New("its release has no API links")
)

// DialAPI opens a stream to the ListenAPI of a member. It has the TLS and the handshake of every link. It fails at once
// unless the link for frames is up.
func (t *Transport) DialAPI(ctx context.Context, member uint64) (net.Conn, error) {
	p := t.peer(member)
	if p == nil {
		return nil, ErrNotLinked
	}
	p.mu.Lock()
	up := p.link
	p.mu.Unlock()
	switch {
	case up == nil:
		return nil, ErrNotLinked
	case up.bulk.version < versionAPI:
		return nil, ErrNoAPI
	}
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, end)()
	conn, err := t.dialAt(life, p, up.bulk.address, linkAPI)
	if err != nil {
		end()
		return nil, err
	}
	return apiConn{conn, end}, nil
}

// ListenAPI returns a listener for the streams of other members.
func (t *Transport) ListenAPI() net.Listener {
	closed := make(chan struct{})
	return &apiListener{t, closed, sync.OnceFunc(func() { close(closed) })}
}

// serveAPI passes a stream to the listener, and returns when the stream has ended. A caller that the membership does
// not list may replicate the log, but gets no stream.
func (a *acceptor) serveAPI(ctx context.Context, conn net.Conn, from uint64) {
	if p := a.t.peer(from); p == nil || !p.isListed() {
		return
	}
	select {
	case a.t.apiLinks <- conn:
		<-ctx.Done()
	case <-time.After(a.t.options.HandshakeTimeout):
	case <-ctx.Done():
	}
}

func (p *peer) isListed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.unlisted
}

// apiConn is a connection that a guard closes.
type apiConn struct {
	net.Conn
	end context.CancelFunc
}

// Close implements net.Conn.
func (c apiConn) Close() error {
	c.end()
	return nil
}

type apiListener struct {
	t      *Transport
	closed <-chan struct{}
	end    func()
}

// Accept implements net.Listener.
func (l *apiListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.t.apiLinks:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l *apiListener) Addr() net.Addr { return l.t.options.Listener.Addr() }

// Close implements net.Listener.
func (l *apiListener) Close() error {
	l.end()
	return nil
}
