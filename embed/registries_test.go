package embed_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/embed"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// An instance of a Consul client is listed at all three ports, also after a restart and through another link.
func TestRegistries(t *testing.T) {
	m := embed.Start(t, embed.WithRegistries())
	link, err := m.NewLink()
	must(t, err)
	send(t, http.MethodPut, m.ConsulAddr()+"/v1/agent/service/register", `{"Name": "web", "Address": "127.0.0.5", "Port": 80}`)
	must(t, m.Restart())
	for _, list := range []string{
		m.NacosAddr() + "/nacos/v1/ns/instance/list?serviceName=web", link.ConsulAddr() + "/v1/health/service/web", m.EurekaAddr() + "/eureka/apps/WEB",
	} {
		waittest.Eventually(t, list, func() string {
			if got := send(t, http.MethodGet, list, ""); !strings.Contains(got, "127.0.0.5") {
				return "got " + got + ", want 127.0.0.5"
			}
			return ""
		})
	}

	grpc, _ := config.NacosGRPC(m.NacosAddr())
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", grpc)
	must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	must(t, err)
	const settings = 4 // the type of a server's first HTTP/2 frame
	var frame [4]byte
	if _, err := io.ReadFull(conn, frame[:]); err != nil || frame[3] != settings {
		t.Errorf("Nacos's gRPC port: got %q, %v, want HTTP/2", frame, err)
	}
}

func TestRegistriesChooseTheirPorts(t *testing.T) {
	if _, err := embed.New(embed.WithRegistries(), embed.WithFlag("listen-consul", "")); err == nil {
		t.Error("got no error for --listen-consul, want one")
	}
}

// send returns the body of the response.
func send(t *testing.T, method, target, body string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+target, strings.NewReader(body))
	must(t, err)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(t, err)
	return string(text)
}
