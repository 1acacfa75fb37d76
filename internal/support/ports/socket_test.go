package ports

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// connected returns the two ends of a TCP connection.
func connected(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if far, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	if near, err = l.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

// TestSocketCarriesAllBytes sends much more than the system's buffers hold, in writes and reads of many sizes.
func TestSocketCarriesAllBytes(t *testing.T) {
	near, far := connected(t)
	if err := near.SetWriteBuffer(4 << 10); err != nil { // so that the system takes only parts of writes
		t.Fatal(err)
	}
	sizes := []int{1, 0, 300, rawBytesMax, rawBytesMax + 1, 5000}
	want := make([]byte, 1<<20)
	for i := range want {
		want[i] = byte(i % 251)
	}
	go func() {
		out := NewSocket(near)
		defer func() { _ = out.Close() }()
		for i, rest := 0, want; len(rest) > 0; i++ {
			size := min(sizes[i%len(sizes)], len(rest))
			if n, err := out.Write(rest[:size]); n != size || err != nil {
				t.Errorf("%d of %d bytes were written: %v", n, size, err)
				return
			}
			rest = rest[size:]
		}
	}()
	var got []byte
	var err error
	for i, in := 0, NewSocket(far); err == nil; i++ {
		b, n := make([]byte, sizes[i%len(sizes)]), 0
		n, err = in.Read(b)
		got = append(got, b[:n]...)
	}
	if !errors.Is(err, io.EOF) || !bytes.Equal(got, want) {
		t.Errorf("%d bytes of %d have arrived, equal: %v; then %v", len(got), len(want), bytes.Equal(got, want), err)
	}
}

// TestSocketFailsAsPackageNet compares the errors with those of the underlying connection.
func TestSocketFailsAsPackageNet(t *testing.T) {
	read := func(c net.Conn) (int, error) { return c.Read(make([]byte, 1)) }
	write := func(c net.Conn) (int, error) { return c.Write(make([]byte, 1)) }
	late := func(near, _ *net.TCPConn) { _ = near.SetDeadline(time.Unix(1, 0)) }
	closed := func(near, _ *net.TCPConn) { _ = near.Close() }
	for _, c := range []struct {
		cause func(near, far *net.TCPConn)
		call  func(net.Conn) (int, error)
		want  error
	}{
		{late, read, os.ErrDeadlineExceeded}, {late, write, os.ErrDeadlineExceeded},
		{closed, read, net.ErrClosed}, {closed, write, net.ErrClosed},
		{func(_, far *net.TCPConn) { _ = far.Close() }, read, io.EOF},
		{func(near, _ *net.TCPConn) { _ = near.CloseWrite() }, write, syscall.EPIPE},
	} {
		near, far := connected(t)
		socket := NewSocket(near)
		c.cause(near, far)
		n, got := c.call(socket)
		_, plain := c.call(near)
		if n != 0 || !errors.Is(got, c.want) || fmt.Sprintf("%T %[1]v", got) != fmt.Sprintf("%T %[1]v", plain) {
			t.Errorf("got %d bytes and %v; want %v, as in %v", n, got, c.want, plain)
		}
	}
}

func TestSocketAllocatesNothing(t *testing.T) {
	near, far := connected(t)
	out, in, b := NewSocket(near), NewSocket(far), make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() { _, _ = out.Write(b); _, _ = in.Read(b) }); n != 0 {
		t.Errorf("a write and a read make %v allocations", n)
	}
}
