package load

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

// TestInbox: all bytes come in their order, however much is used at a time. The buffer grows only if it was full.
func TestInbox(t *testing.T) {
	var in inbox
	for range 3 {
		if err := in.fill(strings.NewReader("abc")); err != nil {
			t.Fatal(err)
		}
		in.use(1)
	}
	if string(in.left()) != "abcabc" || len(in.buf) != inboxBytes {
		t.Errorf("after 9 bytes, of which 3 are used, there is %q in a buffer of %d bytes", in.left(), len(in.buf))
	}
	in = inbox{}
	all := bytes.Repeat([]byte("0123456789abcdef"), 1<<14)
	source, got := bytes.NewReader(all), []byte(nil)
	for {
		if err := in.fill(source); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		got = append(got, in.left()...)
		in.use(len(in.left()))
	}
	if !bytes.Equal(got, all) || len(in.buf) != inboxBytesMost {
		t.Errorf("%d of %d bytes came, and the buffer has %d, want %d", len(got), len(all), len(in.buf), inboxBytesMost)
	}
	if err := in.fill(iotest.ErrReader(io.ErrClosedPipe)); err != io.ErrClosedPipe {
		t.Errorf("a broken connection: %v", err)
	}
}

// TestHandshakeError: if a server closes a new connection, the error has a probable reason.
func TestHandshakeError(t *testing.T) {
	for _, c := range []struct {
		err       error
		zooKeeper bool
		want      string
	}{
		{io.EOF, true, "it may want TLS, or take no more from one address"}, {syscall.ECONNRESET, true, "it may want TLS"},
		{io.EOF, false, "does it speak etcd's API here"}, {syscall.ECONNRESET, false, "does it speak etcd's API here"}, {io.ErrClosedPipe, false, ""}, {io.ErrClosedPipe, true, ""},
	} {
		if got := handshakeError(c.err, c.zooKeeper); !errors.Is(got, c.err) || !strings.Contains(got.Error(), c.want) || c.want == "" && got != c.err {
			t.Errorf("%v with ZooKeeper's protocol %v: %v, want %q", c.err, c.zooKeeper, got, c.want)
		}
	}
}

// TestSilentServer: a server that accepts a connection and says nothing is an error of its own, with both protocols.
func TestSilentServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	target := Target{Network: "tcp", Address: l.Addr().String()}
	for _, zooKeeper := range []bool{false, true} {
		ctx, cancel := context.WithTimeout(t.Context(), 1)
		if _, err := target.dial(ctx, zooKeeper, 1); !errors.Is(err, ErrNoAnswer) || !strings.Contains(err.Error(), target.Address) {
			t.Errorf("with ZooKeeper's protocol %v: %v, want %v", zooKeeper, err, ErrNoAnswer)
		}
		cancel()
		ctx, cancel = context.WithCancel(t.Context())
		go func() {
			conn, err := l.Accept()
			if err == nil {
				_, err = conn.Read(make([]byte, 1))
				defer conn.Close()
			}
			cancel() // The client has begun.
			if err != nil {
				t.Error(err)
			}
		}()
		if _, err := target.dial(ctx, zooKeeper, 1); err == nil || errors.Is(err, ErrNoAnswer) {
			t.Errorf("a client that gives up: %v", err)
		}
	}
}
