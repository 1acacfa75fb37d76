//go:build linux

package registries

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	consul "github.com/hashicorp/consul/api"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/test/harness"
)

const (
	springConsul, springEureka = "spring-consul", "spring-eureka"
	credentials                = user + ":" + password
)

// addSpring starts an application on a new machine. Its driver has the commands "list SERVICE", "status STATUS" for
// the registry, "health STATUS" for its health endpoint, and "call SERVICE", which returns the callee's library.
func (x *matrix) addSpring(t *testing.T, library string, properties ...string) *driver {
	t.Helper()
	machine := x.network.AddMachine()
	cmd := harness.CompileJava(t, library, "drivers/org/acme/SpringDriver.java").Command(t, library, "-Dlibrary="+library, "org.acme.SpringDriver",
		"--spring.application.name=pay", "--server.port=8081", "--spring.cloud.loadbalancer.cache.enabled=false")
	cmd.Args = append(cmd.Args, properties...)
	d := newDriver(t, machine, library, cmd)
	d.do(t, "health", "UP") // It answers when it has started.
	x.writers = append(x.writers, writer{
		name: library, address: hostOf(machine) + ":8081",
		serve: func(t *testing.T, up bool) {
			if library == springEureka {
				d.do(t, "status", choose(up, "UP", "OUT_OF_SERVICE"))
				return
			}
			// Spring Cloud Consul would send this request without its token.
			url := fmt.Sprint(consulAddress(x.Members[0]), "/v1/agent/service/maintenance/pay-8081?enable=", !up)
			run(t, machine, "curl", "-fsS", "-X", "PUT", "-H", "X-Consul-Token: "+credentials, url)
		},
		remove: func(t *testing.T) { x.dropReader(library); must(t, d.Signal(syscall.SIGTERM)) },
	})
	x.addReader(library, choose(library == springEureka, time.Second, 0), func(t *testing.T) ([]string, error) {
		return hostsAndPorts(d.call(t, "list", "pay")), nil
	})
	return d
}

// addSpringConsul keeps the default check, an HTTP request to the health endpoint, and only makes it more frequent.
func (x *matrix) addSpringConsul(t *testing.T) *driver {
	const p = "--spring.cloud.consul."
	return x.addSpring(t, springConsul, p+"host="+hostOf(x.Members[0]), p+"port="+consulPort, p+"discovery.acl-token="+credentials,
		p+"discovery.prefer-ip-address=true", p+"discovery.query-passing=true", p+"discovery.health-check-interval=1s",
		p+"health-indicator.include-services-query=false") // That query lacks the token.
}

func (x *matrix) addSpringEureka(t *testing.T) *driver {
	return x.addSpring(t, springEureka, "--eureka.client.service-url.defaultZone=http://"+credentials+"@"+eurekaAddress(x.Members[0])+"/eureka/",
		"--eureka.instance.prefer-ip-address=true", "--eureka.client.registry-fetch-interval-seconds=1",
		"--eureka.instance.lease-renewal-interval-in-seconds=5", "--logging.level.com.netflix.discovery.DiscoveryClient=debug")
}

// addNacos reads what a subscriber has got last.
func (x *matrix) addNacos(t *testing.T, library string, number int) {
	d, in := x.startDriver(t, library), instance(number, 1)
	d.do(t, "subscribe", "pay")
	d.do(t, "register", "pay", in)
	x.writers = append(x.writers, writer{
		name: "nacos-" + library, address: hostsAndPorts(in)[0],
		serve: func(t *testing.T, up bool) {
			d.do(t, "register", "pay", choose(up, in, strings.Replace(in, "true true true", "true false true", 1)))
		},
		remove: func(t *testing.T) { d.do(t, "deregister", "pay", in) },
	})
	x.addReader("nacos-"+library, 0, func(*testing.T) (last []string, _ error) {
		if events := d.reports("pay"); events != nil {
			last = hostsAndPorts(events[len(events)-1])
		}
		return last, nil
	})
}

// hostsAndPorts returns the addresses in a driver's report, except those that Nacos marks as not healthy.
func hostsAndPorts(report string) (all []string) {
	for in := range strings.SplitSeq(report, "\t") {
		if f := strings.Fields(in); len(f) == 2 || len(f) > 4 && f[4] != "false" {
			all = append(all, f[0]+":"+f[1])
		}
	}
	return all
}

