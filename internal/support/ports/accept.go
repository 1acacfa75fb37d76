package ports

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The pause after a failed accept doubles between these limits.
const (
	acceptPauseMin = 5 * time.Millisecond
	acceptPauseMax = time.Second
)

// Accept returns the next connection. It retries after a transient error, such as a lack of file descriptors, and
// reports each to warn, which may be nil. The end of ctx only interrupts a pause: the caller must also close the
// listener. In both cases the error is net.ErrClosed.
func Accept(ctx context.Context, l net.Listener, c clock.Clock, warn func(err error, pause time.Duration)) (net.Conn, error) {
	for pause := acceptPauseMin; ; pause = min(2*pause, acceptPauseMax) {
		conn, err := l.Accept()
		if !isTransient(err) {
			return conn, err
		}
		if warn != nil {
			warn(err, pause)
		}
		if !wait.SleepOn(ctx, c, pause) {
			return nil, net.ErrClosed
		}
	}
}

// isTransient reports whether the listener still works. Linux also returns the errors of the new connection.
func isTransient(err error) bool {
	errno, is := errors.AsType[syscall.Errno](err)
	return is && errno != syscall.EBADF && errno != syscall.EINVAL && errno != syscall.ENOTSOCK
}
