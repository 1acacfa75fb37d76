package conformance

import (
	"bytes"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestThroughProxies runs clients in four languages through HAProxy and nginx, against okapi and a real etcd. The
// proxies have the settings in docs/operating/proxies.md. All combinations must work: with and without TLS, with and
// without gzip.
//
// A door is one way to a server, SERVER/PROXY/TLS/COMPRESSION=HOST:PORT. If the last part is "quiet", the proxy soon
// closes idle streams.
func TestThroughProxies(t *testing.T) {
	harness.RequireEtcd(t, tools)
	for _, proxy := range []string{"haproxy", "nginx"} {
		if _, err := exec.LookPath(proxy); err != nil {
			missing(t, fmt.Sprintf("no %s: apt-get install haproxy nginx-light", proxy))
		}
	}
	p := newProxies(t)
	etcd, okapi := harness.NewEtcd(t, tools), harness.NewCluster(t, tools, 1, "--trusted-proxies", "127.0.0.1").Members[0]
	var doors []string
	for _, server := range []*harness.Member{etcd, okapi} {
		p.authority.SecureClients(server)
		server.Start()
		server.WaitReady()
		doors = append(doors, p.open(t, server)...)
	}
	t.Run("clients", func(t *testing.T) {
		t.Run("Go", func(t *testing.T) { useFromGo(t, p.authority.Cert, doors) })
		t.Run("Python", func(t *testing.T) {
			t.Parallel()
			packages := harness.RequirePackages(t, "python-etcd")
			runScenarios(t, "grpcio", doors, "env", "PYTHONPATH="+packages, "python3", "clients/etcd_scenarios.py", p.authority.Cert)
		})
		t.Run("Node", func(t *testing.T) {
			t.Parallel()
			packages := harness.RequirePackages(t, "node-etcd")
			runScenarios(t, "etcd3", doors, "env", "NODE_PATH="+filepath.Join(packages, "node_modules"), "node", "clients/etcd_scenarios.js", p.authority.Cert)
		})
		t.Run("Java", func(t *testing.T) {
			t.Parallel()
			jars, err := harness.Jars("jetcd")
			if err != nil {
				missing(t, err.Error())
			}
			runScenarios(t, "jetcd", doors, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", filepath.Join(jars, "*"), "clients/EtcdScenarios.java", p.authority.Cert)
		})
	})
	p.checkCompression(t)
	t.Run("connections as they are", func(t *testing.T) { p.passOn(t, okapi) })
	t.Run("address", func(t *testing.T) { p.checkAddress(t, okapi) })
}

// proxies starts HAProxy and nginx.
type proxies struct {
	authority *harness.Authority
	// dir has the files that the settings name. For HAProxy, the key is in the same file as the certificate.
	dir string
	// calls is the file where each nginx logs the compression and the client of each call.
	calls string
}

func newProxies(t *testing.T) *proxies {
	t.Helper()
	dir := t.TempDir()
	p := &proxies{authority: harness.NewAuthority(t), dir: dir, calls: filepath.Join(dir, "calls.log")}
	p.writeFiles(t)
	return p
}

// writeFiles issues the certificates.
func (p *proxies) writeFiles(t *testing.T) {
	t.Helper()
	for _, folder := range []string{"haproxy", "nginx"} {
		if err := os.Mkdir(filepath.Join(p.dir, folder), 0o755); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"proxy", "client"} {
			own := p.authority.Issue(pkix.Name{CommonName: name})
			cert, key := read(t, own.Cert), read(t, own.Key)
			if folder == "haproxy" {
				cert += key
			}
			write(t, filepath.Join(p.dir, folder, name+".pem"), cert)
			write(t, filepath.Join(p.dir, folder, name+"-key.pem"), key)
		}
		write(t, filepath.Join(p.dir, folder, "ca.pem"), read(t, p.authority.Cert))
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// open starts all proxies in front of a server, and returns its doors.
func (p *proxies) open(t *testing.T, server *harness.Member) (doors []string) {
	t.Helper()
	name := strings.Replace(server.Name, "n1", "okapi", 1)
	for _, proxy := range []string{"haproxy", "nginx"} {
		secret, clear := pageSettings(t, proxy)
		for encryption, settings := range map[string]string{"tls": secret, "clear": clear} {
			address := p.start(t, proxy, settings, server)
			for _, compression := range []string{"plain", "gzip"} {
				doors = append(doors, fmt.Sprintf("%s/%s/%s/%s=%s", name, proxy, encryption, compression, address))
			}
		}
		hasty := strings.ReplaceAll(clear, " 1h", " 5s")
		doors = append(doors, fmt.Sprintf("%s/%s/clear/quiet=%s", name, proxy, p.start(t, proxy, hasty, server)))
	}
	return doors
}

// start starts a proxy in front of a server, and returns its address.
func (p *proxies) start(t *testing.T, name, settings string, server *harness.Member) string {
	t.Helper()
	address := harness.FreeAddress(t)
	file := filepath.Join(p.dir, name+"-"+address)
	_, port, _ := strings.Cut(server.Client, ":")
	settings = regexp.MustCompile(`10\.0\.0\.\d:2379`).ReplaceAllString(settings, server.Client)
	settings = regexp.MustCompile(`10\.0\.0\.\d:2181`).ReplaceAllString(settings, server.ZooKeeper)
	settings = regexp.MustCompile(`(bind|listen) :?(2379|2181)`).ReplaceAllString(settings, "$1 "+address)
	settings = strings.NewReplacer("port 2379", "port "+port, "/etc/", p.dir+"/", "okapi.example", "localhost").Replace(settings)
	command := []string{"haproxy", "-db", "-f", file}
	if name == "nginx" {
		// So that a slow member on a busy machine is not left out.
		settings = strings.ReplaceAll(settings, server.Client+";", server.Client+" max_fails=0;")
		if server.Name == "etcd" {
			// With TLS, etcd cuts the answer short if the end of a request comes in a frame of its own, after the answer.
			settings = strings.ReplaceAll(settings, "grpcs://", "grpc://")
		}
		settings = p.aroundNginx(settings, file)
		command = []string{"nginx", "-e", "stderr", "-c", file, "-g", "daemon off; pid " + file + ".pid; error_log stderr;"}
	} else if server.Name == "etcd" {
		// HAProxy checks over HTTP/2, where etcd has no /readyz in clear text.
		settings = strings.ReplaceAll(settings, "check ", "")
	}
	write(t, file, settings)
	serve(t, address, command)
	return address
}

// TestHAProxyLosesMember checks that calls go to the other members at once when one is killed, before HAProxy's next
// health check.
func TestHAProxyLosesMember(t *testing.T) {
	if _, err := exec.LookPath("haproxy"); err != nil {
		missing(t, "no haproxy: apt-get install haproxy")
	}
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	_, settings := pageSettings(t, "haproxy")
	settings = strings.ReplaceAll(settings, "check ", "check inter 1m ")
	for i, m := range c.Members {
		m.WaitReady()
		settings = strings.Replace(settings, fmt.Sprintf("10.0.0.%d:2379", i+1), m.Client, 1)
	}
	address := newProxies(t).start(t, "haproxy", settings, c.Members[0])
	put := func() {
		t.Helper()
		if out, err := exec.Command(tools.Etcdctl, "--endpoints", address, "put", "key", "value").CombinedOutput(); err != nil {
			t.Errorf("put: %v: %s", err, out)
		}
	}
	put()
	c.Others(c.Leader())[0].Kill()
	for range 6 { // so that each member gets a call
		put()
	}
}

// pageSettings returns the page's settings for a proxy, which use TLS, and the same without TLS: lines of the block
// without TLS replace those that begin with the same word.
func pageSettings(t *testing.T, name string) (secret, clear string) {
	t.Helper()
	secret = pagetest.Named(t, proxiesPage, name)
	clear = secret
	for line := range strings.Lines(pagetest.Named(t, proxiesPage, name+"-without-tls")) {
		word := strings.Fields(line)[0]
		old := regexp.MustCompile(`(?m)^ *` + word + ` .*\n`)
		if n := len(old.FindAllString(clear, -1)); n != 1 {
			t.Fatalf("%d lines for %s begin with %q, want one", n, name, word)
		}
		clear = old.ReplaceAllLiteralString(clear, line)
	}
	return secret, clear
}

// aroundNginx adds Debian's /etc/nginx/nginx.conf around the settings of a site. Files that nginx needs are in the same
// folder.
func (p *proxies) aroundNginx(site, file string) string {
	var folders strings.Builder
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		fmt.Fprintf(&folders, "%s_temp_path %s.%s;\n", kind, file, kind)
	}
	return fmt.Sprintf("events { worker_connections 10000; }\nhttp {\n%slog_format calls '$http_grpc_encoding $http_user_agent';\naccess_log %s calls;\n%s}\n", folders.String(), p.calls, site)
}

// serve runs a proxy until the end of the test. It returns when the proxy accepts connections.
func serve(t *testing.T, address string, command []string) {
	t.Helper()
	var said bytes.Buffer
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // It was stopped, or its output says why it ended.
		close(ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt) // The only possible error is that it has already ended.
		<-ended
		if t.Failed() {
			t.Logf("%s: %s", strings.Join(command, " "), said.String())
		}
	})
	for {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
			return
		}
		select {
		case <-ended:
			t.Fatalf("%s has ended: %s", strings.Join(command, " "), said.String())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// checkCompression checks that every client has made calls with gzip and without. Otherwise the test has not tested
// both.
func (p *proxies) checkCompression(t *testing.T) {
	t.Helper()
	calls := read(t, p.calls)
	for client, agent := range map[string]string{"Go": "grpc-go/", "Python": "grpc-python/", "Node": "grpc-node-js/", "Java": "grpc-java-netty/"} {
		for _, encoding := range []string{"- ", "gzip "} {
			if strings.Contains(calls, agent) && !strings.Contains(calls, "\n"+encoding+agent) {
				t.Errorf("%s has made no calls that begin with %q in the log of nginx", client, encoding+agent)
			}
		}
	}
}
