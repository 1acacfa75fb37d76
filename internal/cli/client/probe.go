package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
)

// zooKeeperPort matches the end of an endpoint with one of ZooKeeper's usual client ports.
var zooKeeperPort = regexp.MustCompile(`:2(181|182|281)/?$`)

// probe returns nil if HTTP may be sent to an endpoint. A ZooKeeper reads "GET " as the length of a packet, and logs a
// stack trace. So an endpoint that may be one first gets a request with the method srvr. To a ZooKeeper, that is the
// four-letter word which is always allowed. An HTTP server answers at once too, with any status.
func (c *Client) probe(ctx context.Context, endpoint string) error {
	client, base := c.clientFor(endpoint)
	_, isKnown := c.speaksHTTP.Load(endpoint)
	isURL := strings.Contains(socketURL(endpoint), "://")
	if isKnown || c.IsForeign() || strings.HasSuffix(base, ":"+defaultPort) || isURL && !zooKeeperPort.MatchString(endpoint) {
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, "srvr", base+"/version", nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	switch {
	case isNotHTTP(err):
		return fmt.Errorf("%s does not speak HTTP: %w", endpoint, io.EOF)
	case isZooKeeper(err): // It has hung up, as a proxy or a TLS port may for this method. The real request tells more.
		return nil
	case err != nil:
		return err
	}
	c.speaksHTTP.Store(endpoint, true)
	_, _ = io.CopyN(io.Discard, response.Body, 4<<10) // Then the next request can use the connection.
	return response.Body.Close()
}
