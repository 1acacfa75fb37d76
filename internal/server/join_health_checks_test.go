package server

import (
	"io"
	"net"
	"strings"
	"testing"
)

const notServing = "This ZooKeeper instance is not currently serving requests\n"

// TestHealthChecks: a member that waits answers words like a ZooKeeper without a leader, and only /livez with 200.
func TestHealthChecks(t *testing.T) {
	const waits = "this member has no data and waits for others: see its log\n"
	probe := func(status, text string, bytes string) string {
		return "HTTP/1.1 " + status + "\r\nContent-Type: text/plain\r\nContent-Length: " + bytes + "\r\nConnection: close\r\n\r\n" + text
	}
	alive, unready := probe("200 OK", "ok\n", "3"), probe("503 Service Unavailable", waits, "58")
	word := func(conn net.Conn) string { return answerWord(conn, []string{"ruok", "isro", "mntr"}) }
	for _, c := range []struct {
		answer      func(net.Conn) string
		asked, want string
	}{
		{word, "ruok", "imok"}, {word, "isro", "null"}, {word, "srvr\n", notServing}, {word, "mntr", notServing},
		{word, "stat", "stat is not executed because it is not in the whitelist.\n"},
		{word, "ruo", ""}, {word, "", ""}, {word, "\x00\x00\x00\x2d", ""},
		{answerProbe, "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n", alive}, {answerProbe, "GET /livez?verbose HTTP/1.0\n\n", alive}, {answerProbe, "GET /livezz HTTP/1.1\r\n\r\n", unready},
		{answerProbe, "GET /readyz HTTP/1.1\r\n\r\n", unready}, {answerProbe, "GET\r\n\r\n", unready}, {answerProbe, "", unready},
	} {
		client, server := net.Pipe()
		go func() {
			_, _ = io.WriteString(client, c.asked) // The server need not read all of it.
			client.Close()
		}()
		if got := c.answer(server); got != c.want {
			t.Errorf("%q is answered with %q, want %q", strings.TrimSpace(c.asked), got, c.want)
		}
		server.Close()
	}
}

// TestWordsWhileWaiting: a member answers srvr while it waits for other founders, and while it waits to be added.
func TestWordsWhileWaiting(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		zooKeeper := freeAddress(t)
		first, second := seek(t, "n1", "127.0.0.1"), seek(t, "n2", "127.0.0.1", "listen-zookeeper="+zooKeeper)
		wantWord := func(waits string) {
			t.Helper()
			second.start(t, "initial-cluster=n1=http://"+first.peer+",n2=http://"+second.peer)
			second.log.wait(t, waits)
			if got := ask(t, zooKeeper, "srvr"); got != notServing {
				t.Errorf("%s: srvr says %q", waits, got)
			}
			_ = second.stop() // Its start is canceled.
		}
		wantWord("missing=n1")
		first.start(t)
		await(t, first.ready)
		wantWord("the cluster does not have this member yet")
	})
}

// TestLostMemberFailsProbes: a member that has lost its disk opens no port for clients while it waits to be replaced.
func TestLostMemberFailsProbes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		r, zooKeeper := newRestoredMembers(t), freeAddress(t)
		for _, m := range r.members {
			m.start(t, r.founds)
		}
		r.together()
		must(t, r.members[2].stop())
		r.members[2].start(t, r.founds, "data-dir="+t.TempDir(), "listen-zookeeper="+zooKeeper)
		r.members[2].log.wait(t, "the cluster has this member with another data directory")
		if conn, err := dial(t, zooKeeper); err == nil {
			conn.Close()
			t.Error("its port for ZooKeeper clients is open")
		}
	})
}
