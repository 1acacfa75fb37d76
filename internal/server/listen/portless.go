package listen

import (
	"net"
	"sync"
)

// portless is a listener that no connection can reach.
type portless struct {
	closed chan struct{}
	once   sync.Once
}

func newPortless() *portless { return &portless{closed: make(chan struct{})} }

// Accept implements net.Listener. It waits for Close.
func (l *portless) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Addr implements net.Listener. Its port is 0.
func (*portless) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// Close implements net.Listener.
func (l *portless) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
