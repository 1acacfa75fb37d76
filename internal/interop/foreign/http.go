package foreign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

// httpGet returns the answer of a server to a GET request. The caller closes it.
func httpGet(ctx context.Context, s Server, path string) (io.ReadCloser, error) {
	config := s.TLS.Clone()
	if config != nil {
		config.NextProtos = nil // Another transport may have added HTTP/2, which this one does not speak.
	}
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, s.Network, s.Address)
	}}
	scheme, host := "http", s.Address
	if s.TLS != nil {
		scheme = "https"
	}
	if s.Network == "unix" {
		host = "localhost"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+host+path, nil)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, errors.New("read " + path + ": " + response.Status)
	}
	return response.Body, nil
}
