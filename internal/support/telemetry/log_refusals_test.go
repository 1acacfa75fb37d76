package telemetry

import (
	"bytes"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// TestRefusalMetrics: each refused client is counted by protocol and cause. Some etcd clients are also in an older
// metric.
func TestRefusalMetrics(t *testing.T) {
	causes := []Cause{TooManyClients, TLSFailed, ClearText, UnexpectedTLS, NotWhitelisted, NotIdentified, Malformed, TooLarge, TooManySessions}
	for _, cause := range causes {
		m := NewMetrics(Labels{MemberID: 1})
		m.EtcdRefused(cause)
		m.ZooKeeperRefused(cause)
		m.ZooKeeperRefused(cause)
		w := httptest.NewRecorder()
		promhttp.HandlerFor(m.Registry(), promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		connections, handshakes := "0", "0"
		switch cause {
		case TooManyClients:
			connections = "1"
		case TLSFailed, ClearText, UnexpectedTLS:
			handshakes = "1"
		}
		for _, want := range []string{
			`okapi_clients_refused_total{cause="` + string(cause) + `",protocol="etcd"} 1`, `okapi_clients_refused_total{cause="` + string(cause) + `",protocol="zookeeper"} 2`,
			"okapi_client_connections_refused_total " + connections, "okapi_client_handshakes_failed_total " + handshakes,
		} {
			if !strings.Contains(w.Body.String(), "\n"+want+"\n") {
				t.Errorf("after a client was refused for %s, there is no line %s", cause, want)
			}
		}
	}
}

// TestRefusalsAreLogged: each refused client is counted. For each cause, the log has one line a minute, with the number
// of clients.
func TestRefusalsAreLogged(t *testing.T) {
	var log bytes.Buffer
	counts, now := map[Cause]int{}, time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	r := NewRefusals(newLogger(&log, slog.LevelInfo, false), "refused", func() time.Time { return now }, func(c Cause) { counts[c]++ })
	for _, step := range []struct {
		after time.Duration
		cause Cause
		want  string
	}{
		{0, TooLarge, "cause=too-large reason=why remote=10.0.0.1:5 refused=1\n"},
		{time.Second, TooLarge, ""},
		{time.Second, TLSFailed, "cause=tls-failed reason=why remote=10.0.0.1:5 refused=1\n"},
		{57 * time.Second, TooLarge, ""},
		{time.Second, TooLarge, "cause=too-large reason=why remote=10.0.0.1:5 refused=3\n"},
	} {
		log.Reset()
		now = now.Add(step.after)
		if r.Happened("10.0.0.1:5", step.cause, "why"); !strings.HasSuffix(log.String(), step.want) || step.want == "" && log.Len() > 0 {
			t.Errorf("at %v the log has %q, want %q", now, log.String(), step.want)
		}
	}
	log.Reset()
	if NewRefusals(newLogger(&log, slog.LevelInfo, false), "refused", time.Now, nil).Happened("10.0.0.1:5", TooLarge, "why"); log.Len() == 0 {
		t.Error("without a counter, nothing is logged")
	}
	if counts[TooLarge] != 4 || counts[TLSFailed] != 1 {
		t.Errorf("counted are %v", counts)
	}
}
