package bucket

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	minio "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// silenceMax is how long a connection may carry no byte in either direction. A slow link is never cut.
	silenceMax = 15 * time.Second
	// triesMax is how often one request is sent.
	triesMax = 5
)

// openS3 returns the files below a prefix in a bucket. Server, region and credentials come from the environment, under
// the names that AWS's tools use.
func openS3(name, prefix string) (Bucket, error) {
	variable := "AWS_ENDPOINT_URL_S3"
	if os.Getenv(variable) == "" {
		variable = "AWS_ENDPOINT_URL"
	}
	endpoint := cmp.Or(os.Getenv(variable), "https://s3.amazonaws.com")
	server, err := url.Parse(endpoint)
	if err != nil || server.Scheme != "http" && server.Scheme != "https" || strings.Trim(server.Path, "/") != "" || strings.ContainsAny(endpoint, "?@") {
		return nil, fmt.Errorf("%s %q: want a URL without a path and a user, such as https://s3.example.com:9000", variable, withoutSecrets(endpoint))
	}
	transport, err := newTransport()
	if err != nil {
		return nil, err
	}
	settings, err := readS3Settings(server.Hostname())
	if err != nil {
		return nil, err
	}
	chain := newCredentialChain()
	client, err := minio.NewCore(server.Host, &minio.Options{
		Secure: server.Scheme == "https", Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		Creds: credentials.New(chain), BucketLookup: settings.lookup, Transport: transport, MaxRetries: triesMax,
	})
	if err != nil {
		return nil, fmt.Errorf("%s %q: %w", variable, endpoint, err)
	}
	client.SetS3EnableDualstack(settings.isDualStack)
	return s3{client, name, prefix, chain, settings.encryption, new(atomic.Bool)}, nil
}

// newTransport returns what makes the connections. It trusts the authorities in AWS_CA_BUNDLE, if that is set.
func newTransport() (*http.Transport, error) {
	secure := &tls.Config{MinVersion: tls.VersionTLS12}
	if name := os.Getenv("AWS_CA_BUNDLE"); name != "" {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		if secure.RootCAs = x509.NewCertPool(); !secure.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no certificate in the form PEM", name)
		}
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: silenceMax / 3}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn}, nil
	}
	return &http.Transport{
		Proxy:              http.ProxyFromEnvironment,
		DialContext:        dial,
		TLSClientConfig:    secure,
		DisableCompression: true,
		IdleConnTimeout:    silenceMax / 2,
	}, nil
}

// watchedConn is a connection that fails after silenceMax without a byte. So a lost answer delays a file, and does not
// stop all later ones.
type watchedConn struct{ net.Conn }

// Read implements io.Reader.
func (c watchedConn) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(silenceMax)) // If this fails, Read does too.
	return c.Conn.Read(b)
}

// Write implements io.Writer.
func (c watchedConn) Write(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(silenceMax)) // If this fails, Write does too.
	return c.Conn.Write(b)
}
