package listen

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

// socketCheckInterval is the time between two checks that the file of an ownSocket exists.
const socketCheckInterval = time.Second

// ownSocket listens again if its file is deleted. It may be the only way to save the data of a member that has lost its
// directory.
type ownSocket struct {
	path string

	mu       sync.Mutex
	current  *net.UnixListener
	isClosed bool
}

// OpenOwnSocket listens at a unix socket that only the user of this process may open.
func OpenOwnSocket(path string) (net.Listener, error) {
	l, err := openPrivateSocket(path)
	if err != nil {
		return nil, err
	}
	return &ownSocket{path: path, current: l}, nil
}

func openPrivateSocket(path string) (*net.UnixListener, error) {
	l, err := OpenSocket(path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// Accept implements net.Listener.
func (s *ownSocket) Accept() (net.Conn, error) {
	for {
		l, now := s.reopenIfDeleted(), time.Now()
		if err := l.SetDeadline(now.Add(clock.Aligned(now, socketCheckInterval))); err != nil {
			return nil, err
		}
		if conn, err := l.Accept(); !errors.Is(err, os.ErrDeadlineExceeded) {
			return conn, err
		}
	}
}

// reopenIfDeleted returns the current listener. While the directory is missing, that is the old one.
func (s *ownSocket) reopenIfDeleted() *net.UnixListener {
	_, err := os.Lstat(s.path)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed || !errors.Is(err, fs.ErrNotExist) {
		return s.current
	}
	if next, err := openPrivateSocket(s.path); err == nil {
		s.current.SetUnlinkOnClose(false)
		_ = s.current.Close() // Nobody can reach it.
		s.current = next
	}
	return s.current
}

// Close implements net.Listener.
func (s *ownSocket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	return s.current.Close()
}

// Addr implements net.Listener.
func (s *ownSocket) Addr() net.Addr { return &net.UnixAddr{Name: s.path, Net: "unix"} }
