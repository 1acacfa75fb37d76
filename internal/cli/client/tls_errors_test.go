package client

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// writePair writes a certificate and its key to files, and returns their names.
func writePair(t *testing.T, pair tls.Certificate) (cert, key string) {
	t.Helper()
	secret, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	for name, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: pair.Certificate[0]}, key: {Type: "PRIVATE KEY", Bytes: secret}} {
		if err := os.WriteFile(name, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cert, key
}

// TestTLSErrorsNameTheFlag: if there is no connection because of TLS, the error says what is wrong in the words of the
// user, and which flag helps.
func TestTLSErrorsNameTheFlag(t *testing.T) {
	here := []net.IP{net.IPv4(127, 0, 0, 1)}
	authority := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "our CA"}, IsCA: true, BasicConstraintsValid: true}, nil)
	sign := func(template x509.Certificate) tls.Certificate { return certtest.Sign(t, &template, &authority) }
	good := sign(x509.Certificate{IPAddresses: here})
	another := certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: "another CA"}, IsCA: true, BasicConstraintsValid: true}, nil)
	ca, _ := writePair(t, authority)
	otherCA, _ := writePair(t, another)
	cert, key := writePair(t, good)
	strangeCert, strangeKey := writePair(t, certtest.Sign(t, &x509.Certificate{}, &another))
	oldCert, oldKey := writePair(t, sign(x509.Certificate{NotAfter: time.Now().Add(-time.Hour)}))
	asks := &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: certtest.Pool(authority)}
	asksOldTLS := asks.Clone()
	asksOldTLS.MaxVersion = tls.VersionTLS12
	for _, c := range []struct {
		name     string
		shows    tls.Certificate // the certificate of the server; none without TLS
		server   *tls.Config
		scheme   string
		settings Settings
		want     string
	}{
		{"all is well", good, asks, "https://", Settings{Authorities: ca, Cert: cert, Key: key}, ""},
		{"an unknown authority", good, nil, "https://", Settings{}, "(its certificate is signed by an unknown authority, CN=our CA): name the CA of the member's certificate with --cacert"},
		{"another authority", good, nil, "https://", Settings{Authorities: otherCA}, "(its certificate is signed by an unknown authority, CN=our CA, which is not in " + otherCA + "): name the CA"},
		{"other names", sign(x509.Certificate{DNSNames: []string{"n1.example", "n2.example"}, IPAddresses: []net.IP{net.IPv4(10, 0, 0, 1)}}), nil, "https://", Settings{Authorities: ca},
			"(its certificate is for n1.example, n2.example, 10.0.0.1, not for 127.0.0.1): in --endpoints, use a name or an address that the member's certificate has"},
		{"many names", sign(x509.Certificate{DNSNames: strings.Fields(strings.Repeat("n.example ", 12))}), nil, "https://", Settings{Authorities: ca}, "n.example, 2 more, not for 127.0.0.1"},
		{"no names", sign(x509.Certificate{}), nil, "https://", Settings{Authorities: ca}, "(its certificate has no names): use --insecure-skip-tls-verify if the member runs with --auto-tls, or else give it a certificate with the name 127.0.0.1"},
		{"an expired certificate", sign(x509.Certificate{IPAddresses: here, NotAfter: time.Now().Add(-time.Hour)}), nil, "https://", Settings{Authorities: ca}, "(its certificate has expired on "},
		{"a certificate of tomorrow", sign(x509.Certificate{IPAddresses: here, NotBefore: time.Now().Add(time.Hour)}), nil, "https://", Settings{Authorities: ca}, "(its certificate is valid only from "},
		{"no certificate of the client", good, asks, "https://", Settings{Authorities: ca}, "(it requires a client certificate: tls: certificate required): name yours with --cert and --key"},
		{"the same with TLS 1.2", good, asksOldTLS, "https://", Settings{Authorities: ca}, "): name yours with --cert and --key"},
		{"a client that the server does not know", good, asks, "https://", Settings{Authorities: ca, Cert: strangeCert, Key: strangeKey}, "(it refuses the certificate " + strangeCert + ": tls: certificate required): name one with --cert and --key that a CA in the member's --trusted-ca-file has signed"},
		{"an expired client", good, asks, "https://", Settings{Authorities: ca, Cert: oldCert, Key: oldKey}, "): it has expired on "},
		{"https without TLS", tls.Certificate{}, nil, "https://", Settings{}, "(it answers without TLS): write http://ADDRESS in --endpoints"},
		{"a file for TLS without TLS", tls.Certificate{}, nil, "", Settings{Authorities: ca}, "(it answers without TLS): write http://ADDRESS in --endpoints"},
		{"http with TLS", good, asks, "http://", Settings{}, "(it requires TLS): write https://ADDRESS in --endpoints"},
		{"no scheme with TLS", good, nil, "", Settings{}, "(it requires TLS): write https://ADDRESS in --endpoints"},
		{"the key of another certificate", good, nil, "https://", Settings{Cert: cert, Key: oldKey}, "the key in --key " + oldKey + " does not belong to the certificate in --cert " + cert},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }))
			server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
			if c.shows.Certificate == nil {
				server.Start()
			} else {
				if server.TLS = c.server.Clone(); server.TLS == nil {
					server.TLS = &tls.Config{}
				}
				server.TLS.Certificates = []tls.Certificate{c.shows}
				server.StartTLS()
			}
			defer server.Close()
			address := server.Listener.Addr().String()
			c.settings.Endpoints = c.scheme + address
			var client Client
			err := client.use(c.settings)
			if err == nil {
				err = client.Get(t.Context(), "item", nil, new(struct{}))
			}
			if want := strings.ReplaceAll(c.want, "ADDRESS", address); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%v\nwant %s", err, want)
			}
		})
	}
}

// With TLS 1.3, a request can fail with a reset before the member's alert is read. Which comes first is a race.
func TestResetMayHideAlert(t *testing.T) {
	authority := certtest.Sign(t, &x509.Certificate{IsCA: true, BasicConstraintsValid: true}, nil)
	ca, _ := writePair(t, authority)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.TLS = &tls.Config{
		Certificates: []tls.Certificate{certtest.Sign(t, &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}, &authority)},
		ClientAuth:   tls.RequireAnyClientCert,
	}
	server.StartTLS()
	defer server.Close()
	var client Client
	if err := client.use(Settings{Endpoints: server.URL, Authorities: ca}); err != nil {
		t.Fatal(err)
	}
	for _, cut := range []error{syscall.ECONNRESET, syscall.EPIPE} {
		if err := client.explain(t.Context(), server.URL, cut); !strings.Contains(err.Error(), "it requires a client certificate") {
			t.Errorf("after %v: %v, want the alert", cut, err)
		}
	}
}
