package services

import (
	"flag"
	"net"
	"testing"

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
		p := startProvider(t, m, "dubbo", "DubboProvider", "zookeeper://"+m.ZooKeeper, port)
		p.Await(t, func() string {
			return differs(lookUp(t, dns, "org-acme-pay-1-0"), "192.0.2.10:"+port+"*200 192.0.2.10")
		})
		p.Await(t, func() string { return differs(lookUp(t, dns, "pay"), "192.0.2.10:"+port+"*100 192.0.2.10") })
		awaitDNS(t, dns, "_dubbo._tcp.pay", "192.0.2.10:"+port+"*100")
	})
	t.Run("Spring Cloud", func(t *testing.T) {
		port := freePort(t)
		p := startProvider(t, m, "spring-cloud", "SpringProvider", "--spring.application.name=shop", "--server.address=127.0.0.1", "--server.port="+port,
			"--spring.cloud.zookeeper.connect-string="+m.ZooKeeper, "--spring.cloud.zookeeper.block-until-connected-wait=120",
			"--spring.cloud.zookeeper.discovery.instance-host=127.0.0.1", "--spring.cloud.inetutils.ignored-interfaces=.*")
		p.Await(t, func() string { return differs(lookUp(t, dns, "shop"), "127.0.0.1:"+port+"*100 127.0.0.1") })
		answer, err := client.Get("http://127.0.0.1:" + port)
		must(t, err)
		answer.Body.Close()
	})
	t.Run("Curator", func(t *testing.T) {
		send(t, m, "PUT", "web/instances/a?ttl=1h&address=192.0.2.1:80&metadata.k=v&zone=eu-1")
		p := startProvider(t, m, "dubbo", "CuratorProvider", m.ZooKeeper)
		p.Await(t, func() string { return differs(lookUp(t, dns, "stock"), "192.0.2.30:7000*100 192.0.2.30") })
		p.AwaitLine(t, "web: [192.0.2.1:80]")
		send(t, m, "PUT", "web/instances/b?ttl=1h&address=192.0.2.2")
		send(t, m, "PUT", "web/instances/a?status=draining")
		p.AwaitLine(t, "web: [192.0.2.2:null]")
	})
}

func freePort(t *testing.T) string {
	_, port, _ := net.SplitHostPort(harness.FreeAddress(t))
	return port
}

// startProvider compiles and starts a class of the folder providers, with the libraries of a file in test/java.
func startProvider(t *testing.T, m *harness.Member, libraries, class string, args ...string) *harness.Process {
	t.Helper()
	classes := harness.CompileJava(t, libraries, "-sourcepath", "providers", "providers/org/acme/"+class+".java")
	return harness.StartProcess(t, m, classes.Command(t, libraries, append([]string{"org.acme." + class}, args...)...))
}
