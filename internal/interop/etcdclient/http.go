package etcdclient

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
)

// Get reads what an etcd serves beside gRPC, such as /metrics. The scheme is chosen as in Dial, and dial may be nil.
// The body is empty without an answer. isAbsent says that the server has answered that it has no such path.
func Get(ctx context.Context, url string, config *tls.Config, dial func(context.Context, string, string) (net.Conn, error)) (body []byte, isAbsent bool) {
	switch {
	case strings.Contains(url, "://"):
	case config != nil:
		url = "https://" + url
	default:
		url = "http://" + url
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, false
	}
	response, err := (&http.Transport{TLSClientConfig: config, DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, false
	}
	defer response.Body.Close()
	const bodyMax = 4 << 20
	body, _ = io.ReadAll(io.LimitReader(response.Body, bodyMax)) // The caller finds less.
	return body, response.StatusCode == http.StatusNotFound
}
