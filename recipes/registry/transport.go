package registry

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/recipes/registry/internal/balance"
)

const (
	// attemptsMax is the number of instances that one request may try.
	attemptsMax = 5
	// dialTimeout is short, so that a request to a machine that is gone has time left for another instance.
	dialTimeout = 3 * time.Second
	idleTimeout = 90 * time.Second
	// idleConnsMax is for each instance. With net/http's default of 2, parallel calls would dial all the time.
	idleConnsMax = 64
)

// Transport returns an [http.RoundTripper] that sends each request to an instance of the service. The host in the URL
// must be the name of the service, as in "http://web/orders", and stays in the Host header. Other hosts are refused.
//
// If the dial fails, the request goes to another instance, at most five in all. That needs [http.Request.GetBody] if
// there is a body. A request that may have reached an instance does not go to another one. Errors and 5xx statuses
// count as failures. A call is in flight until the body of the response is read to its end or closed.
//
// base sends the requests, and sees the address of the instance in their URLs. If it is nil, a transport is used that
// has no proxy, dials for 3 seconds, and expects the name of the service in certificates. In a base of your own, set
// [tls.Config.ServerName] for that.
func (b *Balancer) Transport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = &http.Transport{
			DialContext:         (&net.Dialer{Timeout: dialTimeout}).DialContext,
			TLSClientConfig:     &tls.Config{ServerName: b.service},
			TLSHandshakeTimeout: dialTimeout,
			ForceAttemptHTTP2:   true,
			IdleConnTimeout:     idleTimeout,
			MaxIdleConnsPerHost: idleConnsMax,
		}
	}
	return &transport{balancer: b, base: base}
}

type transport struct {
	balancer *Balancer
	base     http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if service := t.balancer.service; !strings.EqualFold(req.URL.Host, service) {
		closeBody(req.Body)
		return nil, fmt.Errorf("registry: host %q is not the service %q", req.URL.Host, service)
	}
	var tried []string
	var dialErr error
	for body := req.Body; ; {
		instance, finish, err := t.balancer.pick(req.Context(), tried)
		if err != nil {
			closeBody(body)
			if dialErr != nil && errors.Is(err, ErrNoInstance) {
				return nil, dialErr
			}
			return nil, err
		}
		resp, err := t.base.RoundTrip(addressed(req, instance.Address, body))
		if err == nil {
			resp.Request = req
			finishWithBody(req.Context(), resp, finish)
			return resp, nil
		}
		outcome := outcomeIn(req.Context(), err)
		finish(outcome)
		tried, dialErr = append(tried, instance.Address), err
		if outcome != balance.Unreachable || len(tried) == attemptsMax {
			return nil, err
		}
		var ok bool
		if body, ok = bodyAgain(req); !ok {
			return nil, err
		}
	}
}

// CloseIdleConnections is called by the method of http.Client that has this name.
func (t *transport) CloseIdleConnections() {
	if base, ok := t.base.(interface{ CloseIdleConnections() }); ok {
		base.CloseIdleConnections()
	}
}

// addressed returns a copy of req for one instance.
func addressed(req *http.Request, address string, body io.ReadCloser) *http.Request {
	out, url := *req, *req.URL
	if out.Host == "" {
		out.Host = url.Host
	}
	url.Host = address
	out.URL, out.Body = &url, body
	return &out
}

func bodyAgain(req *http.Request) (io.ReadCloser, bool) {
	if req.Body == nil || req.Body == http.NoBody {
		return req.Body, true
	}
	if req.GetBody == nil {
		return nil, false
	}
	body, err := req.GetBody()
	return body, err == nil
}

func closeBody(body io.ReadCloser) {
	if body != nil {
		body.Close()
	}
}

// outcomeIn also knows a cancellation that has a cause, which net/http returns in place of context.Canceled.
func outcomeIn(ctx context.Context, err error) balance.Outcome {
	if errors.Is(ctx.Err(), context.Canceled) {
		return balance.Canceled
	}
	return outcomeOf(err)
}

// finishWithBody makes the call end with the body of its response.
func finishWithBody(ctx context.Context, resp *http.Response, finish func(balance.Outcome)) {
	switch {
	case resp.StatusCode >= 500:
		finish(balance.Failure)
	case resp.Body == nil, resp.Body == http.NoBody, resp.StatusCode == http.StatusSwitchingProtocols:
		// The body of a switched protocol is also a writer, and a wrapper would hide that.
		finish(balance.Success)
	default:
		resp.Body = &trackedBody{ReadCloser: resp.Body, ctx: ctx, finish: finish}
	}
}

type trackedBody struct {
	io.ReadCloser
	ctx    context.Context
	finish func(balance.Outcome)
}

// Read implements io.Reader.
func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.finish(balance.Success)
	} else if err != nil {
		b.finish(outcomeIn(b.ctx, err))
	}
	return n, err
}

// Close implements io.Closer.
func (b *trackedBody) Close() error {
	b.finish(balance.Success)
	return b.ReadCloser.Close()
}
