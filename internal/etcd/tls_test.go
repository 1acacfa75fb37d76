package etcd

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/test/bufconn"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/ports"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// secrets returns the TLS configurations of a server that requires certificates, and of a client. Both use the same
// certificate, which is its own authority.
func secrets(t testing.TB) (server, client *tls.Config) {
	t.Helper()
	cert := certtest.Sign(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: "ann"}, DNSNames: []string{"okapi"}, IsCA: true, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, nil)
	own, pool := []tls.Certificate{cert}, certtest.Pool(cert)
	server = &tls.Config{Certificates: own, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert, NextProtos: ApplicationProtocols()}
	return server, &tls.Config{Certificates: own, RootCAs: pool, ServerName: "okapi"}
}

// secureWeb returns an HTTP client for a port with TLS. It prefers HTTP/2, like curl and Prometheus.
func secureWeb(l *bufconn.Listener, config *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, ForceAttemptHTTP2: true, TLSClientConfig: config.Clone(),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return l.DialContext(ctx) },
	}}
}

// A port with TLS serves gRPC and HTTP like one without TLS, which still works beside it. One port may take both.
func TestSecurePorts(t *testing.T) {
	server, client := secrets(t)
	secure, both := bufconn.Listen(1<<16), bufconn.Listen(1<<16)
	s := serve(t, func(o *Options) {
		o.TLS, o.Secure, o.Listeners = server, []net.Listener{secure, both}, append(o.Listeners, both)
	})
	get := &pb.RangeRequest{Key: []byte("k")}
	for name, l := range map[string]*bufconn.Listener{"secure": secure, "both": both} {
		port := &running{listener: l}
		conn := port.dial(t, grpc.WithTransportCredentials(credentials.NewTLS(client)))
		if _, err := pb.NewKVClient(conn).Range(context.Background(), get); err != nil {
			t.Errorf("%s: gRPC with TLS: %v", name, err)
		}
		resp, err := secureWeb(l, client).Get("https://okapi/health")
		if err != nil {
			t.Errorf("%s: HTTP with TLS: %v", name, err)
			continue
		}
		resp.Body.Close()
		if resp.StatusCode != 200 || resp.ProtoMajor != 2 {
			t.Errorf("%s: /health with TLS says %d over %s, want 200 over HTTP/2", name, resp.StatusCode, resp.Proto)
		}
	}
	if status, _, _ := (&running{listener: both}).fetch(t, "GET", "/health"); status != 200 {
		t.Errorf("both: /health in clear text says %d", status)
	}
	if status, _, body := (&running{listener: secure}).fetch(t, "GET", "/health"); status != 400 || !strings.Contains(body, "HTTPS server") {
		t.Errorf("secure: /health in clear text says %d %q", status, body)
	}
	if _, err := s.kv.Range(context.Background(), get); err != nil {
		t.Errorf("gRPC in clear text: %v", err)
	}
}

// A proxy that offers HTTP/2 and HTTP/1.1 over TLS, as HAProxy, Traefik and Caddy do, can pass on gRPC calls and
// streams.
func TestBehindAProxy(t *testing.T) {
	server, client := secrets(t)
	secure := bufconn.Listen(1 << 16)
	serve(t, func(o *Options) { o.TLS, o.Secure = server, []net.Listener{secure} })
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite:       func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "https", Host: "okapi"}) },
		Transport:     secureWeb(secure, client).Transport,
		FlushInterval: -1,
	})
	proxy.Config.Protocols = new(http.Protocols)
	proxy.Config.Protocols.SetUnencryptedHTTP2(true)
	proxy.Start()
	defer proxy.Close()
	conn, err := grpc.NewClient(proxy.Listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("k")}); err != nil {
		t.Errorf("a call: %v", err)
	}
	watch, err := pb.NewWatchClient(conn).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}); err != nil {
		t.Fatal(err)
	}
	if resp, err := watch.Recv(); err != nil || !resp.Created {
		t.Errorf("a stream: %v, %v", resp, err)
	}
	_ = watch.CloseSend()
}

