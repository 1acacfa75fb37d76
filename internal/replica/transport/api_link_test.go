package transport

import (
	"errors"
	"io"
	"net"
	"testing"
)

// TestAPILinks: a member may have several streams at once. They end when it is removed, and an unlisted one gets none.
func TestAPILinks(t *testing.T) {
	a, b := pair(t, nil)
	listener := b.ListenAPI()
	defer listener.Close()
	dial := func() net.Conn {
		conn, err := a.DialAPI(t.Context(), 2)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() { _, _ = io.Copy(conn, conn) }()
		}
	}()
	echoes := func(conn net.Conn) bool {
		_, _ = conn.Write([]byte{7}) // The read shows a failure.
		_, err := conn.Read(make([]byte, 1))
		return err == nil
	}
	first, second := dial(), dial()
	if !echoes(first) || !echoes(second) {
		t.Error("one of two streams has ended")
	}
	if b.MarkUnlisted(1); echoes(dial()) {
		t.Error("an unlisted member is served")
	}
	b.RemovePeer(1)
	waitClosed(t, first)
	if _, err := a.DialAPI(t.Context(), 3); !errors.Is(err, ErrNotLinked) {
		t.Errorf("an unknown member: %v", err)
	}
}
