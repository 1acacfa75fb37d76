package cli

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// TestZooKeeperGetsNoHTTP: a ZooKeeper logs a stack trace unless a connection begins with a four-letter word or a
// small length.
func TestZooKeeperGetsNoHTTP(t *testing.T) {
	for _, line := range []string{"ls /", "put /a 1", "status", "doctor", "member list", "sessions"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var server sync.WaitGroup
		sessions := 0
		server.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				first := make([]byte, 4)
				switch _, _ = io.ReadFull(conn, first); {
				case string(first) == "srvr":
					_, _ = io.WriteString(conn, "Zookeeper version: 3.9.3\n")
				case first[0] == 0:
					sessions++
				default:
					t.Errorf("okapi %s sends %q", line, first)
				}
				conn.Close()
			}
		})
		_, errs := okapi(append(strings.Fields(line), "--endpoints", l.Addr().String(), "--timeout=1m")...)
		l.Close()
		if server.Wait(); sessions == 0 {
			t.Errorf("okapi %s has not asked for a session: %s", line, errs)
		}
	}
}
