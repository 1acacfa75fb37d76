package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	// idleTime is how long an unused connection to a member stays open. pingTime is longer, so that an unused
	// connection is never pinged: members close connections that ping too often without a call.
	idleTime = 20 * time.Second
	pingTime = 30 * time.Second
	// syncTimeout is the time limit of a request for the list of members.
	syncTimeout = 5 * time.Second
)

// Proxy forwards gRPC and HTTP calls. All clients share its connections to the members.
type Proxy struct {
	Listener  net.Listener
	Endpoints *Endpoints
	// Server is the TLS configuration for clients, Client the one for members. With nil, there is no TLS.
	Server, Client *tls.Config
	// SyncInterval is the time between two requests for the list of members. With 0, the endpoints stay as they are.
	SyncInterval time.Duration
	Log          *slog.Logger
}

// Run serves clients until ctx ends, and then ends their calls.
func (p *Proxy) Run(ctx context.Context) error {
	onward := p.transport()
	defer onward.CloseIdleConnections()
	// Errors of clients that go away are logged at debug level only.
	quiet := slog.NewLogLogger(p.Log.Handler(), slog.LevelDebug)
	server := &http.Server{
		// There is no FlushInterval. ReverseProxy sends each part of an answer at once if the length is unknown, as for
		// gRPC. With a FlushInterval, it would also send the headers of an error before it ends the stream. Such an
		// error has only headers, and a gRPC client looks for the status in headers only if the stream ends with them.
		Handler:           &httputil.ReverseProxy{Rewrite: p.rewrite, Transport: onward, ErrorLog: quiet, ErrorHandler: refuse},
		TLSConfig:         p.Server,
		Protocols:         protocols(true),
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: math.MaxInt32},
		ReadHeaderTimeout: syncTimeout,
		ErrorLog:          quiet,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // Serve returns the error.
	if p.SyncInterval > 0 {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		synced := make(chan struct{})
		go func() {
			defer close(synced)
			p.runSync(ctx)
		}()
		defer func() { stop(); <-synced }()
	}
	serve := server.Serve
	if p.Server != nil {
		serve = func(l net.Listener) error { return server.ServeTLS(l, "", "") }
	}
	if err := serve(p.Listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// protocols returns the HTTP versions for clients, or for members. gRPC needs HTTP/2.
func protocols(clients bool) *http.Protocols {
	all := new(http.Protocols)
	all.SetHTTP1(clients)
	all.SetHTTP2(true)
	all.SetUnencryptedHTTP2(true)
	return all
}

// transport connects to members. To it they are one host, which can be reached at any of the endpoints.
func (p *Proxy) transport() *http.Transport {
	return &http.Transport{
		Protocols: protocols(false), HTTP2: &http.HTTP2Config{SendPingTimeout: pingTime}, IdleConnTimeout: idleTime, DisableCompression: true,
		DialContext:    func(ctx context.Context, _, _ string) (net.Conn, error) { return p.dial(ctx) },
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return p.dial(ctx) },
	}
}

// dial connects to a member, with TLS if Client is set.
func (p *Proxy) dial(ctx context.Context) (net.Conn, error) {
	conn, address, err := p.Endpoints.Dial(ctx)
	if err != nil || p.Client == nil {
		return conn, err
	}
	client := p.Client.Clone()
	client.ServerName, _, _ = net.SplitHostPort(address)
	client.NextProtos = []string{"h2"}
	secure := tls.Client(conn, client)
	if err := secure.HandshakeContext(ctx); err != nil {
		p.Log.Warn("a member cannot be used: check its certificate and those of this proxy", "endpoint", address, "reason", err)
		return nil, errors.Join(err, conn.Close())
	}
	return secure, nil
}

// rewrite turns the request of a client into the request to a member.
func (p *Proxy) rewrite(r *httputil.ProxyRequest) {
	r.Out.URL.Scheme, r.Out.URL.Host = "http", "members"
	if p.Client != nil {
		r.Out.URL.Scheme = "https"
	}
	r.Out.Host = r.In.Host
	// etcd's proxy answers for the cluster at /proxy/health.
	r.Out.URL.Path = strings.TrimPrefix(r.Out.URL.Path, "/proxy")
	r.SetXForwarded()
	// This lets the transport close the body of the request. It does so when a member dies, and ends the answer only
	// after that. ReverseProxy protects the body from being closed, because over HTTP/1.1 closing may wait for the
	// client. Then a stream whose client has sent everything, such as a watch, would hang.
	if r.In.ProtoMajor == 2 && r.Out.Body != nil {
		r.Out.Body = r.In.Body
	}
}

// refuse answers a call when no member has answered it. A gRPC client reads the reason in the headers. It would take
// any other answer for that of a server that is not etcd.
func refuse(w http.ResponseWriter, r *http.Request, _ error) {
	if !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Grpc-Status", strconv.Itoa(int(codes.Unavailable)))
	w.Header().Set("Grpc-Message", "okapi: no member answers this proxy: its log says why")
}

// runSync asks for the list of members at each SyncInterval, until ctx ends.
func (p *Proxy) runSync(ctx context.Context) {
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return p.dial(ctx) }
	// dial adds TLS.
	conn, err := grpc.NewClient("passthrough:///members", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		p.Log.Error("the endpoints stay as they are", "reason", err)
		return
	}
	defer conn.Close()
	ticker := time.NewTicker(p.SyncInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		limited, stop := context.WithTimeout(ctx, syncTimeout)
		list, err := pb.NewClusterClient(conn).MemberList(limited, &pb.MemberListRequest{})
		stop()
		if err != nil {
			p.Log.Debug("the members cannot be asked for", "reason", err)
			continue
		}
		if all := endpointsOf(list.Members); len(all) > 0 && p.Endpoints.Set(all) {
			p.Log.Info("the endpoints have changed", "endpoints", Addresses(all))
		}
	}
}

// endpointsOf returns where members serve clients. Learners are left out because they serve few calls, and members
// without a name because they have not started yet.
func endpointsOf(members []*pb.Member) (all []Endpoint) {
	for _, m := range members {
		for _, url := range m.ClientURLs {
			if scheme, address, _ := strings.Cut(url, "://"); m.Name != "" && !m.IsLearner && strings.HasPrefix(scheme, "http") {
				all = append(all, Endpoint{Address: address})
			}
		}
	}
	return all
}

// Addresses lists endpoints for logs and messages.
func Addresses(endpoints []Endpoint) string {
	var all []string
	for _, one := range endpoints {
		all = append(all, one.Address)
	}
	return strings.Join(all, ",")
}
