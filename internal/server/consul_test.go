package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/support/parallel"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// consulService registers web with its port as the ID.
func consulService(port int, fields string) string {
	return fmt.Sprintf(`PUT /v1/agent/service/register {"name":"web","ID":"%d","Port":%[1]d%s}`, port, fields)
}

const consulHealth = "GET /v1/health/service/web"

func TestConsulTTLChecks(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		register := consulService(1, `,"check":{"ttl":"10.0s","Args":null,"deregister_critical_service_after":"1m"}`)
		m.put("consul.checker") // A copy without a lease must not stop the checks.
		m.want(register, "200")
		m.want(`PUT /v1/catalog/deregister {"Node":"checked"}`, "200") // It is a name like any other.
		for range 2 {
			m.want(consulHealth, `"Status":"critical"`)
			m.wantUp("[]")
			m.want("PUT /v1/agent/check/pass/service:1?note=first", "200")
			_, before := m.indexed(consulHealth)
			for i := range 3 {
				time.Sleep(8 * time.Second)
				m.want(fmt.Sprint("PUT /v1/agent/check/pass/service:1?note=", i), "200")
				m.want(register, "200")
			}
			m.wantUp("[1]")
			if _, after := m.indexed(consulHealth); after != before {
				s.t.Fatalf("heartbeats have moved the index from %d to %d", before, after)
			}
			time.Sleep(55 * time.Second)
		}
		time.Sleep(20 * time.Second)
		m.want(consulHealth, "200 []")
		m.want("PUT /v1/agent/check/pass/service:1", "404 Unknown check ID")
	})
}

func TestConsulIDsBelongToTheirNode(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		from := func(ip string) []string { return []string{"X-Forwarded-For", ip} }
		for _, ip := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
			m.want(consulService(1, `,"ID":"pg//p1"`), "200", from(ip)...)
		}
		m.want("PUT /v1/agent/service/deregister/pg//p1", "200", from("10.0.0.1")...)
		m.want(consulService(1, `,"ID":"pg//p1","name":"other"`), "200", from("10.0.0.2")...)
		m.wantAll(consulHealth, `"Address":"(10.*?)"`, "[10.0.0.3]")
		m.want(`PUT /v1/catalog/deregister {"Node":"10.0.0.3"}`, "200 true")
		m.want("GET /v1/catalog/services", `200 {"other":[]}`)
	}, "OKAPI_TRUSTED_PROXIES=127.0.0.1")
}

// TestConsulProbes restarts each member, and so the checker.
func TestConsulProbes(t *testing.T) {
	effort.Slow(t)
	withRegistries(t, 3, func(s *site, m *machine) {
		var status atomic.Int32
		status.Store(http.StatusOK)
		address, service := freeAddress(s.t), &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) })}
		port := listenAt(s.t, address)
		go func() { _ = service.Serve(port) }()
		defer service.Close()
		m.want(consulService(1, `,"Check":{"Interval":"2s","HTTP":"http://`+address+`/secret"}`), "200")
		m.want(consulService(2, `,"Check":{"Interval":"2s","TCP":"`+address+`"}`), "200")
		for _, stopped := range s.machines {
			s.down(stopped)
			s.serveRegistries(stopped)
			for code, want := range map[int32]string{http.StatusOK: "[1 2]", http.StatusServiceUnavailable: "[2]"} {
				status.Store(code)
				time.Sleep(12 * time.Second)
				m.wantUp(want)
			}
		}
		m.wantAll("GET /okapi/v1/item?name=/services/web/1@127.0.0.1", "(secret|Token)", "[Token]")
	}, "OKAPI_CONSUL_CHECK_NETWORKS=127.0.0.1")
}

func TestConsulSweepsUnusedKeys(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		for _, fields := range []string{`"TTL":"24h","Status":"passing"`, `"Interval":"1h","TCP":"` + m.client + `"`, `"Interval":"2h","TCP":"` + m.client + `"`} {
			m.want(consulService(1, `,"Check":{`+fields+`}`), "200")
		}
		count := fmt.Sprintf(`POST /v3/kv/range {"key":%q,"range_end":%q}`, b64("consul.checks/"), b64("consul.checks0"))
		m.want(count, `"count":"3"`)
		time.Sleep(6 * time.Minute)
		m.write() // The age of a key is by the time of the log.
		time.Sleep(5 * time.Minute)
		m.want(count, `"count":"1"`)
		m.wantUp("[1]")
	}, "OKAPI_CONSUL_CHECK_NETWORKS=127.0.0.1")
}

func TestConsulRefusals(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		for _, fields := range []string{`"name":""`, `"Port":70000`, `"Port":"x"`, `"Address":"a b"`, `"Weights":{"Passing":-1}`, `"Check":{"Name":"x"}`,
			`"Check":{"TTL":"1"}`, `"Check":{"TTL":"1s","Status":"x"}`, `"Tags":["` + strings.Repeat("x", 70_000) + `"]`, `"Tags":[` + strings.Repeat(`"",`, 20_000) + `""]`,
		} {
			m.want(consulService(1, ","+fields), "400")
		}
		m.want(consulService(1, `,"Check":{"Interval":"1s","TCP":"`+m.client+`"}`), "--consul-check-networks")
		for _, request := range []string{consulService(1, `,"Check":{"Interval":"1s","Args":["true"]}`), consulService(1, `,"Connect":{"Native":true}`),
			consulHealth + "?filter=x", "GET /v1/acl/tokens", `PUT /v1/session/create {"Checks":["service:1"]}`, `PUT /v1/txn [{"Node":{}}]`,
		} {
			m.want(request, "is not supported")
		}
		m.want(consulService(1, ""), "403", "Origin", "http://other.example.test")
		m.want(consulHealth, "200 []")
		m.want(consulHealth+"?dc=other", "500")
		m.want("PUT /v1/kv/a%00holder x", "400")
		m.want("PUT /v1/kv/a "+strings.Repeat("x", 513<<10), "413")
		m.want(`PUT /v1/session/create {"TTL":"1s"}`, "500 Invalid Session TTL")
	})
}

