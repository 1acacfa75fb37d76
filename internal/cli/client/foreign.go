package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"syscall"
)

// Foreign is a server without okapi's API, as a handler that answers like a member.
type Foreign struct {
	http.Handler
	// Close ends the connection to the server.
	Close func()
	// HistoryID returns the api.HistoryID of the server. It may be nil.
	HistoryID func() string
}

// errNotOkapi says that a server speaks HTTP and is none of okapi. It may be an etcd.
var errNotOkapi = errors.New("it does not seem to be an okapi server")

// isZooKeeper reports whether an error is that of a request to a port of ZooKeeper clients. Such a server hangs up
// when it gets HTTP, or answers the probe with plain text.
func isZooKeeper(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || isNotHTTP(err)
}

// isNotHTTP reports whether a server has answered in another protocol.
func isNotHTTP(err error) bool { return err != nil && strings.Contains(err.Error(), "malformed HTTP") }

// looksForeign reports whether an error may come from a ZooKeeper or an etcd.
func looksForeign(err error) bool { return isZooKeeper(err) || errors.Is(err, errNotOkapi) }

// tryForeign connects to the endpoints as to a ZooKeeper or an etcd. why is an error that looksForeign, or nil. From
// then on, the client asks this server. It returns false if it is no such server.
func (c *Client) tryForeign(ctx context.Context, why error) (found bool, err error) {
	if c.OpenForeign == nil || why == nil {
		return false, nil
	}
	open := c.OpenForeign
	c.OpenForeign = nil
	c.foreign, err = open(ctx, c, isZooKeeper(why))
	if err != nil || c.foreign == nil {
		return false, err
	}
	c.http = &http.Client{Transport: foreignTransport{inProcess{c.foreign}, c}}
	return true, nil
}

// foreignTransport ends the progress when an answer begins, because the command may print it.
type foreignTransport struct {
	inProcess

	client *Client
}

// RoundTrip implements http.RoundTripper.
func (t foreignTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.client.waits.Store(true)
	response, err := t.inProcess.RoundTrip(r)
	t.client.waits.Store(false)
	if t.client.progressed.Swap(false) {
		t.client.Progress(0)
	}
	return response, err
}

// ShowProgress calls Progress with the number of items that were read, unless the answer has begun.
func (c *Client) ShowProgress(items int64) {
	if c.Progress != nil && c.waits.Load() {
		c.progressed.Store(true)
		c.Progress(items)
	}
}

// FindForeign connects to the endpoints as to a ZooKeeper or an etcd, if one of the errors of GetFrom may come from
// one. It reports whether it has found one.
func (c *Client) FindForeign(ctx context.Context, errs []error) (found bool, err error) {
	for _, one := range errs {
		if looksForeign(one) {
			return c.tryForeign(ctx, one)
		}
	}
	return false, nil
}

// IsForeign reports whether the client asks a ZooKeeper or an etcd. This is known after the first request.
func (c *Client) IsForeign() bool { return c.foreign != nil }

// Close ends the connection to a foreign server, if there is one.
func (c *Client) Close() {
	if c.foreign != nil {
		c.foreign.Close()
	}
}
