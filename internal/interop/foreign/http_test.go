package foreign

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestHTTPWithSharedTLS: a server that prefers HTTP/2 is read, also with a tls.Config that another transport has used.
// Such a transport adds its protocols to the config.
func TestHTTPWithSharedTLS(t *testing.T) {
	t.Parallel()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.EnableHTTP2 = true
	s.StartTLS()
	defer s.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(s.Certificate())
	config := &tls.Config{RootCAs: trusted, NextProtos: []string{"h2", "http/1.1"}}
	body, err := httpGet(t.Context(), Server{Network: "tcp", Address: s.Listener.Addr().String(), TLS: config}, "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	body.Close()
}
