package services

import (
	"flag"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

var withJVM = flag.Bool("jvm", false, "let TestProviders start Dubbo, Spring Cloud and Curator; Maven downloads them")

// TestProviders: real providers register as they would at a ZooKeeper, and DNS finds them. It needs the flag -jvm.
func TestProviders(t *testing.T) {
	if !*withJVM {
		t.Log("no provider is started without -jvm")
		return
	}
	m := startCluster(t, 1).Members[0]
	dns := resolverOf(t, m)

	t.Run("Dubbo", func(t *testing.T) {
		// Dubbo does not register an address that begins with 127, and listens everywhere if it is told to bind to one.
		// So it gets the loopback address in another form, and registers an address for documentation.
		t.Setenv("DUBBO_IP_TO_BIND", "::ffff:127.0.0.1")
		t.Setenv("DUBBO_IP_TO_REGISTRY", "192.0.2.10")
		port := freePort(t)
		p := startProvider(t, "dubbo", "DubboProvider", m.ZooKeeper, port)
		p.await(t, func() string {
			return differs(lookUp(t, dns, "org-acme-pay-1-0"), "192.0.2.10:"+port+"*200 192.0.2.10")
		})
		p.await(t, func() string { return differs(lookUp(t, dns, "pay"), "192.0.2.10:"+port+"*100 192.0.2.10") })
		awaitDNS(t, dns, "_dubbo._tcp.pay", "192.0.2.10:"+port+"*100")
	})
	t.Run("Spring Cloud", func(t *testing.T) {
		port := freePort(t)
		p := startProvider(t, "spring-cloud", "SpringProvider", "--spring.application.name=shop", "--server.address=127.0.0.1", "--server.port="+port,
			"--spring.cloud.zookeeper.connect-string="+m.ZooKeeper, "--spring.cloud.zookeeper.block-until-connected-wait=120",
			"--spring.cloud.zookeeper.discovery.instance-host=127.0.0.1", "--spring.cloud.inetutils.ignored-interfaces=.*")
		p.await(t, func() string { return differs(lookUp(t, dns, "shop"), "127.0.0.1:"+port+"*100 127.0.0.1") })
		answer, err := client.Get("http://127.0.0.1:" + port)
		must(t, err)
		answer.Body.Close()
	})
	t.Run("Curator", func(t *testing.T) {
		send(t, m, "PUT", "web/instances/a?ttl=1h&address=192.0.2.1:80&metadata.k=v&zone=eu-1")
		p := startProvider(t, "dubbo", "CuratorProvider", m.ZooKeeper)
		p.await(t, func() string { return differs(lookUp(t, dns, "stock"), "192.0.2.30:7000*100 192.0.2.30") })
		p.awaitLine(t, "web: [192.0.2.1:80]")
		send(t, m, "PUT", "web/instances/b?ttl=1h&address=192.0.2.2")
		send(t, m, "PUT", "web/instances/a?status=draining")
		p.awaitLine(t, "web: [192.0.2.2:null]")
	})
}

func freePort(t *testing.T) string {
	_, port, _ := net.SplitHostPort(harness.FreeAddress(t))
	return port
}

// provider is a running Java program.
type provider struct {
	log    string
	exited chan struct{}
}

// startProvider compiles and starts a class of the folder providers, with the libraries of a file in test/java.
func startProvider(t *testing.T, libraries, class string, args ...string) *provider {
	t.Helper()
	jars, err := harness.Jars(libraries)
	must(t, err)
	dir := t.TempDir()
	classPath := dir + string(os.PathListSeparator) + filepath.Join(jars, "*")
	compile := exec.CommandContext(t.Context(), "javac", "-proc:none", "-d", dir, "-cp", classPath, "-sourcepath", "providers", "providers/org/acme/"+class+".java")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v: %s", err, out)
	}
	p := &provider{log: filepath.Join(dir, "log"), exited: make(chan struct{})}
	log, err := os.Create(p.log)
	must(t, err)
	defer log.Close()
	options := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.home=" + dir, "-Djava.io.tmpdir=" + dir, "-cp", classPath, "org.acme." + class}
	cmd := exec.CommandContext(t.Context(), "java", append(options, args...)...)
	cmd.Stdout, cmd.Stderr, cmd.Dir = log, log, dir
	must(t, cmd.Start())
	go func() {
		_ = cmd.Wait() // The end of the test kills it.
		close(p.exited)
	}()
	t.Cleanup(func() { <-p.exited })
	return p
}

// await repeats an attempt until it returns the empty text. A JVM may need minutes to start on a busy machine.
func (p *provider) await(t *testing.T, attempt func() string) {
	t.Helper()
	deadline := time.After(5 * time.Minute)
	for problem := attempt(); problem != ""; problem = attempt() {
		select {
		case <-time.After(100 * time.Millisecond):
			continue
		case <-deadline:
		case <-p.exited:
		}
		t.Fatalf("%s; the provider has printed:\n%s", problem, p.output())
	}
}

func (p *provider) awaitLine(t *testing.T, line string) {
	t.Helper()
	p.await(t, func() string {
		if strings.Contains(p.output(), line+"\n") {
			return ""
		}
		return "no line " + line
	})
}

func (p *provider) output() string {
	text, _ := os.ReadFile(p.log) // After an error it is empty.
	return string(text)
}
