package join

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/zk"
)

// checkTimeout is the time limit of one health check.
const checkTimeout = time.Second

// probesMax limits the connections at one port for metrics.
const probesMax = 16

// answerChecks answers health checks until stop is called: /livez at the metrics ports, and four-letter words at the
// ports for ZooKeeper clients. Kubernetes starts the second pod of an ordered StatefulSet only when the first one
// answers, and so does Docker Compose with depends_on. A port that cannot be opened is left out: the start reports it
// later.
func answerChecks(n listen.Network, cfg *config.Config) (stop func()) {
	var open []io.Closer
	var checks errgroup.Group
	for _, address := range cfg.ListenZooKeeper {
		if l, err := n.ListenTCP(address); err == nil {
			open = append(open, l)
			checks.Go(func() error { return serveWords(l, cfg.ZooKeeperWords) })
		}
	}
	for _, u := range slices.DeleteFunc(slices.Clone(cfg.ListenMetricsURLs), config.IsSecure) {
		if l, err := n.ListenTCP(config.HostPort(u)); err == nil {
			probes := &http.Server{
				Handler:      http.HandlerFunc(answerProbe),
				ReadTimeout:  checkTimeout,
				WriteTimeout: checkTimeout,
				ErrorLog:     slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
			}
			probes.SetKeepAlivesEnabled(false)
			open = append(open, probes)
			checks.Go(func() error { return probes.Serve(netutil.LimitListener(l, probesMax)) })
		}
	}
	return func() {
		for _, l := range open {
			_ = l.Close()
		}
		_ = checks.Wait() // The ports were closed.
	}
}

// serveWords answers one client after the other until the port is closed.
func serveWords(l net.Listener, allowed []string) error {
	for {
		conn, err := ports.Accept(context.Background(), l, clock.Real{}, nil)
		if err != nil {
			return err
		}
		_ = conn.SetDeadline(time.Now().Add(checkTimeout))
		_, _ = io.WriteString(conn, answerWord(conn, allowed)) // A client that has gone needs no answer.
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

// answerProbe answers /livez with 200, and everything else with 503.
func answerProbe(w http.ResponseWriter, r *http.Request) {
	status, text := http.StatusServiceUnavailable, "this member has no data and waits for others: see its log\n"
	if r.URL.Path == "/livez" {
		status, text = http.StatusOK, "ok\n"
	}
	w.Header().Set("Content-Type", "text/plain")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text) // A client that has gone needs no answer.
}
