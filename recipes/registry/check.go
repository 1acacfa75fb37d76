package registry

import (
	"context"
	"fmt"
	"net"
	"net/http"
)

// HTTPCheck returns a check for [RegisterOptions] that sends GET to url. The check passes if the status is 2xx. It
// opens a new connection each time, uses no proxy, and follows no redirect.
func HTTPCheck(url string) func(context.Context) error {
	client := &http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode/100 != 2 {
			return fmt.Errorf("GET %s: %s", req.URL.Redacted(), resp.Status)
		}
		return nil
	}
}

// TCPCheck returns a check for [RegisterOptions] that passes if address (host:port) accepts a connection.
func TCPCheck(address string) func(context.Context) error {
	return func(ctx context.Context) error {
		var dialer net.Dialer
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
}
