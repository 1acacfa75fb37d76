package harness

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Jars returns the folder with the Java libraries for the tests, which dev/jars downloads: those of ZooKeeper, or of
// another name. Call it from a folder of the project. An error says what is missing.
func Jars(name ...string) (string, error) {
	root, err := ProjectRoot()
	if err != nil {
		return "", err
	}
	var messages strings.Builder
	cmd := exec.Command(filepath.Join(root, "dev", "jars"), name...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("dev/jars: %w: %s", err, strings.TrimSpace(messages.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

// RequireJars returns the folder with ZooKeeper's Java libraries. Without them it skips the test, or fails it with
// EnvRequireClients.
func RequireJars(t testing.TB) string {
	t.Helper()
	dir, err := Jars()
	switch {
	case err == nil:
		return dir
	case os.Getenv(EnvRequireClients) == "1":
		t.Fatal(err)
	}
	t.Skip("skipped: " + err.Error())
	return ""
}

// LikeZooKeeper are flags that make okapi behave as the servers of NewZooKeeper: containers and TTL nodes stay, and all
// four-letter words are permitted.
var LikeZooKeeper = []string{"--reap-interval", "1000h", "--zookeeper-4lw-whitelist", "*", "--log-level", "error"}

// LikeOkapi are properties that make a ZooKeeper behave as okapi does with LikeZooKeeper.
var LikeOkapi = []string{
	// Schemes that okapi accepts in access lists.
	"-Dzookeeper.authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider",
	"-Dzookeeper.authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
	"-Dznode.container.checkIntervalMs=1000000000",
	"-Dzookeeper.extendedTypesEnabled=true",
}

// NewZooKeeper makes a single real ZooKeeper on a free port of the loopback interface, and does not start it.
// Containers and TTL nodes stay until they are deleted, unless properties (as "-Dname=value") change that. All
// four-letter words are permitted.
func NewZooKeeper(t testing.TB, jars string, properties ...string) *Member {
	t.Helper()
	m := newZooKeeper(t, "zookeeper", freePorts(t, 1)[0])
	config := m.DataDir + ".cfg"
	host, port, err := net.SplitHostPort(m.ZooKeeper)
	if err != nil {
		t.Fatalf("address of ZooKeeper: %v", err)
	}
	writeFile(t, config, fmt.Sprintf(zooCfg+"clientPortAddress=%s\nclientPort=%s\n", m.DataDir, host, port))
	m.args = slices.Concat(javaArgs(jars), LikeOkapi, properties)
	m.args = append(m.args, "org.apache.zookeeper.server.ZooKeeperServerMain", config)
	return m
}

// NewEnsemble makes an ensemble of n real ZooKeepers on free ports of the loopback interface, and does not start them.
// The ensemble can be reconfigured.
func NewEnsemble(t testing.TB, jars string, n int, properties ...string) *Cluster {
	t.Helper()
	return newEnsemble(t, jars, freePorts(t, 3*n), properties)
}

// NewEnsembleBeside makes an ensemble as NewEnsemble does, with one ZooKeeper in the network of each member of c, which
// is from NewNetwork. These members must not serve ZooKeeper's protocol themselves; see ReplaceByEtcd.
func NewEnsembleBeside(c *Cluster, jars string, properties ...string) *Cluster {
	c.t.Helper()
	var addresses []string
	for _, m := range c.Members {
		host, _, _ := strings.Cut(m.Peer, ":")
		addresses = append(addresses, host+":2181", host+":2888", host+":3888")
	}
	ensemble := newEnsemble(c.t, jars, addresses, properties)
	for i, m := range ensemble.Members {
		m.place = c.Members[i].place
	}
	return ensemble
}

// newEnsemble takes three addresses for each server: for clients, for peers and for elections.
func newEnsemble(t testing.TB, jars string, ports, properties []string) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	var servers strings.Builder
	for i := range len(ports) / 3 {
		m := newZooKeeper(t, fmt.Sprintf("zookeeper%d", i+1), ports[3*i])
		m.Peer = ports[3*i+1]
		_, election, _ := strings.Cut(ports[3*i+2], ":")
		fmt.Fprintf(&servers, "server.%d=%s:%s:participant;%s\n", i+1, m.Peer, election, m.ZooKeeper)
		c.Members = append(c.Members, m)
	}
	for i, m := range c.Members {
		config := m.DataDir + ".cfg"
		if err := os.Mkdir(m.DataDir, 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(m.DataDir, "myid"), strconv.Itoa(i+1))
		writeFile(t, config+".dynamic", servers.String())
		writeFile(t, config, fmt.Sprintf(zooCfg+"initLimit=10\nsyncLimit=5\nreconfigEnabled=true\ndynamicConfigFile=%s.dynamic\n", m.DataDir, config))
		m.args = append(append(javaArgs(jars), properties...), "org.apache.zookeeper.server.quorum.QuorumPeerMain", config)
	}
	return c
}

// Configure adds lines to the configuration of a stopped ZooKeeper.
func Configure(m *Member, lines ...string) {
	m.t.Helper()
	name := m.args[len(m.args)-1]
	text, err := os.ReadFile(name)
	if err != nil {
		m.t.Fatal(err)
	}
	writeFile(m.t, name, string(text)+strings.Join(lines, "\n")+"\n")
}

// OpenAdminServer turns on the AdminServer of a stopped ZooKeeper and returns the URL of its commands. The superuser
// super:secret may use them too.
func OpenAdminServer(m *Member, lines ...string) (url string) {
	address := freePorts(m.t, 1)[0]
	_, port, _ := strings.Cut(address, ":")
	Configure(m, append(lines, "admin.enableServer=true", "admin.serverAddress=127.0.0.1", "admin.serverPort="+port, "DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=")...)
	return "http://" + address + "/commands"
}

// ReplaceByOkapi makes okapi start instead of a stopped real ZooKeeper, with the same configuration file, until undo is
// called.
func ReplaceByOkapi(m *Member, tools Tools) (undo func()) {
	program, args := m.Program, m.args
	m.Program, m.args = tools.Okapi, []string{"zookeeper", args[len(args)-1]}
	return func() { m.Program, m.args = program, args }
}

// zooCfg is the beginning of a ZooKeeper's configuration. It needs the data directory.
const zooCfg = "tickTime=2000\ndataDir=%s\nmaxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=*\n"

// DebianJar is the ZooKeeper 3.8 of Debian's package zookeeper. It can take the place of the folder from Jars.
const DebianJar = "/usr/share/java/zookeeper.jar"

// javaArgs begins the command line of a ZooKeeper. Tests kill processes and not machines, so it need not sync.
func javaArgs(jars string) []string {
	classes := filepath.Join(jars, "*")
	if jars == DebianJar {
		classes = jars // It names the libraries that it needs.
	}
	return []string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classes, "-Dzookeeper.forceSync=no"}
}

// newZooKeeper makes a Member for a real ZooKeeper.
func newZooKeeper(t testing.TB, name, address string) *Member {
	dir := t.TempDir()
	m := &Member{t: t, Program: "java", Name: name, ZooKeeper: address, DataDir: filepath.Join(dir, "data"), log: filepath.Join(dir, name+".log")}
	t.Cleanup(func() { end(m) })
	return m
}

func writeFile(t testing.TB, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatalf("write the configuration of ZooKeeper: %v", err)
	}
}
