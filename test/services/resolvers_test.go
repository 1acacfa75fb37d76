//go:build linux

package services

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// machine is a member with its own network and resolv.conf. No lookup can reach a name server outside the test.
type machine struct {
	*harness.Member
	t *testing.T
}

// The ports of the name servers of a machine.
const okapiPort, dnsmasqPort, companyPort = "8600", "53", "5300"

// startMachine must be called under harness.InMounts.
func startMachine(t *testing.T, flags ...string) machine {
	t.Helper()
	must(t, syscall.Mount(writeFile(t, "nameserver 127.0.0.1\nsearch corp.test\n"), "/etc/resolv.conf", "", syscall.MS_BIND, ""))
	_, c := harness.NewNetwork(t, tools, 1, append(flags, "--listen-dns", "0.0.0.0:"+okapiPort)...)
	c.Start()
	return machine{c.Members[0], t}
}

func writeFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// start runs a program until the test ends, and returns the file with its output.
func (m machine) start(program string, args ...string) string {
	log, err := os.Create(filepath.Join(m.t.TempDir(), "log"))
	must(m.t, err)
	defer log.Close()
	cmd := exec.CommandContext(m.t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr = log, log
	must(m.t, harness.StartBeside(m.Member, cmd))
	m.t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test kills it.
	return log.Name()
}

// exchange sends a request over TCP, and returns all that the server sends, or the error.
func (m machine) exchange(address, request string) string {
	ctx, cancel := context.WithTimeout(m.t.Context(), waittest.Deadline)
	defer cancel()
	conn, err := m.Dial(ctx, "tcp", address)
	if err != nil {
		return err.Error()
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	_, _ = io.WriteString(conn, request) // After an error the answer is missing.
	answer, _ := io.ReadAll(conn)
	return string(answer)
}

func (m machine) register(service, host string) {
	waittest.Eventually(m.t, "register "+host, func() string {
		request := fmt.Sprintf("PUT /okapi/v1/services/%s/instances/%s?ttl=1h&address=%[2]s:80 HTTP/1.0\r\nHost: %s\r\n\r\n", service, host, m.Client)
		status, _, _ := strings.Cut(m.exchange(m.Client, request), "\r\n")
		return differs(status, "HTTP/1.0 200 OK")
	})
}

// dig returns the sorted records of one answer.
func (m machine) dig(port string, question ...string) string {
	var out strings.Builder
	cmd := exec.CommandContext(m.t.Context(), "dig", append([]string{"-r", "@127.0.0.1", "-p", port, "+short"}, question...)...)
	cmd.Stdout = &out
	must(m.t, harness.StartBeside(m.Member, cmd))
	_ = cmd.Wait() // The output has the error.
	return strings.Join(slices.Sorted(strings.FieldsSeq(out.String())), " ")
}

func (m machine) awaitDig(want, port string, question ...string) {
	m.t.Helper()
	waittest.Eventually(m.t, fmt.Sprint("dig ", question), func() string { return differs(m.dig(port, question...), want) })
}

// startNameServers starts a name server, where appN.corp.test is 192.0.2.N. A dnsmasq at the given port forwards
// to it and to okapi.
func (m machine) startNameServers(port string) {
	var hosts strings.Builder
	for i := range 200 {
		fmt.Fprintf(&hosts, "host-record=app%d.corp.test,192.0.2.%[1]d\n", i)
	}
	for at, settings := range map[string]string{
		companyPort: "local=/corp.test/\n" + hosts.String(),
		port:        "server=/okapi.internal/127.0.0.1#" + okapiPort + "\nserver=127.0.0.1#" + companyPort + "\n",
	} {
		m.start("dnsmasq", "--keep-in-foreground", "--pid-file=", "--log-facility=-", "--no-resolv", "--no-hosts", "--port", at, "-C", writeFile(m.t, settings))
	}
	m.awaitDig("192.0.2.0", port, "app0.corp.test")
}

// TestBehindDnsmasq: a service has the addresses of its host names, and the zone has a name server.
func TestBehindDnsmasq(t *testing.T) {
	if !harness.InMounts(t, tools, "dnsmasq", "dig") {
		return
	}
	m := startMachine(t)
	m.startNameServers(dnsmasqPort)
	for _, host := range []string{"app1.corp.test", "app2", "unknown.corp.test"} {
		m.register("web", host)
	}
	m.awaitDig("192.0.2.1 192.0.2.2", dnsmasqPort, "web"+domain)
	m.awaitDig("192.0.2.1 192.0.2.2", okapiPort, "web"+domain, "+tcp")
	m.awaitDig("", okapiPort, "app1.corp.test")
	m.awaitDig("ns.okapi.internal.", dnsmasqPort, "okapi.internal", "NS")
	m.awaitDig("127.0.0.1", dnsmasqPort, "ns.okapi.internal")
}

func TestNamedResolver(t *testing.T) {
	if !harness.InMounts(t, tools, "dnsmasq", "dig") {
		return
	}
	const port = "5353" // resolv.conf leads nowhere.
	m := startMachine(t, "--dns-resolver", "127.0.0.1:"+companyPort)
	m.startNameServers(port)
	m.register("web", "app1.corp.test")
	m.awaitDig("192.0.2.1", port, "web"+domain)
}

// TestAliasHidesNoHost: if the member resolves no host names, its CNAME does not make dnsmasq deny the host's address.
func TestAliasHidesNoHost(t *testing.T) {
	if !harness.InMounts(t, tools, "dnsmasq", "dig") {
		return
	}
	const port = dnsmasqPort
	m := startMachine(t, "--dns-resolver", "none")
	m.startNameServers(port)
	m.register("web", "app1.corp.test")
	m.awaitDig("app1.corp.test.", port, "web"+domain)
	if problem := differs(m.dig(port, "app1.corp.test"), "192.0.2.1"); problem != "" {
		t.Error("the host after a query for its service:", problem)
	}
}

const haproxySettings = `
global
    maxconn 100
    stats socket ipv4@127.0.0.1:9999
defaults
    timeout connect 1s
    timeout client 1s
    timeout server 1s
    default-server init-addr none resolve-prefer ipv4
resolvers large
    nameserver okapi 127.0.0.1:8600
    accepted_payload_size 8192
resolvers small
    nameserver okapi 127.0.0.1:8600
    timeout resolve 100ms
backend srv
    server-template s 200 _http._tcp.web.svc.okapi.internal resolvers large
backend a
    server-template s 200 web.svc.okapi.internal:80 resolvers large
backend named
    server-template s 200 named.svc.okapi.internal:80 resolvers large
backend truncated
    server-template s 200 _http._tcp.web.svc.okapi.internal resolvers small
frontend unused
    bind 127.0.0.1:80
`

// TestHAProxyKeepsInstances: HAProxy has all of 200 instances. With 512 bytes it has a few, and keeps those.
func TestHAProxyKeepsInstances(t *testing.T) {
	if !harness.InMounts(t, tools, "haproxy", "dnsmasq", "dig") {
		return
	}
	m := startMachine(t)
	m.startNameServers(dnsmasqPort)
	for i := range 200 {
		m.register("web", fmt.Sprintf("127.100.%d.%d", 100+i/100, 100+i%100))
		m.register("named", fmt.Sprintf("app%d.corp.test", i))
	}
	waittest.Eventually(t, "DNS has the last instance", func() string {
		return differs(strconv.Itoa(len(strings.Fields(m.dig(okapiPort, "named"+domain)))), "200")
	})
	log := m.start("haproxy", "-db", "-f", writeFile(t, haproxySettings))
	for backend, want := range map[string]string{"srv": "200", "a": "200", "named": "200", "truncated": "7"} {
		waittest.Eventually(t, "servers of "+backend, func() string { return differs(strconv.Itoa(m.runningServers(backend)), want) })
	}
	before := m.wholeSRVAnswers()
	waittest.Until(t, "HAProxy has asked again", func() bool { return m.wholeSRVAnswers() >= before+2 })
	text, err := os.ReadFile(log)
	must(t, err)
	if line := regexp.MustCompile(`.*going DOWN.*`).Find(text); line != nil {
		t.Errorf("HAProxy has dropped a server: %s", line)
	}
}

// runningServers counts the different addresses that a backend of HAProxy uses.
func (m machine) runningServers(backend string) int {
	const address, state, running = 4, 5, "2"
	used := map[string]bool{}
	for line := range strings.Lines(m.exchange("127.0.0.1:9999", "show servers state "+backend+"\n")) {
		if fields := strings.Fields(line); len(fields) > state && fields[state] == running && net.ParseIP(fields[address]) != nil {
			used[fields[address]] = true
		}
	}
	return len(used)
}

func (m machine) wholeSRVAnswers() (n int) {
	metrics, _ := harness.Metrics(m.Member) // After an error the count is 0.
	_, rest, _ := strings.Cut(metrics, `okapi_dns_queries_total{result="ok",transport="udp",type="SRV"}`)
	_, _ = fmt.Sscan(rest, &n)
	return n
}
