package ports

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/support/clock"
)

type failingListener struct {
	net.Listener
	err error
}

func (l failingListener) Accept() (net.Conn, error) {
	return nil, &net.OpError{Op: "accept", Err: l.err}
}

func TestAcceptRetriesTransientErrors(t *testing.T) {
	for cause, want := range map[error]error{
		syscall.EMFILE: net.ErrClosed,
		syscall.EPROTO: net.ErrClosed,
		syscall.EBADF:  syscall.EBADF,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := Accept(ctx, failingListener{err: cause}, clock.Real{}, nil); !errors.Is(err, want) {
				t.Errorf("%v: got %v, want %v", cause, err, want)
			}
		})
	}
}
