package conformance

import (
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestEveryFlagOfEtcdIsKnown checks that "okapi etcd" lists all flags in etcd's help.
func TestEveryFlagOfEtcdIsKnown(t *testing.T) {
	harness.RequireEtcd(t, tools)
	theirs, err := exec.Command(tools.Etcd, "--help").CombinedOutput()
	if err != nil {
		t.Fatal(err)
	}
	flags := regexp.MustCompile(`(?m)^  --[a-z0-9-]+`).FindAllString(string(theirs), -1)
	if len(flags) < 100 {
		t.Fatalf("only %d flags in the help of etcd", len(flags))
	}
	ours := tools.RunOkapi(t, "etcd", "--help")
	for _, flag := range flags {
		if !strings.Contains(ours.Out, flag+"\n") {
			t.Errorf("okapi does not know%s", flag[1:])
		}
	}
}

// TestInPlaceOfEtcd starts the real etcd, and then okapi by the same name, with the same flags, environment and file.
// etcdctl must work with both.
func TestInPlaceOfEtcd(t *testing.T) {
	harness.RequireEtcd(t, tools)
	harness.RequireClients(t, tools)
	inPlace := filepath.Join(t.TempDir(), "etcd")
	if err := os.Symlink(tools.Okapi, inPlace); err != nil {
		t.Fatal(err)
	}
	for how, make := range map[string]func(t *testing.T) *harness.Member{"flags": asKubeadm, "environment": asUnit, "file": asFile} {
		for _, program := range []string{tools.Etcd, inPlace} {
			t.Run(how+"/"+map[bool]string{true: "okapi", false: "etcd"}[program == inPlace], func(t *testing.T) {
				m := make(t)
				m.Program = program
				m.Start()
				m.WaitReady()
				waittest.Until(t, "the log has the line that tests in containers wait for", func() bool { // The port answers first.
					return m.Logged(`"msg":"ready to serve client requests"`) != ""
				})
				if answer := tools.RunEtcdctl(t, m, "\nput a 1\nput b 2\n\n\n", "txn"); answer.Failed() {
					t.Errorf("two puts: %v", answer)
				}
				if answer := tools.RunEtcdctl(t, m, "\nput a 1\nput b 2\nput c 3\n\n\n", "txn"); !strings.Contains(answer.Messages, "too many operations in txn request") {
					t.Errorf("three puts with --max-txn-ops 2: %v", answer)
				}
				m.Signal(syscall.SIGTERM)
				_ = m.WaitEnd() // the signal ends etcd
				m.Start()
				m.WaitReady()
				if answer := tools.RunEtcdctl(t, m, "", "get", "", "--prefix"); answer.Out != "a\n1\nb\n2" {
					t.Errorf("after a restart there is %v", answer)
				}
			})
		}
	}
}

// asKubeadm uses the flags of Kubernetes's etcd: TLS everywhere, and metrics at a port without it.
func asKubeadm(t *testing.T) *harness.Member {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	metrics := "http://" + l.Addr().String()
	m := harness.NewEtcd(t, tools, "--feature-gates=InitialCorruptCheck=true", "--snapshot-count=10000", "--watch-progress-notify-interval=5s",
		"--peer-client-cert-auth=true", "--listen-metrics-urls="+metrics, "--max-txn-ops=2")
	authority := harness.NewAuthority(t)
	authority.SecureClients(m)
	own := authority.Issue(pkix.Name{CommonName: m.Name})
	(&harness.Cluster{Members: []*harness.Member{m}}).SecurePeers(own.Cert, own.Key, authority.Cert)
	t.Cleanup(func() {
		answer, err := http.Get(metrics + "/livez")
		if err != nil {
			t.Errorf("health check at the port for metrics: %v", err)
			return
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			t.Errorf("health check at the port for metrics: %s", answer.Status)
		}
	})
	return m
}

// asUnit has some settings in the environment, as systemd services do.
func asUnit(t *testing.T) *harness.Member {
	m := harness.NewEtcd(t, tools, "-strict-reconfig-check")
	m.WrapWith("env", "ETCD_MAX_TXN_OPS=2", "ETCD_AUTO_COMPACTION_RETENTION=1", "ETCD_LOG_OUTPUTS=stderr", "ETCD_HEARTBEAT_INTERVAL=50")
	return m
}

// asFile has all settings in a file.
func asFile(t *testing.T) *harness.Member {
	file := filepath.Join(t.TempDir(), "etcd.yaml")
	m := harness.NewEtcd(t, tools, "--config-file", file)
	text := fmt.Sprintf(`
name: %[1]s
data-dir: %[2]s
listen-client-urls: http://%[3]s
advertise-client-urls: http://%[3]s
listen-peer-urls: http://%[4]s
initial-advertise-peer-urls: http://%[4]s
initial-cluster: %[1]s=http://%[4]s
unsafe-no-fsync: true
max-txn-ops: 2
watch-progress-notify-interval: 5000000000
client-transport-security:
  client-cert-auth: false
`, m.Name, m.DataDir, m.Client, m.Peer)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return m
}

// TestInPlaceOfZooKeeper starts okapi, and then the real ZooKeeper, with the same files: those of a single server, and
// those of an ensemble with an observer and TLS between its members. zkCli.sh must work with both.
func TestInPlaceOfZooKeeper(t *testing.T) {
	harness.RequireClients(t, tools)
	jars := harness.RequireJars(t)
	alone := &harness.Cluster{Members: []*harness.Member{harness.NewZooKeeper(t, jars)}}
	ensemble := harness.NewEnsemble(t, jars, 3)
	securePeers(t, ensemble)
	observe(t, ensemble)
	for name, c := range map[string]*harness.Cluster{"alone": alone, "ensemble": ensemble} {
		for _, by := range []string{"okapi", "zookeeper"} {
			t.Run(name+"/"+by, func(t *testing.T) {
				if by == "okapi" {
					for _, m := range c.Members {
						defer harness.ReplaceByOkapi(m, tools)()
					}
				}
				c.Start()
				last := c.Members[len(c.Members)-1]
				if answer := tools.RunZKCli(t, c.Members[0], "create", "/a", "1"); answer.Failed() {
					t.Errorf("create: %v", answer)
				}
				if answer := tools.RunZKCli(t, last, "get", "/a"); answer.Out != "1" {
					t.Errorf("get from the last member: %v", answer)
				}
				if mode := last.Mode(); mode != map[string]string{"alone": "standalone", "ensemble": "observer"}[name] {
					t.Errorf("the last member is %s", mode)
				}
				c.Kill()
			})
		}
	}
}

// observe makes the last member of an ensemble an observer, in the files of all members.
func observe(t *testing.T, ensemble *harness.Cluster) {
	last := fmt.Sprintf("(server.%d=.*:)participant", len(ensemble.Members))
	for _, m := range ensemble.Members {
		args := m.Args()
		file := args[len(args)-1] + ".dynamic"
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, regexp.MustCompile(last).ReplaceAll(text, []byte("${1}observer")), 0); err != nil {
			t.Fatal(err)
		}
	}
}

