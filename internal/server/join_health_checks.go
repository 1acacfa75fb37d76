package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/zk"
)

// checkTimeout is the time limit of one health check.
const checkTimeout = time.Second

// answerChecks answers health checks until stop is called: /livez at the metrics ports, and four-letter words at the
// ports for ZooKeeper clients. Kubernetes starts the second pod of an ordered StatefulSet only when the first one
// answers, and so does Docker Compose with depends_on. A port that cannot be opened is left out: the start reports it
// later.
func answerChecks(n Network, cfg *config.Config) (stop func()) {
	var ports []net.Listener
	var checks errgroup.Group
	serve := func(address string, answer func(net.Conn) string) {
		l, err := n.listen(address)
		if err != nil {
			return
		}
		ports = append(ports, l)
		checks.Go(func() error { return serveChecks(l, answer) })
	}
	for _, address := range cfg.ListenZooKeeper {
		serve(address, func(conn net.Conn) string { return answerWord(conn, cfg.ZooKeeperWords) })
	}
	for _, u := range cfg.ListenMetricsURLs {
		if !config.IsSecure(u) {
			serve(config.HostPort(u), answerProbe)
		}
	}
	return func() {
		for _, l := range ports {
			_ = l.Close()
		}
		_ = checks.Wait() // The ports were closed.
	}
}

// serveChecks answers one client after the other until the port is closed.
func serveChecks(l net.Listener, answer func(net.Conn) string) error {
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			wait.Sleep(context.Background(), joinPauseMin) // The process may have no free file descriptor.
			continue
		}
		_ = conn.SetDeadline(time.Now().Add(checkTimeout))
		_, _ = io.WriteString(conn, answer(conn)) // A client that has gone needs no answer.
		_ = conn.Close()
	}
}

// answerWord returns the answer to a four-letter word. allowed is the whitelist.
func answerWord(conn net.Conn, allowed []string) string {
	const wordBytes = 4
	var line [64]byte // A connection that is closed with an unread newline is reset.
	if _, err := io.ReadAtLeast(conn, line[:], wordBytes); err != nil {
		return ""
	}
	return zk.AnswerBeforeStart(string(line[:wordBytes]), allowed)
}

// answerProbe returns the answer to an HTTP request: 200 for /livez, and 503 for everything else.
func answerProbe(conn net.Conn) string {
	lines := bufio.NewReader(io.LimitReader(conn, 64<<10))
	request, err := lines.ReadString('\n')
	for line := request; err == nil && strings.TrimSpace(line) != ""; {
		line, err = lines.ReadString('\n')
	}
	status, text := "503 Service Unavailable", "this member has no data and waits for others: see its log\n"
	if path := strings.Fields(request + " - -")[1]; path == "/livez" || strings.HasPrefix(path, "/livez?") {
		status, text = "200 OK", "ok\n"
	}
	return fmt.Sprintf("HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s", status, len(text), text)
}
