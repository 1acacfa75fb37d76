package bench

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// The peers run as released, with the settings of a careful operator: little logging, every write synced, and a heap of
// fixed size. They use TLS only if their environment has it.

// buildEtcd builds the etcd that test/etcdserver pins. If OKAPI_ETCD names another binary, it returns that.
func buildEtcd(t testing.TB) string {
	if named := os.Getenv("OKAPI_ETCD"); named != "" {
		return named
	}
	return buildIn(t, "../test/etcdserver", "github.com/okapi-kv/okapi/test/etcdserver")
}

// moduleVersion returns the version of a module in a program.
func moduleVersion(t testing.TB, binary, module string) string {
	t.Helper()
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module {
			return m.Version
		}
	}
	t.Fatalf("%s is not made of %s", binary, module)
	return ""
}

// startEtcd starts n members of the real etcd. settings are flags, or environment variables as NAME=value.
func startEtcd(t testing.TB, binary string, n int, settings ...string) []*member {
	t.Helper()
	members, _ := newMembers(t, n)
	startEtcdMembers(t, binary, members, settings...)
	return members
}

func startEtcdMembers(t testing.TB, binary string, members []*member, settings ...string) {
	t.Helper()
	initial, apart := initialCluster(members), freePorts(t, len(members))
	for i, m := range members {
		m.zooKeeper = ""
		// etcd logs some errors at every start. Errors that end it have a higher level.
		flags := append(m.etcdFlags(fmt.Sprintf("n%d", i), initial), "--log-level", "panic")
		var environment []string
		for _, s := range settings {
			switch {
			case s == httpApart:
				m.health = apart[i]
				flags = append(flags, s, "http://"+m.health)
			case strings.HasPrefix(s, "--"):
				flags = append(flags, s)
			default:
				environment = append(environment, s)
			}
		}
		m.start("env", slices.Concat(environment, []string{binary}, flags, m.etcdTLSFlags())...)
	}
	waitReady(members)
}

// httpApart is a setting of etcd that needs another port for each member. Then gRPC has its own port, and etcd need not
// inspect each connection.
const httpApart = "--listen-client-http-urls"

// zooKeeperJars returns the folder with ZooKeeper and its libraries.
func zooKeeperJars(t testing.TB) string {
	t.Helper()
	cmd := exec.Command("../dev/jars")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("dev/jars: %v", err)
	}
	return string(bytes.TrimSpace(out))
}

// zooKeeperVersion is the version of ZooKeeper in the folder.
func zooKeeperVersion(t testing.TB, jars string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(jars, "zookeeper-[0-9]*.jar"))
	if err != nil || len(found) != 1 {
		t.Fatalf("ZooKeeper in %s: %v, %v; want one jar", jars, found, err)
	}
	return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(found[0]), "zookeeper-"), ".jar")
}

// startZooKeeper starts an ensemble of n real ZooKeepers. settings are Java properties, or lines of the configuration
// as name=value. It logs nothing, because the libraries do not include a logger.
func startZooKeeper(t testing.TB, jars string, n int, settings ...string) []*member {
	t.Helper()
	members, _ := newMembers(t, n)
	startZooKeeperMembers(t, jars, members, settings...)
	return members
}

func startZooKeeperMembers(t testing.TB, jars string, members []*member, settings ...string) {
	t.Helper()
	electionPorts := freePorts(t, len(members))
	var lines strings.Builder
	java := []string{"-Dzookeeper.forceSync=yes", "-Dslf4j.internal.verbosity=ERROR", "-cp", filepath.Join(jars, "*")}
	for _, s := range settings {
		if strings.HasPrefix(s, "-") {
			java = append(java, s)
		} else {
			lines.WriteString(s + "\n")
		}
	}
	for i, m := range members {
		fmt.Fprintf(&lines, "server.%d=%s:%s\n", i+1, cmp.Or(m.proxy, m.peer), portOf(t, electionPorts[i]))
		m.client = ""
	}
	for i, m := range members {
		write := func(name, text string) string {
			path := filepath.Join(m.dir, name)
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		if err := os.MkdirAll(m.dir, 0o700); err != nil {
			t.Fatal(err)
		}
		write("myid", fmt.Sprint(i+1))
		// A member listens on the address in its own line, so that must not be the proxy.
		own := strings.Replace(lines.String(), "="+m.proxy+":", "="+m.peer+":", 1) + m.zooKeeperTLSConfig()
		config := write("zoo.cfg", fmt.Sprintf("dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%s\nmaxClientCnxns=0\n"+
			"tickTime=2000\ninitLimit=10\nadmin.enableServer=false\n4lw.commands.whitelist=*\n%s", m.dir, portOf(t, m.zooKeeper), own))
		m.start("java", slices.Concat(java, []string{"org.apache.zookeeper.server.quorum.QuorumPeerMain", config})...)
	}
	waitReady(members)
}

func portOf(t testing.TB, address string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// pause stops members with SIGSTOP. They keep their memory, and a JVM its compiled code, and use no processor time.
func pause(members []*member) { signal(members, syscall.SIGSTOP) }

// resume continues paused members, and waits until they serve.
func resume(members []*member) {
	signal(members, syscall.SIGCONT)
	waitReady(members)
}

func signal(members []*member, sig syscall.Signal) {
	for _, m := range members {
		if err := m.cmd.Process.Signal(sig); err != nil {
			m.t.Fatalf("send %v to %v: %v", sig, m.cmd, err)
		}
	}
}