// makeStores writes the files of most ensembles with TLS, with Java's own tool: a key in a JKS store, and its
// certificate in a PKCS12 store.
const makeStores = `
set -e
secret="-storepass open-sesame"
keytool -genkeypair -alias member -keyalg EC -dname CN=member -ext san=ip:127.0.0.1,dns:localhost -validity 3650 \
	-keystore own.jks -storetype JKS $secret -keypass open-sesame
keytool -exportcert -alias member -file member.der -keystore own.jks $secret
keytool -importcert -noprompt -alias member -file member.der -keystore trusted.p12 -storetype PKCS12 $secret
`

// securePeers adds the settings for TLS between the members to the files of an ensemble.
func securePeers(t *testing.T, ensemble *harness.Cluster) {
	dir := t.TempDir()
	keytool := exec.Command("sh", "-c", makeStores)
	keytool.Dir = dir
	if out, err := keytool.CombinedOutput(); err != nil {
		t.Fatalf("keytool: %v: %s", err, out)
	}
	settings := "sslQuorum=true\n"
	for store, name := range map[string]string{"keyStore": "own.jks", "trustStore": "trusted.p12"} {
		settings += fmt.Sprintf("ssl.quorum.%s.location=%s\nssl.quorum.%[1]s.password=open-sesame\n", store, filepath.Join(dir, name))
	}
	for _, m := range ensemble.Members {
		args := m.Args()
		file, err := os.OpenFile(args[len(args)-1], os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.WriteString(settings)
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
	}
}
