package ports

import (
	"io"
	"net"
	"testing"
	"time"
)

// TestDirect: Write writes as much as a connection takes at once, and no more. After a deadline, or at the end of the
// connection, it writes nothing.
func TestDirect(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	d, much := DirectTo(server), make([]byte, 64<<20)
	wrote := d.Write(much)
	if wrote == 0 || wrote == len(much) || d.b != nil {
		t.Fatalf("%d of %d bytes were written at once, and %d are kept", wrote, len(much), len(d.b))
	}
	if _, err := io.CopyN(io.Discard, client, int64(wrote)); err != nil {
		t.Fatal(err)
	}
	if n := d.Write(much[:1]); n != 1 {
		t.Errorf("%d bytes were written when there was room again", n)
	}
	_ = server.SetWriteDeadline(time.Unix(1, 0))
	if n := d.Write(much[:1]); n != 0 {
		t.Errorf("%d bytes were written after the deadline", n)
	}
	_ = server.SetWriteDeadline(time.Time{})
	_ = server.Close()
	if n := d.Write(much[:1]); n != 0 {
		t.Errorf("%d bytes were written after the end", n)
	}
	pipe, _ := net.Pipe()
	if n := DirectTo(pipe).Write(much[:1]); n != 0 {
		t.Errorf("%d bytes were written where there is no way", n)
	}
}
