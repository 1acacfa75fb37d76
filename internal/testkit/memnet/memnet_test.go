package memnet

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// connect returns both ends of a new connection.
func connect(t *testing.T, n *Network) (client, server net.Conn) {
	t.Helper()
	l, err := n.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	accepted := make(chan net.Conn, 1)
	go func() { c, _ := l.Accept(); accepted <- c }()
	if client, err = n.Dial(t.Context(), "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	return client, <-accepted
}

// TestPorts: a port has one listener, which may take all addresses. A closed port refuses connections, and ends those
// that it has not accepted.
func TestPorts(t *testing.T) {
	var n Network
	l, err := n.Listen("tcp", "0.0.0.0:7")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Listen("tcp", "10.0.0.1:7"); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a second listener: %v", err)
	}
	waiting, err := n.Dial(t.Context(), "tcp", "localhost:7")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if _, err := waiting.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a connection that was not accepted: %v", err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept at a closed port: %v", err)
	}
	if _, err := n.Dial(t.Context(), "tcp", "10.0.0.1:7"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial a closed port: %v", err)
	}
	if _, err := n.Listen("tcp", "10.0.0.1:7"); err != nil {
		t.Errorf("listen at a closed port: %v", err)
	}
}

// TestBuffer: a writer that nobody reads from fills the buffer, and waits until its deadline. The reader gets exactly
// the bytes that were reported as written, also after the writer has closed.
func TestBuffer(t *testing.T) {
	for unbuffered, want := range map[bool]int{false: bufferBytes, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			client, server := connect(t, &Network{Unbuffered: unbuffered})
			limit := time.Now().Add(time.Hour)
			client.SetDeadline(limit)
			n, err := client.Write(make([]byte, 2*bufferBytes))
			if n != want || !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Equal(limit) {
				t.Errorf("wrote %d bytes until %v: %v; want %d until %v", n, time.Now(), err, want, limit)
			}
			client.Close()
			if got, err := io.ReadAll(server); len(got) != want || err != nil {
				t.Errorf("read %d bytes, %v; want %d", len(got), err, want)
			}
			if _, err := server.Write([]byte("a")); !errors.Is(err, syscall.EPIPE) {
				t.Errorf("write to a closed end: %v", err)
			}
		})
	}
}

// TestWaitingRead: a deadline and Close each end a read that waits already.
func TestWaitingRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := connect(t, new(Network))
		time.AfterFunc(time.Second, func() { client.SetReadDeadline(time.Now()) })
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after the deadline: %v", err)
		}
		client.SetReadDeadline(time.Time{})
		time.AfterFunc(time.Second, func() { client.Close() })
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}
