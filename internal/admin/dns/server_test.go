package dns

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestServer: Go's resolver gets a long list over TCP, although idle connections have taken all places. Run ends with
// connections open.
func TestServer(t *testing.T) {
	s, _ := newServer(map[string][]api.Instance{"web": many(500)})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	conn, udpErr := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err := errors.Join(err, udpErr); err != nil {
		t.Fatal(err)
	}
	s.options.TCP, s.options.UDP = []net.Listener{l}, []*net.UDPConn{conn}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	addresses := map[string]string{"tcp": l.Addr().String(), "udp": conn.LocalAddr().String()}
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addresses[network])
	}
	var idle net.Conn
	for range connectionsMax + 10 {
		if idle, err = dial(ctx, "tcp", ""); err != nil {
			t.Fatal(err)
		}
		defer idle.Close()
	}
	if all, err := (&net.Resolver{PreferGo: true, Dial: dial}).LookupNetIP(ctx, "ip4", web); err != nil || len(all) != 500 {
		t.Errorf("%d addresses (%v), want 500", len(all), err)
	}
	s.mu.Lock()
	if len(s.connections) > connectionsMax {
		t.Errorf("%d connections, want at most %d", len(s.connections), connectionsMax)
	}
	s.mu.Unlock()
	if stop(); <-ended != nil {
		t.Error("Run has failed")
	}
	_ = idle.SetDeadline(time.Now().Add(waittest.Deadline))
	if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("an idle connection after the end: %v, want EOF", err)
	}
}
