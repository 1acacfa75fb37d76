package probe

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

type hosts map[string]string

func (h hosts) LookupNetIP(_ context.Context, _, host string) (ips []netip.Addr, _ error) {
	for text := range strings.FieldsSeq(h[host]) {
		ips = append(ips, netip.MustParseAddr(text))
	}
	if ips == nil {
		return nil, &net.DNSError{Name: host}
	}
	return ips, nil
}

// TestReach makes no connection: it records where each kind of probe would connect.
func TestReach(t *testing.T) {
	for _, c := range []struct{ owner, networks, host, want string }{
		{"192.0.2.1", "", "192.0.2.1", "192.0.2.1"},
		{"192.0.2.1", "", "localhost", "192.0.2.1"},
		{"192.0.2.1", "127.0.0.0/8", "127.0.0.1", "192.0.2.1"},
		{"192.0.2.1", "", "both.test", "192.0.2.1"},
		{"192.0.2.1", "192.0.2.0/24", "192.0.2.2", "192.0.2.2"},
		{"127.0.0.1", "127.0.0.0/8", "localhost", "127.0.0.1"},
		{"192.0.2.1", "", "192.0.2.2", ""},
		{"192.0.2.1", "0.0.0.0/0 ::/0", "local.test", ""},
		{"127.0.0.1", "0.0.0.0/0", "localhost", ""},
		{"169.254.0.1", "", "169.254.0.1", ""},
	} {
		address := c.host + ":1"
		for _, target := range []Target{{TCP: address}, {HTTP: "http://" + address}, {GRPC: address + "/service"}} {
			var dialed atomic.Pointer[string]
			r := Reach{
				Resolver: hosts{"both.test": "192.0.2.1 192.0.2.2", "local.test": "127.0.0.1 ::1 ::ffff:127.0.0.1 0.0.0.0 :: 169.254.0.1 fe80::1 224.0.0.1"},
				Dial: func(_ context.Context, _, address string) (net.Conn, error) {
					dialed.Store(new(strings.TrimSuffix(address, ":1")))
					return nil, net.ErrClosed
				},
			}
			for text := range strings.FieldsSeq(c.networks) {
				r.Networks = append(r.Networks, netip.MustParsePrefix(text))
			}
			p := &Probe{target, netip.MustParseAddr(c.owner)}
			result, err := r.Run(t.Context(), p)
			if refusal := r.Check(t.Context(), p); (refusal == nil) != (err == nil) {
				t.Errorf("%+v: the registration gives %v, and the probe %v", c, refusal, err)
			}
			if got := *cmp.Or(dialed.Load(), new("")); got != c.want || errors.Is(err, ErrOutOfReach) != (c.want == "") || result.Status != Critical {
				t.Errorf("%+v with %+v: dialed %q, %v, %v", c, target, got, err, result)
			}
		}
	}
}

func TestResults(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(cmp.Or(r.Header.Get("Code"), r.URL.Path[1:]))
		w.Header().Set("Location", "/200")
		http.Error(w, "secret", code)
	})
	plain, secure, calls := httptest.NewServer(handler), httptest.NewTLSServer(handler), grpc.NewServer()
	defer plain.Close()
	defer secure.Close()
	defer calls.Stop()
	port := httptest.NewUnstartedServer(nil).Listener
	grpc_health_v1.RegisterHealthServer(calls, health.NewServer())
	go func() { _ = calls.Serve(port) }()
	r := Reach{Networks: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}
	for want, targets := range map[string][]Target{
		Passing: {
			{HTTP: plain.URL + "/500", Header: map[string][]string{"code": {"201"}}}, {HTTP: secure.URL + "/200", TLSSkipVerify: true},
			{TCP: port.Addr().String()}, {GRPC: port.Addr().String()},
		},
		Warning: {{HTTP: plain.URL + "/429"}},
		Critical: {
			{HTTP: plain.URL + "/302"}, {HTTP: plain.URL + "/503"}, {HTTP: secure.URL + "/200"},
			{GRPC: port.Addr().String() + "/unknown"}, {GRPC: plain.Listener.Addr().String()},
		},
	} {
		for _, target := range targets {
			if got, _ := r.Run(t.Context(), &Probe{target, r.Networks[0].Addr()}); got.Status != want || strings.Contains(got.Output, "secret") {
				t.Errorf("%+v: %v, want %s", target, got, want)
			}
		}
	}
}
