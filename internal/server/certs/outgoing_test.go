package certs

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestDiscoveryTLS: each setting about TLS turns it on for the endpoints. Files that cannot be used are errors.
func TestDiscoveryTLS(t *testing.T) {
	i := certtest.NewIssuer(t)
	cert, key := i.Issue(t, "member", time.Now().Add(time.Hour))
	authorities, junk := filepath.Join(i.Dir, "ca.pem"), servertest.WriteIn(t, "junk")
	type result struct {
		TLS, Any, Authorities bool
		Certificates          int
	}
	for name, c := range map[string]struct {
		cfg  config.Config
		want result
		err  string
	}{
		"clear text":      {config.Config{DiscoveryEndpoints: []string{"http://a:1", "b:1"}, DiscoveryInsecureTransport: true}, result{}, ""},
		"one with https":  {config.Config{DiscoveryEndpoints: []string{"http://a:1", "https://b:1"}, DiscoveryInsecureTransport: true}, result{TLS: true}, ""},
		"no clear text":   {config.Config{}, result{TLS: true}, ""},
		"any certificate": {config.Config{DiscoveryInsecureTransport: true, DiscoverySkipVerify: true}, result{TLS: true, Any: true}, ""},
		"own authorities": {config.Config{DiscoveryInsecureTransport: true, DiscoveryCAFile: authorities}, result{TLS: true, Authorities: true}, ""},
		"own certificate": {config.Config{DiscoveryInsecureTransport: true, DiscoveryCertFile: cert, DiscoveryKeyFile: key}, result{TLS: true, Certificates: 1}, ""},
		"no authorities":  {config.Config{DiscoveryCAFile: junk}, result{}, "--discovery-cacert " + junk + " holds no certificate in PEM form"},
		"no file":         {config.Config{DiscoveryCAFile: "none.pem"}, result{}, "--discovery-cacert: open none.pem: no such file or directory"},
		"a spoilt key":    {config.Config{DiscoveryCertFile: cert, DiscoveryKeyFile: junk}, result{}, "--discovery-cert " + cert + " and --discovery-key " + junk + " cannot be used: "},
	} {
		got, err := ForDiscovery(&c.cfg)
		if err != nil || c.err != "" {
			if err == nil || !strings.HasPrefix(err.Error(), c.err) {
				t.Errorf("%s: %v, want %s", name, err, c.err)
			}
			continue
		}
		var is result
		if got != nil {
			is = result{true, got.InsecureSkipVerify, got.RootCAs != nil, len(got.Certificates)}
		}
		if is != c.want {
			t.Errorf("%s: %+v, want %+v", name, is, c.want)
		}
	}
}
