package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// usesTLS reports whether any setting is about TLS.
func (s *Settings) usesTLS() bool { return s.Authorities != "" || s.Cert != "" || s.TrustAll }

// client makes the HTTP client for the settings.
func (s *Settings) client() (*http.Client, error) {
	config := &tls.Config{InsecureSkipVerify: s.TrustAll}
	if s.Authorities != "" {
		pem, err := os.ReadFile(s.Authorities)
		if err != nil {
			return nil, fmt.Errorf("--cacert: %w: name a file that this user can read", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--cacert %s holds no certificate in PEM form", s.Authorities)
		}
	}
	if (s.Cert == "") != (s.Key == "") {
		return nil, errors.New("--cert and --key belong together: give both or none")
	}
	if s.Cert != "" {
		own, err := tls.LoadX509KeyPair(s.Cert, s.Key)
		if err != nil && strings.Contains(err.Error(), "does not match public key") {
			return nil, fmt.Errorf("the key in --key %s does not belong to the certificate in --cert %s: name the key of that certificate", s.Key, s.Cert)
		}
		if err != nil {
			return nil, fmt.Errorf("--cert and --key cannot be used: %w", err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = config
	transport.DisableCompression = true // a response that a proxy has compressed has no length
	return &http.Client{Transport: transport, CheckRedirect: noRedirect}, nil
}

// noRedirect refuses redirects. Otherwise, passwords would go wherever a server says.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// Flags returns the settings of TLS as flags, each with a blank before it, for commands that are printed.
func (s *Settings) Flags() string {
	text := ""
	for _, given := range []struct{ flag, value string }{{"cacert", s.Authorities}, {"cert", s.Cert}, {"key", s.Key}} {
		if given.value != "" {
			text += " --" + given.flag + " " + telemetry.ShellWord(given.value)
		}
	}
	if s.TrustAll {
		text += " --insecure-skip-tls-verify"
	}
	return text
}
