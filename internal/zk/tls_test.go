package zk

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// certificate makes a self-signed certificate for a name.
func certificate(t *testing.T, name string) tls.Certificate {
	t.Helper()
	return certtest.Sign(t, &x509.Certificate{Subject: pkix.Name{Organization: []string{"okapi"}, CommonName: name}, IsCA: true, BasicConstraintsValid: true}, nil)
}

// secureOptions are the options of a server that accepts clients with one of these certificates.
func secureOptions(t *testing.T, known ...tls.Certificate) Options {
	t.Helper()
	return Options{SuperSubject: "CN=root,O=okapi", TLS: &tls.Config{
		Certificates: []tls.Certificate{certificate(t, "server")}, ClientCAs: certtest.Pool(known...), ClientAuth: tls.RequireAndVerifyClientCert,
	}}
}

// dialSecure connects a client to the port with TLS. The client does not read by itself.
func (d *testServer) dialSecure(own ...tls.Certificate) *client {
	ours, theirs := net.Pipe()
	d.secure.in <- theirs
	d.t.Cleanup(func() { _ = ours.Close() })
	socket := tls.Client(ours, &tls.Config{Certificates: own, InsecureSkipVerify: true})
	return &client{t: d.t, socket: socket, frames: make(chan []byte, 10000)}
}

// loginSecure is login over TLS.
func (d *testServer) loginSecure(own ...tls.Certificate) *client {
	d.t.Helper()
	c := d.dialSecure(own...)
	go c.read()
	c.login(&jute.ConnectRequest{TimeoutMS: 10_000, Password: make([]byte, 16)})
	return c
}

// The subject of a client's certificate is one of its identities: in whoAmI, in access lists, and where these have
// "auth".
func TestCertificateIsAnIdentity(t *testing.T) {
	ann, bob, root := certificate(t, "ann"), certificate(t, "bob"), certificate(t, "root")
	inside(t, secureOptions(t, ann, bob, root), func(d *testServer) {
		a, b, r, clear := d.loginSecure(ann), d.loginSecure(bob), d.loginSecure(root), d.login()
		if who := a.who(); !slices.Equal(who, []string{"x509:CN=ann,O=okapi"}) {
			t.Errorf("ann is %q", who)
		}
		if who := r.who(); !slices.Equal(who, []string{"super:", "x509:CN=root,O=okapi"}) {
			t.Errorf("the super user is %q", who)
		}
		for path, acl := range map[string]jute.ACL{
			"/named": {Perms: 31, Scheme: "x509", ID: "CN=ann,O=okapi"}, "/own": {Perms: 31, Scheme: "auth"},
		} {
			a.want(jute.CodeOK, jute.OpCreate, &jute.CreateRequest{Path: path, ACL: []jute.ACL{acl}})
			a.want(jute.CodeOK, jute.OpGetData, get(path))
			b.want(jute.CodeNoAuth, jute.OpGetData, get(path))
			clear.want(jute.CodeNoAuth, jute.OpGetData, get(path))
			r.want(jute.CodeOK, jute.OpGetData, get(path))
		}
		a.sendAs(jute.XidAuth, jute.OpAuth, &jute.AuthPacket{Scheme: "x509"})
		if got := a.recv(); got.Err != jute.CodeOK {
			t.Errorf("x509 with a certificate answers %d", got.Err)
		}
		clear.sendAs(jute.XidAuth, jute.OpAuth, &jute.AuthPacket{Scheme: "x509"})
		if got := clear.recv(); got.Err != jute.CodeAuthFailed {
			t.Errorf("x509 without a certificate answers %d", got.Err)
		}
		clear.wantClosed()
	})
}

