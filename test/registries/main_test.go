//go:build linux

// Package registries tests okapi with the real clients of Nacos, Consul and Eureka, and beside real servers.
//
// Members and clients run in network namespaces. There the default ports are free, and clients have an address that is
// not loopback, which Python's client and Dubbo need.
package registries

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestMain sets these once.
var (
	tools    harness.Tools
	goDriver string
)

func TestMain(m *testing.M) {
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		if tools, err = harness.PrepareServer(dir); err == nil {
			goDriver, err = harness.NacosDriver(dir)
		}
		return err
	}))
}

const (
	user, password = "ann", "secret"
	defaultGroup   = "DEFAULT_GROUP"
	dnsAddress     = "127.0.0.1:8600"
)

// cluster has authentication on, and a machine for clients.
type cluster struct {
	*harness.Cluster
	network *harness.Network
	machine *harness.Member
	// servers is the serverAddr of clients.
	servers string
	// classes has the Java driver, from its first use.
	classes harness.JavaClasses
}

// startCluster grants the user the permissions that docs/nacos.md requires, and those for the keys of go-zero.
func startCluster(t *testing.T, size int) *cluster {
	t.Helper()
	network, members := harness.NewNetwork(t, tools, size,
		"--root-password", password, "--bcrypt-cost", "4", "--listen-dns", dnsAddress, "--dns-user", user, "--log-level", "info")
	var servers []string
	for _, m := range members.Members {
		harness.Set(m, "--listen-nacos", nacosAddress(m))
		harness.Set(m, "--listen-consul", consulAddress(m))
		harness.Set(m, "--listen-eureka", eurekaAddress(m))
		servers = append(servers, nacosAddress(m))
	}
	c := &cluster{Cluster: members, network: network, machine: network.AddMachine(), servers: strings.Join(servers, ",")}
	c.Start()
	etcd := c.dialEtcd(t)
	_, err := etcd.RoleAdd(t.Context(), user)
	must(t, err)
	for _, prefix := range []string{"/zk/services/", "/zk/nacos/public/", "/zk/nacos/dev/", "web/", "pay/"} {
		_, err = etcd.RoleGrantPermission(t.Context(), user, prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite))
		must(t, err)
	}
	_, err = etcd.UserAdd(t.Context(), user, password)
	must(t, err)
	_, err = etcd.UserGrantRole(t.Context(), user, user)
	must(t, err)
	return c
}

func hostOf(m *harness.Member) string {
	host, _, _ := strings.Cut(m.Client, ":")
	return host
}

func nacosAddress(m *harness.Member) string { return hostOf(m) + ":8848" }

// dialEtcd logs in as root at the leader.
func (c *cluster) dialEtcd(t *testing.T) *clientv3.Client {
	t.Helper()
	m := c.Leader()
	dial := func(ctx context.Context, address string) (net.Conn, error) { return m.Dial(ctx, "tcp", address) }
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: []string{m.Client}, Username: "root", Password: password, DialTimeout: waittest.Deadline,
		Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
	must(t, err)
	t.Cleanup(func() { _ = etcd.Close() })
	return etcd
}

// okapi runs a command as root.
func (c *cluster) okapi(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, c.machine, tools.Okapi, append(args, "--endpoints", c.Members[0].Client, "--user", "root:"+password)...)
}

func (c *cluster) resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return c.Members[0].Dial(ctx, network, dnsAddress)
	}}
}

// lookUp returns the addresses that DNS has for a service.
func (c *cluster) lookUp(t *testing.T, service string) []string {
	hosts, _ := c.resolver().LookupHost(t.Context(), service+".svc.okapi.internal.") // After an error there are none.
	return hosts
}

// run runs a program in the network of a member, and returns its output.
func run(t *testing.T, beside *harness.Member, program string, args ...string) string {
	t.Helper()
	var out strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = &out, &out, environment()
	must(t, harness.StartBeside(beside, cmd))
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, &out)
	}
	return out.String()
}

// environment keeps the developer's proxies and cloud settings from clients.
func environment() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "LC_ALL=C.UTF-8"}
}

// differs describes how two lists differ, apart from their order. It returns "" if they do not.
func differs(got, want []string) string {
	if slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		return ""
	}
	missing, extra := without(want, got...), without(got, want...)
	return fmt.Sprintf("%d items, want %d; missing %.500s; unexpected %.500s", len(got), len(want), fmt.Sprintf("%q", missing), fmt.Sprintf("%q", extra))
}

func without(all []string, some ...string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(one string) bool { return slices.Contains(some, one) })
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
