// Package probe runs HTTP, TCP and gRPC health checks. It is the only place where a client of the registry can make a
// member connect outwards. ADR 0048 has the rules.
//
// # Invariants
//
//   - Each connection comes from Reach.dial. There is no proxy, no redirect and no reuse.
//   - A result has no text that the other side has sent.
package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// Target says what to probe, with the names of Consul's fields. One of HTTP, TCP and GRPC is set.
type Target struct {
	// HTTP is a URL, TCP is HOST:PORT, and GRPC is HOST:PORT[/SERVICE].
	HTTP, TCP, GRPC                      string              `json:",omitempty"`
	Method, Body, TLSServerName          string              `json:",omitempty"`
	Header                               map[string][]string `json:",omitempty"`
	TLSSkipVerify, GRPCUseTLS, TCPUseTLS bool                `json:",omitempty"`
}

// Probe is a target with the address of the caller that has registered it.
type Probe struct {
	Target
	Owner netip.Addr
}

// The statuses of a check.
const (
	Passing  = "passing"
	Warning  = "warning"
	Critical = "critical"
)

// Result is that of one probe.
type Result struct{ Status, Output string }

// headerBytesMax limits what is read of a response.
const headerBytesMax = 64 << 10

// Run probes once, until ctx ends. The error says that the member has not tried the service, which may be alive.
func (r Reach) Run(ctx context.Context, p *Probe) (Result, error) {
	ips, err := r.addresses(ctx, p)
	if isOwnFault(err) {
		return Result{Critical, err.Error()}, err
	} else if err != nil {
		return Result{Critical, err.Error()}, nil
	}
	var dialErr atomic.Pointer[error]
	dial := func(_ context.Context, address string) (net.Conn, error) { // The libraries' contexts outlive the probe.
		conn, err := r.dial(ctx, ips, address)
		if err != nil {
			dialErr.Store(&err)
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // It may be closed already.
		return conn, nil
	}
	result, err := p.run(ctx, dial)
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch cause := *cmp.Or(dialErr.Load(), new(error)); {
	case isOwnFault(cause):
		return Result{Critical, cause.Error()}, cause
	case cause != nil:
		result = Result{Critical, cause.Error()}
	case err == nil:
	case ctx.Err() != nil:
		result = Result{Critical, "no response within the timeout"}
	case isUntrusted:
		result = Result{Critical, "the certificate is not valid: set TLSServerName or TLSSkipVerify"}
	default:
		result = Result{Critical, "no valid response"}
	}
	return result, nil
}

func isOwnFault(err error) bool {
	if lookup, is := errors.AsType[*net.DNSError](err); is {
		return !lookup.IsNotFound
	}
	return slices.ContainsFunc([]error{ErrOutOfReach, errNoResolver, syscall.EMFILE, syscall.ENFILE}, func(own error) bool { return errors.Is(err, own) })
}

type dialer = func(ctx context.Context, address string) (net.Conn, error)

func (t *Target) run(ctx context.Context, dial dialer) (Result, error) {
	host, err := t.host()
	secure := &tls.Config{ServerName: cmp.Or(t.TLSServerName, host), InsecureSkipVerify: t.TLSSkipVerify}
	switch {
	case err != nil:
		return Result{}, err
	case t.HTTP != "":
		return t.askHTTP(ctx, dial, secure)
	case t.GRPC != "":
		return t.askGRPC(ctx, dial, secure)
	}
	conn, err := dial(ctx, t.TCP)
	if err != nil {
		return Result{}, err
	}
	defer conn.Close()
	if t.TCPUseTLS {
		err = tls.Client(conn, secure).HandshakeContext(ctx)
	}
	return Result{Passing, "connected"}, err
}

func (t *Target) host() (string, error) {
	if t.HTTP != "" {
		u, err := url.Parse(t.HTTP)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return "", errors.New("HTTP: want a URL such as http://10.0.0.5:8080/health")
		}
		return u.Hostname(), nil
	}
	address, _, _ := strings.Cut(t.GRPC, "/")
	host, _, err := net.SplitHostPort(cmp.Or(address, t.TCP))
	if err != nil {
		return "", fmt.Errorf("%.100q: want a host and a port", t.GRPC+t.TCP)
	}
	return host, nil
}

func (t *Target) askHTTP(ctx context.Context, dial dialer, secure *tls.Config) (Result, error) {
	request, err := http.NewRequestWithContext(ctx, t.Method, t.HTTP, strings.NewReader(t.Body))
	if err != nil {
		return Result{}, err
	}
	request.Header = http.Header{"User-Agent": {"okapi health check"}, "Accept": {"*/*"}}
	for name, values := range t.Header {
		request.Header[http.CanonicalHeaderKey(name)] = values
	}
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)
	client := http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext:     func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
			TLSClientConfig: secure, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: headerBytesMax,
		},
	}
	response, err := client.Do(request)
	if err != nil {
		return Result{}, err
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, headerBytesMax) // Otherwise servers log a broken pipe.
	output := fmt.Sprintf("HTTP status %d", response.StatusCode)
	switch code := response.StatusCode; {
	case code/100 == 2:
		return Result{Passing, output}, nil
	case code == http.StatusTooManyRequests:
		return Result{Warning, output}, nil
	case code/100 == 3:
		output += ": okapi follows no redirects"
	}
	return Result{Critical, output}, nil
}

func (t *Target) askGRPC(ctx context.Context, dial dialer, secure *tls.Config) (Result, error) {
	address, service, _ := strings.Cut(t.GRPC, "/")
	transport := insecure.NewCredentials()
	if t.GRPCUseTLS {
		transport = credentials.NewTLS(secure)
	}
	conn, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(transport), grpc.WithContextDialer(dial), grpc.WithNoProxy(), grpc.WithMaxHeaderListSize(headerBytesMax))
	if err != nil {
		return Result{}, err
	}
	defer conn.Close()
	request := &grpc_health_v1.HealthCheckRequest{Service: service}
	response, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, request, grpc.MaxCallRecvMsgSize(headerBytesMax))
	if response.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING {
		return Result{Passing, "gRPC status SERVING"}, nil
	}
	return Result{Critical, fmt.Sprintf("gRPC status %v, code %v", response.GetStatus(), status.Code(err))}, nil
}
