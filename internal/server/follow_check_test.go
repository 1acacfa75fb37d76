package server

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/follow/zkfollow"
)

// TestOtherPorts: okapi follow check recognizes the port for clients and an etcd where it wants the port for other
// servers.
func TestOtherPorts(t *testing.T) {
	zooKeeper := func(answer string) string {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				word := make([]byte, 4)
				if _, err := io.ReadFull(conn, word); err == nil && string(word) == "srvr" {
					_, _ = io.WriteString(conn, answer) // An error shows in the test.
				}
				_ = conn.Close()
			}
		}()
		return listener.Addr().String()
	}
	version := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"etcdserver":"3.5.0"}`) })
	plain, secure := httptest.NewServer(version), httptest.NewUnstartedServer(version)
	secure.EnableHTTP2 = true
	secure.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	secure.StartTLS()
	defer plain.Close()
	defer secure.Close()
	for address, want := range map[string]string{
		zooKeeper("Zookeeper version: 3.9.5-1, built on 2026\nMode: follower\n"):   "is the port for clients: name all servers with the first port of their server lines",
		zooKeeper("srvr is not executed because it is not in the whitelist.\n"):    "is the port for clients: name all servers",
		zooKeeper("Zookeeper version: 3.9.5-1, built on 2026\nMode: standalone\n"): "name its dataDir",
		strings.TrimPrefix(plain.URL, "http://"):                                   "name it as " + plain.URL,
		strings.TrimPrefix(secure.URL, "https://"):                                 "name it as " + secure.URL,
	} {
		if err := checkPort(t.Context(), address); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", address, err, want)
		}
	}
}

// TestCheckOfZooKeeper compares what okapi follow check says of an old ZooKeeper with other limits.
func TestCheckOfZooKeeper(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			word := make([]byte, 4)
			_, _ = io.ReadFull(conn, word) // An error shows in the answer.
			_, _ = io.WriteString(conn, map[string]string{
				"srvr": "Zookeeper version: 3.4.12-e5259e4, built on 2018\nMode: leader\n",
				"conf": "tickTime=3000\nmaxClientCnxns=60\nminSessionTimeout=6000\nmaxSessionTimeout=40000\n",
			}[string(word)])
			_ = conn.Close()
		}
	}()
	address := listener.Addr().String()
	var out strings.Builder
	err = printZooKeeperCheck(&out, []string{"zk1:2888", "zk2:2888", "zk3:2888"}, &zkfollow.Check{
		Leader: "zk2:2888", Problems: map[string]error{"zk3:2888": errors.New("i/o timeout")}, Rehearsal: follow.Rehearsal{ClientAddresses: []string{"127.0.0.1:1", address}}, TakenNumbers: []int64{70},
	})
	if err == nil || !strings.Contains(err.Error(), "3.4.12 counts okapi as a voter") {
		t.Errorf("the error is %v", err)
	}
	want := `zk1:2888 does not listen, so it is a follower or has stopped
zk2:2888 leads, and lets okapi follow
zk3:2888 cannot be reached: i/o timeout
server.70 has a number that okapi needs: give it one below 66 first
` + address + ` is ZooKeeper 3.4.12
Give okapi these flags, for the same timeouts and connection limit: --zookeeper-min-session-timeout=6000
If it requires logins or certificates of clients, let okapi require them too: it does not by default
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}