// addConsulAPI reads with blocking queries. It takes a list only if its index has moved, as watchers do.
func (x *matrix) addConsulAPI(t *testing.T) {
	client, err := consul.NewClient(&consul.Config{Address: consulAddress(x.Members[0]), Token: credentials, HttpClient: newEndpoint(t, x.machine, "").client})
	must(t, err)
	agent := client.Agent()
	must(t, agent.ServiceRegister(&consul.AgentServiceRegistration{Name: "pay", Address: "192.0.2.3", Port: 83, Check: &consul.AgentServiceCheck{TTL: "1h"}}))
	must(t, agent.UpdateTTL("service:pay", "", consul.HealthPassing))
	x.writers = append(x.writers, writer{
		name: "consul-go", address: "192.0.2.3:83",
		serve: func(t *testing.T, up bool) {
			if up {
				must(t, agent.DisableServiceMaintenance("pay"))
			} else {
				must(t, agent.EnableServiceMaintenance("pay", "upgrade"))
			}
		},
		remove: func(t *testing.T) { must(t, agent.ServiceDeregister("pay")) },
	})
	var last []string
	query := consul.QueryOptions{WaitTime: 200 * time.Millisecond}
	x.addReader("consul-go", 0, func(t *testing.T) ([]string, error) {
		entries, meta, err := client.Health().Service("pay", "", true, query.WithContext(t.Context()))
		if err == nil && meta.LastIndex != query.WaitIndex {
			last, query.WaitIndex = nil, meta.LastIndex
			for _, e := range entries {
				last = append(last, fmt.Sprint(e.Service.Address, ":", e.Service.Port))
			}
		}
		return last, err
	})
}

// addDubbo only registers. A consumer needs Dubbo's metadata, which other instances lack.
func (x *matrix) addDubbo(t *testing.T) {
	const libraries, providers = "dubbo", "../services/providers"
	classes := harness.CompileJava(t, libraries, "-sourcepath", providers, providers+"/org/acme/DubboProvider.java")
	d := newDriver(t, x.machine, libraries, classes.Command(t, libraries, "org.acme.DubboProvider", "zookeeper://"+x.Members[0].ZooKeeper, "20880"))
	d.Await(t, func() string {
		return choose(among(hostOf(x.machine), x.lookUp(t, "pay")...), "", "Dubbo has not registered")
	})
	x.writers = append(x.writers, writer{
		name: "dubbo", address: hostOf(x.machine) + ":20880", remove: func(t *testing.T) { must(t, d.Signal(syscall.SIGTERM)) },
	})
}

// addGoZero only registers, because a subscriber reads only go-zero's own keys. A paused publisher revokes its lease.
func (x *matrix) addGoZero(t *testing.T) {
	const library, host, address = "go-zero", "192.0.2.2", "192.0.2.2:82"
	d := newDriver(t, x.machine, library, exec.Command(goDriver))
	d.do(t, library, "start", x.Members[0].Client, user, password, "pay", address)
	x.writers = append(x.writers, writer{
		name: library, address: address,
		serve: func(t *testing.T, up bool) {
			d.do(t, library, choose(up, "resume", "pause"))
			d.Await(t, func() string { // It resumes after a second, which must not count as a reader's delay.
				return choose(among(host, x.lookUp(t, "pay")...) == up, "", "go-zero has not changed its key")
			})
		},
		remove: func(t *testing.T) { d.do(t, library, "stop") },
	})
}

func (x *matrix) curl(t *testing.T, method, path string) string {
	t.Helper()
	return run(t, x.machine, "curl", "-fsS", "-u", credentials, "-X", method, x.Members[0].Client+"/okapi/v1/services/"+path)
}

func (x *matrix) addCurl(t *testing.T) {
	x.curl(t, "PUT", "pay/instances/a?ttl=1h&address=192.0.2.1:81")
	x.writers = append(x.writers, writer{
		name: "curl", address: "192.0.2.1:81",
		serve:  func(t *testing.T, up bool) { x.curl(t, "PUT", "pay/instances/a?status="+choose(up, "up", "draining")) },
		remove: func(t *testing.T) { x.curl(t, "DELETE", "pay/instances/a") },
	})
	x.addReader("curl", 0, func(t *testing.T) (all []string, err error) {
		var list struct{ Instances []api.Instance }
		err = json.Unmarshal([]byte(x.curl(t, "GET", "pay")), &list)
		for _, in := range list.Instances {
			if in.Status == api.InstanceUp {
				all = append(all, withoutScheme(in.Endpoints[0]))
			}
		}
		return all, err
	})
}

