//go:build linux

package registries

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/harness"
)

// workload is a table of BenchmarkRegistries.
type workload struct {
	name, note string
	startPeer  startServer
	address    func(*harness.Member) string
	register   func(service, number int) message
	// count returns how many instances a server lists.
	count func(b *testing.B, server endpoint, services int) int
	// listPath is followed by the number of a service.
	listPath string
	// timeMax ends the registrations. The timed changes are spread over changeSpan.
	timeMax, changeSpan time.Duration
	okapi, peer         samples
}

// startServer starts a server at the addresses of a member, and waits until it accepts writes.
type startServer func(*testing.B, *harness.Member) *harness.Process

const (
	pollInterval = 100 * time.Millisecond
	consulList   = "/v1/health/service/s"
)

func workloads() []*workload {
	return []*workload{{
		name: "Consul, agent API", note: "Each instance has a TTL check. One agent has them all; a real fleet has an agent on each host.",
		startPeer: startConsul, address: consulAddress, register: agentRegistration, count: countConsul, listPath: consulList,
		timeMax: 15 * time.Second, changeSpan: 5 * time.Second, okapi: samples{}, peer: samples{},
	}, {
		name: "Consul, catalog API", note: "This is the write that agents send to Consul's servers. Each instance has a check that nothing runs.",
		startPeer: startConsul, address: consulAddress, register: catalogRegistration, count: countConsul, listPath: consulList,
		timeMax: time.Minute, changeSpan: 5 * time.Second, okapi: samples{}, peer: samples{},
	}, {
		name:      "Eureka",
		note:      "Eureka writes nothing to disk, and its JVM starts cold. The client polls every 100 ms; the default of 30 s adds 15 s to both on average.",
		startPeer: startEureka, address: eurekaAddress, register: eurekaRegistration, count: countEureka, listPath: "/eureka/apps/S",
		// Eureka refreshes its cache every 30 s, so the changes meet each phase of that.
		timeMax: time.Minute, changeSpan: 30 * time.Second, okapi: samples{}, peer: samples{},
	}}
}

func startOkapi(b *testing.B, m *harness.Member) *harness.Process {
	args := append(m.Args(), "--listen-consul", consulAddress(m), "--listen-eureka", eurekaAddress(m))
	return startWithConsulPort(b, m, exec.CommandContext(b.Context(), m.Program, args...))
}

// startConsul runs a release under the MPL. Do not raise it to one under the BUSL.
func startConsul(b *testing.B, m *harness.Member) *harness.Process {
	return startWithConsulPort(b, m, exec.CommandContext(b.Context(), harness.RequireCondaProgram(b, "consul", "1.7.3", "consul"),
		"agent", "-server", "-bootstrap", "-data-dir", m.DataDir, "-node", m.Name, "-bind", hostOf(m), "-client", hostOf(m), "-http-port", consulPort,
		"-hcl", "disable_update_check = true, performance { raft_multiplier = 1 }"))
}

func startWithConsulPort(b *testing.B, m *harness.Member, cmd *exec.Cmd) *harness.Process {
	cmd.Env = environment()
	p, server := harness.StartProcess(b, m, cmd), newEndpoint(b, m, consulAddress(m))
	p.Await(b, func() string {
		_, err := server.sendOK(b.Context(), message{method: "PUT", path: "/v1/kv/ready"})
		return choose(err == nil, "", fmt.Sprint(err))
	})
	return p
}

// startEureka gives the JVM its default compiler and collector.
func startEureka(b *testing.B, m *harness.Member) *harness.Process {
	cmd := eurekaCommand(b)
	cmd.Args = slices.DeleteFunc(cmd.Args, func(arg string) bool { return strings.HasPrefix(arg, "-XX:") })
	p := harness.StartProcess(b, m, cmd)
	awaitEureka(b, p)
	return p
}

func benchHost(number int) string {
	return fmt.Sprintf("10.%d.%d.%d", 1+number>>16, number>>8&255, number&255)
}

func consulFields(number int) string {
	return fmt.Sprintf(`"ID":"i%d","Address":%q,"Port":8080,"Tags":["v1"],"Meta":{"zone":"eu-1"}`, number, benchHost(number))
}

func agentRegistration(service, number int) message {
	const body = `{"Name":"s%d",%s,"Check":{"TTL":"1h","Status":"passing"}}`
	return message{"PUT", "/v1/agent/service/register", asJSON, fmt.Sprintf(body, service, consulFields(number))}
}

func catalogRegistration(service, number int) message {
	const nodes = 1000
	const body = `{"Node":"node%d","Address":%q,"Service":{"Service":"s%d",%s},"Check":{"Name":"c%[5]d","ServiceID":"i%[5]d","Status":"passing"}}`
	return message{"PUT", "/v1/catalog/register", asJSON, fmt.Sprintf(body, number%nodes, benchHost(number%nodes), service, consulFields(number), number)}
}

func eurekaRegistration(service, number int) message {
	const body = `{"instance":{"instanceId":"%[2]s:s%[1]d:8080","app":"S%[1]d","hostName":"%[2]s","ipAddr":"%[2]s","status":"UP",
"port":{"$":8080,"@enabled":"true"},"vipAddress":"s%[1]d","secureVipAddress":"s%[1]d","metadata":{"zone":"eu-1"},"homePageUrl":"http://%[2]s:8080/",
"statusPageUrl":"http://%[2]s:8080/actuator/info","healthCheckUrl":"http://%[2]s:8080/actuator/health","leaseInfo":{"durationInSecs":3600},
"dataCenterInfo":{"@class":"com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo","name":"MyOwn"}}}`
	return message{"POST", fmt.Sprint("/eureka/apps/S", service), asJSON, fmt.Sprintf(body, service, benchHost(number))}
}

func countConsul(b *testing.B, server endpoint, services int) (n int) {
	for service := range services {
		var list []struct{}
		must(b, server.getJSON(b.Context(), fmt.Sprint(consulList, service), &list))
		n += len(list)
	}
	return n
}

func countEureka(b *testing.B, server endpoint, _ int) int {
	all, err := server.sendOK(b.Context(), message{"GET", "/eureka/apps", asJSON, ""})
	must(b, err)
	return strings.Count(string(all.body), `"instanceId"`)
}