// A client without a valid certificate is disconnected and counted, and the log reports such clients once a minute. The
// same holds if the handshake does not end in time. Four-letter words are answered over TLS too.
func TestRejectedAtThePortWithTLS(t *testing.T) {
	ann := certificate(t, "ann")
	inside(t, secureOptions(t, ann), func(d *testServer) {
		for _, own := range [][]tls.Certificate{nil, {certificate(t, "ann")}} {
			c := d.dialSecure(own...)
			if _, err := c.socket.Read(make([]byte, 1)); err == nil || errors.Is(err, io.EOF) {
				t.Errorf("a client that is not known reads %v", err)
			}
		}
		start := time.Now()
		stuck, theirs := net.Pipe()
		d.secure.in <- theirs
		if _, err := stuck.Write([]byte("\x16\x03\x01\x02")); err != nil {
			t.Fatal(err)
		}
		if _, err := stuck.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || time.Since(start) != 10*time.Second {
			t.Errorf("half a handshake ends with %v after %v, want 10s", err, time.Since(start))
		}
		word := d.dialSecure(ann)
		if _, err := io.WriteString(word.socket, "ruok"); err != nil {
			t.Fatal(err)
		}
		if answer, err := io.ReadAll(word.socket); err != nil || string(answer) != "imok" {
			t.Errorf("ruok answers %q, %v", answer, err)
		}
		if failed := d.server.srv.stats.authFailed.Load(); failed != 3 {
			t.Errorf("%d are counted, want 3", failed)
		}
		if n := strings.Count(d.logged(), "cause=tls-failed"); n != 1 {
			t.Errorf("the log has %d lines about it, want 1", n)
		}
	})
}

// Closing a connection from outside does not wait for its client to read the closing message of TLS.
func TestSecureConnectionIsClosedAtOnce(t *testing.T) {
	ann := certificate(t, "ann")
	inside(t, secureOptions(t, ann), func(d *testServer) {
		c := d.dialSecure(ann)
		c.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000, Password: make([]byte, 16)}).Append(nil))
		frame, err := readFrame(c.socket) // and nothing after it
		if err != nil {
			t.Fatal(err)
		}
		var reader jute.Reader
		var session jute.ConnectResponse
		reader.Reset(frame)
		session.Decode(&reader)
		start := time.Now()
		d.dial().login(&jute.ConnectRequest{SessionID: session.SessionID, Password: session.Password, TimeoutMS: 10_000})
		if waited := time.Since(start); waited != 0 {
			t.Errorf("the next connection of the session waited for %v", waited)
		}
	})
}

// A port that takes TLS and clear text finds out which of them each client uses. A port that takes only one logs the
// clients that use the other. Health checks of the port are not logged.
func TestPortOfBothKinds(t *testing.T) {
	ann := certificate(t, "ann")
	inside(t, secureOptions(t, ann), func(d *testServer) {
		dial := func(p *pipes) net.Conn {
			ours, theirs := net.Pipe()
			p.in <- theirs
			d.t.Cleanup(func() { _ = ours.Close() })
			return ours
		}
		ask := func(name string, conn net.Conn, want string) {
			t.Helper()
			_, _ = io.WriteString(conn, "ruok") // The client may be refused before the handshake ends.
			if answer, _ := io.ReadAll(conn); string(answer) != want {
				t.Errorf("%s: ruok answers %q, want %q", name, answer, want)
			}
		}
		secure := func(conn net.Conn) net.Conn {
			return tls.Client(conn, &tls.Config{Certificates: []tls.Certificate{ann}, InsecureSkipVerify: true})
		}
		ask("clear text at both", dial(d.both), "imok")
		ask("TLS at both", secure(dial(d.both)), "imok")
		for _, p := range []*pipes{d.both, d.pipes, d.secure} {
			_ = dial(p).Close()
		}
		if log := d.logged(); strings.Contains(log, "refused") {
			t.Errorf("the log complains of who is served, or says nothing:\n%s", log)
		}
		ask("clear text at the port with TLS", dial(d.secure), "")
		if err := secure(dial(d.pipes)).(*tls.Conn).Handshake(); err == nil {
			t.Error("a port without TLS answers it")
		}
		for _, cause := range []string{"clear-text", "tls-at-clear-port"} {
			if !strings.Contains(d.logged(), "cause="+cause) {
				t.Errorf("the log does not know of %s:\n%s", cause, d.logged())
			}
		}
	})
}
