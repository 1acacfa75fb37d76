//go:build linux

// Package consul compares okapi with a real Consul, and tests Consul's clients under faults. TestFleet also has
// instances of Eureka.
//
// All programs run on loopback, where each address stands for a host.
package consul

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestMain sets it once.
var tools harness.Tools

func TestMain(m *testing.M) {
	effort.Parallel(5) // The tests mostly wait for TTLs.
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		tools, err = harness.PrepareServer(dir)
		return err
	}))
}

const (
	user, password = "ann", "secret"
	token          = user + ":" + password
)

// cluster is three members with authentication on.
type cluster struct {
	*harness.Cluster
	// consul and eureka have the addresses of these ports.
	consul, eureka map[*harness.Member]string
}

// startCluster grants the user the permissions that docs/consul.md requires.
func startCluster(t *testing.T) *cluster {
	t.Helper()
	members := harness.NewCluster(t, tools, 3,
		"--root-password", password, "--bcrypt-cost", "4", "--consul-check-networks", "127.0.0.1/32", "--log-level", "info")
	c := &cluster{members, map[*harness.Member]string{}, map[*harness.Member]string{}}
	for _, m := range c.Members {
		c.consul[m], c.eureka[m] = harness.FreeAddress(t), harness.FreeAddress(t)
		harness.Set(m, "--listen-consul", c.consul[m])
		harness.Set(m, "--listen-eureka", c.eureka[m])
	}
	c.Start()
	etcd := c.dialEtcd(t)
	_, err := etcd.RoleAdd(t.Context(), user)
	must(t, err)
	for _, prefix := range []string{"/zk/services/", "consul/", "consul.sessions/"} {
		_, err = etcd.RoleGrantPermission(t.Context(), user, prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite))
		must(t, err)
	}
	_, err = etcd.UserAdd(t.Context(), user, password)
	must(t, err)
	_, err = etcd.UserGrantRole(t.Context(), user, user)
	must(t, err)
	c.Start() // Its health checks make each member catch up.
	return c
}

// dialEtcd logs in as root at the leader.
func (c *cluster) dialEtcd(t *testing.T) *clientv3.Client {
	t.Helper()
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: []string{c.Leader().Client}, Username: "root", Password: password, DialTimeout: waittest.Deadline, Logger: zap.NewNop(),
	})
	must(t, err)
	t.Cleanup(func() { _ = etcd.Close() })
	return etcd
}

// host sends requests from one address.
type host struct{ *http.Client }

func newHost(t *testing.T, ip string) host {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	transport := &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: 16}
	t.Cleanup(transport.CloseIdleConnections)
	return host{&http.Client{Transport: transport, Timeout: waittest.Deadline}}
}

// response has the status 0 and the error as its body if the request has failed.
type response struct {
	status int
	header http.Header
	body   string
}

func (r response) String() string { return fmt.Sprintf("%d %.500s", r.status, r.body) }

// send sends a request of the form "METHOD PATH BODY". base is the URL up to the path, without the scheme.
func (h host) send(ctx context.Context, base, request string) response {
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	r, err := http.NewRequestWithContext(ctx, method, "http://"+base+path, strings.NewReader(body))
	if err != nil {
		return response{body: err.Error()}
	}
	r.Header.Set("Accept", "application/json")
	answer, err := h.Do(r)
	if err != nil {
		return response{body: err.Error()}
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{answer.StatusCode, answer.Header, string(text)}
}

// condaProgram returns the file of a program, or skips the test.
func condaProgram(t *testing.T, pkg, version, program string) string {
	t.Helper()
	file, err := exec.CommandContext(t.Context(), "../../dev/conda-program", pkg, version, program).Output()
	if err != nil {
		t.Skipf("skipped: there is no %s %s, which micromamba brings: %v", pkg, version, err)
	}
	return strings.TrimSpace(string(file))
}

// command keeps the developer's proxies and settings from a program, and turns its update check off.
func command(t *testing.T, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "CHECKPOINT_DISABLE=1"}
	return cmd
}

// pause returns false if ctx ends first.
func pause(ctx context.Context, span time.Duration) bool {
	select {
	case <-time.After(span):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
