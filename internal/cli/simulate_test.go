package cli

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/testkit/memnet"
)

// simulate runs a test on a simulated clock and a network in memory, so that the timeouts of commands take no real
// time. serve starts an HTTP server on that network, until the test ends.
//
// Commands copy http.DefaultTransport, which is replaced meanwhile. So the test must not be parallel.
func simulate(t *testing.T, test func(t *testing.T, serve func(http.Handler) *httptest.Server)) {
	t.Helper()
	usual := http.DefaultTransport
	defer func() { http.DefaultTransport = usual }()
	synctest.Test(t, func(t *testing.T) {
		var network memnet.Network
		http.DefaultTransport = &http.Transport{DialContext: network.Dial}
		test(t, func(h http.Handler) *httptest.Server {
			l, err := network.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			server := &httptest.Server{Listener: l, Config: &http.Server{Handler: h}}
			server.Start()
			t.Cleanup(server.Close)
			return server
		})
	})
}