func TestConsulRenamingKeepsTheService(t *testing.T) {
	withRegistries(t, 3, func(s *site, m *machine) {
		m.want(consulService(1, `,"Check":{"TTL":"1h"}`), "200")
		for range 30 {
			parallel.Run(3, func(i int) { s.machines[i].ask(consulService(1, fmt.Sprintf(`,"name":"web%d"`, i))) })
			m.want("GET /v1/health/state/critical", "service:1")
		}
		m.want(consulService(1, ""), "200")
		m.want("GET /v1/catalog/services", `200 {"web":[]}`)
	})
}

// TestConsulOwnFaultsRemoveNothing restarts a member, first without its networks, and then with full plain keys.
func TestConsulOwnFaultsRemoveNothing(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		const check = `,"Check":{"DeregisterCriticalServiceAfter":"1m","Status":"passing",`
		restart := func(want string) {
			s.down(m)
			s.serveRegistries(m)
			time.Sleep(100 * time.Second)
			m.wantAll(consulHealth, `"Status":"(\w+)"`, want)
		}
		m.want(consulService(1, check+`"Interval":"5s","TCP":"`+m.client+`"}`), "200")
		s.env = nil
		restart("[critical]")
		m.want(consulService(2, check+`"TTL":"10s"}`), "200")
		m.raiseNoSpace()
		restart("[critical critical]")
	}, "OKAPI_CONSUL_CHECK_NETWORKS=127.0.0.1")
}

// TestConsulAtTheLimitOfLeases leaves no lease for the checker, and then none for a client to revive its check.
func TestConsulAtTheLimitOfLeases(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		m.want(consulService(1, `,"Check":{"DeregisterCriticalServiceAfter":"1m","Status":"passing","TTL":"20s"}`), "200")
		s.down(m)
		s.env = []string{"OKAPI_MAX_LEASES=1"}
		s.serveRegistries(m)
		time.Sleep(100 * time.Second)
		m.want("PUT /v1/agent/check/pass/service:1", "--max-leases")
		m.wantAll(consulHealth, `"Status":"(\w+)"`, "[critical]")
	})
}

// A session that is refused for certain needs no revoke.
func TestConsulRefusedSessionWritesNothing(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		m.want("PUT /v1/session/create", "200")
		time.Sleep(time.Minute)
		applied := func() string {
			return regexp.MustCompile(`"raftAppliedIndex":"\d+"`).FindString(m.ask("POST /v3/maintenance/status {}"))
		}
		before := applied()
		m.want("PUT /v1/session/create", "--max-leases")
		if after := applied(); after != before || after == "" {
			t.Errorf("%s, want %s", after, before)
		}
	}, "OKAPI_MAX_LEASES=1")
}

// TestConsulMistakesDeleteNothing misspells the fields that narrow a deletion, and names other scopes.
func TestConsulMistakesDeleteNothing(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		const deregister = `PUT /v1/catalog/deregister {"node":"127.0.0.1",`
		m.want(consulService(1, ""), "200")
		m.want("PUT /v1/kv/a kept", "200")
		for field, want := range map[string]string{"service_id": "400", "Prefix": "400", "Namespace": "501", "Partition": "501"} {
			m.want(deregister+`"`+field+`":"x"}`, want)
			m.want(`PUT /v1/txn [{"KV":{"Verb":"delete-tree","`+field+`":"x"}}]`, want)
		}
		m.want("DELETE /v1/kv/a", "501", "X-Consul-Namespace", "default", "X-Consul-Partition", "x")
		m.want(consulService(2, `,"Namespace":"x"`), "501")
		m.want("GET /v1/kv/a?raw", "200 kept")
		m.wantUp("[1]")
		m.want(deregister+`"serviceid":"1","Namespace":"default","WriteRequest":{"Token":""}}`, "200")
		m.wantUp("[]")
	})
}

// TestConsulInterruptedRemoval makes only the first write of a deregistration.
func TestConsulInterruptedRemoval(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		const entry = "/services/web/1@127.0.0.1"
		m.want(consulService(1, ""), "200")
		var item struct{ Value string }
		must(s.t, json.Unmarshal([]byte(m.ask("GET /okapi/v1/item?name=" + entry)[len("200 "):]), &item))
		r, _ := services.ParseRecord([]byte(item.Value))
		m.want(fmt.Sprintf(`POST /v3/kv/put {"key":%q,"value":%q,"ignore_lease":true}`, b64("/zk"+entry), b64(string(r.Retired().Encode()))), "200")
		m.want("GET /okapi/v1/services/web", `"status":"down"`)
		m.wantUp("[]")
		m.want("PUT /v1/agent/service/deregister/1", "200")
		m.want("GET /okapi/v1/services/web", `"instances":[]`)
	})
}