func withoutScheme(url string) string { return url[strings.LastIndex(url, "/")+1:] }

// addDNS reads SRV records, and resolves their targets.
func (x *matrix) addDNS(name string) {
	x.addReader(name, 0, func(t *testing.T) (all []string, err error) {
		_, records, err := x.resolver().LookupSRV(t.Context(), "", "", name)
		for _, r := range records {
			hosts, err := x.resolver().LookupHost(t.Context(), r.Target)
			if err != nil {
				return nil, err
			}
			all = append(all, fmt.Sprint(strings.Join(hosts, ","), ":", r.Port))
		}
		return all, err
	})
}

// Prometheus discovers instances of any status, and leaves the choice to its rules.
const prometheusConfig = `
scrape_configs:
  - job_name: consul
    consul_sd_configs: [{server: "%[1]s", token: "%[3]s:%[4]s", refresh_interval: 1s}]
    relabel_configs: [{action: keep, source_labels: [__meta_consul_service, __meta_consul_health], regex: "pay;passing"}]
  - job_name: eureka
    eureka_sd_configs: [{server: "http://%[2]s/eureka", basic_auth: {username: %[3]s, password: %[4]s}, refresh_interval: 1s}]
    relabel_configs: [{action: keep, source_labels: [__meta_eureka_app_name, __meta_eureka_app_instance_status], regex: "PAY;UP"}]
`

func (x *matrix) addPrometheus(t *testing.T) {
	const address, delay = "127.0.0.1:19090", 11 * time.Second // After the poll, two stages wait up to 5 s each.
	file, m := filepath.Join(t.TempDir(), "prometheus.yml"), x.Members[0]
	must(t, os.WriteFile(file, fmt.Appendf(nil, prometheusConfig, consulAddress(m), eurekaAddress(m), user, password), 0o600))
	x.startProgram(t, "prometheus", "2.34.0", "--config.file="+file, "--web.listen-address="+address)
	server := newEndpoint(t, x.machine, address)
	for _, job := range []string{"consul", "eureka"} {
		x.addReader("prometheus-"+job, delay, func(t *testing.T) (all []string, err error) {
			var targets struct {
				Data struct {
					ActiveTargets []struct{ ScrapePool, ScrapeURL string }
				}
			}
			err = server.getJSON(t.Context(), "/api/v1/targets?state=active", &targets)
			for _, target := range targets.Data.ActiveTargets {
				if target.ScrapePool == job {
					all = append(all, withoutScheme(strings.TrimSuffix(target.ScrapeURL, "/metrics")))
				}
			}
			return all, err
		})
	}
}

func (x *matrix) addTraefik(t *testing.T) {
	const address, p, delay = "127.0.0.1:18080", "--providers.consulcatalog.", 3 * time.Second // It applies a poll within 2 s.
	x.startProgram(t, "traefik", "3.7.1", "--global.checknewversion=false", "--global.sendanonymoususage=false", "--api.insecure",
		"--entrypoints.traefik.address="+address, "--entrypoints.web.address=127.0.0.1:18000",
		p+"endpoint.address="+consulAddress(x.Members[0]), p+"endpoint.token="+credentials, p+"refreshinterval=1s")
	server := newEndpoint(t, x.machine, address)
	x.addReader("traefik", delay, func(t *testing.T) (all []string, err error) {
		var service struct {
			LoadBalancer struct{ Servers []struct{ URL string } }
		}
		err = server.getJSON(t.Context(), "/api/http/services/pay@consulcatalog", &service)
		for _, s := range service.LoadBalancer.Servers {
			all = append(all, withoutScheme(s.URL))
		}
		return all, err
	})
}

func (x *matrix) startProgram(t *testing.T, name, version string, args ...string) {
	t.Helper()
	newDriver(t, x.machine, name, exec.CommandContext(t.Context(), harness.RequireCondaProgram(t, name, version, name), args...))
}
