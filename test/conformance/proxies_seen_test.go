package conformance

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"net"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// proxiesPage has the settings of the proxies.
const proxiesPage = "../../docs/operating/proxies.md"

// passOn tests the page's settings for HAProxy in TCP mode. With them it forwards whole connections: those of
// ZooKeeper's clients, and those of etcd's clients with certificates.
func (p *proxies) passOn(t *testing.T, okapi *harness.Member) {
	defaults, _, _ := strings.Cut(pagetest.Named(t, proxiesPage, "haproxy"), "\n\n")
	settings := defaults + "\n\n" + pagetest.Named(t, proxiesPage, "haproxy-tcp")
	t.Run("ZooKeeper", func(t *testing.T) {
		client := goClient{t, p.start(t, "haproxy", settings, okapi)}
		client.everyday()
		client.watches()
	})
	t.Run("etcd", func(t *testing.T) {
		config := clientConfig(t, p.authority.Cert, "/tls/", p.start(t, "haproxy", strings.ReplaceAll(settings, "2181", "2379"), okapi))
		own := p.authority.Issue(pkix.Name{CommonName: "ann"})
		certificate, err := tls.LoadX509KeyPair(own.Cert, own.Key)
		if err != nil {
			t.Fatal(err)
		}
		config.TLS.Certificates = []tls.Certificate{certificate}
		user := goUser{Client: connectFromGo(t, config), prefix: "passed on/"}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := user.keys(ctx); err != nil {
			t.Error(err)
		}
	})
}

// checkAddress checks that "okapi top" and "okapi log" show the address of a client behind a trusted proxy.
func (p *proxies) checkAddress(t *testing.T, okapi *harness.Member) {
	endpoint := "--endpoints=http://" + okapi.Client
	for _, proxy := range []string{"haproxy", "nginx"} {
		_, clear := pageSettings(t, proxy)
		config := clientConfig(t, p.authority.Cert, "/clear/", p.start(t, proxy, clear, okapi))
		config.DialOptions = append(config.DialOptions, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext(ctx, "tcp", address)
		}))
		client, key := connectFromGo(t, config), "address/"+proxy
		go putUntilEnd(t.Context(), client, key)
		waittest.Eventually(t, "okapi top shows the client's address through "+proxy, func() string {
			if top := tools.RunOkapi(t, "top", "-n", "1", "--interval", "200ms", endpoint); !strings.Contains(top.Out, "127.0.0.2") {
				return top.String()
			}
			return ""
		})
		if log := tools.RunOkapi(t, "log", "key:"+key, "-n", "1", endpoint); !strings.Contains(log.Out, "127.0.0.2") {
			t.Errorf("okapi log does not show the address of the client behind %s: %v", proxy, log)
		}
		client.Close()
	}
}

// putUntilEnd writes a key again and again until the client is closed.
func putUntilEnd(ctx context.Context, client *clientv3.Client, key string) {
	for {
		if _, err := client.Put(ctx, key, "x"); err != nil {
			return
		}
	}
}