// Each refused client is counted. The log has a line with the reason once a minute.
func TestRejectedClientsAreTold(t *testing.T) {
	server, client := secrets(t)
	secure, log, metrics := bufconn.Listen(1<<16), new(bytes.Buffer), telemetry.NewMetrics(telemetry.Labels{})
	s := serve(t, func(o *Options) {
		o.TLS, o.Secure, o.Logger, o.Metrics = server, []net.Listener{secure}, slog.New(slog.NewTextHandler(log, nil)), metrics
	})
	nobody := client.Clone()
	nobody.Certificates = nil
	for range 3 {
		if resp, err := secureWeb(secure, nobody).Get("https://okapi/health"); err == nil {
			resp.Body.Close()
			t.Error("a client without certificate is answered")
		}
	}
	if resp, err := secureWeb(s.listener, client).Get("https://okapi/health"); err == nil || !strings.Contains(err.Error(), "HTTP response to HTTPS client") {
		if err == nil {
			resp.Body.Close()
		}
		t.Errorf("TLS at a port without it ends with %v", err)
	}
	s.end() // the client knows that it was refused before the server has counted it
	page := httptest.NewRecorder()
	promhttp.HandlerFor(metrics.Registry(), promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	if !strings.Contains(page.Body.String(), "\nokapi_client_handshakes_failed_total 4\n") {
		t.Error("4 handshakes failed, and are not counted so")
	}
	if n := strings.Count(log.String(), "cause=tls-failed"); n != 1 || !strings.Contains(log.String(), "client didn't provide a certificate") {
		t.Errorf("the log has %d lines about want of a certificate, want 1 with the reason:\n%s", n, log)
	}
}

// A client that does not finish its TLS handshake is closed after the handshake timeout, and delays nobody else.
func TestHalfATLSHandshakeIsClosed(t *testing.T) {
	server, client := secrets(t)
	counted := newTally(io.Discard)
	bubbleOf(t, func(f *front, l *scripted) ports.Port {
		f.tls, f.refusals = server, counted.Refusals
		return ports.Port{Listener: l, Secure: true}
	}, func(t *testing.T, f *front, l *scripted) {
		stuck, conn := net.Pipe()
		l.conns <- conn
		start := time.Now()
		io.WriteString(stuck, "\x16\x03\x01\x02\x00\x01")
		honest, conn := net.Pipe()
		l.conns <- conn
		secured := tls.Client(honest, client)
		go io.WriteString(secured, preface)
		served, err := f.grpc.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(start); waited != 0 {
			t.Errorf("another client was held up for %v", waited)
		}
		if _, err := stuck.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("the connection ended with %v, want EOF", err)
		}
		if waited := time.Since(start); waited != 5*time.Second {
			t.Errorf("it was open for %v, want 5s", waited)
		}
		synctest.Wait()
		if n := counted.n; n != 1 {
			t.Errorf("%d handshakes are counted as failed, want 1", n)
		}
		honest.Close()
		served.Close()
	})
}

// Handlers find the client's certificate where gRPC's own credentials would put it.
func TestClientIsKnownByCertificate(t *testing.T) {
	server, theirs := secrets(t)
	one, two := net.Pipe()
	go func() {
		tls.Client(two, theirs).Handshake()
		two.Close()
	}()
	secured := tls.Server(one, server)
	if err := secured.Handshake(); err != nil {
		t.Fatal(err)
	}
	conn, info, err := connCredentials{insecure.NewCredentials(), nil}.ServerHandshake(&ports.PrefixedConn{Conn: secured})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	known, ok := info.(*client).AuthInfo.(credentials.TLSInfo)
	if !ok || len(known.State.VerifiedChains) == 0 || known.State.PeerCertificates[0].DNSNames[0] != "okapi" {
		t.Errorf("the client is %+v", info)
	}
	r := newFakeReplica()
	r.apply(&command.ChangeUser{Name: "root"})
	r.apply(&command.ChangeUser{Action: command.GrantRole, Name: "root", Role: "root"})
	r.apply(&command.SetAuth{Enabled: true})
	ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: info})
	for want, certificates := range map[string]bool{"ann": true, "": false} {
		desk := auth.NewAuthenticator(auth.Options{Replica: r, Clock: clock.Real{}, TokenTTL: time.Minute, Certificates: certificates})
		if who, err := identify(ctx, desk); err != nil || who.User != want {
			t.Errorf("with certificates %v, the caller is %+v, %v", certificates, who, err)
		}
	}
}
