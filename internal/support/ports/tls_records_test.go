package ports

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

type countedWrites struct {
	net.Conn
	writes int
}

func (c *countedWrites) Write(b []byte) (int, error) {
	c.writes++
	return c.Conn.Write(b)
}

// A record that is held back would be a deadlock here.
func TestRecordsLeaveTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		cert, socket := certtest.Sign(t, &x509.Certificate{DNSNames: []string{"member"}}, nil), &countedWrites{Conn: a}
		sender := &PrefixedConn{Conn: tls.Client(&RecordConn{Conn: socket, Buffers: new(sync.Pool)}, &tls.Config{ServerName: "member", RootCAs: certtest.Pool(cert)})}
		receiver := tls.Server(b, &tls.Config{Certificates: []tls.Certificate{cert}, SessionTicketsDisabled: true})
		for _, c := range []struct{ size, writesMax int }{{1, 9}, {64 << 10, 1}, {1 << 20, 8}, {recordBytesMax + 1, 2}, {5, 1}, {64 << 10, 1}} {
			sent, got, read := make([]byte, c.size), make([]byte, c.size), make(chan error)
			_, _ = rand.Read(sent)
			go func() {
				_, err := io.ReadFull(receiver, got)
				read <- err
			}()
			socket.writes = 0
			if n, err := WriteRecords(sender, sent); err != nil || n != c.size || <-read != nil || !bytes.Equal(sent, got) || socket.writes > c.writesMax {
				t.Fatalf("%+v: %d bytes in %d writes: %v", c, n, socket.writes, err)
			}
		}
		b.Close()
		if _, err := WriteRecords(sender, make([]byte, 64<<10)); err == nil {
			t.Error("a write to a closed connection succeeds")
		}
	})
}
