//go:build linux

package registries

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// Each server has its own network namespace, so okapi and the real servers use the same ports.
const consulPort, eurekaPort = "18500", "18761"

func consulAddress(m *harness.Member) string { return hostOf(m) + ":" + consulPort }
func eurekaAddress(m *harness.Member) string { return hostOf(m) + ":" + eurekaPort }

// eurekaCommand returns the command for a real Eureka without peers.
func eurekaCommand(t testing.TB, properties ...string) *exec.Cmd {
	t.Helper()
	const libraries = "eureka-server"
	cmd := harness.CompileJava(t, libraries, "drivers/org/acme/EurekaServer.java").Command(t, libraries, "org.acme.EurekaServer",
		"--server.port="+eurekaPort, "--eureka.client.register-with-eureka=false", "--eureka.client.fetch-registry=false",
		// Unless it recognizes the only peer as itself, it replicates to it.
		"--eureka.instance.hostname=localhost", "--eureka.client.service-url.defaultZone=http://localhost:"+eurekaPort+"/eureka/")
	cmd.Args, cmd.Env = append(cmd.Args, properties...), environment()
	return cmd
}

func awaitEureka(t testing.TB, p *harness.Process) {
	t.Helper()
	p.AwaitLine(t, "Started Eureka Server")
	p.AwaitLine(t, "ready")
}

// endpoint is an HTTP client for one server. It is safe for concurrent use.
type endpoint struct {
	client *http.Client
	base   string
}

func newEndpoint(t testing.TB, from *harness.Member, base string) endpoint {
	client := &http.Client{Transport: &http.Transport{DialContext: from.Dial, MaxIdleConnsPerHost: 100}, Timeout: waittest.Deadline}
	t.Cleanup(client.CloseIdleConnections)
	return endpoint{client, "http://" + base}
}

// message is a request. Its media type is that of the body, and the one that it accepts.
type message struct{ method, path, mediaType, body string }

const asJSON, asXML = "application/json", "application/xml"

type response struct {
	status int
	header http.Header
	body   []byte
}

func (e endpoint) send(ctx context.Context, m message) (response, error) {
	r, err := http.NewRequestWithContext(ctx, m.method, e.base+m.path, strings.NewReader(m.body))
	if err != nil {
		return response{}, err
	}
	if m.mediaType != "" {
		r.Header.Set("Accept", m.mediaType)
	}
	if m.body != "" {
		r.Header.Set("Content-Type", m.mediaType)
	}
	got, err := e.client.Do(r)
	if err != nil {
		return response{}, err
	}
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	return response{got.StatusCode, got.Header, body}, err
}

// sendOK returns an error unless the status is 2xx.
func (e endpoint) sendOK(ctx context.Context, m message) (response, error) {
	r, err := e.send(ctx, m)
	if err == nil && r.status/100 != 2 {
		err = fmt.Errorf("%s %s: status %d: %.300s", m.method, m.path, r.status, r.body)
	}
	return r, err
}

func (e endpoint) getJSON(ctx context.Context, path string, into any) error {
	r, err := e.sendOK(ctx, message{"GET", path, asJSON, ""})
	if err != nil {
		return err
	}
	return json.Unmarshal(r.body, into)
}
