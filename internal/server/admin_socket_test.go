package server

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestWithoutSocket: a member serves without the socket in its data directory. It warns only if okapi's commands have
// no other way.
func TestWithoutSocket(t *testing.T) {
	for name, c := range map[string]struct {
		ports listen.Ports
		want  string
	}{
		"a port for etcd clients": {listen.Ports{Clients: []net.Listener{nil}}, "level=INFO msg=\"okapi's commands reach this member only at its ports"},
		"one with TLS":            {listen.Ports{SecureClients: []net.Listener{nil}}, "level=INFO msg=\"okapi's commands reach this member only at its ports"},
		"no port":                 {listen.Ports{}, "level=WARN msg=\"okapi's commands cannot reach this member: set OKAPI_LISTEN_CLIENT_URLS"},
	} {
		log := new(servertest.Log)
		m := &member{Member: &boot.Member{Config: config.Config{DataDir: t.TempDir() + "/none"}, Log: slog.New(slog.NewTextHandler(log, nil)), Ports: c.ports}}
		if l := m.listenAtSocket(); l != nil || !strings.Contains(log.String(), c.want) {
			t.Errorf("%s: %v, and the log says\n%s", name, l, log)
		}
	}
}
