package listen

import (
	"errors"
	"net"
	"sync"
)

// joinListeners returns one listener for two. a may be nil.
func joinListeners(a, b net.Listener) net.Listener {
	if a == nil {
		return b
	}
	j := &joined{Listener: a, other: b, accepted: make(chan accepted), closed: make(chan struct{})}
	j.serveBoth()
	return j
}

// joined accepts from two listeners.
type joined struct {
	net.Listener
	other    net.Listener
	accepted chan accepted
	closed   chan struct{}
	once     sync.Once
}

// serveBoth accepts from both until Close.
func (j *joined) serveBoth() {
	go j.serve(j.Listener)
	go j.serve(j.other)
}

// serve accepts from l until it is closed. Other errors may pass, such as a lack of free descriptors. The caller of
// Accept decides how long to wait after them.
func (j *joined) serve(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case j.accepted <- accepted{conn, err}:
		case <-j.closed:
			if conn != nil {
				_ = conn.Close()
			}
			return
		}
		if errors.Is(err, net.ErrClosed) {
			return
		}
	}
}

// Accept implements net.Listener.
func (j *joined) Accept() (net.Conn, error) {
	select {
	case a := <-j.accepted:
		return a.conn, a.err
	case <-j.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (j *joined) Close() error {
	err := net.ErrClosed
	j.once.Do(func() {
		close(j.closed)
		err = j.Listener.Close()
		if cerr := j.other.Close(); err == nil {
			err = cerr
		}
	})
	return err
}

type accepted struct {
	conn net.Conn
	err  error
}
