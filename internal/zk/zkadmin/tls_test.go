package zkadmin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestTLS: a port takes TLS, or TLS and clear text. A certificate identifies the caller that asks for a snapshot.
func TestTLS(t *testing.T) {
	authority := certtest.Sign(t, &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	own := certtest.Sign(t, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}, &authority)
	for _, clear := range []bool{false, true} {
		s := newMember(t).server()
		s.TLS, s.Clear = &tls.Config{Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: certtest.Pool(authority)}, clear
		s.Certified = func(shown []*x509.Certificate) []command.Identity {
			if len(shown) != 1 {
				return nil
			}
			return []command.Identity{{Scheme: "x509", ID: "CN=ann"}}
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, end := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- s.Run(ctx, l) }()
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: certtest.Pool(authority), Certificates: []tls.Certificate{own}}}
		ask := func(scheme string) (status int, text string) {
			r, err := http.NewRequestWithContext(t.Context(), "GET", scheme+"://"+l.Addr().String()+"/commands/snapshot", nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Authorization", "x509")
			answer, err := transport.RoundTrip(r)
			if err != nil {
				return 0, err.Error()
			}
			defer answer.Body.Close()
			body, _ := io.ReadAll(answer.Body) // what is missing is seen
			return answer.StatusCode, string(body)
		}
		if status, text := ask("https"); status != http.StatusOK || text != "ZKSN" {
			t.Errorf("clear text too: %v, by TLS: %d %s", clear, status, text)
		}
		status, text := ask("http")
		if answered := status == http.StatusUnauthorized && strings.Contains(text, "Not authenticated"); answered != clear {
			t.Errorf("clear text too: %v, in clear text: %d %s", clear, status, text)
		}
		transport.CloseIdleConnections()
		if end(); <-ended != nil {
			t.Error("it ends with an error")
		}
	}
}
