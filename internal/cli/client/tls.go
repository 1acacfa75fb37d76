package client

import (
	"errors"
	"net/http"

	"github.com/okapi-kv/okapi/internal/support/keystore"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// usesTLS reports whether any setting is about TLS.
func (s *Settings) usesTLS() bool { return s.Authorities != "" || s.Cert != "" || s.TrustAll }

// client makes the HTTP client for the settings.
func (s *Settings) client() (*http.Client, error) {
	if (s.Cert == "") != (s.Key == "") {
		return nil, errors.New("--cert and --key belong together: give both or none")
	}
	config, err := keystore.ClientFiles{CA: s.Authorities, Cert: s.Cert, Key: s.Key}.Config()
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify = s.TrustAll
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
